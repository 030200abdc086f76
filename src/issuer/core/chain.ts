/**
 * The issuer chain (docs/protocol/issuer.md, section 4): the P-256 root, its revocation list and its issuers, in one
 * document. The mesh's first root signs it as a statement, so that validators and devices verify it with the root that
 * they pin. It does not cross-certify the P-256 root, because software that trusts the first root would then accept
 * P-256 leaves too. Experimental.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import type { Signer } from "../../base/encoding/cose.js";
import { normalizeP256Signature } from "../../base/encoding/public-key-info.js";
import { bytes, expectAscending, list, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal, malformed } from "../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import {
  MAXIMUM_X509_LENGTH,
  type X509Certificate,
  decodeX509Certificate,
  distinguishedName,
  isIssuedBy,
} from "../../base/encoding/x509/x509.js";
import { meshLabel, meshName } from "../../base/encoding/x509/x509-names.js";
import { verifyRootCertificate } from "../../base/encoding/x509/x509-root.js";
import { CLOCK_SKEW_SECONDS, KEY_TYPE } from "../../base/statements/cose.js";
import { TAG } from "../../base/statements/tags.js";
import { isRevisionOf } from "./issuer-serials.js";
import { MAXIMUM_ROOT_CRL_LENGTH, type RootCrl, isListed, verifyRootCrl } from "../../ca/core/roots/root-crl.js";
import { type ChainOverlap, envelopeOf, verifyOverlap } from "./chain-overlap.js";
import { ifRunning } from "../../ca/core/roots/overlap.js";
import { isRenewal } from "../../ca/core/roots/root-steps.js";
import type { ChainTrust } from "../../ca/core/roots/document-kinds.js";

/** Maximum number of issuers in a chain: two during an overlap. */
export const MAXIMUM_ISSUERS = 2;
/** Maximum length of a chain in bytes. */
export const MAXIMUM_CHAIN_LENGTH = 32_768;

/** An issuer whose key the P-256 root has certified. */
export interface CertifiedIssuer {
  /** The issuer number, which starts at 1 and is different for each key. */
  readonly number: number;
  /** Generation of the group keys that signed the issuer's record. The issuer is unusable in other generations. */
  readonly generation: number;
  /**
   * Time from which the issuer signs leaf certificates, in seconds since 1970. Until then it signs only CRLs, so that
   * verifiers have its CRL before they see its first certificate.
   */
  readonly leavesFrom: number;
  /** `key.bytes` is the public key (SEC 1, compressed); `subject` and `subjectKeyId` go into its leaves and CRLs. */
  readonly certificate: X509Certificate;
}

export interface IssuerChainFields {
  /** 32 bytes. */
  readonly meshId: Uint8Array;
  /** The chain's version, starting at 1. A chain replaces all chains with lower numbers. */
  readonly sequence: number;
  /** The P-256 root. */
  readonly root: X509Certificate;
  readonly rootCrl: RootCrl;
  /** The highest issuer number so far. */
  readonly lastNumber: number;
  /**
   * The issuer number for which the committee has to generate a key. It equals `lastNumber`, or is undefined if no key
   * is requested.
   */
  readonly wanted: number | undefined;
  /**
   * The unrevoked issuers by ascending number; empty until a key is certified. Members erase the keys of former
   * issuers.
   */
  readonly issuers: readonly CertifiedIssuer[];
}

/** A verified chain. */
export interface IssuerChain extends IssuerChainFields {
  /** The signed chain, with its ECDSA signature normalised to the low s. */
  readonly encoded: Uint8Array;
  /** Present after a replacement of the P-256 root, until the founder signs a CRL after the overlap. */
  readonly overlap?: ChainOverlap | undefined;
}

/** The subject of an issuer, DER. Each number has its own, so that verifiers tell CRLs apart by name alone. */
export function issuerName(meshId: Uint8Array, number: number): Uint8Array {
  return distinguishedName(`${meshName(meshLabel(meshId))} P-256 issuer ${number}`);
}

/**
 * Returns the issuers that sign CRLs at `now`, oldest first: those of this generation whose certificate is valid.
 * Members sign under no other key.
 */
export function usableIssuers(
  { issuers }: Pick<IssuerChain, "issuers">,
  generation: number,
  now: number,
): CertifiedIssuer[] {
  return issuers.filter(
    (issuer) =>
      issuer.generation === generation && issuer.certificate.notBefore <= now && now <= issuer.certificate.notAfter,
  );
}

/** Returns the issuer that signs leaves at `now`: the newest usable one that has begun, or else any usable one. */
export function leafIssuer(
  chain: Pick<IssuerChain, "issuers">,
  generation: number,
  now: number,
): CertifiedIssuer | undefined {
  const usable = usableIssuers(chain, generation, now);
  return usable.findLast(({ leavesFrom }) => leavesFrom <= now) ?? usable[0];
}

