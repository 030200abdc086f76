/** Stores a device's X.509 certificate and the certificates above it, in PEM, for TLS software. */
import { X509Certificate } from "node:crypto";

import { equalBytes } from "../../base/crypto/bytes.js";
import { addressText } from "../../base/encoding/ip-address.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import { decodeBundle } from "../../ca/core/bundle.js";
import { readRequestedNames } from "../../ca/core/x509/csr-names.js";
import { parsePem, pem } from "../../base/encoding/pem.js";
import { decodeCertificateRequest } from "../../ca/core/x509/pkcs10.js";
import { verifyAuthority } from "../../ca/core/x509/x509-authority.js";
import { decodeDeviceCertificate, splitNames } from "../../ca/core/x509/x509-leaf.js";
import { deviceNames, meshLabel } from "../../base/encoding/x509/x509-names.js";
import type { DeviceSignatures, GroupKeys } from "../../base/encoding/signatures.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { GatherError } from "../../committee/core/gather.js";
import { type GenerationTrust, isInTransition, isReplaced } from "../../committee/core/succession.js";
import { REFUSED, certifiedNames } from "../../ca/core/names/host-names.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { CLOCK_SKEW_SECONDS, KEY_TYPE } from "../../base/statements/cose.js";
import { decodeText } from "../../base/statements/text.js";
import type { ClientCredentials } from "../../base/net/client.js";
import { type Clock, seconds } from "../../base/runtime/clock.js";
import type { DeviceKeystore } from "../../ca/client/provisioning/keystore.js";
import { timeSince } from "../mesh/mesh-clock.js";
import type { Mesh } from "../mesh/mesh.js";
import type { DeviceStore } from "../store.js";
import { expectDeviceKey } from "../../base/encoding/certified-key.js";
import { crossFor, decodeRootHistory } from "../../ca/core/roots/root-history.js";
import { type CompanyContext, fetchCompanyChain, pemAbove } from "./company-chain.js";
import { postponedX509 } from "./postponed-x509.js";
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import { keepRoots } from "../root-file.js";

/** The DER of the first certificate in a PEM text; undefined if there is none. */
export function derOfPem(content: Uint8Array): Uint8Array | undefined {
  try {
    return parsePem(decodeText(content)).find(({ label }) => label === "CERTIFICATE")?.der;
  } catch (error) {
    // A damaged file is replaced like a missing one.
    if (error instanceof SwarmkeepError) return undefined;
    throw error;
  }
}

/** Returns the earliest notAfter of the CAs in a PEM chain; undefined if the leaf ends first, or the file is damaged. */
export function earlierChainEnd(content: Uint8Array): number | undefined {
  try {
    const [leaf = 0, ...above] = parsePem(decodeText(content)).map(
      ({ der }) => Date.parse(new X509Certificate(pem("CERTIFICATE", der)).validTo) / 1000,
    );
    return above.some((end) => end < leaf) ? Math.min(...above) : undefined;
  } catch {
    // The next renewal replaces a damaged file.
    return undefined;
  }
}

const chainWrites = new WeakMap<DeviceStore, WorkQueue>();

/** Orders the writes of a chain, so that a change of the root cannot undo a concurrent renewal. */
function inTurn<T>(store: DeviceStore, write: () => Promise<T>): Promise<T> {
  const queue = chainWrites.get(store) ?? new WorkQueue();
  chainWrites.set(store, queue);
  return queue.run(write);
}

/** Stores a certificate with its chain, or removes earlier files. */
export function keepX509(
  store: DeviceStore,
  certificate: Uint8Array | undefined,
  trust: GenerationTrust,
): Promise<void> {
  return inTurn(store, () => writeX509(store, certificate, trust));
}

/** Completes a `writeX509` that was killed between its two files. */
export async function completeX509(store: DeviceStore): Promise<void> {
  const [chain, own] = [await store.pemFile("chain"), await store.pemFile("certificate")];
  const [leaf, known] = [chain && derOfPem(chain), own && derOfPem(own)];
  if (leaf === undefined || (known !== undefined && equalBytes(leaf, known))) return;
  if (isGood(() => decodeDeviceCertificate(leaf))) await store.savePemFile("certificate", pem("CERTIFICATE", leaf));
}

