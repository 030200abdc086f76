/**
 * A root CA of a mesh, which signs only a few times. Its key is sealed in the operator's data folder, or in a PKCS#11
 * token, or in custody, or external. An external key (`keptIn: "elsewhere"`) is out of this program's reach, for
 * example on an offline machine, and signs files that a person carries to it.
 */
import { createPrivateKey, createPublicKey, generateKeyPairSync, randomBytes, sign } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdtemp, rename, rm } from "node:fs/promises";
import { join } from "node:path";

import { p256 } from "@noble/curves/nist.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import type { DeviceKey } from "../../base/encoding/cose-key.js";
import { rawSignature } from "../../base/encoding/ecdsa-signature.js";
import { certificatesOfFile } from "../../base/encoding/files/certificate-file.js";
import { type Outline, UNPACK, outlineOf } from "../../base/encoding/files/outline.js";
import { parseSinglePem, pem } from "../../base/encoding/pem.js";
import { normalizeP256Signature } from "../../base/encoding/public-key-info.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { describeName } from "../../base/encoding/x509/x509-directory-names.js";
import type { X509Certificate } from "../../base/encoding/x509/x509.js";
import { createRootCertificate, verifyRootCertificate } from "../../base/encoding/x509/x509-root.js";
import { expectUsableRoot } from "../../base/encoding/x509/x509-root-use.js";
import { isSelfIssued, readCompanyCertificate } from "../../ca/core/company/company-path.js";
import { deviceKeyOf } from "../../ca/client/provisioning/identity.js";
import type { DigestKey } from "../../ledger/digest-signer.js";
import {
  PUBLIC_FILE,
  readIfPresent,
  writeAtomically,
  PUBLIC_FOLDER,
  makeFolder,
  readLimited,
  syncFolder,
} from "../../base/runtime/atomic-file.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import type { TokenKeyLocation } from "../../base/runtime/pkcs11.js";
import type { Signer } from "../../base/encoding/cose.js";
import {
  type Custody,
  type CustodyKeyLocation,
  linkToCustody,
  otherCustodyKey,
  readCustodyLink,
} from "../../committee/client/custody-link.js";
import { openTokenRoot, otherKey, readTokenRoot, rememberTokenRoot } from "../../ca/client/roots/root-token.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import { decodeText } from "../../base/statements/text.js";
import { expectDeviceKey } from "../../base/encoding/certified-key.js";
import { keepPrevious } from "../../base/runtime/key-material.js";

export interface RootAuthority {
  /** X.509, DER. */
  readonly certificate: Uint8Array;
  /** P-256. */
  readonly key: DeviceKey;
  /** The data folder that has this root, and the record of what it has signed. */
  readonly folder: string;
  readonly keptIn: "file" | "token" | "custody" | "elsewhere";
  /**
   * Signs `message` with ECDSA and SHA-256: r | s, 64 bytes, s in the lower half, as the ledger requires.
   * @param name of the message, for files and errors: lower-case letters, digits, hyphens
   * @throws SwarmkeepError `root-signature-needed` if the key is external and has not signed this message yet
   */
  sign(name: string, message: Uint8Array): Promise<Uint8Array>;
  /** Opens another root of the same folder, such as the replaced one. A key that the folder lacks counts as external. */
  openOther(certificate: Uint8Array): Promise<RootAuthority>;
}

export interface RootProfile {
  /** The common name. */
  readonly name: string;
  /** Seconds since 1970. */
  readonly now: number;
  readonly lifetime?: number | undefined;
}

const CERTIFICATE_FILE = "root.pem";
const KEY_FILE = "root-key.sealed";
const CUSTODY_FILE = "root-custody.json";
const KEY_PURPOSE = "root CA key";
const REQUESTS = "to-sign";
const YEAR = 365.25 * 86_400;
/** Seconds for which a draft's timestamp is reused. After that, an external root has to sign a new draft. */
export const DRAFT_SECONDS = 6 * 86_400;
/** Lifetimes of a root certificate in seconds. */
export const ROOT_LIFETIMES = { minimum: 3_600, usual: 20 * YEAR, maximum: 100 * YEAR } as const;

