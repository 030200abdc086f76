/** The steps from one root certificate to the next: renewals and replacements (docs/protocol/root.md). */
import { p256 } from "@noble/curves/nist.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex, concatBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import type { Signer } from "../../../base/encoding/cose.js";
import { DER, der, derInteger, derOid, derSequence, derTime, readSequence } from "../../../base/encoding/der.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { type X509Certificate, encodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { EXTENDED_KEY_USAGE } from "../../../base/encoding/x509/x509-extensions.js";
import { verifyRootCertificate } from "../../../base/encoding/x509/x509-root.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import { statementDigest } from "../../../base/statements/eip712.js";

const AUTHORITY_KEY_IDENTIFIER = derOid("2.5.29.35");

export interface RootStep {
  /** The new self-signed root certificate, DER. */
  readonly certificate: Uint8Array;
  /** Whether the new key is a spare key, which the previous key designated in advance. */
  readonly isSpare: boolean;
  /** The previous key's signature over RootSuccession, r | s; null for a renewal. */
  readonly signature: Uint8Array | null;
}

export function hasSameKey(one: Pick<X509Certificate, "key">, other: Pick<X509Certificate, "key">): boolean {
  return equalBytes(one.key.bytes, other.key.bytes);
}

/** Returns the last certificate of each key. A key's position is its number. */
export function lastOfEachKey(roots: readonly X509Certificate[]): X509Certificate[] {
  return roots.filter((root, i) => i + 1 === roots.length || !hasSameKey(root, roots[i + 1] as X509Certificate));
}

/** Returns the affine coordinates of a root's key, as the contracts take them. */
export function rootCoordinates({ key }: Pick<X509Certificate, "key">): { x: Uint8Array; y: Uint8Array } {
  const point = p256.Point.fromBytes(key.bytes).toBytes(false);
  return { x: point.slice(1, 33), y: point.slice(33) };
}

/** Returns the values of the statement RootSuccession. */
export function successionValues(number: number, root: X509Certificate, isSpare: boolean) {
  return { number, ...rootCoordinates(root), certificateHash: keccak_256(root.encoded), isSpare: Number(isSpare) };
}

/** Whether `next` ends later than `root`, and has the same key, name and limits. */
export function isRenewal(next: X509Certificate, root: X509Certificate): boolean {
  const lasting = ({
    key,
    subject,
    subjectKeyId,
    nameConstraints,
    extensions,
    pathLength,
  }: X509Certificate): string => {
    const fields = [key.bytes, subject, subjectKeyId, nameConstraints, extensions.get(bytesToHex(EXTENDED_KEY_USAGE))];
    // JSON keeps an absent extension distinct from an empty one.
    return JSON.stringify([pathLength, ...fields.map((field) => field && bytesToHex(field))]);
  };
  return next.notAfter > root.notAfter && lasting(next) === lasting(root);
}

/**
 * Verifies a step, and returns its certificate.
 * @param roots the verified certificates before it, from the mesh's first
 * @param anchor EIP-712 domain separator of the mesh's first TrustAnchor
 * @throws Refusal `root-forged`, `root-replayed`, and the errors of `verifyRootCertificate`
 */
export function verifyRootStep(
  { certificate, isSpare, signature }: RootStep,
  roots: readonly X509Certificate[],
  anchor: Uint8Array,
  signatures: DeviceSignatures,
): X509Certificate {
  const field = `rootHistory.steps[${roots.length - 1}]`;
  const [previous, root] = [roots.at(-1) as X509Certificate, verifyRootCertificate(certificate, signatures)];
  if (signature === null && hasSameKey(root, previous) && root.notAfter > previous.notAfter) {
    if (isRenewal(root, previous)) return root;
    throw new Refusal("root-forged", "a renewal changes the name or the limits of the root", { field });
  }
  if (roots.some((earlier) => hasSameKey(earlier, root))) {
    throw new Refusal("root-replayed", "an earlier root is presented as a successor", { field });
  }
  const number = lastOfEachKey(roots).length;
  const digest = statementDigest(anchor, "RootSuccession", successionValues(number, root, isSpare));
  if (signature !== null && signatures.verifyP256(previous.key.bytes, digest, signature)) return root;
  throw new Refusal("root-forged", `root key ${number} is not signed by the previous key for this mesh`, { field });
}

/** Re-signs a root certificate with a new expiry. The TBSCertificate is deterministic. */
export async function renewedCertificate(root: X509Certificate, notAfter: number, sign: Signer): Promise<Uint8Array> {
  const fields = readSequence(root.tbs, "root", "tbs");
  const [version, , algorithm, issuer] = [fields.any(), fields.any(), fields.any(), fields.any()];
  const [, subject, key] = [fields.any(), fields.any(), fields.any()];
  const extensions: Uint8Array[] = [];
  for (const list = fields.enter(DER.context(3), "extensions").enter(DER.sequence, "list"); !list.done;) {
    const extension = list.any();
    // Drop the authority key identifier: it may name the old serial, and is optional here (RFC 5280, section 4.2.1.1).
    if (!readSequence(extension, "root", "extension").skipIf(AUTHORITY_KEY_IDENTIFIER)) extensions.push(extension);
  }
  const validity = derSequence(derTime(root.notBefore), derTime(notAfter));
  const serial = derInteger(sha256(concatBytes(root.tbs, validity)).slice(0, 16));
  const tbs = derSequence(
    version,
    serial,
    algorithm,
    issuer,
    validity,
    subject,
    key,
    der(DER.context(3), derSequence(...extensions)),
  );
  return encodeX509Certificate(tbs, KEY_TYPE.p256, await sign(tbs));
}