/** Returns the P-256 root's CRL, and during an overlap the replaced root's. */
export function rootCrlsAt({ rootCrl, overlap }: IssuerChain, now: number): RootCrl[] {
  return [rootCrl, ifRunning(overlap, now)?.rootCrl].filter((one) => one !== undefined);
}

/** Returns whether the P-256 roots of two chains have the same key. */
export function haveSameRootKey(a: Pick<IssuerChain, "root">, b: Pick<IssuerChain, "root">): boolean {
  return equalBytes(a.root.key.bytes, b.root.key.bytes);
}

/** Returns whether `next` has an earlier CRL of the same P-256 root, which may lack a revocation. */
export function hasEarlierCrl(next: IssuerChain, known: IssuerChain): boolean {
  // Either value alone can fall: numbers start again after a theft, and the founder's clock may have been fast.
  const [list, knownList] = [next.rootCrl, known.rootCrl];
  return haveSameRootKey(next, known) && list.number < knownList.number && list.thisUpdate <= knownList.thisUpdate;
}

/** Returns whether `expectContinues` passes. */
export function continues(next: IssuerChain, known: IssuerChain): boolean {
  try {
    expectContinues(next, known);
    return true;
  } catch (error) {
    if (error instanceof Refusal) return false;
    throw error;
  }
}

/**
 * Checks a chain against the one that it replaces. The first root's key alone can then neither exchange the P-256 root,
 * nor undo its renewal or revocations, nor end its overlap, nor withdraw an issuer or bring back its earlier names.
 * @throws Refusal `root-forged` or `root-old`
 */
export function expectContinues(next: IssuerChain, known: IssuerChain): void {
  if (!haveSameRootKey(next, known)) {
    throw new Refusal("root-forged", `issuer chain ${next.sequence} changes the key of the P-256 root`, {
      field: `${FIELD}.root`,
      advice: "Run `swarmkeep mesh root replace` first. If the founder has not signed this chain, add `--stolen`.",
    });
  }
  const [list, knownList] = [next.rootCrl, known.rootCrl];
  if (hasEarlierCrl(next, known)) {
    throw new Refusal("root-old", `CRL ${list.number} of the P-256 root is older than CRL ${knownList.number}`, {
      field: `${FIELD}.rootCrl`,
      advice: "Sign a new one with `swarmkeep mesh issuer crl`.",
    });
  }
  const isOverlapDropped =
    known.overlap !== undefined && next.overlap === undefined && equalBytes(list.encoded, knownList.encoded);
  if (isOverlapDropped || isRenewal(known.root, next.root)) {
    const lacking = isOverlapDropped ? "overlap" : "renewal";
    throw new Refusal("root-old", `issuer chain ${next.sequence} lacks the ${lacking} of the P-256 root`, {
      field: `${FIELD}.root`,
      advice: "Run the command again. If the founder has not signed this chain, the root key is stolen.",
    });
  }
  // The P-256 root has signed these times, which are backdated. So no clock is needed to see that an issuer has expired.
  const time = Math.max(list.thisUpdate, ...next.issuers.map(({ certificate }) => certificate.notBefore));
  for (const { number, generation, certificate } of known.issuers) {
    if (isListed(list, certificate) || time + CLOCK_SKEW_SECONDS > certificate.notAfter) continue;
    const kept = next.issuers.find((one) => one.number === number && one.generation === generation);
    if (kept && isRevisionOf(next.meshId, kept.certificate, certificate)) continue;
    const change = kept
      ? `has an earlier certificate of issuer ${number}`
      : `withdraws issuer ${number}, which is not revoked`;
    throw new Refusal("root-forged", `issuer chain ${next.sequence} ${change}`, {
      field: `${FIELD}.issuers`,
      advice: "Run the command again. If the founder has not signed this chain, the root key is stolen.",
    });
  }
}

/**
 * Returns the bytes to sign. A CBOR array of more than 32 bytes cannot be confused with DER or an EIP-712 digest, which
 * the first root also signs.
 */
function signedBytes(body: Uint8Array, ...byFirstKey: Uint8Array[]): Uint8Array {
  return encodeCbor([TAG.issuerChain, body, ...byFirstKey]);
}

/**
 * Creates a chain. The same fields give the same signed bytes.
 * @param sign signs with the root key in force
 */
export async function createIssuerChain(fields: IssuerChainFields, sign: Signer): Promise<IssuerChain> {
  const { meshId, sequence, root, rootCrl, lastNumber, wanted, issuers } = fields;
  const listed = issuers.map((each) => [each.number, each.generation, each.leavesFrom, each.certificate.encoded]);
  const body = encodeCbor([meshId, sequence, root.encoded, rootCrl.encoded, lastNumber, wanted ?? 0, listed]);
  const encoded = encodeCbor([body, await sign(signedBytes(body))]);
  return { meshId, sequence, root, rootCrl, lastNumber, wanted, issuers, encoded };
}