/**
 * Returns the default lifetime of a root that succeeds one expiring at `previousEnd`. The new root should expire later,
 * because EST clients treat the root with the latest expiry as the newest. The maximum still applies, since a thief of
 * the old key could have chosen any expiry.
 */
export function successorLifetime(previousEnd: number, now: number): number {
  return Math.min(Math.max(ROOT_LIFETIMES.usual, previousEnd + 86_400 - now), ROOT_LIFETIMES.maximum);
}
/** Contains a subfolder for each replacement root key, with the same files as the original key. */
const LATER_KEYS = "later-roots";

/**
 * Moves an existing root's files aside instead of overwriting them. A folder that has merely lost its account file
 * looks the same as one whose creation was interrupted.
 */
export async function keepPreviousRoot(folder: string): Promise<void> {
  await keepPrevious(folder, [CERTIFICATE_FILE, KEY_FILE, CUSTODY_FILE]);
}

/** Creates a root key and its certificate. The certificate is written last: if it exists, both are complete. */
export async function createRoot(
  folder: string,
  sealer: Sealer,
  name: string,
  now: number,
  lifetime?: number,
): Promise<RootAuthority> {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const pkcs8 = privateKey.export({ format: "der", type: "pkcs8" });
  try {
    await sealer.write(join(folder, KEY_FILE), KEY_PURPOSE, pkcs8);
  } finally {
    pkcs8.fill(0);
  }
  const key = deviceKeyOf(createPublicKey(privateKey));
  await certifyRoot(folder, { name, now, lifetime }, key, (tbs) =>
    sign("sha256", tbs, { key: privateKey, dsaEncoding: "ieee-p1363" }),
  );
  return openRoot(folder, sealer);
}

/** Same as `createRoot` with a key that is generated in a token; one with this label is used if it exists. */
export async function createRootInToken(
  folder: string,
  place: TokenKeyLocation,
  name: string,
  now: number,
  lifetime?: number,
): Promise<void> {
  const root = await openTokenRoot(place, "create");
  await rememberTokenRoot(folder, root);
  await certifyRoot(folder, { name, now, lifetime }, root.key, root.sign);
}

/**
 * Lets an external root sign directly from now on, by recording the PKCS#11 token that holds its key.
 * @throws SwarmkeepError `root-key-differs`, and PKCS#11 errors
 */
export async function linkRootToToken(
  folder: string,
  root: RootAuthority,
  place: TokenKeyLocation,
): Promise<RootAuthority> {
  const inToken = await openTokenRoot(place, "open");
  if (!equalBytes(inToken.key.bytes, root.key.bytes)) throw otherKey(place);
  await rememberTokenRoot(keyFolder(folder, root.key), inToken);
  return { ...root, keptIn: "token", sign: async (_, message) => inToken.sign(message) };
}

/**
 * Creates a root from a P-256 key in custody. A self-signed certificate is created unless `external` (PEM) is given.
 * @throws SwarmkeepError `custody-key-differs`, `bad-root`, and custody errors
 */
export async function createRootInCustody(
  folder: string,
  { custody, place }: { readonly custody: Custody; readonly place: CustodyKeyLocation },
  { external, ...terms }: RootProfile & { readonly external?: string | undefined },
): Promise<void> {
  const inCustody = await custody(place, "p256");
  const key: DeviceKey = { type: KEY_TYPE.p256, bytes: p256.Point.fromBytes(inCustody.publicKey).toBytes(true) };
  if (external === undefined) await certifyRoot(folder, terms, key, custodySigner(inCustody));
  else if (equalBytes(rootKey(certificateOf(external)).bytes, key.bytes)) await adoptRoot(folder, external);
  else throw otherCustodyKey(place, "the root certificate");
  await linkToCustody(join(folder, CUSTODY_FILE), place, inCustody);
}

