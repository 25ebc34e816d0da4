// Prints the empty page: node build.js PROGRAM.wasm.gz VERSION

import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";

/** @param {string} path */
const source = (path) => readFileSync(new URL(path, import.meta.url), "utf8");
/** @param {string} text */
const hash = (text) => `sha256-${createHash("sha256").update(text).digest("base64")}`;

const [program, version] = process.argv.slice(2);
const style = source("../report/src/style.css");
const script = source("program.js") + source("compare.js") + source("page.js").replace(/^import .*\n/gm, "");

/** @type {Record<string, string>} */
const parts = {
  version,
  style,
  script,
  styleHash: hash(style),
  scriptHash: hash(script),
  program: readFileSync(program, "base64"),
};
process.stdout.write(source("page.html").replace(/\{\{(\w+)\}\}/g, (_, name) => parts[name]));
