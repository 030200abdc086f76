/**
 * Rules for when a device replaces its trust bundle by another valid one (docs/protocol/certificates.md, section 1).
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { type MeshTrust, decodeBundle } from "../core/bundle.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { isHandover, isSameKeys } from "../../committee/core/succession.js";
import { equalBytes } from "../../base/crypto/bytes.js";

/**
 * Whether `found` is newer than `known`. Compares generation, root history, committee list and expiry, in this order.
 */
export function isNewer(found: MeshTrust, known: MeshTrust): boolean {
  if (found.generation !== known.generation) return found.generation > known.generation;
  const order = ({ roots, committee, validity }: MeshTrust): number[] => [
    roots?.generation ?? 0,
    roots?.sequence ?? 0,
    committee?.tick ?? -1,
    roots === undefined ? 0 : validity.notAfter,
  ];
  const before = order(known);
  const differences = order(found).map((value, i) => value - (before[i] as number));
  return (differences.find((difference) => difference !== 0) ?? 0) > 0;
}

/**
 * Whether `found` lacks something that the device needs from `known`. Without the committee list, the device has no
 * validators to ask for another bundle. Without the succession to the current keys, it would stop accepting the
 * previous keys, although they stay valid for some time after a re-key.
 */
export function lacks(found: MeshTrust, known: MeshTrust, now: number): boolean {
  const { former } = known;
  const endsHandover = former !== undefined && found.generation === known.generation && isHandover(former, now);
  return (
    (known.committee !== undefined && found.committee === undefined) || (endsHandover && found.former === undefined)
  );
}

/** Whether `fingerprint` is the SHA-256 of the root CA's certificate for the bundle's newest keys. */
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

/**
 * A thief of the root key can certify group keys of any earlier generation. A device therefore accepts another root
 * history only from the keys that it knows or their successors, which `expectSuccession` has checked.
 * @throws Refusal `root-forged`
 */
export function expectRootSuccession({ roots }: MeshTrust, pinned: MeshTrust): void {
  if (roots === undefined || roots.generation >= pinned.generation) return;
  if (pinned.roots !== undefined && equalBytes(roots.body, pinned.roots.body)) return;
  const message = `the root history is signed by generation ${roots.generation}, but generation ${pinned.generation} is known here`;
  throw new Refusal("root-forged", message, { field: "bundle.rootHistory" });
}

/**
 * Whether `found` has the known generation, but names other keys for the generation before it, which the device would
 * still accept. A thief of the root key could certify its own keys as that earlier generation, and sign a succession
 * from them to the real current keys.
 */
export function addsFormerKeys({ generation, former }: MeshTrust, known: MeshTrust, now: number): boolean {
  if (generation !== known.generation || former === undefined || !isHandover(former, now)) return false;
  return known.former?.since !== former.since || !isSameKeys(known.former.keys, former.keys);
}

/**
 * Rejects a bundle that predates the device's provisioning.
 * @param laterRoot fingerprint of the root that was current at provisioning
 * @throws Refusal `root-old`
 */
export function expectLaterRoot({ roots }: MeshTrust, laterRoot: Uint8Array | undefined): void {
  if (laterRoot === undefined || roots?.certificates.some(({ encoded }) => equalBytes(sha256(encoded), laterRoot)))
    return;
  throw new Refusal("root-old", "the bundle lacks the root that was in force at this device's delivery");
}