function custodySigner(key: DigestKey): (message: Uint8Array) => Promise<Uint8Array> {
  return async (message) => (await key.sign(sha256(message))).signature;
}

/** Writes a self-signed certificate for a root key. */
async function certifyRoot(folder: string, terms: RootProfile, key: DeviceKey, signer: Signer): Promise<void> {
  const { name, now, lifetime = ROOT_LIFETIMES.usual } = terms;
  const serial = randomBytes(16);
  serial[0] = (serial[0] as number) & 0x7f;
  const validity = { notBefore: now, notAfter: now + lifetime };
  const certificate = await createRootCertificate({ key, commonName: name, serial, ...validity, sign: signer });
  await selectRoot(folder, certificate);
}

/** Whether the folder has a complete root. */
export async function hasRoot(folder: string): Promise<boolean> {
  return (await readIfPresent(join(folder, CERTIFICATE_FILE), 16_384)) !== undefined;
}

/**
 * Stores the certificate of an external root, if TLS software can accept a mesh under it.
 * @param now seconds since 1970
 * @throws SwarmkeepError `bad-root`
 */
export async function adoptRoot(folder: string, text: string, now = Math.floor(Date.now() / 1000)): Promise<void> {
  const certificate = certificateOf(text);
  checked(() => expectUsableRoot(verifyRootCertificate(certificate, nativeSignatures), now));
  await selectRoot(folder, certificate);
}

/**
 * Opens the folder's current root CA.
 * @throws SwarmkeepError `no-root`, `bad-root`, and file errors.
 */
export async function openRoot(folder: string, sealer: Sealer, custody?: Custody): Promise<RootAuthority> {
  return openRootOf((await readRootCertificate(folder)).encoded, folder, sealer, custody);
}

/** Reads the certificate of the folder's current root CA. @throws SwarmkeepError `no-root`, `bad-root` */
export async function readRootCertificate(folder: string): Promise<X509Certificate> {
  const content = await readIfPresent(join(folder, CERTIFICATE_FILE), 16_384);
  if (content === undefined) {
    throw new SwarmkeepError(`${folder} contains no root CA`, {
      kind: "usage",
      code: "no-root",
      advice: "Run `swarmkeep mesh init` in this data folder first.",
      details: { folder },
    });
  }
  return checked(() => verifyRootCertificate(certificateOf(decodeText(content)), nativeSignatures));
}

/** Returns the folder for a key that is to replace the root's, whether it exists or not. */
export function laterKeyFolder(folder: string, { bytes }: { readonly bytes: Uint8Array }): string {
  return join(folder, LATER_KEYS, bytesToHex(bytes.subarray(1, 17)));
}

function keyFolder(folder: string, key: DeviceKey): string {
  return existsSync(laterKeyFolder(folder, key)) ? laterKeyFolder(folder, key) : folder;
}

/** Adds a key to the folder without making it the root. @param create writes a root into an empty folder */
export async function addLaterRoot(folder: string, create: (empty: string) => Promise<unknown>): Promise<Uint8Array> {
  await makeFolder(join(folder, LATER_KEYS));
  const unfinished = await mkdtemp(join(folder, LATER_KEYS, "unfinished-"));
  try {
    await create(unfinished);
    const certificate = certificateOf(decodeText(await readLimited(join(unfinished, CERTIFICATE_FILE))));
    const target = laterKeyFolder(folder, rootKey(certificate));
    const own = rootKey(certificateOf(decodeText(await readLimited(join(folder, CERTIFICATE_FILE)))));
    // Never create a subfolder for the current root key, because it would shadow that key's existing files.
    if (!existsSync(target) && target !== laterKeyFolder(folder, own)) await rename(unfinished, target);
    await syncFolder(join(folder, LATER_KEYS));
    return certificate;
  } finally {
    await rm(unfinished, { recursive: true, force: true });
  }
}

/**
 * Copies a root's certificate to another folder. A key in a sealed file is copied too, and sealed again with `sealer`;
 * an external root has no key file. Links to a token or to custody are not copied.
 */
