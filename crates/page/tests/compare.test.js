// Only the digest of a manifest or an index shows that a local image is the release.

import assert from "node:assert/strict";
import { test } from "node:test";

import { compare } from "../compare.js";

const [index, manifest, id, other] = [..."abcd"].map((digit) => `sha256:${digit.repeat(64)}`);
const view = { digests: [index, manifest], configs: [id], result: { verdict: "met" } };

/** @param {string} digest */
const at = (digest) => `ghcr.io/acme/app@${digest}`;
/** @type {(Id: string, RepoDigests: string[] | null) => string} */
const inspected = (Id, RepoDigests) => JSON.stringify([{ Id, RepoDigests, Config: { Labels: { base: at(index) } } }]);

/** @type {[RegExp, string[]][]} */
const cases = [
  [
    /^✓ Your image is this release/,
    [
      `[${at(index)}]`,
      `'[${at(manifest)} ${at(index)}]'`,
      JSON.stringify([at(index), at(manifest)], null, 2),
      at(manifest),
      index,
      inspected(id, [at(index)]),
    ],
  ],
  [/^\? Only the image ID matches/, [id, id.slice(7), `'${id}'`, inspected(id, []), inspected(id, null)]],
  [/^\? Your image also has another digest/, [`[${at(index)} ${at(other)}]`, inspected(id, [at(other), at(index)])]],
  [/^\? Your image has no digest/, ["[]"]],
  [/^\? These are not the digests/, [index.slice(0, 19), `${other}\n${index}`, inspected(other, []).slice(1), "null"]],
  [/^✗ Your image is not this release/, [other, `[${at(other)}]`, inspected(id, [at(other)]), inspected(other, [])]],
];

for (const [expected, outputs] of cases) {
  test(expected.source, () => {
    for (const output of outputs) assert.match(compare(output, view)[1], expected, output);
  });
}

test("a release without approval is never confirmed", () => {
  assert.match(compare(at(index), { ...view, result: { verdict: "dissent" } })[1], /^✗ .* not approved/);
});
