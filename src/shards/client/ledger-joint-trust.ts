/** The group keys that certify joint entries, from the ledger instead of a bundle. */
import { Refusal } from "../../base/encoding/refusal.js";
import { deliveredKeys } from "../../ca/client/provisioning/delivered-keys.js";
import type { Projection } from "../../ledger/projection.js";
import type { JointTrust } from "../core/joint/verify-entry.js";

/**
 * @param projection with the events of the contracts GroupKeys and Generations
 * @throws Refusal `generation-old`
 */
export function ledgerJointTrust(projection: Projection, externalAad: Uint8Array): JointTrust {
  const length = Number(projection.office?.generation ?? 0n);
  const all = Array.from({ length }, (_, i) => deliveredKeys(projection, i + 1) ?? []).flat();
  const newest = all.at(-1);
  if (newest === undefined || projection.disabledKeys !== undefined) {
    throw new Refusal("generation-old", `the mesh has disabled its group keys of generation ${length}`, {
      advice: "Do not trust the file: those keys may be stolen. Have the device sign again after a recovery.",
    });
  }
  const generations = all.map(({ generation, keys, former }) => ({ generation, keys, link: former }));
  return { ...newest, externalAad, generations };
}
