/**
 * The trust bundle: everything that a device needs to verify other devices of its mesh offline
 * (docs/protocol/certificates.md, section 1). The device pins the root certificate; all other content is signed by the
 * root or the committee. next-bundle.ts decides whether a bundle may follow the one that a verifier has.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { domainSeparator } from "../../base/statements/eip712.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import type { CertificateTrust } from "./certificate.js";
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { COMMITTEE_LIST_LIMITS, type CommitteeList, verifyCommitteeList } from "./committee-list.js";
import type { HeadDomains, HeadTrust } from "./drl.js";
import { bytes, entry, list, map, optional } from "../../base/encoding/reader.js";
import { Refusal, malformed } from "../../base/encoding/refusal.js";
import type { GroupKeys, SignatureChecks } from "../../base/encoding/signatures.js";
import {
  type FormerKeys,
  type KnownGeneration,
  type Succession,
  followSuccessions,
  formerOf,
  readSuccession,
  successionRow,
} from "../../committee/core/succession.js";
import { MAXIMUM_X509_LENGTH, type X509Certificate, decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import {
  type MeshFacts,
  type Validity,
  readMeshFacts,
  verifyCrossCertificate,
  verifyRootCertificate,
} from "../../base/encoding/x509/x509-root.js";
import { when } from "../../base/statements/time.js";
import {
  type KnownRoots,
  MAXIMUM_HISTORY_LENGTH,
  type RootMark,
  decodeRootHistory,
  expectReached,
  historyToSign,
  markOf,
} from "./roots/root-history.js";
import { verifyRootStep } from "./roots/root-steps.js";
import { type VerifierTime, verifierTime } from "../../base/statements/verifier-time.js";

/** Maximum number of generations in a bundle. */
export const MAXIMUM_GENERATIONS = 64;
export const MAXIMUM_BUNDLE_LENGTH = 100_000;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_BUNDLE_LENGTH, maximumDepth: 3 };
const KEY = { root: 1, crossCertificates: 2, committeeList: 3, successions: 4, rootHistory: 5 } as const;

export interface TrustBundle {
  /** The mesh's first root certificate, DER. */
  readonly root: Uint8Array;
  /** The cross-certificates of the generations, DER, oldest first. */
  readonly crossCertificates: readonly Uint8Array[];
  /** COSE_Sign1; undefined before the first one. */
  readonly committeeList: Uint8Array | undefined;
  /** The links between generations, oldest first; undefined before the first re-key. */
  readonly successions?: readonly Succession[] | undefined;
  /** The steps from `root` to the root in force; undefined before the first renewal or replacement. */
  readonly rootHistory?: Uint8Array | undefined;
}

const readBundle = map<TrustBundle>({
  root: entry(KEY.root, bytes(1, MAXIMUM_X509_LENGTH)),
  crossCertificates: entry(KEY.crossCertificates, list(bytes(1, MAXIMUM_X509_LENGTH), 1, MAXIMUM_GENERATIONS)),
  committeeList: optional(KEY.committeeList, bytes(1, COMMITTEE_LIST_LIMITS.maximumLength)),
  successions: optional(KEY.successions, list(readSuccession, 1, MAXIMUM_GENERATIONS)),
  rootHistory: optional(KEY.rootHistory, bytes(1, MAXIMUM_HISTORY_LENGTH)),
});

/**
 * Encodes a trust bundle as CBOR.
 * @example
 * ```ts
 * encodeBundle(decodeBundle(bundle)); // => bundle
 * ```
 */
export function encodeBundle({
  root,
  crossCertificates,
  committeeList,
  successions,
  rootHistory,
}: TrustBundle): Uint8Array {
  const fields = new Map<number, CborValue>([
    [KEY.root, root],
    [KEY.crossCertificates, crossCertificates],
  ]);
  if (committeeList !== undefined) fields.set(KEY.committeeList, committeeList);
  if (successions !== undefined) fields.set(KEY.successions, successions.map(successionRow));
  if (rootHistory !== undefined) fields.set(KEY.rootHistory, rootHistory);
  return encodeCbor(fields);
}

/**
 * Decodes without verification. @throws Refusal `malformed`
 * @example
 * ```ts
 * decodeBundle(bundle).root; // => root
 * ```
 */
