/** Builds trust bundles and their parts for the vectors, valid or not. */
import { p256 } from "@noble/curves/nist.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { keccak_256 } from "@noble/hashes/sha3.js";

import { type CborValue, encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { DER, der } from "../../../../src/base/encoding/der.js";
import {
  caExtensions,
  distinguishedName,
  encodeTbsCertificate,
  encodeX509Certificate,
  extension,
  keyIdentifier,
} from "../../../../src/base/encoding/x509/x509.js";
import { NAME_CONSTRAINTS, nameConstraints } from "../../../../src/base/encoding/x509/x509-extensions.js";
import { meshDomain, meshLabel, meshName } from "../../../../src/base/encoding/x509/x509-names.js";
import { GROUP_KEYS } from "../../../../src/base/encoding/x509/x509-root.js";
import { COSE_TYP } from "../../../../src/base/statements/cose.js";
import { statementDigest } from "../../../../src/base/statements/eip712.js";
import { successionDigest } from "../../../../src/committee/core/succession.js";
import { part } from "./format.js";
import {
  DAY,
  DOMAIN,
  FIRST,
  type Group,
  MESH,
  NOW,
  SECOND,
  type Signer,
  THIRD,
  blsSigner,
  ed25519Signer,
  keyOf,
  mapOf,
  p256Signer,
  seed,
  sign1,
} from "./keys.js";

export const YEAR = 365 * DAY;
export const FOUNDED = NOW - 30 * DAY;
export const [ROOT_ENDS, CROSS_ENDS] = [FOUNDED + 10 * YEAR, FOUNDED + 2 * YEAR];
/** The time at which the second generation replaced the first. */
export const SINCE = NOW - 50;

interface X509Changes {
  readonly name?: string;
  readonly notBefore?: number;
  readonly notAfter?: number;
  readonly pathLength?: number;
  readonly signer?: Signer;
  readonly extensions?: readonly Uint8Array[];
}

export interface Root {
  readonly key: Signer;
  readonly name: string;
  readonly certificate: Uint8Array;
}

function authority(key: Signer, issuer: Omit<Root, "certificate">, fields: Required<X509Changes>): Uint8Array {
  const { name, notBefore, notAfter, pathLength, signer, extensions } = fields;
  const tbs = encodeTbsCertificate({
    serial: seed(`serial ${name} ${notAfter} ${key.publicKey.join()}`).slice(0, 16),
    issuer: distinguishedName(issuer.name),
    subject: distinguishedName(name),
    notBefore,
    notAfter,
    key: keyOf(key),
    issuerKeyType: keyOf(signer).type,
    extensions: [...caExtensions(keyOf(key), pathLength, keyIdentifier(keyOf(issuer.key))), ...extensions],
  });
  return encodeX509Certificate(tbs, keyOf(signer).type, signer.sign(tbs));
}

export function root(key: Signer, changes: X509Changes = {}): Root {
  const usual = { name: "Root", notBefore: FOUNDED, notAfter: ROOT_ENDS, pathLength: 1, signer: key, extensions: [] };
  const fields = { ...usual, ...changes };
  return { key, name: fields.name, certificate: authority(key, { key, name: fields.name }, fields) };
}

export function namedRoot(name: string, key: Signer, changes: X509Changes = {}): Root {
  const made = root(key, changes);
  part(name, made.certificate);
  part(`${name}-fingerprint`, sha256(made.certificate));
  return made;
}

/** The content of the mesh's extension. */
export function factsOf(keys: Group, changes: Partial<typeof MESH> = {}): Map<number, CborValue> {
  const { meshId, chainId, anchor, registry, revocationList } = { ...MESH, ...changes };
  const values = [keys.bls.publicKey, meshId, chainId, anchor, registry, revocationList, keys.generation];
  return new Map(values.map((value, i) => [i + 1, value]));
}

export function cross(by: Root, keys: Group, changes: X509Changes & Partial<typeof MESH> = {}): Uint8Array {
  const { meshId = MESH.meshId } = changes;
  const facts = encodeCbor(factsOf(keys, changes));
  const extensions = [
    extension(NAME_CONSTRAINTS, true, nameConstraints([meshDomain(meshLabel(meshId))], [], [])),
    extension(GROUP_KEYS, false, der(DER.octetString, facts)),
  ];
  const usual = { name: meshName(meshLabel(meshId)), notBefore: FOUNDED + DAY, notAfter: CROSS_ENDS, pathLength: 0 };
  return authority(keys.ed25519, by, { ...usual, signer: by.key, extensions, ...changes });
}

export function succession(from: Group, to: Group, since = SINCE, domain = DOMAIN): CborValue[] {
  const { generation } = to;
  const link = { generation, ceremony: generation, bls: to.bls.publicKey, ed25519: to.ed25519.publicKey, since };
  return [generation, generation, link.bls, link.ed25519, since, from.bls.sign(successionDigest(link, domain))];
}

export const memberKey = (seat: number): Signer => blsSigner(`share ${seat}`);

export function member(seat: number): CborValue[] {
  const [account, pin] = [seed(`account ${seat}`).slice(12), seed(`TLS key ${seat}`)];
  const keys = [memberKey(seat).publicKey, ed25519Signer(`share ${seat}`).publicKey];
  return [seat, account, `validator-${seat}.example:7443`, pin, "", ...keys];
}

export const MEMBERS = [1, 2, 3, 4].map(member);
for (const [i, row] of MEMBERS.entries()) part(`member-${i + 1}`, encodeCbor(row));

export function committee(
  keys: Group,
  { tick = 1_000, members = MEMBERS, signer = keys.bls, rewrite = (payload: Uint8Array) => payload } = {},
): Uint8Array {
  const payload = mapOf([1, keys.generation], [2, keys.generation], [3, tick], [4, NOW - 2_000 + tick], [5, members]);
  return sign1(COSE_TYP.committeeList, rewrite(encodeCbor(payload)), signer);
}

/** A committee list with the time `issued`. */
export const committeeAt = (keys: Group, issued: number): Uint8Array => committee(keys, { tick: issued - NOW + 2_000 });

export const renewal = (next: Root): CborValue[] => [next.certificate, false, null];

/** The step to the root key with the given number; the first key has the number 0. */
export function replacement(number: number, by: Root, next: Root, { isSpare = false, domain = DOMAIN } = {}) {
  const point = p256.Point.fromBytes(next.key.publicKey).toBytes(false);
  const [x, y, certificateHash] = [point.slice(1, 33), point.slice(33), keccak_256(next.certificate)];
  const values = { number, x, y, certificateHash, isSpare: Number(isSpare) };
  return [next.certificate, isSpare, by.key.sign(statementDigest(domain, "RootSuccession", values))];
}

interface HistoryChanges {
  readonly sequence?: number;
  readonly earlier?: readonly Group[];
  readonly first?: Root;
  readonly formerCross?: Uint8Array;
  readonly rewrite?: (body: Uint8Array) => Uint8Array;
}

export function history(by: Group, steps: readonly CborValue[], changes: HistoryChanges = {}): Uint8Array {
  const {
    sequence = steps.length + 1,
    earlier = [],
    first = ROOT,
    formerCross = null,
    rewrite = (body) => body,
  } = changes;
  const keys = earlier.map(({ generation, bls, ed25519 }) => [generation, bls.publicKey, ed25519.publicKey]);
  const body = rewrite(encodeCbor([by.generation, sequence, steps, keys, 0, formerCross]));
  const signed = encodeCbor(["swarmkeep/root-history/v1", DOMAIN, sha256(first.certificate), sha256(body)]);
  return encodeCbor([body, by.ed25519.sign(signed)]);
}

export interface BundleParts {
  readonly root?: Root;
  readonly crosses?: readonly Uint8Array[];
  /** null omits it. */
  readonly list?: Uint8Array | null;
  readonly successions?: readonly CborValue[];
  readonly history?: Uint8Array;
}

/** By default the bundle of the first generation. */
export function bundle(parts: BundleParts = {}): Uint8Array {
  const { root: first = ROOT, crosses = [CROSS_1], list = LIST_1 } = parts;
  const values = [first.certificate, crosses, list, parts.successions ?? null, parts.history ?? null];
  return encodeCbor(new Map(values.flatMap((value, i) => (value === null ? [] : [[i + 1, value] as const]))));
}

for (const { generation, bls, ed25519 } of [FIRST, SECOND]) {
  part(`bls-key-${generation}`, bls.publicKey);
  part(`ed25519-key-${generation}`, ed25519.publicKey);
}

export const ROOT = namedRoot("root", p256Signer("root"));
export const CROSS_1 = part("cross-1", cross(ROOT, FIRST));
export const CROSS_2 = part("cross-2", cross(ROOT, SECOND));
export const LIST_1 = part("committee-1", committee(FIRST));
export const LIST_2 = part("committee-2", committee(SECOND));
export const LIST_3 = part("committee-3", committee(THIRD));
export const [TO_SECOND, TO_THIRD] = [succession(FIRST, SECOND), succession(SECOND, THIRD, SINCE + 10)];
part("succession-2", encodeCbor(TO_SECOND));
part("succession-3", encodeCbor(TO_THIRD));

export const BUNDLE_1 = part("bundle-1", bundle());
export const BUNDLE_2 = part("bundle-2", bundle({ list: LIST_2, successions: [TO_SECOND] }));
export const BUNDLE_3 = part("bundle-3", bundle({ list: LIST_3, successions: [TO_SECOND, TO_THIRD] }));
/** New keys that only the root has certified, as after a recovery. */
export const RECOVERED = part("bundle-recovered", bundle({ crosses: [CROSS_1, CROSS_2], list: LIST_2 }));

/** The values that the factory gives to a device. */
export const PINS = {
  rootFingerprint: sha256(ROOT.certificate),
  meshId: MESH.meshId,
  chainId: MESH.chainId,
  anchor: MESH.anchor,
};
