/**
 * The rule by which every verifier goes from its last trust bundle to the next (docs/protocol/certificates.md, section
 * 1). As in The Update Framework, each step is checked with keys that the verifier already trusts. A bundle that is
 * merely valid under the pinned root proves little: the root key, a spare key or retired group keys can each make one.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import { type X509Certificate, decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { readMeshFacts } from "../../base/encoding/x509/x509-root.js";
import { type GenerationTrust, isInTransition, isSameKeys } from "../../committee/core/succession.js";
import {
  type BundlePins,
  type MeshTrust,
  decodeBundle,
  encodeBundle,
  hasRoot,
  newestFactsIn,
  rootsIn,
  verifyBundle,
} from "./bundle.js";
import { expectReached, markOf } from "./roots/root-history.js";
import { type VerifierTime, verifierTime } from "../../base/statements/verifier-time.js";

/** All that a verifier knows of its mesh from other sources than bundles. A provisioning file has these values. */
export interface TrustPins extends BundlePins {
  readonly chainId?: bigint | undefined;
  /** Address of the mesh's first TrustAnchor, 20 bytes. */
  readonly anchor?: Uint8Array | undefined;
  /** Address of the mesh's first ValidatorRegistry, 20 bytes. */
  readonly registry?: Uint8Array | undefined;
  /** Address of the mesh's first RevocationList, 20 bytes. */
  readonly revocationList?: Uint8Array | undefined;
  /** SHA-256 of a later root certificate, which the bundle's root history has to contain. */
  readonly laterRoot?: Uint8Array | undefined;
  /** The group keys from which a first bundle has to follow. Without them, the root key alone decides the first. */
  readonly groupKeys?: GenerationTrust | undefined;
  /**
   * Accepts a recovery: SHA-256 of the cross-certificate that `mesh certify` printed, confirmed by the verifier's
   * owner. Its keys then replace the trusted ones. Pass it for that one step, and do not store it.
   */
  readonly recovered?: Uint8Array | undefined;
}

/** The bundle that a verifier trusts. */
export interface TrustedBundle {
  /** The bytes to store, and to pass as `last` from now on. */
  readonly bundle: Uint8Array;
  readonly trust: MeshTrust;
  /** False if the verifier keeps its last bundle. */
  readonly isNew: boolean;
}

/**
 * Decides which bundle to trust after `last`. Returns `last` again if `offered` is valid but brings nothing newer.
 * To load a stored bundle, pass it as both.
 * @param last the previous result, or its stored `bundle`; undefined only for a verifier that never had one
 * @param offered a bundle from any source
 * @throws Refusal `wrong-mesh` if the group keys do not follow from the trusted ones, `root-forged` if those did not
 * sign a change of the root, `malformed` if `last` has another type, and the errors of `verifyBundle`
 * @example
 * ```ts
 * const first = nextBundle(undefined, bundle, { rootFingerprint, now }, checks);
 * first.trust.committee.members.length; // => 4
 * nextBundle(first.bundle, bundle, { rootFingerprint, now }, checks).isNew; // => false
 * ```
 */
