// Runs the WebAssembly program. It gets stdin, stdout, one fixed time and random bytes, and nothing else.

/**
 * The output of the program: `View` in `crates/report/src/page/mod.rs`.
 * @typedef {object} View
 * @property {string} title
 * @property {string} html The content of the page. The program escapes all text in it.
 * @property {{verdict: string | null}} result The JSON document of `quorate verify`.
 * @property {string[]} digests The index and its manifests.
 * @property {string[]} configs The configurations of these manifests: the image IDs.
 * @property {[string, string][]} files Names and base64 contents of the files for `quorate verify`.
 */

/** @param {string} base64 */
export function decode(base64) {
  return Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
}

/** @param {string} packed The program, compressed with gzip, in base64. */
export async function compile(packed) {
  const unpacked = new Blob([decode(packed)]).stream().pipeThrough(new DecompressionStream("gzip"));
  return WebAssembly.compile(await new Response(unpacked).arrayBuffer());
}

/**
 * @param {WebAssembly.Module} program
 * @param {string} data The data of a page, as JSON.
 * @param {number} now Milliseconds since 1970.
 * @returns {Promise<View>}
 */
export async function run(program, data, now) {
  let stdin = new TextEncoder().encode(data);
  let stdout = "";
  const decoder = new TextDecoder();
  const numbers = () => new DataView(memory.buffer);

  /** @type {(list: number, count: number, total: number, copy: (buffer: Uint8Array) => number) => number} */
  const transfer = (list, count, total, copy) => {
    let bytes = 0;
    for (let at = list; at < list + 8 * count; at += 8) {
      bytes += copy(new Uint8Array(memory.buffer, numbers().getUint32(at, true), numbers().getUint32(at + 4, true)));
    }
    numbers().setUint32(total, bytes, true);
    return 0;
  };

  /** @type {Record<string, (...parameters: number[]) => number>} The calls of WASI preview 1. 0 means success. */
  const calls = {
    fd_read: (_file, list, count, total) =>
      transfer(list, count, total, (buffer) => {
        const part = stdin.subarray(0, buffer.length);
        buffer.set(part);
        stdin = stdin.subarray(part.length);
        return part.length;
      }),
    fd_write: (file, list, count, total) =>
      transfer(list, count, total, (buffer) => {
        if (file === 1) stdout += decoder.decode(buffer, { stream: true });
        return buffer.length;
      }),
    clock_time_get(_clock, _precision, time) {
      numbers().setBigUint64(time, BigInt(Math.max(now, 0)) * 1_000_000n, true);
      return 0;
    },
    random_get(start, length) {
      crypto.getRandomValues(new Uint8Array(memory.buffer, start, length));
      return 0;
    },
    environ_sizes_get(count, size) {
      numbers().setUint32(count, 0, true);
      numbers().setUint32(size, 0, true);
      return 0;
    },
    environ_get: () => 0,
    proc_exit(code) {
      throw new Error(`the program ended with exit code ${code}`);
    },
  };

  const { exports } = await WebAssembly.instantiate(program, { wasi_snapshot_preview1: calls });
  const { memory, _start } = /** @type {{memory: WebAssembly.Memory, _start: () => void}} */ (exports);
  _start();
  return JSON.parse(stdout);
}
