/** Stores a device's X.509 certificate and the certificates above it, in PEM, for TLS software. */
import { decodeBundle } from "../../core/bundle.js";
import { readRequestedNames } from "../../core/x509/csr-names.js";
import { parsePem, pem } from "../../../base/encoding/pem.js";
import { decodeCertificateRequest } from "../../core/x509/pkcs10.js";
import { verifyAuthority } from "../../core/x509/x509-authority.js";
import { decodeDeviceCertificate, splitNames } from "../../core/x509/x509-leaf.js";
import { deviceNames, meshLabel } from "../../../base/encoding/x509/x509-names.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { CA_PATH } from "../../core/paths.js";
import { GatherError } from "../../../committee/core/gather.js";
import { REFUSED, certifiedNames } from "../../core/est/host-names.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { decodeText } from "../../../base/statements/text.js";
import type { ClientCredentials } from "../../../base/net/client.js";
import { type Clock, seconds } from "../../../base/runtime/clock.js";
import type { DeviceKeystore } from "./keystore.js";
import type { Mesh } from "./mesh.js";
import type { DeviceStore } from "./store.js";
import { expectDeviceKey } from "../../../base/encoding/certified-key.js";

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

/** Stores a certificate with its chain, or removes earlier files. */
export async function keepX509(store: DeviceStore, certificate: Uint8Array | undefined): Promise<void> {
  const bundle = await store.bundle();
  if (certificate === undefined || bundle === undefined) {
    await store.savePemFile("certificate", undefined);
    await store.savePemFile("chain", undefined);
    return;
  }
  const { root, crossCertificates } = decodeBundle(bundle);
  const own = pem("CERTIFICATE", certificate);
  // The root rarely changes, and each write waits for the disk.
  const [stored, current] = [await store.pemFile("root").catch(() => undefined), pem("CERTIFICATE", root)];
  if (Buffer.from(stored ?? []).toString("latin1") !== current) await store.savePemFile("root", current);
  await store.savePemFile("chain", own + pem("CERTIFICATE", crossCertificates.at(-1) as Uint8Array));
  await store.savePemFile("certificate", own);
}

/**
 * Fetches the mesh's own certificate if the stored one does not match the newest cross-certificate. Members may not
 * have it yet: TLS software can then trust the root, and the next renewal tries again.
 */
export async function keepAuthority(
  store: DeviceStore,
  mesh: Mesh,
  signatures: DeviceSignatures,
  signal: AbortSignal | undefined,
): Promise<void> {
  const bundle = await store.bundle();
  if (bundle === undefined) return;
  const crossCertificate = decodeBundle(bundle).crossCertificates.at(-1) as Uint8Array;
  const stored = await store.pemFile("ca");
  const known = stored === undefined ? undefined : derOfPem(stored);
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
  }
}

/** Additional names of the stored X.509 certificate, as far as `scope` allows them. */
export async function storedNames(store: DeviceStore, scope: string): Promise<string[]> {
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

/** Additional names in a certificate request; the members judge those outside the domain of meshes. @throws Refusal `malformed`, `name-not-allowed` */
export function namesIn(
  csr: Uint8Array,
  { meshId, index, scope }: { readonly meshId: Uint8Array; readonly index: number; readonly scope: string },
): readonly string[] {
  const device = { label: meshLabel(meshId), index, scope, names: [] };
  const asked = readRequestedNames(decodeCertificateRequest(csr));
  const { requested, ownNames } = splitNames(asked.dns);
  return [...certifiedNames({ ...asked, dns: requested }, device, () => REFUSED), ...ownNames];
}

/** Seconds before its expiry from which a certificate is no longer shown: a validator's clock may be ahead. */
const SHOWN_UNTIL_SECONDS = 60;

/**
 * Returns the device's credentials for TLS: its certificate, while it is valid and its key is available. Returns the
 * same object for the same certificate.
 */
export function deviceCredentials(
  store: DeviceStore,
  keystore: DeviceKeystore,
  clock: Clock,
): () => Promise<ClientCredentials | undefined> {
  let last: { readonly pem: string; readonly shown: Promise<Shown | undefined> } | undefined;
  return async () => {
    const stored = await store.pemFile("certificate");
    if (stored === undefined) return undefined;
    const text = Buffer.from(stored).toString("latin1");
    if (last?.pem !== text) last = { pem: text, shown: shownBy(keystore, derOfPem(stored)) };
    const shown = await last.shown;
    return shown !== undefined && seconds(clock) < shown.until ? shown.credentials : undefined;
  };
}

interface Shown {
  readonly credentials: ClientCredentials;
  readonly until: number;
}

/** Undefined if the file or the key is invalid: the device can work without them. */
async function shownBy(keystore: DeviceKeystore, certificate: Uint8Array | undefined): Promise<Shown | undefined> {
  if (certificate === undefined || keystore.privateKey === undefined) return undefined;
  try {
    const { key, expires } = decodeDeviceCertificate(certificate);
    const credentials = { key: await keystore.privateKey(expectDeviceKey(key)), chain: [certificate] };
    return { credentials, until: expires - SHOWN_UNTIL_SECONDS };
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