export async function copyRoot(from: string, opener: Sealer, to: string, sealer: Sealer): Promise<void> {
  const pkcs8 = await opener.readIfPresent(join(from, KEY_FILE), KEY_PURPOSE);
  if (pkcs8 !== undefined) await sealer.write(join(to, KEY_FILE), KEY_PURPOSE, pkcs8).finally(() => pkcs8.fill(0));
  await writeAtomically(join(to, CERTIFICATE_FILE), await readLimited(join(from, CERTIFICATE_FILE)), PUBLIC_FILE);
}

/**
 * Makes a certificate the folder's root. The private key is looked up by the certificate's public key, so this one
 * atomic write switches both.
 */
export async function selectRoot(folder: string, certificate: Uint8Array): Promise<void> {
  await writeAtomically(join(folder, CERTIFICATE_FILE), pem("CERTIFICATE", certificate), PUBLIC_FILE);
}

/** Opens the key of a certificate, which is the folder's root or one of its later keys. */
export async function openRootOf(
  certificate: Uint8Array,
  top: string,
  sealer: Sealer,
  custody?: Custody,
): Promise<RootAuthority> {
  const key = rootKey(certificate);
  const openOther = (other: Uint8Array): Promise<RootAuthority> => openRootOf(other, top, sealer, custody);
  const [folder, known] = [keyFolder(top, key), { certificate, key, folder: top, openOther }];
  const inCustody = await readCustodyLink(join(folder, CUSTODY_FILE), "p256", custody);
  // Compare the keys, because the custody link may be left over from an earlier, failed `mesh init`.
  if (inCustody !== undefined && equalBytes(p256.Point.fromBytes(key.bytes).toBytes(false), inCustody.publicKey)) {
    return { ...known, keptIn: "custody", sign: (_, message) => custodySigner(inCustody)(message) };
  }
  const pkcs8 = await sealer.readIfPresent(join(folder, KEY_FILE), KEY_PURPOSE);
  if (pkcs8 === undefined) {
    const inToken = await readTokenRoot(folder, key);
    if (inToken !== undefined) return { ...known, keptIn: "token", sign: async (_, message) => inToken(message) };
    return { ...known, keptIn: "elsewhere", sign: externalSigner(top, key) };
  }
  const privateKey = createPrivateKey({ key: Buffer.from(pkcs8), format: "der", type: "pkcs8" });
  pkcs8.fill(0);
  // The folder of a spare key has that key's file in the place of the original root's.
  if (!equalBytes(deviceKeyOf(createPublicKey(privateKey)).bytes, key.bytes))
    return { ...known, keptIn: "elsewhere", sign: externalSigner(top, key) };
  return {
    ...known,
    keptIn: "file",
    sign: async (_, message) =>
      normalizeP256Signature(sign("sha256", message, { key: privateKey, dsaEncoding: "ieee-p1363" })),
  };
}

/** Whether the folder has the root's key, a link to it, or has asked an external holder for a signature. */
export async function reachesRootKey(top: string, certificate: Uint8Array): Promise<boolean> {
  const key = rootKey(certificate);
  const folder = keyFolder(top, key);
  const traces = [join(folder, KEY_FILE), join(folder, CUSTODY_FILE), join(top, REQUESTS)];
  return traces.some((path) => existsSync(path)) || (await readTokenRoot(folder, key)) !== undefined;
}

/** Returns the file with the certificate of the last spare key that this root key has named. */
export function namedSpareFile(top: string, certificate: Uint8Array): string {
  return join(keyFolder(top, rootKey(certificate)), "named-spare.der");
}

/**
 * Returns the root in a user's file as PEM: of several certificates of one key, the self-signed one that ends last. It
 * never chooses among keys, since that could make a stranger in a bundle the mesh's root.
 * @throws SwarmkeepError `bad-root`
 */