/**
 * Puts the stored certificate under the root of the stored bundle. A chain to the previous root stays during the overlap.
 * @returns false if the root has never changed, or if only a renewal helps, as after new group keys
 */
export function keepChain(store: DeviceStore, now: number): Promise<boolean> {
  return inTurn(store, async () => {
    const [bundle, stored] = [await store.bundle(), await store.pemFile("chain")];
    if (bundle === undefined || stored === undefined) return false;
    const { root, rootHistory, crossCertificates } = decodeBundle(bundle);
    const [leaf, known] = parsePem(decodeText(stored)).map(({ der }) => der);
    if (rootHistory === undefined || leaf === undefined || known === undefined) return false;
    await keepRoots(store, bundle, now);
    const [history, newest] = [decodeRootHistory(rootHistory, root), crossCertificates.at(-1) as Uint8Array];
    const [before, after] = [decodeX509Certificate(known, "chain"), decodeX509Certificate(newest, "crossCertificate")];
    if (!equalBytes(before.key.bytes, after.key.bytes)) return false;
    const stays = now < history.overlapUntil && history.formerCross !== null && equalBytes(known, history.formerCross);
    const cross = stays ? known : crossFor(leaf, newest, history);
    if (!equalBytes(cross, known)) await store.savePemFile("chain", await chainPem(store, leaf, cross, now));
    return true;
  });
}

/** Keeps the stored chain in step with the company chain. It makes requests only if a member has reported a newer one. */
export async function followCompany(context: CompanyContext, signal: AbortSignal | undefined): Promise<void> {
  const { store, mesh, clock } = context;
  if (store.isShared === true || !(await fetchCompanyChain(context, signal))) return;
  const now = timeSince(mesh.trust, clock);
  await inTurn(store, async () => {
    const stored = decodeText((await store.pemFile("chain")) ?? new Uint8Array());
    // A damaged file is replaced by the next renewal.
    const [leaf, cross] = isGood(() => parsePem(stored)) ? parsePem(stored) : [];
    const wanted = leaf && cross ? await chainPem(store, leaf.der, cross.der, now) : stored;
    if (wanted !== stored) await store.savePemFile("chain", wanted);
  });
}

async function chainPem(store: DeviceStore, leaf: Uint8Array, cross: Uint8Array, now: number): Promise<string> {
  return pem("CERTIFICATE", leaf) + pem("CERTIFICATE", cross) + (await pemAbove(store, cross, now));
}

/**
 * Whether a CA certificate has the Ed25519 key of `keys`. A bundle's cross-certificates may all be of earlier
 * generations, whose keys may be stolen, or invented by a thief of the root key.
 */
function hasKey(certificate: Uint8Array, keys: GroupKeys): boolean {
  return equalBytes(decodeX509Certificate(certificate, "certificate").key.bytes, keys.ed25519);
}

/** Whether a PEM file begins with a certificate of the Ed25519 key of `keys`. */
export function isAuthorityOf(content: Uint8Array | undefined, keys: GroupKeys): boolean {
  const known = content && derOfPem(content);
  return known !== undefined && isGood(() => decodeX509Certificate(known, "ca")) && hasKey(known, keys);
}

/**
 * Whether a PEM file begins with a certificate of the current keys, or of the previous ones during their transition
 * period.
 */
export function isTrustedAuthority(content: Uint8Array, { keys, former }: GenerationTrust, now: number): boolean {
  const accepted = former !== undefined && isInTransition(former, now) ? [keys, former.keys] : [keys];
  return accepted.some((one) => isAuthorityOf(content, one));
}

/** Whether a PEM file begins with an Ed25519 CA certificate that `isTrustedAuthority` refuses. */
export function isRetiredAuthority(content: Uint8Array, trust: GenerationTrust, now: number): boolean {
  const known = derOfPem(content);
  if (known === undefined || !isGood(() => decodeX509Certificate(known, "ca"))) return false;
  const { isAuthority, key } = decodeX509Certificate(known, "ca");
  return isAuthority && key.type === KEY_TYPE.ed25519 && !isTrustedAuthority(content, trust, now);
}