const FIELD = "issuerChain";
const LIMITS: CborLimits = { maximumLength: MAXIMUM_CHAIN_LENGTH, maximumDepth: 3 };
const certificateBytes = bytes(1, MAXIMUM_X509_LENGTH);
const issuerNumber = uint(0xffff_ffff);
const readSigned = tuple({ body: bytes(1, MAXIMUM_CHAIN_LENGTH), signature: bytes(64) });
const readBody = tuple({
  meshId: bytes(32),
  sequence: uint(),
  root: certificateBytes,
  rootCrl: bytes(1, MAXIMUM_ROOT_CRL_LENGTH),
  lastNumber: issuerNumber,
  wanted: issuerNumber,
  issuers: list(
    tuple({ number: issuerNumber, generation: uint(), leavesFrom: uint(), certificate: certificateBytes }),
    0,
    MAXIMUM_ISSUERS,
  ),
});

/** Returns the envelope of a chain with an overlap, without verification. @throws Refusal `malformed` */
export const decodeEnvelope = (encoded: Uint8Array) => envelopeOf(decodeCbor(encoded, FIELD, LIMITS));

/**
 * A chain that versions 0.4.0 to 0.7.0 signed after a replacement of the root can have a third item: a signature by the
 * first root key. The signature of the root in force covers it, and it has no force of its own.
 */
export function decodeSignedChain(encoded: Uint8Array) {
  const value = decodeCbor(encoded, FIELD, LIMITS);
  if (!Array.isArray(value) || value.length !== 3) return { ...readSigned(value, FIELD), byFirstKey: [] };
  return { ...readSigned(value.slice(0, 2), FIELD), byFirstKey: [bytes(64)(value[2], FIELD)] };
}

/**
 * Decodes a chain and verifies all its signatures. The caller has to check the times (`usableIssuers`), and that the
 * sequence number is not below one that it has seen.
 * @throws Refusal `malformed`, `wrong-kind`, `wrong-mesh`, `revoked` or `bad-signature`
 */
export function verifyIssuerChain(encoded: Uint8Array, trust: ChainTrust, signatures: DeviceSignatures): IssuerChain {
  const envelope = decodeEnvelope(encoded);
  const { body, signature, byFirstKey } = decodeSignedChain(envelope?.chain ?? encoded);
  const first = decodeX509Certificate(trust.rootCertificate, "root");
  if (!signatures.verifyP256(first.key.bytes, signedBytes(body, ...byFirstKey), signature)) {
    throw new Refusal("bad-signature", "the issuer chain is not signed by the mesh's root", { field: FIELD });
  }
  const read = readBody(decodeCbor(body, FIELD, LIMITS), FIELD);
  if (!equalBytes(read.meshId, trust.meshId)) {
    throw new Refusal("wrong-mesh", "the issuer chain belongs to another mesh", { field: `${FIELD}.meshId` });
  }
  const root = verifyRootCertificate(read.root, signatures);
  if (equalBytes(root.key.bytes, first.key.bytes)) {
    throw new Refusal("wrong-kind", "the P-256 root has the key of the mesh's first root", {
      field: `${FIELD}.root`,
      advice: "Use another key: under the first root, f + 1 members could deceive all that trust it.",
    });
  }
  const rootCrl = verifyRootCrl(read.rootCrl, root, signatures);
  const wanted = read.wanted === 0 ? undefined : read.wanted;
  if (wanted !== undefined && wanted !== read.lastNumber) throw malformed(`${FIELD}.wanted`, "is not the last number");
  const above = wanted ?? read.lastNumber + 1;
  expectAscending([0, ...read.issuers.map(({ number }) => number), above], `${FIELD}.issuers`);
  const issuers = read.issuers.map((issuer, position) => {
    const field = `${FIELD}.issuers[${position}]`;
    const certificate = decodeX509Certificate(issuer.certificate, field);
    const isNamed = equalBytes(certificate.subject, issuerName(read.meshId, issuer.number));
    if (
      !isNamed ||
      certificate.key.type !== KEY_TYPE.p256 ||
      !certificate.isAuthority ||
      certificate.pathLength !== 0
    ) {
      const profile = "the name of its number, a P-256 key, CA:TRUE, keyCertSign and a path length of 0";
      throw new Refusal("wrong-kind", `the certificate of issuer ${issuer.number} must have ${profile}`, { field });
    }
    if (!isIssuedBy(certificate, root, signatures)) {
      throw new Refusal("bad-signature", `issuer ${issuer.number} is not certified by the P-256 root`, { field });
    }
    if (isListed(rootCrl, certificate)) {
      const advice = "Sign a chain without this issuer.";
      throw new Refusal("revoked", `the P-256 root has revoked issuer ${issuer.number}`, { field, advice });
    }
    return { ...issuer, certificate };
  });
  // Normalises the signature: anyone can negate s, and the operator compares the validators' copies byte for byte.
  return {
    ...read,
    root,
    rootCrl,
    wanted,
    issuers,
    encoded: encodeCbor([body, normalizeP256Signature(signature), ...byFirstKey]),
    ...(envelope &&
      verifyOverlap(envelope, { first, p256: root, issuers: issuers.map((one) => one.certificate) }, signatures)),
  };
}
