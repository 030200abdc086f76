/** Demonstrates sealing: the lamp encrypts without a nonce, and the gateway for its fleet's owner. */
import { buffer } from "node:stream/consumers";

import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../base/crypto/bytes.js";
import { loadChecks } from "../device/open.js";
import { openWithOwnerKey } from "../sealing/keys/owner-opening.js";
import { inMemory, open, seal } from "../shards/keys/deterministic-aead.js";
import type { Progress } from "../terminal/progress.js";
import type { Page } from "./chapters.js";
import type { JointShards } from "./joint-story.js";
import type { RebuiltKey } from "./shard-story.js";

const [READING, NEXT_READING] = ["23.5 degrees", "23.6 degrees"];

/** Each argument is undefined if the previous chapter has left that kind of shards out. */
export async function tellSealingStory(
  lamp: RebuiltKey | undefined,
  gateway: JointShards | undefined,
  progress: Progress,
): Promise<Page | undefined> {
  if (lamp !== undefined) await sealWithoutNonce(lamp, progress);
  if (gateway !== undefined) await sealForOwner(gateway, progress);
  const used = gateway ?? lamp;
  if (used === undefined) return void progress.say("  Sealing is left out: it needs shards.");
  const shows = `The version of shards under which the data was sealed${gateway ? ", with the owner's public key" : ""}`;
  return { shows, path: `/shards/${used.fleetId}/0/${used.version}` };
}

async function sealWithoutNonce({ shards }: RebuiltKey, progress: Progress): Promise<void> {
  /** Seals a text, opens it, and returns the beginning of its IV. */
  const ivOf = (text: string): Promise<string> =>
    shards.withMessageKeys(
      async (keys, epoch, budget) => {
        const [data, context] = [Buffer.from(text), { domain: "start", epoch, associatedData: new Uint8Array() }];
        const sealed = await seal(keys, context, data, budget);
        if (!equalBytes(await open(keys, context, sealed), data)) throw new Error("sealed data opens as other data");
        return bytesToHex(sealed.subarray(1, 5));
      },
      { offline: true },
    );
  const iv = await progress.step("IV, seal", async () => {
    const value = await ivOf(READING);
    return { detail: `the lamp seals "${READING}" offline, with the derived IV ${value}..., and opens it`, value };
  });
  await progress.step("no nonce", async () => {
    const [again, other] = [await ivOf(READING), await ivOf(NEXT_READING)];
    if (again !== iv || other === iv) throw new Error("the IV does not follow from the data");
    return { detail: `the same data gets ${again}... again, and "${NEXT_READING}" gets ${other}...`, value: undefined };
  });
}

function sealForOwner({ shards, trust, ownerKey, fleetId }: JointShards, progress: Progress): Promise<void> {
  return progress.step("owner opens", async () => {
    const sealed: Uint8Array[] = [];
    const keep = async (pieces: AsyncIterable<Uint8Array>): Promise<void> => {
      sealed.push(await buffer(pieces));
    };
    await shards.seal(inMemory(Buffer.from(READING)), keep, { offline: true });
    const mesh = { trust, bls: (await loadChecks()).bls };
    const { pieces, origin } = await openWithOwnerKey(ownerKey, sealed, { mesh, fleetId });
    const text = (await buffer(pieces)).toString();
    return { detail: `the gateway seals "${text}", which the owner's key opens; origin ${origin}`, value: undefined };
  });
}