export function rootInFile(content: Uint8Array, file: string, now: number): string {
  try {
    const all = certificatesOfFile(content, file)
      .map(outlineOf)
      .toSorted((a, b) => b.notAfter - a.notAfter);
    const current = all.filter((one) => one.notAfter >= now && (one.isAuthority || isSelfIssued(one)));
    const root = current.find(isSelfIssued) ?? (all[0] as Outline);
    const other = current.find(({ keyInfo }) => !equalBytes(keyInfo, root.keyInfo));
    if (other === undefined) return pem("CERTIFICATE", root.der);
    const both = [root, other].map(({ subject, name }) => `${describeName(subject)} in ${name}`).join(" and ");
    throw new Refusal("wrong-kind", `${file} has certificates of several keys: ${both}`, {
      advice: `Give a file with only the root. ${UNPACK}`,
    });
  } catch (cause) {
    if (!(cause instanceof Refusal)) throw cause;
    throw new SwarmkeepError(`the root's file cannot be used: ${cause.message}`, {
      kind: "usage",
      code: "bad-root",
      advice: cause.advice,
      cause,
    });
  }
}

const OTHER_KEYS = { rsa: "RSA", p384: "P-384" } as const;

/** Returns the DER of a root certificate in PEM, without verification. @throws SwarmkeepError `bad-root` */
export function certificateOf(text: string): Uint8Array {
  return checked(() => {
    const certificate = parseSinglePem(text, "CERTIFICATE");
    // Look at the key first: the reader of roots would report a P-384 key by the length of its signature.
    const { type } = readCompanyCertificate(certificate, "root").key;
    if (typeof type === "string") throw new Refusal("wrong-kind", `its key is ${OTHER_KEYS[type]}, not P-256`);
    return certificate;
  });
}

function rootKey(certificate: Uint8Array): DeviceKey {
  return checked(() => expectDeviceKey(verifyRootCertificate(certificate, nativeSignatures).key));
}

/** Reports errors of `work` as problems of the root certificate. */
function checked<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (error instanceof Refusal) throw badRoot(error);
    throw error;
  }
}

function badRoot(cause: Refusal): SwarmkeepError {
  return new SwarmkeepError(`the certificate cannot be the root of a mesh: ${cause.message}`, {
    kind: "usage",
    code: "bad-root",
    advice:
      "Use a self-signed P-256 certificate with CA:TRUE, keyCertSign, a path length of at least 1, and no limit that excludes the mesh. To work under a company's root or intermediate CA, with RSA, P-256 or P-384, give the mesh a root of its own, and run `swarmkeep mesh company request`.",
    cause,
  });
}

/** Writes the message to a file and looks for its signature beside it, in DER as written by OpenSSL. */
function externalSigner(folder: string, key: DeviceKey): RootAuthority["sign"] {
  return async (name, message) => {
    const messagePath = join(folder, REQUESTS, `${name}.bin`);
    const signaturePath = join(folder, REQUESTS, `${name}.sig`);
    const der = await readIfPresent(signaturePath, 256);
    const signature = der === undefined ? undefined : rawSignature(der);
    if (signature !== undefined && nativeSignatures.verifyP256(key.bytes, message, signature)) {
      return normalizeP256Signature(signature);
    }
    await makeFolder(requestFolder(folder), PUBLIC_FOLDER);
    await writeAtomically(messagePath, message, PUBLIC_FILE);
    const why =
      der === undefined ? "the root CA's key is elsewhere" : `${signaturePath} is not a valid signature of it`;
    throw new SwarmkeepError(`the root CA has to sign ${messagePath}: ${why}`, {
      kind: "usage",
      code: "root-signature-needed",
      advice: `On the machine with the key, run: openssl dgst -sha256 -sign KEY -out ${name}.sig ${name}.bin; copy the signature to ${signaturePath} and run this command again.`,
      details: { message: messagePath, signature: signaturePath },
    });
  };
}

/** Returns the path of the folder for signature requests. */
export function requestFolder(folder: string): string {
  return join(folder, REQUESTS);
}