export function nextBundle(
  last: TrustedBundle | Uint8Array | undefined,
  offered: Uint8Array,
  pins: TrustPins,
  checks: SignatureChecks,
): TrustedBundle {
  const now = verifierTime(pins.now);
  const stored = bytesOf(last);
  const found = verifyBundle(offered, { ...pins, now }, checks);
  const isSame = stored !== undefined && equalBytes(stored, offered);
  const reopen = (bundle: Uint8Array): MeshTrust => reopenBundle(bundle, checks, pins.rootFingerprint).trust;
  const known = last instanceof Uint8Array ? (isSame ? found : reopen(last)) : last?.trust;
  const roots = rootsIn(offered);
  if (stored !== undefined) expectReached(roots, markOf({ certificates: rootsIn(stored) }));
  expectLaterRoot(found, pins.laterRoot);
  expectFacts(found, pins, ["chainId", "anchor"], "the pinned one");
  // The stored bundle has to load even if an earlier version adopted other addresses.
  if (!isSame) expectFacts(found, pins, ["registry", "revocationList"], "the pinned one");
  if (known !== undefined) expectFacts(found, known, ["meshId", "chainId", "anchor"], "that of the last bundle");

  const recovered = recoveredKeys(offered, pins.recovered, known);
  const trusted = recovered ?? known ?? pins.groupKeys;
  if (trusted === undefined) return accepted(offered, found);
  expectSuccession(found, trusted);

  const kept = stored && known && !recovered ? { bundle: stored, trust: known, isNew: false } : undefined;
  if (kept !== undefined) {
    // A new root may correct these addresses: earlier versions adopted whichever ones the root key had certified.
    if (equalBytes(markOf({ certificates: roots }).key, markOf({ certificates: rootsIn(kept.bundle) }).key)) {
      expectFacts(found, kept.trust, ["registry", "revocationList"], "that of the last bundle");
    }
    if (!isNewer({ bundle: offered, trust: found }, kept) && isValid(kept.trust, now)) return kept;
  }
  if (!isKnownHistory(found, known, pins)) expectHistorySigner(found, trusted);

  const bundle = hasUnknownFormerKeys(found, trusted) ? withSafeTransition(offered, found, kept?.trust) : offered;
  const trust = bundle === offered ? found : verifyBundle(bundle, pins, checks);
  if (kept === undefined || !lacks({ bundle, trust }, kept, now)) return accepted(bundle, trust);
  return isValid(kept.trust, now) ? kept : { ...kept, trust: verifyBundle(kept.bundle, pins, checks) };
}

/** A stored bundle in another form, such as an ArrayBuffer, must not make this a verifier that never had one. */
function bytesOf(last: TrustedBundle | Uint8Array | undefined): Uint8Array | undefined {
  if (last instanceof Uint8Array) return last;
  if (last === undefined || last === null) return undefined;
  if (last.bundle instanceof Uint8Array && last.trust !== undefined) return last.bundle;
  throw new Refusal("malformed", "the last bundle is neither a Uint8Array nor a result of nextBundle", {
    advice: "Pass the stored bytes as a Uint8Array.",
  });
}

/** Reads a bundle that was trusted before. It may have expired since, or predate the root that is pinned now. */
export function reopenBundle(last: Uint8Array, checks: SignatureChecks, pinned?: Uint8Array): TrustedBundle {
  const rootFingerprint = pinned !== undefined && hasRoot(last, pinned) ? pinned : sha256(decodeBundle(last).root);
  return { bundle: last, trust: verifyBundle(last, { rootFingerprint, now: "unknown" }, checks), isNew: false };
}

/**
 * How far a succession's `since` may lie after the new keys' committee list, in seconds. It is the deadline of the
 * ceremony's last phase, and the new keys take office within that phase.
 */
const MAXIMUM_SINCE_LEAD = 86_400;

/** Only the previous keys sign `since`, so their thief could otherwise keep them valid for ever. */
function accepted(bundle: Uint8Array, trust: MeshTrust): TrustedBundle {
  const { former, committee, validity } = trust;
  const inOffice = committee?.issued ?? validity.notBefore;
  if (former === undefined || former.since <= inOffice + MAXIMUM_SINCE_LEAD) return { bundle, trust, isNew: true };
  const message = `the bundle's transition period begins ${former.since - inOffice} s after its new keys were in office, but the limit is ${MAXIMUM_SINCE_LEAD} s`;
  throw new Refusal("wrong-mesh", message, { field: "bundle.successions", advice: STOLEN_KEY_ADVICE });
}

const STOLEN_KEY_ADVICE = "Fetch the bundle from another source, and inform the founder: a key may be stolen.";

function isValid({ validity }: MeshTrust, now: VerifierTime): boolean {
  return now === "unknown" || now <= validity.notAfter;
}

const FACT_NAMES = {
  meshId: "mesh id",
  chainId: "chain",
  anchor: "trust anchor",
  registry: "validator registry",
  revocationList: "revocation list",
} as const;
type Fact = keyof typeof FACT_NAMES;

