/** Verifies a trust bundle for a client that reads the ledger, and so needs no last bundle to know the keys. */
import { fromHex0x } from "../../base/encoding/hex.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import type { MeshFile } from "../../base/runtime/mesh-file.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { blsPublicKey } from "../../ledger/points.js";
import { type GenerationTrust, isSameKeys } from "../../committee/core/succession.js";
import { type MeshTrust, verifyBundle } from "../core/bundle.js";

/** Returns the group keys on the ledger; undefined before the first committee. */
export async function keysInOffice({ contracts }: MeshLedger): Promise<GenerationTrust | undefined> {
  const { generation, blsKey, edKey } = await contracts.groupKeys.office();
  if (generation === 0n) return undefined;
  return { generation: Number(generation), keys: { bls: blsPublicKey(blsKey), ed25519: fromHex0x(edKey) } };
}

/**
 * Verifies a bundle, and checks that its newest group keys equal `office`, the current keys on the ledger. This
 * confirms only those keys and the committee list that they have signed, not the rest of the result, such as earlier
 * keys.
 *
 * Validity times are not checked: after the root certificate expires, clients still have to reach the committee to
 * replace the root, and to use keys in custody.
 * @throws Refusal `generation-old`, `wrong-mesh`, and the errors of `verifyBundle`
 */
export function trustUnderLedger(
  bundle: Uint8Array,
  { rootFingerprint, meshId }: Pick<MeshFile, "rootFingerprint" | "meshId">,
  office: GenerationTrust,
  checks: SignatureChecks,
): MeshTrust {
  const pins = { rootFingerprint, meshId, minimumGeneration: office.generation, now: "unknown" } as const;
  const trust = verifyBundle(bundle, pins, checks);
  if (isSameKeys(trust.keys, office.keys)) return trust;
  throw new Refusal("wrong-mesh", "its group keys are not those of the ledger");
}
