// Compares the output of `docker image inspect` with a release.

/** @import { View } from "./program.js" */

/** @typedef {[className: string, text: string]} Comparison */

/**
 * The digest in a reference or an image ID. podman prints an ID without `sha256:`.
 * @param {unknown} text
 */
function parseDigest(text) {
  const hex = typeof text === "string" && /^(?:(?:[^\s@]+@)?sha256:)?([0-9a-f]{64})$/.exec(text)?.[1];
  return hex ? `sha256:${hex}` : undefined;
}

/**
 * The digests that name one image: its `RepoDigests`, or else its ID. Other digests in the whole output of
 * `docker image inspect` do not count, because a label can contain any digest.
 * @param {string} output
 * @returns {(string | undefined)[]}
 */
function parseOutput(output) {
  try {
    const [image, ...others] = [JSON.parse(output)].flat();
    if (image.Id && others.length === 0) return (image.RepoDigests?.length ? image.RepoDigests : [image.Id]).map(parseDigest);
  } catch {
    // The output is not JSON.
  }
  // The Windows command prompt keeps the quotes.
  const bare = output.replace(/['"]/g, "");
  const list = /^\[([^]*)\]$/.exec(bare)?.[1];
  return (list === undefined ? [bare] : (list.match(/[^\s,]+/g) ?? [])).map(parseDigest);
}

/**
 * Only the digest of a manifest or an index identifies the layers. podman can give the ID of the release to an image with
 * other layers.
 * @param {string} output
 * @param {Pick<View, "digests" | "configs" | "result">} view
 * @returns {Comparison}
 */
export function compare(output, view) {
  if (!output) return ["", ""];
  /** @type {(text: string) => Comparison} */
  const open = (text) => ["result open", `? ${text}`];
  const digests = parseOutput(output);
  if (digests.length === 0) return open("Your image has no digest: it was not pulled from a registry. Pull it by digest.");
  if (digests.includes(undefined)) return open("These are not the digests of one image. Paste the whole output of the command.");
  const own = digests.filter((digest) => view.digests.includes(digest ?? ""));
  if (own.length === 0) {
    if (!digests.some((digest) => view.configs.includes(digest ?? ""))) return ["result bad", "✗ Your image is not this release."];
    return open("Only the image ID matches, so the layers were not checked. Paste the output of the command above.");
  }
  if (view.result.verdict !== "met") return ["result bad", "✗ Your image has the digest of this release, which is not approved."];
  if (own.length < digests.length) {
    return open("Your image also has another digest, so its layers may come from another image. Remove it, and pull it by digest.");
  }
  return ["result good", "✓ Your image is this release."];
}