function expectFacts(found: MeshTrust, wanted: Pick<TrustPins, Fact>, facts: readonly Fact[], source: string): void {
  for (const fact of facts) {
    const [one, other] = [found[fact], wanted[fact]];
    if (other === undefined || one === other) continue;
    if (one instanceof Uint8Array && other instanceof Uint8Array && equalBytes(one, other)) continue;
    throw new Refusal("wrong-mesh", `the bundle names another ${FACT_NAMES[fact]} than ${source}`, {
      field: "bundle.crossCertificates",
    });
  }
}

function expectLaterRoot({ roots }: MeshTrust, laterRoot: Uint8Array | undefined): void {
  if (laterRoot === undefined || roots?.certificates.some(({ encoded }) => equalBytes(sha256(encoded), laterRoot)))
    return;
  throw new Refusal("root-old", "the bundle lacks the root that was in force at this device's delivery");
}

/**
 * Returns the keys that the owner has confirmed, unless the verifier has already accepted them or gone beyond them.
 * They count whatever generation is known: a thief of the old keys may have led the verifier to any number.
 */
function recoveredKeys(
  offered: Uint8Array,
  fingerprint: Uint8Array | undefined,
  known: MeshTrust | undefined,
): GenerationTrust | undefined {
  if (fingerprint === undefined) return undefined;
  const cross = decodeBundle(offered).crossCertificates.find((one) => equalBytes(sha256(one), fingerprint));
  if (cross === undefined) {
    // The thief of the trusted keys could otherwise answer with a newer bundle of its own, as if it were the recovery.
    throw new Refusal("wrong-mesh", "the bundle has no certificate with the confirmed fingerprint", {
      field: "bundle.crossCertificates",
      advice:
        "Compare the fingerprint with the one that `swarmkeep mesh certify` printed. If the root has changed since this bundle, repeat the command after the new committee's next revocation head.",
    });
  }
  const { generation, keys } = readMeshFacts(decodeX509Certificate(cross, "crossCertificate"), "crossCertificate");
  const reached = known?.generations.some((one) => one.generation === generation && isSameKeys(one.keys, keys));
  // The thief can also sign a succession to the recovered keys, which would keep the stolen ones valid as their former.
  const keepsFormer = known?.generation === generation && known.former !== undefined;
  return reached === true && !keepsFormer ? undefined : { generation, keys };
}

/** New group keys count only if the trusted ones signed them, generation by generation. */
function expectSuccession(found: MeshTrust, trusted: GenerationTrust): void {
  if (found.generation < trusted.generation) {
    throw new Refusal(
      "generation-old",
      `the bundle ends at generation ${found.generation}, but generation ${trusted.generation} was seen before`,
    );
  }
  const [first, ...later] = found.generations.filter(({ generation }) => generation >= trusted.generation);
  const same = first?.generation === trusted.generation && isSameKeys(first.keys, trusted.keys);
  if (same && later.every(({ link }) => link !== undefined)) return;
  const what = `group keys of generation ${found.generation} that do not follow the pinned ones of generation ${trusted.generation}`;
  throw new Refusal("wrong-mesh", `the bundle has ${what}, without a signature by the old keys`, {
    field: "bundle.crossCertificates",
    advice:
      "Fetch the bundle from another source. If the founder confirms a recovery, accept it with `device recover`, `cert recover` or `coap recover`, or with the library's option `recovered`.",
  });
}

/** Compares generation, root history, committee list, certified generation and expiry, in this order. */
function isNewer(found: Omit<TrustedBundle, "isNew">, known: TrustedBundle): boolean {
  const order = ({ bundle, trust: { generation, roots, committee, validity } }: typeof found): number[] => [
    generation,
    roots?.generation ?? 0,
    roots?.sequence ?? 0,
    committee?.tick ?? -1,
    newestFactsIn(bundle).generation,
    roots === undefined ? 0 : validity.notAfter,
  ];
  const before = order(known);
  const differences = order(found).map((value, i) => value - (before[i] as number));
  return (differences.find((difference) => difference !== 0) ?? 0) > 0;
}

/**
 * Whether the root history says nothing new, so that its signer does not matter. After a re-key, validators serve the
 * previous generation's history until the root has certified the new keys. A first bundle has no history to compare, so
 * it has to end at the delivered later root, and be signed by the delivered previous keys.
 */