export function decodeBundle(encoded: Uint8Array): TrustBundle {
  const { rootHistory, ...bundle } = readBundle(decodeCbor(encoded, "bundle", LIMITS), "bundle");
  return rootHistory === undefined ? bundle : { ...bundle, rootHistory };
}

/** Returns all root certificates of a bundle, the one in force last, without verification. */
export function rootsIn(bundle: Uint8Array): readonly X509Certificate[] {
  const { root, rootHistory } = decodeBundle(bundle);
  return rootHistory ? decodeRootHistory(rootHistory, root).certificates : [decodeX509Certificate(root, "root")];
}

/** Whether a bundle has the root certificate with this SHA-256, without verification. */
export function hasRoot(bundle: Uint8Array, fingerprint: Uint8Array): boolean {
  return rootsIn(bundle).some(({ encoded }) => equalBytes(sha256(encoded), fingerprint));
}

/** Returns the content of a bundle's newest cross-certificate, without verification. */
export function newestFactsIn(bundle: Uint8Array): MeshFacts {
  const cross = decodeBundle(bundle).crossCertificates.at(-1) as Uint8Array;
  return readMeshFacts(decodeX509Certificate(cross, "crossCertificate"), "crossCertificate");
}

/** Values that a device must know to verify a bundle. */
export interface BundlePins {
  /** SHA-256 of the DER of the mesh's first root certificate, or of a later one. */
  readonly rootFingerprint: Uint8Array;
  /** Id of the mesh, if the root certifies several. */
  readonly meshId?: Uint8Array;
  /** The newest generation that this verifier has seen; older ones are refused. */
  readonly minimumGeneration?: number;
  /** The `rootMark` of the newest bundle that this verifier has seen; earlier roots are refused. */
  readonly minimumRoot?: RootMark | undefined;
  /** Seconds since 1970, or `"unknown"` on a device without a clock. Default: the system's time. */
  readonly now?: VerifierTime | undefined;
}

/** A verified mesh, passed as `trust` to all other checks. */
export interface MeshTrust extends CertificateTrust, HeadTrust, MeshFacts {
  readonly generation: number;
  readonly keys: GroupKeys;
  readonly former: FormerKeys | undefined;
  /** All generations in the bundle, the oldest first. */
  readonly generations: readonly KnownGeneration[];
  /**
   * Validity of the root certificate and of its certificate for the newest keys, which `verifyBundle` has checked.
   * The checks of certificates, presentations, messages and claims refuse everything after its end.
   */
  readonly validity: Validity;
  readonly committee: CommitteeList | undefined;
  /** The root's renewals and replacements; absent before the first. */
  readonly roots?: KnownRoots;
  /** Identifies the current root; store it for `minimumRoot`. Absent whenever `roots` is. */
  readonly rootMark?: RootMark;
}

/**
 * Derives the trust from certified facts.
 * @example
 * ```ts
 * trustFrom(facts).externalAad; // => trust.externalAad
 * ```
 */
export function trustFrom(facts: MeshFacts): MeshFacts & HeadDomains {
  const { chainId, meshId, anchor, revocationList } = facts;
  return {
    ...facts,
    externalAad: domainSeparator({ chainId, meshId, verifyingContract: anchor }),
    revocations: domainSeparator({ chainId, meshId, verifyingContract: revocationList }),
  };
}

/**
 * Decodes a bundle and verifies it by itself, starting at the pinned root. The root key, a spare key or retired group
 * keys can each forge a bundle that passes, so use `nextBundle` for any bundle that comes from elsewhere.
 * @throws Refusal `malformed`, `wrong-kind`, `wrong-mesh`, `bad-signature`, `generation-old`, `generation-unknown`,
 * `root-forged`, `root-replayed`, `root-old`, `not-yet-valid` or `expired`
 * @example
 * ```ts
 * verifyBundle(bundle, { rootFingerprint, now }, checks).committee.members.length; // => 4
 * ```
 */
