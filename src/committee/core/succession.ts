/**
 * Successions: the keys of one generation sign those of the next (docs/protocol/certificates.md, section 1). A verifier
 * that knows the keys of any generation can follow the chain offline, without the root CA.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { blsKeyHash } from "../../base/crypto/points.js";
import { TRANSITION_SECONDS } from "../../base/statements/cose.js";
import { statementDigest } from "../../base/statements/eip712.js";
import type { CertifiedKey } from "../../base/encoding/certified-key.js";
import { bytes, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal, malformed } from "../../base/encoding/refusal.js";
import type { GroupKeys, SwarmSignatures } from "../../base/encoding/signatures.js";
import type { VerifierTime } from "../../base/statements/verifier-time.js";

/** One link of the chain: the ledger's statement KeySuccession. */
export interface Succession {
  /** Generation of the signed keys. */
  readonly generation: number;
  /** The key ceremony that created them. */
  readonly ceremony: number;
  /** G1, compressed, 48 bytes. */
  readonly bls: Uint8Array;
  readonly ed25519: Uint8Array;
  /** Seconds since 1970, after which the previous keys sign nothing. */
  readonly since: number;
  /** Signature by the BLS key of the previous generation, 96 bytes. */
  readonly signature: Uint8Array;
}

export const readSuccession = tuple<Succession>({
  generation: uint(),
  ceremony: uint(),
  bls: bytes(48),
  ed25519: bytes(32),
  since: uint(),
  signature: bytes(96),
});

export function successionRow(link: Succession): (number | Uint8Array)[] {
  const { generation, ceremony, bls, ed25519, since, signature } = link;
  return [generation, ceremony, bls, ed25519, since, signature];
}

/**
 * The digest that the previous keys sign, 32 bytes.
 * @param anchor EIP-712 domain separator of the TrustAnchor
 * @throws CryptoError if `bls` is not a point of the group
 */
export function successionDigest(link: Omit<Succession, "signature">, anchor: Uint8Array): Uint8Array {
  const { generation, ceremony, bls, ed25519, since } = link;
  const values = { generation, ceremony, blsKeyHash: blsKeyHash(bls), edKey: ed25519, since };
  return statementDigest(anchor, "KeySuccession", values);
}

/** The fields of a device's certificate by which a member finds it in its record. */
export interface CertificateClaims {
  readonly index: number;
  readonly key: CertifiedKey;
  /** Seconds since 1970. */
  readonly notBefore: number;
  readonly expires: number;
}

/** Keys that were replaced by a re-key, as long as their signatures are accepted. */
export interface FormerKeys {
  readonly generation: number;
  readonly keys: GroupKeys;
  /** Seconds since 1970, after which they signed nothing. */
  readonly since: number;
  /** Throws unless a committee has issued this certificate. Only members have the record that shows it. */
  readonly expectIssued?: (certificate: CertificateClaims) => void;
}

/** Group keys known to a verifier. */
export interface GenerationTrust {
  /** The newest generation. */
  readonly generation: number;
  readonly keys: GroupKeys;
  /** The previous generation, if it signed the newest one. */
  readonly former?: FormerKeys | undefined;
}

/**
 * Checks that an object's key generation is exactly the trusted one.
 * @throws Refusal `generation-old` or `generation-unknown`
 */
export function checkGeneration(found: number, trusted: number): void {
  if (found < trusted) {
    throw new Refusal(
      "generation-old",
      `signed under group keys of generation ${found}, which were replaced by generation ${trusted}`,
    );
  }
  if (found > trusted) {
    throw new Refusal(
      "generation-unknown",
      `signed under generation ${found}, but only generations up to ${trusted} are known here`,
    );
  }
}

/**
 * The keys that verify a certificate of generation `found`: the newest ones, or the previous ones for
 * `TRANSITION_SECONDS` after a re-key.
 * @param now if it is unknown, the previous keys count for as long as `trust` contains them
 * @throws Refusal `generation-old` or `generation-unknown`
 */
export function keysOf(found: number, trust: GenerationTrust, now: VerifierTime): GroupKeys {
  const { former } = trust;
  if (former?.generation === found && (now === "unknown" || isInTransition(former, now))) return former.keys;
  checkGeneration(found, trust.generation);
  return trust.keys;
}

