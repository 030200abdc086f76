/**
 * Generations of the group keys on the finalised ledger: the successions between them, and the keys that are still
 * valid.
 */
import { fromHex0x } from "../../../base/encoding/hex.js";
import type { GroupKeys } from "../../../base/encoding/signatures.js";
import { blsPublicKey, signatureBytes } from "../../../ledger/points.js";
import type { Projection } from "../../../ledger/projection.js";
import { type FormerKeys, type Succession, isInTransition, type GenerationTrust } from "../../core/succession.js";

/** Returns the successions, oldest first. */
export function successionsOf({ successions }: Projection): Succession[] {
  return [...successions.values()].map(({ generation, ceremony, blsKey, edKey, since, signature }) => ({
    generation: Number(generation),
    ceremony: Number(ceremony),
    bls: blsPublicKey(blsKey),
    ed25519: fromHex0x(edKey),
    since: Number(since),
    signature: signatureBytes(signature),
  }));
}

export function keysOfGeneration(projection: Projection, generation: number): GroupKeys | undefined {
  const office = projection.generation(BigInt(generation));
  return office && { bls: blsPublicKey(office.blsKey), ed25519: fromHex0x(office.edKey) };
}

/** Returns the keys of the generation before `generation`, while their signatures are valid. */
export function formerKeys(projection: Projection, generation: number, now: number): FormerKeys | undefined {
  const link = projection.successions.get(BigInt(generation));
  const keys = link && keysOfGeneration(projection, generation - 1);
  if (link === undefined || keys === undefined) return undefined;
  const former = { generation: generation - 1, keys, since: Number(link.since) };
  return isInTransition(former, now) ? former : undefined;
}

/** The keys and domain with which a member verifies objects that its own mesh signed. */
export interface CommitteeTrust extends GenerationTrust {
  readonly meshId: Uint8Array;
  readonly externalAad: Uint8Array;
}

/**
 * Returns the current committee's keys and, during the transition period after a re-key, the previous generation's
 * keys.
 * @param ledger the result of `SigningStatus.inOffice` wherever this member signs for a certificate's holder
 * @param now seconds since 1970
 */
export function committeeTrust(
  context: { readonly meshId: Uint8Array; readonly separators: { readonly anchor: Uint8Array } },
  ledger: Pick<FormerKeys, "expectIssued"> & {
    readonly committee: Pick<GenerationTrust, "generation" | "keys">;
    readonly projection: Projection;
  },
  now: number,
): CommitteeTrust {
  const { generation, keys } = ledger.committee;
  const { projection, expectIssued } = ledger;
  const retired = formerKeys(projection, generation, now);
  const former = retired && expectIssued ? { ...retired, expectIssued } : retired;
  return { externalAad: context.separators.anchor, meshId: context.meshId, generation, keys, former };
}
