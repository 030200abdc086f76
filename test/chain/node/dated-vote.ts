/**
 * Gives the only voter of a chain a wrong clock for one vote, since libfaketime does not reach programs in Go. The
 * numbers of fields are those of CometBFT's proto/tendermint: types/canonical.proto, types/types.proto, consensus/wal.proto.
 */
import { appendFile, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { ed25519 } from "@noble/curves/ed25519.js";
import { sha256 } from "@noble/hashes/sha2.js";

import { Message, encode, sized, varintAt } from "../../../src/chain/bridge/protobuf.js";
import type { NodeFolder } from "../../../src/chain/node-folder.js";
import { cometHome, signedFile } from "../../../src/chain/node/comet.js";
import { eventually } from "../../e2e/waiting.js";

const PRECOMMIT = 2;
/** Field 2 of a canonical vote or proposal: the height 1, in eight bytes. */
const FIRST_HEIGHT = Buffer.from("110100000000000000", "hex");

const logOf = (folder: NodeFolder): string => join(cometHome(folder), "data", "cs.wal", "wal");

/** Waits until the write-ahead log has a block, whose header names the chain. CometBFT buffers it for up to 2 s. */
export async function untilBlockIsLogged(folder: NodeFolder): Promise<void> {
  await eventually("the logged block", async () => (await readFile(logOf(folder))).includes("swarmkeep-") || undefined);
}

/**
 * Adds a precommit for its own first proposal to the write-ahead log of a stopped node. At its next start the node
 * decides that block, and proposes a second one with the time of this vote.
 */
export async function precommitFirstBlock(folder: NodeFolder, seconds: number): Promise<void> {
  const signed = Buffer.from(JSON.parse(await readFile(signedFile(folder), "utf8")).signbytes, "hex");
  const [, start] = varintAt(signed, 0);
  const proposal = new Message(signed.subarray(signed.indexOf(FIRST_HEIGHT, start) + FIRST_HEIGHT.length));
  const [block, chain, time] = [proposal.bytes(5), proposal.bytes(7), { 1: seconds }];
  const canonical = Buffer.concat([encode({ 1: PRECOMMIT }), FIRST_HEIGHT, encode({ 4: block, 5: time, 6: chain })]);
  const address = sha256(ed25519.getPublicKey(folder.secrets.vote)).subarray(0, 20);
  const signature = ed25519.sign(sized(canonical), folder.secrets.vote);
  const vote = { 1: PRECOMMIT, 2: 1, 4: block, 5: time, 6: address, 8: signature };
  const entry = encode({ 1: time, 2: { 2: { 1: { 6: { 1: vote } } } } });
  const header = Buffer.alloc(8);
  header.writeUInt32BE(crc32c(entry));
  header.writeUInt32BE(entry.length, 4);
  await appendFile(logOf(folder), Buffer.concat([header, entry]));
  // The node must not sign a vote of its own for the first block.
  await writeFile(signedFile(folder), JSON.stringify({ height: "2", round: 0, step: 0 }));
}

function crc32c(bytes: Uint8Array): number {
  let crc = ~0;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  }
  return ~crc >>> 0;
}
