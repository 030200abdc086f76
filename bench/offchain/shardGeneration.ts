/**
 * Generating the shards of devices, three of five by Shamir without one-time keys: relative to the bare calls of HMAC,
 * AEAD and hash for a device, and the memory for a million devices. One rate has the default one-time keys.
 */
import { createCipheriv, createHash, createHmac, randomBytes } from "node:crypto";

import { hmac } from "../../src/base/runtime/kdf.js";
import { FIRST_SETTINGS } from "../../src/shards/client/registrar/shard-settings.js";
import { type KeySource, nextChain } from "../../src/shards/keys/derivation.js";
import { EntryTree, entryLeaf } from "../../src/shards/keys/entry.js";
import { generateDevice } from "../../src/shards/keys/generate.js";
import { SCHEME } from "../../src/shards/keys/splitting.js";
import type { OffchainFigure } from "../figure.js";
import { timeRatio } from "../ratio.js";

const DEVICES = 1_000_000;
const CHUNK = 256;
const meshId = new Uint8Array(32).fill(7);
const source: KeySource = { mac: (message) => hmac(new Uint8Array(32).fill(1), message), close: () => undefined };
const sharing = { scheme: SCHEME.shamir, threshold: 3, shards: 5 } as const;
/**
 * Root, two keys of the device, the stream's key; two for each HKDF, of the stream and of five sealing keys; six ids.
 */
const MACS = 4 + 2 * 6 + 6;

async function generate(
  count: number,
  oneTimeKeys = 0,
  onEntry: (entry: Uint8Array, i: number) => void = () => undefined,
): Promise<void> {
  const oneTime = { count: oneTimeKeys, type: FIRST_SETTINGS.oneTimeType };
  const chain = await nextChain(source, meshId, 1);
  for (let device = 0; device < count; device++) {
    const { entry } = await generateDevice({ meshId, device, version: 1 }, { source, chain, sharing, oneTime });
    onEntry(entry, device);
  }
}

function bareCalls(count: number): void {
  const [key, message, piece, nonce] = [randomBytes(32), randomBytes(128), randomBytes(33), new Uint8Array(12)];
  for (let i = 0; i < count; i++) {
    for (let k = 0; k < MACS; k++) createHmac("sha256", key).update(message).digest();
    for (let k = 0; k < sharing.shards; k++) {
      const cipher = createCipheriv("aes-256-gcm", key, nonce).setAAD(message);
      createHash("sha256")
        .update(Buffer.concat([cipher.update(piece), cipher.final(), cipher.getAuthTag()]))
        .digest();
    }
  }
}

/** Returns the rate in processor time, after a warm-up with a fifth as many devices. */
async function devicesPerSecond(count: number, oneTimeKeys: number): Promise<number> {
  await generate(count / 5, oneTimeKeys);
  const before = process.cpuUsage();
  await generate(count, oneTimeKeys);
  const { user, system } = process.cpuUsage(before);
  return count / ((user + system) / 1e6);
}

const common = { goal: undefined, best: undefined, source: undefined };

export const shardGenerationOverBareCalls: OffchainFigure = {
  ...common,
  operation: "shardGenerationOverBareCalls",
  unit: "x the bare HMAC, AES-GCM and SHA-256 calls of a device, without one-time keys",
  measure: () => timeRatio({ measured: (count) => generate(count), unit: bareCalls, count: 100 }),
};

export const shardDevicesPerSecond: OffchainFigure = {
  ...common,
  operation: "shardDevicesPerSecond",
  goal: 6_000,
  atLeast: true,
  unit: "devices for each second of processor time, three of five shards each, without one-time keys",
  measure: () => devicesPerSecond(10_000, 0),
};

export const shardDevicesPerSecondAtDefaults: OffchainFigure = {
  ...common,
  operation: "shardDevicesPerSecondAtDefaults",
  unit: `devices for each second of processor time, with the default of ${FIRST_SETTINGS.oneTimeKeys.toLocaleString("en-US")} one-time keys each`,
  measure: () => devicesPerSecond(50, FIRST_SETTINGS.oneTimeKeys),
};

export const shardGeneratorPeakMegabytes: OffchainFigure = {
  ...common,
  operation: "shardGeneratorPeakMegabytes",
  unit: "MB resident at most, with the tree over a million devices, without one-time keys",
  async measure() {
    const leaves = new Uint8Array(32 * DEVICES);
    await generate(40 * CHUNK, 0, (entry, i) => leaves.set(entryLeaf(entry), 32 * i));
    new EntryTree(leaves).root();
    return process.resourceUsage().maxRSS / 1024;
  },
};