/**
 * Like `keysOf`, for a certificate with which a device proves its identity. Retired keys may be in a thief's hands, so
 * a verifier that can tell refuses a certificate under them that was never issued.
 * @throws as `keysOf` and `FormerKeys.expectIssued`
 */
export function keysOfCertificate(
  certificate: CertificateClaims & { readonly generation: number },
  trust: GenerationTrust,
  now: VerifierTime,
): GroupKeys {
  const keys = keysOf(certificate.generation, trust, now);
  if (certificate.generation === trust.former?.generation) trust.former.expectIssued?.(certificate);
  return keys;
}

/** Whether certificates of generation `found` are permanently invalid. */
export function isReplaced(found: number, { generation, former }: GenerationTrust, now: number): boolean {
  if (former?.generation === found && isInTransition(former, now)) return false;
  return found < generation;
}

/** Whether signatures of the previous keys are still accepted. */
export function isInTransition({ since }: FormerKeys, now: number): boolean {
  // False if `now` is NaN.
  return now < since + TRANSITION_SECONDS;
}

/**
 * Returns the earliest generation from which only re-keys have led to `newest`: the first one, or that of a recovery.
 * @param hasSuccession whether the previous keys have signed a generation
 */
export function firstLinkedGeneration(newest: number, hasSuccession: (generation: number) => boolean): number {
  let first = newest;
  while (hasSuccession(first)) first--;
  return first;
}

/** The keys of one generation, and their certification. */
export interface KnownGeneration {
  readonly generation: number;
  readonly keys: GroupKeys;
  /** Signature by the previous generation; undefined if only the root CA certified the keys. */
  readonly link: Succession | undefined;
}

/**
 * Follows the successions, starting at the generations that the root CA certified.
 * @param certified in ascending order of generation
 * @param links in ascending order of generation
 * @param anchor EIP-712 domain separator of the TrustAnchor
 * @returns all known generations, the oldest first
 * @throws Refusal `malformed`, `bad-signature`, `wrong-mesh`
 */
export function followSuccessions(
  certified: readonly { readonly generation: number; readonly keys: GroupKeys }[],
  links: readonly Succession[],
  anchor: Uint8Array,
  checks: SwarmSignatures,
): KnownGeneration[] {
  const known = new Map<number, KnownGeneration>(
    certified.map(({ generation, keys }) => [generation, { generation, keys, link: undefined }]),
  );
  for (const [position, link] of links.entries()) {
    const field = `bundle.successions[${position}]`;
    const { generation, bls, ed25519 } = link;
    const before = known.get(generation - 1);
    if (before === undefined || generation <= (links[position - 1]?.generation ?? 0)) {
      throw malformed(`${field}.generation`, `is ${generation}, which does not follow a generation in the bundle`);
    }
    if (!isSigned(link, before.keys, anchor, checks)) {
      throw new Refusal("bad-signature", `generation ${generation} is not signed by the keys of the previous one`, {
        field,
      });
    }
    const keys = { bls, ed25519 };
    const other = known.get(generation)?.keys;
    if (other !== undefined && !isSameKeys(keys, other)) {
      throw new Refusal("wrong-mesh", `the root CA certified other keys for generation ${generation}`, { field });
    }
    known.set(generation, { generation, keys, link });
  }
  return [...known.values()].toSorted((a, b) => a.generation - b.generation);
}

export function isSameKeys(a: GroupKeys, b: GroupKeys): boolean {
  return equalBytes(a.bls, b.bls) && equalBytes(a.ed25519, b.ed25519);
}

/** The previous keys, if they signed the newest ones. */
export function formerOf(generations: readonly KnownGeneration[]): FormerKeys | undefined {
  const [before, newest] = generations.slice(-2);
  if (before === undefined || newest?.link === undefined) return undefined;
  return { generation: before.generation, keys: before.keys, since: newest.link.since };
}

function isSigned(link: Succession, { bls }: GroupKeys, anchor: Uint8Array, checks: SwarmSignatures): boolean {
  try {
    return checks.verify(bls, successionDigest(link, anchor), link.signature);
  } catch {
    // The key is not a valid point.
    return false;
  }
}
