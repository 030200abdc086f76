/**
 * A device's copy of the company chain (docs/protocol/root.md, section 6). Its certificates only extend the chain that
 * the device presents, and never become its trust anchors.
 */
import { X509Certificate } from "node:crypto";

import { pem } from "../../base/encoding/pem.js";
import { Refusal, malformed } from "../../base/encoding/refusal.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { type Clock, seconds } from "../../base/runtime/clock.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { decodeBundle, rootsIn } from "../../ca/core/bundle.js";
import { decodeCertificate } from "../../ca/core/certificate.js";
import type { CompanyChain } from "../../ca/core/company/company-chain.js";
import { decodeRootHistory } from "../../ca/core/roots/root-history.js";
import { GatherError } from "../../committee/core/gather.js";
import { renewalTime } from "../mesh/backoff.js";
import type { Mesh } from "../mesh/mesh.js";
import { askMembers } from "../mesh/public-data.js";
import type { DeviceStore } from "../store.js";

export interface CompanyContext {
  readonly store: DeviceStore;
  readonly mesh: Mesh;
  readonly clock: Clock;
}

const FILE = "company-chain.cbor";
const CHANGE_FILE = "company-change.txt";
/** Spreads the renewals after a new version like those of one-day certificates. */
const RENEWAL_SECONDS = 86_400;

/** Loads the code for company chains, which most devices do not need, and binds it to the stored bundle's roots. */
async function readerOf(store: DeviceStore) {
  const { certificatesAbove, companyChainKind } = await import("../../ca/core/company/company-chain.js");
  const { chainTrustOf, orderOf, signerOf } = await import("../../ca/core/roots/document-kinds.js");
  const bundle = (await store.bundle()) as Uint8Array;
  const trust = chainTrustOf(store.provisioning.meshId, rootsIn(bundle));
  const kind = companyChainKind(trust, nativeSignatures);
  return {
    kind,
    precedenceOf: (chain: CompanyChain | undefined): number => (chain === undefined ? 0 : orderOf(kind, chain)),
    /** A version of the previous root key serves during the overlap. A stolen key has none. */
    above(chain: CompanyChain, issuer: Uint8Array, now: number): Uint8Array[] {
      const { root, rootHistory } = decodeBundle(bundle);
      const isOverlap = rootHistory !== undefined && now < decodeRootHistory(rootHistory, root).overlapUntil;
      const isInForce = signerOf(chain) >= trust.replacedRoots.length - Number(isOverlap);
      return isInForce ? certificatesAbove(chain, issuer, now, nativeSignatures) : [];
    },
  };
}

/** A damaged file is replaced like a missing one. */
async function storedChain(store: DeviceStore) {
  const stored = await readIfPresent(store.folder.file(FILE));
  if (stored === undefined) return undefined;
  const reader = await readerOf(store);
  try {
    return { reader, chain: reader.kind.verify(stored) };
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}

/** Returns the certificates to send after an issuing CA's, in PEM; an empty text if there are none. Makes no request. */
export async function pemAbove(store: DeviceStore, issuer: Uint8Array, now: number): Promise<string> {
  const stored = await storedChain(store);
  return (stored?.reader.above(stored.chain, issuer, now) ?? []).map((one) => pem("CERTIFICATE", one)).join("");
}

/** Returns when to renew a certificate from before the change that `noteChange` has stored; Infinity for any other. */
export async function companyRenewalTime(store: DeviceStore, notBefore: number, jitter: number): Promise<number> {
  const stored = await readIfPresent(store.folder.file(CHANGE_FILE));
  const time = stored === undefined ? NaN : Number(new TextDecoder().decode(stored));
  return notBefore <= time ? renewalTime({ notBefore: time, expires: time + RENEWAL_SECONDS }, jitter) : Infinity;
}

/**
 * Schedules a renewal if the registrar's reports would otherwise show too early an end: validators do not know who has
 * fetched a version. It counts from now, since a version that was signed days ago would make a whole fleet due at once.
 */
async function noteChange(
  { store, clock }: CompanyContext,
  previous: CompanyChain | undefined,
  next: CompanyChain,
): Promise<void> {
  const certificate = await store.certificate();
  if (certificate === undefined) return;
  const [{ notBefore, expires }, { kind }] = [decodeCertificate(certificate), await readerOf(store)];
  const isExtended = previous !== undefined && kind.endsAt(previous) < Math.min(kind.endsAt(next), expires);
  const hasMissedOne = next.sequence > (previous?.sequence ?? 0) + 1 && notBefore <= next.time;
  if (isExtended || hasMissedOne) await writeAtomically(store.folder.file(CHANGE_FILE), `${seconds(clock)}\n`);
}

/**
 * Asks f + 1 members if one has reported a later version, and stores the newest. An earlier version never replaces a
 * later one.
 * @returns whether the device has a version
 */
export async function fetchCompanyChain(
  { store, mesh, clock }: CompanyContext,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const stored = await storedChain(store);
  if (!mesh.rootNews.takeCompany(stored?.reader.precedenceOf(stored.chain) ?? 0, seconds(clock)))
    return stored !== undefined;
  const { kind, precedenceOf } = await readerOf(store);
  let newest = stored?.chain;
  const take = (body: Uint8Array): void => {
    const chain = kind.verify(body);
    if (kind.isReplaced(chain)) throw new Refusal("root-old", "the company chain is signed by a replaced root key");
    expectLoadable(chain);
    if (precedenceOf(chain) > precedenceOf(newest)) newest = chain;
  };
  try {
    const fetching = { maximumAnswerBytes: kind.maximumLength, spare: 0 };
    await askMembers(mesh, mesh.quorum.f + 1, async (get) => take(await get(kind.path)), fetching, signal);
  } catch (error) {
    // One valid answer is enough, and a later report repeats the request.
    if (!(error instanceof GatherError)) throw error;
  }
  if (newest !== undefined && newest !== stored?.chain) {
    await noteChange({ store, mesh, clock }, stored?.chain, newest);
    await writeAtomically(store.folder.file(FILE), newest.encoded);
  }
  return newest !== undefined;
}

/** Keeps a thief of the root key from stopping the device's servers with a certificate that OpenSSL cannot load. */
function expectLoadable({ path, links }: CompanyChain): void {
  try {
    for (const { encoded } of [...path, ...links]) void new X509Certificate(pem("CERTIFICATE", encoded)).publicKey;
  } catch (cause) {
    throw malformed("companyChain", "has a certificate that OpenSSL cannot read", cause);
  }
}