async function writeX509(
  store: DeviceStore,
  certificate: Uint8Array | undefined,
  trust: GenerationTrust,
): Promise<void> {
  const bundle = await store.bundle();
  if (certificate === undefined || bundle === undefined) {
    await store.savePemFile("certificate", undefined);
    await store.savePemFile("chain", undefined);
    return;
  }
  const { root, rootHistory, crossCertificates } = decodeBundle(bundle);
  const own = pem("CERTIFICATE", certificate);
  const history = rootHistory && decodeRootHistory(rootHistory, root);
  const { generation, notBefore } = decodeDeviceCertificate(certificate);
  const { keys } = trust.former?.generation === generation ? trust.former : trust;
  const cross = crossCertificates.findLast((one) => hasKey(one, keys));
  await keepRoots(store, bundle, notBefore);
  const chain = cross && (await chainPem(store, certificate, crossFor(certificate, cross, history), notBefore));
  await store.savePemFile("chain", chain ?? own);
  await store.savePemFile("certificate", own);
}

/**
 * Fetches the mesh's own certificate if the stored one does not match the newest cross-certificate. Members may not
 * have it yet: TLS software can then trust the root, and the next check tries again. If the bundle does not certify
 * the current keys, fetches nothing. Always removes a stored certificate of keys that are no longer accepted.
 */
export async function keepAuthority(
  store: DeviceStore,
  mesh: Pick<Mesh, "trust" | "introducedAuthorities" | "fetch">,
  signatures: DeviceSignatures,
  now: number,
  signal: AbortSignal | undefined,
  isRepeated = false,
): Promise<void> {
  const bundle = await store.bundle();
  if (bundle === undefined) return;
  const crossCertificate = decodeBundle(bundle).crossCertificates.at(-1) as Uint8Array;
  const stored = await store.pemFile("ca");
  const known = stored === undefined ? undefined : derOfPem(stored);
  if (stored !== undefined && !isTrustedAuthority(stored, mesh.trust, now)) await store.savePemFile("ca", undefined);
  if (!hasKey(crossCertificate, mesh.trust.keys)) return;
  if (known !== undefined && isGood(() => verifyAuthority(known, crossCertificate, signatures))) return;
  try {
    const read = (body: Uint8Array): Uint8Array => {
      verifyAuthority(body, crossCertificate, signatures);
      return body;
    };
    const introduced = mesh.introducedAuthorities.find((body) => isGood(() => read(body)));
    const authority = introduced ?? (await mesh.fetch(CA_PATH.authority, read, signal));
    await store.savePemFile("ca", pem("CERTIFICATE", authority));
  } catch (error) {
    if (!(error instanceof GatherError)) throw error;
    // After such a failure, `fetch` has looked for another bundle, in which members may have corrected the certificate.
    const latest = decodeBundle((await store.bundle()) ?? bundle).crossCertificates.at(-1) as Uint8Array;
    if (isRepeated || equalBytes(latest, crossCertificate)) return;
    await inTurn(store, async () => {
      const own = await store.pemFile("certificate");
      const leaf = own && derOfPem(own);
      const isCurrent =
        leaf !== undefined &&
        isGood(() => decodeDeviceCertificate(leaf)) &&
        decodeDeviceCertificate(leaf).generation === mesh.trust.generation;
      if (isCurrent) await writeX509(store, leaf, mesh.trust);
    });
    await keepAuthority(store, mesh, signatures, now, signal, true);
  }
}

/** Whether the stored X.509 certificate is for this key and scope. */
export async function hasX509For(store: DeviceStore, key: DeviceKey, scope: string): Promise<boolean> {
  const stored = await store.pemFile("certificate");
  const encoded = stored && derOfPem(stored);
  if (encoded === undefined || !isGood(() => decodeDeviceCertificate(encoded))) return false;
  const certificate = decodeDeviceCertificate(encoded);
  return isSameKey(certificate.key, key) && certificate.scope === scope;
}

