/** Verifies the committee's signature on a joint entry (docs/protocol/joint-shards.md). */
import { Refusal } from "../../../base/encoding/refusal.js";
import type { GroupKeys, SwarmSignatures } from "../../../base/encoding/signatures.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { when } from "../../../base/statements/time.js";
import type { CertificateTrust } from "../../../ca/core/certificate.js";
import { isReplaced, keysOf } from "../../../committee/core/succession.js";
import { type JointEntry, decodeJointEntry, jointEntryToSign } from "./entry.js";

/**
 * `proven` under the group keys in force, or the previous ones for a day after a re-key. `retired-keys` under earlier
 * ones, whose thief could have made the entry at any later time.
 */
export type JointOrigin = "proven" | "retired-keys";

/** The part of a verified bundle that an entry needs. */
export interface JointTrust extends CertificateTrust {
  /** All known generations, the oldest first. `link` is the succession from the previous one, if that signed it. */
  readonly generations: readonly {
    readonly generation: number;
    readonly keys: GroupKeys;
    readonly link: { readonly since: number } | undefined;
  }[];
}

/**
 * Returns the entry if the committee signed it. The caller checks its times and its device.
 * @param now seconds since 1970
 * @throws Refusal `malformed`, `wrong-kind`, `bad-signature`, `generation-unknown`; `generation-old` after a recovery
 */
export function verifyJointEntry(
  encoded: Uint8Array,
  trust: JointTrust,
  now: number,
  bls: SwarmSignatures,
): { readonly entry: JointEntry; readonly origin: JointOrigin } {
  const { payload, signature, ...entry } = decodeJointEntry(encoded);
  const isRetired = isReplaced(entry.generation, trust, now);
  const keys = isRetired
    ? trust.generations.find(({ generation }) => generation === entry.generation)?.keys
    : keysOf(entry.generation, trust, now);
  // Keys that no longer prove an entry still disprove one.
  if (keys && !bls.verify(keys.bls, jointEntryToSign(trust.externalAad, payload), signature)) {
    throw new Refusal("bad-signature", `the key of device ${entry.device} is not certified by this mesh's committee`, {
      advice: "Check that the device belongs to this mesh. If it does, the file was modified.",
    });
  }
  if (isRetired) expectSuccession(entry, trust);
  return { entry, origin: isRetired ? "retired-keys" : "proven" };
}

/** Accepts earlier keys only if they are known, and an unbroken chain of successions leads to the keys in force. */
function expectSuccession({ generation, from }: JointEntry, trust: JointTrust): void {
  const [own, ...later] = trust.generations.filter((one) => one.generation >= generation);
  const certified = `the key names generation ${generation}`;
  const retired = later[0]?.link?.since;
  if (own?.generation !== generation || retired === undefined || later.some(({ link }) => link === undefined)) {
    const message = `${certified}, from which no succession leads to generation ${trust.generation}, as after a recovery`;
    throw new Refusal("generation-old", message, {
      advice: "Have the device sign again: those group keys may be stolen, and prove nothing.",
    });
  }
  if (from > retired + CLOCK_SKEW_SECONDS) {
    throw new Refusal("generation-old", `${certified} for ${when(from)}, after its retirement at ${when(retired)}`, {
      advice: "Do not trust the file, and inform the founder: the retired group keys may be stolen.",
    });
  }
}
