/**
 * A root CA of a mesh, which signs only a few times. Its key is sealed in the operator's data folder, or in a PKCS#11
 * token, or in custody, or elsewhere (an HSM, a machine without a network) and signs files that are transferred to it.
 */
import { createPrivateKey, createPublicKey, generateKeyPairSync, randomBytes, sign } from "node:crypto";
import { join } from "node:path";

import { p256 } from "@noble/curves/nist.js";
import { sha256 } from "@noble/hashes/sha2.js";

import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { rawSignature } from "../../../base/encoding/ecdsa-signature.js";
import { parseSinglePem, pem } from "../../../base/encoding/pem.js";
import { normalizeP256Signature } from "../../../base/encoding/public-key-info.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { createRootCertificate, verifyRootCertificate } from "../../../base/encoding/x509/x509-root.js";
import { expectUsableRoot } from "../../../base/encoding/x509/x509-root-use.js";
import { deviceKeyOf } from "../../../ca/client/device/identity.js";
import type { DigestKey } from "../../../base/ledger/digest-signer.js";
import { PUBLIC_FILE, readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import type { TokenPlace } from "../../../base/runtime/pkcs11.js";
import type { Signer } from "../../../base/encoding/cose.js";
import { type Custody, type CustodyPlace, linkToCustody, otherCustodyKey, readCustodyLink } from "../custody-link.js";
import { openTokenRoot, otherKey, readTokenRoot, rememberTokenRoot } from "./root-token.js";
import type { Sealer } from "../../../base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import { decodeText } from "../../../base/statements/text.js";
import { expectDeviceKey } from "../../../base/encoding/certified-key.js";
import { keepPrevious } from "../../../base/runtime/key-material.js";

export interface RootAuthority {
  /** X.509, DER. */
  readonly certificate: Uint8Array;
  /** P-256. */
  readonly key: DeviceKey;
  readonly keptIn: "file" | "token" | "custody" | "elsewhere";
  /**
   * Signs `message` with ECDSA and SHA-256: r | s, 64 bytes, s in the lower half, as the ledger requires.
   * @param name of the message, for files and errors: lower-case letters, digits, hyphens
   * @throws SwarmkeepError `root-signature-needed` if the key is elsewhere and has not signed this message yet
   */
  sign(name: string, message: Uint8Array): Promise<Uint8Array>;
}

const CERTIFICATE_FILE = "root.pem";
const KEY_FILE = "root-key.sealed";
const CUSTODY_FILE = "root-custody.json";
const KEY_PURPOSE = "root CA key";
const REQUESTS = "to-sign";
const YEAR = 365.25 * 86_400;
const ROOT_YEARS = 20;

/** Makes room for a new root. A folder that has lost its account looks like one whose creation was interrupted. */
export async function keepPreviousRoot(folder: string): Promise<void> {
  await keepPrevious(folder, [CERTIFICATE_FILE, KEY_FILE, CUSTODY_FILE]);
}

/** Creates a root key and its certificate. The certificate is written last: if it exists, both are complete. */
export async function createRoot(folder: string, sealer: Sealer, name: string, now: number): Promise<RootAuthority> {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const pkcs8 = privateKey.export({ format: "der", type: "pkcs8" });
  try {
    await sealer.write(join(folder, KEY_FILE), KEY_PURPOSE, pkcs8);
  } finally {
    pkcs8.fill(0);
  }
  const key = deviceKeyOf(createPublicKey(privateKey));
  await certifyRoot(folder, name, now, key, (tbs) =>
    sign("sha256", tbs, { key: privateKey, dsaEncoding: "ieee-p1363" }),
  );
  return openRoot(folder, sealer);
}

/** Same as `createRoot` with a key that is generated in a token; one with this label is used if it exists. */
export async function createRootInToken(folder: string, place: TokenPlace, name: string, now: number): Promise<void> {
  const root = await openTokenRoot(place, "create");
  await rememberTokenRoot(folder, root);
  await certifyRoot(folder, name, now, root.key, root.sign);
}

/**
 * Lets a root whose key is elsewhere sign in a token from now on.
 * @throws SwarmkeepError `root-key-differs`, and those of tokens
 */
export async function linkRootToToken(folder: string, root: RootAuthority, place: TokenPlace): Promise<RootAuthority> {
  const inToken = await openTokenRoot(place, "open");
  if (!equalBytes(inToken.key.bytes, root.key.bytes)) throw otherKey(place);
  await rememberTokenRoot(folder, inToken);
  return { ...root, keptIn: "token", sign: async (_, message) => inToken.sign(message) };
}

/**
 * Has a P-256 key in custody sign for the root. It certifies itself unless `external`, a certificate of it in PEM, is given.
 * @throws SwarmkeepError `custody-key-differs`, `bad-root`, and those of custody
 */
export async function createRootInCustody(
  folder: string,
  { custody, place }: { readonly custody: Custody; readonly place: CustodyPlace },
  { name, now, external }: { readonly name: string; readonly now: number; readonly external?: string | undefined },
): Promise<void> {
  const inCustody = await custody(place, "p256");
  const key: DeviceKey = { type: KEY_TYPE.p256, bytes: p256.Point.fromBytes(inCustody.publicKey).toBytes(true) };
  if (external === undefined) await certifyRoot(folder, name, now, key, custodySigner(inCustody));
  else if (equalBytes(rootKey(certificateOf(external)).bytes, key.bytes)) await adoptRoot(folder, external);
  else throw otherCustodyKey(place, "the root certificate");
  await linkToCustody(join(folder, CUSTODY_FILE), place, inCustody);
}

function custodySigner(key: DigestKey): (message: Uint8Array) => Promise<Uint8Array> {
  return async (message) => (await key.sign(sha256(message))).signature;
}

async function certifyRoot(folder: string, name: string, now: number, key: DeviceKey, signer: Signer): Promise<void> {
  const serial = randomBytes(16);
  serial[0] = (serial[0] as number) & 0x7f;
  const validity = { notBefore: now, notAfter: now + Math.floor(ROOT_YEARS * YEAR) };
  const certificate = await createRootCertificate({ key, commonName: name, serial, ...validity, sign: signer });
  await writeAtomically(join(folder, CERTIFICATE_FILE), pem("CERTIFICATE", certificate), PUBLIC_FILE);
}

/** Whether the folder has a complete root. */
export async function hasRoot(folder: string): Promise<boolean> {
  return (await readIfPresent(join(folder, CERTIFICATE_FILE), 16_384)) !== undefined;
}

/**
 * Stores the certificate of a root whose key is elsewhere, if TLS software can accept a mesh under it.
 * @param now seconds since 1970
 * @throws SwarmkeepError `bad-root`
 */
export async function adoptRoot(folder: string, text: string, now = Math.floor(Date.now() / 1000)): Promise<void> {
  const certificate = certificateOf(text);
  checked(() => expectUsableRoot(verifyRootCertificate(certificate, nativeSignatures), now));
  await writeAtomically(join(folder, CERTIFICATE_FILE), pem("CERTIFICATE", certificate), PUBLIC_FILE);
}

/** @throws SwarmkeepError `no-root`, `bad-root`, and those of files. */
export async function openRoot(folder: string, sealer: Sealer, custody?: Custody): Promise<RootAuthority> {
  const content = await readIfPresent(join(folder, CERTIFICATE_FILE), 16_384);
  if (content === undefined) {
    throw new SwarmkeepError(`${folder} contains no root CA`, {
      kind: "usage",
      code: "no-root",
      advice: "Run `swarmkeep mesh init` in this data folder first.",
      details: { folder },
    });
  }
  const certificate = certificateOf(decodeText(content));
  const key = rootKey(certificate);
  const inCustody = await readCustodyLink(join(folder, CUSTODY_FILE), "p256", custody);
  // A failed `mesh init` may have left the file beside the root of a later one.
  if (inCustody !== undefined && equalBytes(p256.Point.fromBytes(key.bytes).toBytes(false), inCustody.publicKey)) {
    return { certificate, key, keptIn: "custody", sign: (_, message) => custodySigner(inCustody)(message) };
  }
  const pkcs8 = await sealer.readIfPresent(join(folder, KEY_FILE), KEY_PURPOSE);
  if (pkcs8 === undefined) {
    const inToken = await readTokenRoot(folder, key);
    if (inToken !== undefined)
      return { certificate, key, keptIn: "token", sign: async (_, message) => inToken(message) };
    return { certificate, key, keptIn: "elsewhere", sign: externalSigner(folder, key) };
  }
  const privateKey = createPrivateKey({ key: Buffer.from(pkcs8), format: "der", type: "pkcs8" });
  pkcs8.fill(0);
  return {
    certificate,
    key,
    keptIn: "file",
    sign: async (_, message) =>
      normalizeP256Signature(sign("sha256", message, { key: privateKey, dsaEncoding: "ieee-p1363" })),
  };
}

function certificateOf(text: string): Uint8Array {
  return checked(() => parseSinglePem(text, "CERTIFICATE"));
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
      "Use a self-signed P-256 certificate with CA:TRUE, keyCertSign, a path length of at least 1, and no limit that excludes the mesh.",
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

/** Creates the folder for signature requests. */
export function requestFolder(folder: string): string {
  return join(folder, REQUESTS);
}