export function verifyBundle(encoded: Uint8Array, pins: BundlePins, checks: SignatureChecks): MeshTrust {
  const now = verifierTime(pins.now);
  const bundle = decodeBundle(encoded);
  const history = bundle.rootHistory && decodeRootHistory(bundle.rootHistory, bundle.root);
  const pinned = [bundle.root, ...(history?.steps ?? []).map(({ certificate }) => certificate)].findIndex((one) =>
    equalBytes(sha256(one), pins.rootFingerprint),
  );
  if (pinned < 0) {
    throw new Refusal("wrong-mesh", "the bundle's root certificate is not the pinned one", {
      field: "bundle.root",
      advice: "Check the root's fingerprint, and that the bundle comes from the mesh with that root.",
    });
  }
  const roots = [verifyRootCertificate(bundle.root, checks.device)];
  // The root history is verified further below, since its signing domain comes from the cross-certificates.
  const root = (history?.certificates ?? roots).at(-1) as X509Certificate;
  const certified = bundle.crossCertificates.map((certificate) =>
    verifyCrossCertificate(certificate, root, checks.device),
  );
  for (const [position, { generation, meshId }] of certified.entries()) {
    const before = certified[position - 1];
    if (before !== undefined && generation <= before.generation) {
      throw malformed("bundle.crossCertificates", `generation ${generation} follows ${before.generation}`);
    }
    const wanted = pins.meshId ?? certified[0]?.meshId ?? meshId;
    if (!equalBytes(meshId, wanted)) {
      throw new Refusal("wrong-mesh", "the bundle belongs to another mesh", { field: "bundle.crossCertificates" });
    }
  }
  const { notBefore, notAfter, ...newest } = certified.at(-1) as MeshFacts & Validity;
  const { externalAad } = trustFrom(newest);
  for (const step of history?.steps ?? []) roots.push(verifyRootStep(step, roots, externalAad, checks.device));
  if (history !== undefined)
    expectSigned(history, historyToSign(history.body, bundle.root, externalAad), certified, checks);
  if (pins.minimumRoot !== undefined) expectReached(roots, pins.minimumRoot);
  const earlier = (history?.earlier ?? [])
    .filter((one) => certified.every((later) => one.generation < later.generation))
    .map((one) => ({ generation: one.generation, keys: { bls: one.bls, ed25519: one.ed25519 } }));
  const generations = followSuccessions([...earlier, ...certified], bundle.successions ?? [], externalAad, checks.bls);
  const { generation, keys } = generations.at(-1) as KnownGeneration;
  const facts = { ...newest, generation, keys };
  if (!(facts.generation >= (pins.minimumGeneration ?? 0))) {
    const seen = pins.minimumGeneration;
    throw new Refusal(
      "generation-old",
      `the bundle ends at generation ${facts.generation}, but generation ${seen} was seen before`,
    );
  }
  if (now !== "unknown") {
    checkPeriod("root certificate", root, now);
    checkPeriod("cross-certificate", { notBefore, notAfter }, now);
  }
  const trust = { ...trustFrom(facts), former: formerOf(generations) };
  const committee =
    bundle.committeeList === undefined ? undefined : verifyCommitteeList(bundle.committeeList, trust, checks.bls);
  // The old keys may have signed new ones that never took office: only a committee list under the new keys proves that
  // they did.
  if (committee === undefined && generation !== newest.generation) {
    throw malformed(
      "bundle.committeeList",
      `is missing, so there is no proof that generation ${generation} is in office`,
    );
  }
  const validity = {
    notBefore: Math.max(root.notBefore, notBefore),
    notAfter: Math.min(root.notAfter, notAfter),
  };
  // Drop the roots before the pinned one, since anyone can create a root and sign a step from it to the pinned root.
  const changes = history && { roots: { ...history, certificates: roots.slice(pinned) }, rootMark: markOf(history) };
  return { ...trust, generations, validity, committee, ...changes };
}

function expectSigned(
  { generation, signature }: KnownRoots,
  message: Uint8Array,
  certified: readonly MeshFacts[],
  checks: SignatureChecks,
): void {
  const signer = certified.find((one) => one.generation === generation);
  if (signer !== undefined && checks.device.verifyEd25519(signer.keys.ed25519, message, signature)) return;
  throw new Refusal("root-forged", "the root history is not signed by the committee", { field: "bundle.rootHistory" });
}

function checkPeriod(what: string, { notBefore, notAfter }: Validity, now: number): void {
  if (now < notBefore - CLOCK_SKEW_SECONDS) {
    throw new Refusal(
      "not-yet-valid",
      `the ${what} is not valid before ${when(notBefore)}, and the current time is ${when(now)}`,
    );
  }
  if (now > notAfter)
    throw new Refusal("expired", `the ${what} expired at ${when(notAfter)}, and the current time is ${when(now)}`);
}
