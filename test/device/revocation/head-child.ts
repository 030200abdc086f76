/** Stores heads in a memory on disk, each with a revocation in a word of its own. Arguments: path, first word, count. */
import { openHeadMemory } from "../../../src/device/revocation/head-file.js";

const [path = "", first, count] = process.argv.slice(2);
const memory = await openHeadMemory(path);
for (let position = Number(first); position < Number(first) + Number(count); position++) {
  const proof = { index: 256 * position, word: new Uint8Array(32).fill(1, 31), path: new Uint8Array(0) };
  memory.remember({ number: position, issued: position, root: new Uint8Array(32) }, new Uint8Array(1), proof);
  process.stdout.write(`${position}\n`);
}
