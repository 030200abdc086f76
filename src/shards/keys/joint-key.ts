/** A device's joint key, and the envelope with which the fleet's owner opens its data (docs/protocol/joint-shards.md). */
import { type HpkeContext, hpkeSealSeeded } from "../../base/runtime/hpke.js";
import { hkdf, hmac, wipe } from "../../base/runtime/kdf.js";
import { TAG } from "../../base/statements/tags.js";
import { type JointEntry, envelopeBinding } from "../core/joint/entry.js";
import { KEY_LENGTH } from "./derivation.js";
import { messageKeys } from "./deterministic-aead.js";
import { joinKeys } from "./envelope.js";

/** Returns the seed, which the caller erases. @param signature the committee's signature on `name` */
export function jointSeed(signature: Uint8Array, ownSecret: Uint8Array, name: Uint8Array): Uint8Array {
  return hkdf(signature, ownSecret, name, KEY_LENGTH);
}

export function envelopeContext(entry: Omit<JointEntry, "envelope">): HpkeContext {
  return { info: Buffer.from(TAG.jointEnvelope), associatedData: envelopeBinding(entry) };
}

/** Completes an entry with its envelope. That takes no random numbers, and a repetition gives the same bytes. */
export async function withEnvelope(
  entry: Omit<JointEntry, "envelope">,
  seed: Uint8Array,
  owner: Uint8Array,
): Promise<JointEntry> {
  const context = envelopeContext(entry);
  const keys = messageKeys(seed);
  const both = joinKeys(keys);
  const ephemeral = hmac(seed, TAG.jointEnvelope, context.associatedData);
  try {
    return { ...entry, envelope: await hpkeSealSeeded(owner, ephemeral, both, context) };
  } finally {
    keys.wipe();
    wipe(both, ephemeral);
  }
}
