/**
 * `seal` of 1 MiB in memory, relative to what its construction needs at least: one pass of HMAC-SHA-256 and one of
 * AES-256-GCM, both of node:crypto.
 */
import { createCipheriv, createHmac, randomBytes } from "node:crypto";

import { memoryBudget, messageKeys, seal } from "../../src/shards/keys/deterministic-aead.js";
import type { OffchainFigure } from "../figure.js";
import { WARM_UP_TURNS, median } from "../ratio.js";

const message = new Uint8Array(1 << 20).fill(5);
const context = { domain: "bench", epoch: 1, associatedData: new Uint8Array() };

const TURNS = 151;
const COUNT = 8;

/** Returns the CPU time of `work` in microseconds, which other programs affect less than wall-clock time. */
async function processorTimeOf(work: () => Promise<void>): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return user + system;
}

export const sealOverTwoPasses1MiB: OffchainFigure = {
  operation: "sealOverTwoPasses1MiB",
  unit: "x the processor time of one pass of HMAC-SHA-256 and one of AES-256-GCM of node:crypto, 1 MiB",
  goal: 1.2,
  best: undefined,
  source: undefined,
  async measure() {
    const [key, nonce] = [randomBytes(32), randomBytes(12)];
    const keys = messageKeys(randomBytes(32));
    const budget = memoryBudget();
    const ratios: number[] = [];
    for (let turn = -WARM_UP_TURNS; turn < TURNS; turn++) {
      const sealing = await processorTimeOf(async () => {
        for (let i = 0; i < COUNT; i++) await seal(keys, context, message, budget);
      });
      const passes = await processorTimeOf(async () => {
        for (let i = 0; i < COUNT; i++) {
          createHmac("sha256", key).update(message).digest();
          const cipher = createCipheriv("aes-256-gcm", key, nonce);
          cipher.update(message);
          cipher.final();
          cipher.getAuthTag();
        }
      });
      if (turn >= 0) ratios.push(sealing / passes);
    }
    return median(ratios);
  },
};