function isKnownHistory({ roots, generations }: MeshTrust, known: MeshTrust | undefined, pins: TrustPins): boolean {
  if (roots === undefined) return true;
  if (known !== undefined) return known.roots !== undefined && equalBytes(roots.body, known.roots.body);
  const signer = generations.find(({ generation }) => generation === roots.generation);
  const former = pins.groupKeys?.former;
  if (pins.laterRoot === undefined || signer === undefined || former === undefined) return false;
  const current = roots.certificates.at(-1) as X509Certificate;
  return isSameKeys(signer.keys, former.keys) && equalBytes(sha256(current.encoded), pins.laterRoot);
}

/** A thief of the root key can certify keys of its own as any earlier generation, and retired keys may be stolen. */
function expectHistorySigner({ roots }: MeshTrust, trusted: GenerationTrust): void {
  if (roots === undefined || roots.generation >= trusted.generation) return;
  const message = `the root history is signed by generation ${roots.generation}, but generation ${trusted.generation} is known here`;
  throw new Refusal("root-forged", message, { field: "bundle.rootHistory" });
}

/**
 * Whether `found` has the trusted generation, but another transition period to it, during which the verifier would
 * accept other keys. Only the previous keys sign a succession: their thief can prolong the transition period, and a
 * thief of the root key can invent previous keys.
 */
function hasUnknownFormerKeys({ generation, former }: MeshTrust, trusted: GenerationTrust): boolean {
  if (generation !== trusted.generation || former === undefined) return false;
  return trusted.former?.since !== former.since || !isSameKeys(trusted.former.keys, former.keys);
}

/**
 * Returns the bundle with the earlier of two transition periods from the same keys, since either may be their thief's.
 * Removes any other transition period.
 * @throws Refusal `wrong-mesh` if nothing but the successions leads to the newest keys
 */
function withSafeTransition(
  offered: Uint8Array,
  { generation, former }: MeshTrust,
  known: MeshTrust | undefined,
): Uint8Array {
  const [parts, link] = [decodeBundle(offered), known?.generations.at(-1)?.link];
  if (link && former && known?.former && isSameKeys(former.keys, known.former.keys)) {
    return former.since < link.since
      ? offered
      : encodeBundle({ ...parts, successions: parts.successions?.with(-1, link) });
  }
  if (newestFactsIn(offered).generation === generation) return encodeBundle({ ...parts, successions: undefined });
  throw new Refusal("wrong-mesh", `the bundle has another succession to generation ${generation} than the known one`, {
    field: "bundle.successions",
    advice: STOLEN_KEY_ADVICE,
  });
}

/**
 * Whether `offered` lacks something that the verifier needs from `last`. Without the committee list, it has no
 * validators to ask for another bundle. With an earlier list, it would ask former members and go back in time.
 * Without the succession to the current keys, it would stop accepting the
 * previous keys, although they stay valid for some time after a re-key. Without the root's certificate of the current
 * keys, a device has no X.509 chain. Without its root history, it would refuse that history once the keys that signed
 * it are retired, although validators serve it until the root has certified the new keys.
 */
function lacks(offered: Omit<TrustedBundle, "isNew">, last: TrustedBundle, now: VerifierTime): boolean {
  const [found, known] = [offered.trust, last.trust];
  if (known.committee !== undefined && found.committee === undefined) return true;
  if (known.roots !== undefined) {
    if (found.roots === undefined) return true;
    if (found.roots.generation === known.roots.generation && found.roots.sequence < known.roots.sequence) return true;
  }
  if (found.generation !== known.generation) return false;
  if ((found.committee?.tick ?? -1) < (known.committee?.tick ?? -1)) return true;
  const { former } = known;
  const isRunning = former !== undefined && (now === "unknown" || isInTransition(former, now));
  if (isRunning && found.former === undefined) return true;
  const isCertified = (bundle: Uint8Array): boolean => newestFactsIn(bundle).generation === known.generation;
  return isCertified(last.bundle) && !isCertified(offered.bundle);
}