/** Additional names of the postponed or else the stored X.509 certificate, as far as `scope` allows them. */
export async function storedNames(store: DeviceStore, scope: string): Promise<string[]> {
  const postponed = await postponedX509(store);
  if (postponed !== undefined) {
    const { meshId, index } = store.provisioning;
    return postponed.names.filter((name) => isGood(() => deviceNames(meshLabel(meshId), index, scope, [name])));
  }
  const stored = await store.pemFile("certificate");
  const encoded = stored === undefined ? undefined : derOfPem(stored);
  if (encoded === undefined) return [];
  try {
    const { names, index, authority } = decodeDeviceCertificate(encoded);
    return names.slice(2).filter((name) => isGood(() => deviceNames(authority.label, index, scope, [name])));
  } catch (error) {
    if (error instanceof SwarmkeepError) return [];
    throw error;
  }
}

/**
 * Returns the additional names in a CSR. Addresses and names outside the meshes' own domain are left for the members to validate.
 * @throws Refusal `malformed`, `name-not-allowed`
 */
export function namesIn(
  csr: Uint8Array,
  { meshId, index, scope }: { readonly meshId: Uint8Array; readonly index: number; readonly scope: string },
): readonly string[] {
  const device = { label: meshLabel(meshId), index, scope, names: [] };
  const asked = readRequestedNames(decodeCertificateRequest(csr));
  const { requested, ownNames } = splitNames(asked.dns);
  return [
    ...certifiedNames({ ...asked, dns: requested, ip: [] }, device, () => REFUSED),
    ...ownNames,
    ...asked.ip.map(addressText),
  ];
}

/**
 * The device stops presenting a certificate this many seconds before expiry, since a validator's clock may be ahead.
 */
const SHOWN_UNTIL_SECONDS = 60;

/**
 * Returns the device's credentials for TLS: its certificate, while it is valid and its key is available. Returns the
 * same object for the same certificate. Members refuse every request that presents a certificate of retired group keys,
 * which a device can still have beside a compact certificate of the new ones.
 */
export function deviceCredentials(
  store: DeviceStore,
  keystore: DeviceKeystore,
  clock: Clock,
  trustOf: () => GenerationTrust | undefined,
): () => Promise<ClientCredentials | undefined> {
  let last: { readonly pem: string; readonly shown: Promise<Shown | undefined> } | undefined;
  return async () => {
    const stored = await store.pemFile("certificate");
    if (stored === undefined) return undefined;
    const text = Buffer.from(stored).toString("latin1");
    if (last?.pem !== text) last = { pem: text, shown: shownBy(keystore, derOfPem(stored)) };
    const shown = await last.shown;
    const [now, trust] = [seconds(clock), trustOf()];
    if (shown === undefined || (trust && isReplaced(shown.generation, trust, now + SHOWN_UNTIL_SECONDS)))
      return undefined;
    return shown.from <= now && now < shown.until ? shown.credentials : undefined;
  };
}

interface Shown {
  readonly credentials: ClientCredentials;
  readonly generation: number;
  readonly from: number;
  readonly until: number;
}

/** Undefined if the file or the key is invalid: the device can work without them. */
async function shownBy(keystore: DeviceKeystore, certificate: Uint8Array | undefined): Promise<Shown | undefined> {
  if (certificate === undefined || keystore.privateKey === undefined) return undefined;
  try {
    const { key, generation, notBefore, expires } = decodeDeviceCertificate(certificate);
    const credentials = { key: await keystore.privateKey(expectDeviceKey(key)), chain: [certificate] };
    return { credentials, generation, from: notBefore - CLOCK_SKEW_SECONDS, until: expires - SHOWN_UNTIL_SECONDS };
  } catch (error) {
    if (error instanceof SwarmkeepError) return undefined;
    throw error;
  }
}

function isGood(check: () => unknown): boolean {
  try {
    check();
    return true;
  } catch (error) {
    if (error instanceof SwarmkeepError) return false;
    throw error;
  }
}
