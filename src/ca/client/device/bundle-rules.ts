/** When a device replaces its trust bundle by another valid one (docs/protocol.md, section 5). */
import { sha256 } from "@noble/hashes/sha2.js";

import { type MeshTrust, decodeBundle } from "../../core/bundle.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { isHandover, isSameKeys } from "../../../committee/core/succession.js";
import { equalBytes } from "../../../base/crypto/bytes.js";

/** Whether the trust has a later generation, or the same generation with a committee list of a later tick. */
export function isNewer(found: MeshTrust, known: MeshTrust): boolean {
  if (found.generation !== known.generation) return found.generation > known.generation;
  return (found.committee?.tick ?? -1) > (known.committee?.tick ?? -1);
}

/**
 * Whether parts of a bundle were removed: the committee list, without which the device has no validators to ask for
 * another bundle, or the link to its keys, without which the previous keys are no longer accepted during the handover
 * time.
 */
export function lacks(found: MeshTrust, known: MeshTrust, now: number): boolean {
  const { former } = known;
  const endsHandover = former !== undefined && found.generation === known.generation && isHandover(former, now);
  return (
    (known.committee !== undefined && found.committee === undefined) || (endsHandover && found.former === undefined)
  );
}

/** Whether this is the SHA-256 of the root CA's certificate for the bundle's newest keys. */
export function isCertifiedBy(fingerprint: Uint8Array, bundle: Uint8Array, { generations }: MeshTrust): boolean {
  const newest = decodeBundle(bundle).crossCertificates.at(-1);
  const isOfRoot = generations.at(-1)?.link === undefined;
  return isOfRoot && newest !== undefined && equalBytes(sha256(newest), fingerprint);
}

/**
 * A device accepts new group keys only if the previous ones signed them, generation by generation. An attacker with the
 * root CA's key can therefore deceive only devices that have no bundle yet.
 */
export function expectSuccession(found: MeshTrust, pinned: MeshTrust): void {
  const since = found.generations.filter(({ generation }) => generation >= pinned.generation);
  const [first, ...later] = since;
  const same = first?.generation === pinned.generation && isSameKeys(first.keys, pinned.keys);
  if (same && later.every(({ link }) => link !== undefined)) return;
  const what = `group keys of generation ${found.generation} that do not follow the pinned ones of generation ${pinned.generation}`;
  throw new Refusal("wrong-mesh", `the bundle has ${what}, without a signature by the old keys`, {
    field: "bundle.crossCertificates",
  });
}
