// Shows the view that the program returns, and connects its controls. The verdict comes only from the program.

import { compare } from "./compare.js";
import { compile, decode, run } from "./program.js";

/** @import { View } from "./program.js" */

/** Larger files are neither an offline bundle nor a release page. */
const MAX_FILE_BYTES = 16 << 20;

/** @param {string} id */
const element = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

const ownData = element("release-v1").textContent ?? "";
let checks = 0;

/** @param {() => Promise<string>} read Returns the data to check. */
async function check(read) {
  const number = ++checks;
  showMessage("checking");
  try {
    const view = await run(await compile(element("program").textContent ?? ""), await read(), Date.now());
    if (number === checks) showView(view);
  } catch (error) {
    if (number !== checks) return;
    showMessage("failed");
    element("cause").textContent = String(error);
  }
  element("status").textContent = document.querySelector("h1")?.textContent ?? "";
}

/** @param {string} id A template of the page. */
function showMessage(id) {
  document.title = "Release check";
  element("status").textContent = "";
  element("view").replaceChildren(/** @type {HTMLTemplateElement} */ (element(id)).content.cloneNode(true));
}

/** @param {View} view */
function showView(view) {
  document.title = `${view.title}: release check`;
  element("view").innerHTML = view.html;
  for (const button of element("view").querySelectorAll("button")) {
    button.addEventListener("click", () => save(...view.files[Number(button.dataset.file)]));
  }
  const field = document.querySelector("textarea");
  field?.addEventListener("input", () => {
    [element("compared").className, element("compared").textContent] = compare(field.value.trim(), view);
  });
}

/** @type {(path: string, base64: string) => void} */
function save(path, base64) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([decode(base64)], { type: "application/octet-stream" }));
  link.download = path.slice(path.lastIndexOf("/") + 1);
  link.click();
}

/**
 * The offline bundle in a file, in base64. The policy and the program of another release page are ignored.
 * @param {File} file
 * @returns {Promise<string>}
 */
async function bundleIn(file) {
  if (file.size > MAX_FILE_BYTES) throw new Error("the file is larger than 16 MiB");
  const bytes = new Uint8Array(await file.arrayBuffer());
  const data = /id="release-v1">(\{[^<]*)/.exec(new TextDecoder().decode(bytes))?.[1];
  return data ? JSON.parse(data).bundle : btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
}

/** @param {File | undefined} file */
function checkOther(file) {
  if (!file) return;
  scrollTo(0, 0);
  check(async () => JSON.stringify({ ...JSON.parse(ownData), bundle: await bundleIn(file), created: null }));
}

if (ownData === "null") {
  showMessage("empty");
} else {
  check(async () => ownData);
  element("other").hidden = false;
  const chooser = /** @type {HTMLInputElement} */ (element("file"));
  chooser.addEventListener("change", () => checkOther(chooser.files?.[0]));
  // Otherwise the browser would open a dropped page, and show that page's own result.
  addEventListener("dragover", (event) => event.preventDefault());
  addEventListener("drop", (event) => {
    event.preventDefault();
    checkOther(event.dataTransfer?.files[0]);
  });
}
