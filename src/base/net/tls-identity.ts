/**
 * The TLS key of a validator. It needs no CA: clients compare it with the pin in the registry. The self-signed
 * certificate exists only because TLS requires one, and is generated at every start.
 */
import {
  type KeyObject,
  createHash,
  createPrivateKey,
  createPublicKey,
  randomBytes,
  sign,
  verify,
  webcrypto,
} from "node:crypto";

import type { DeviceKey } from "../encoding/cose-key.js";
import { DerReader } from "../encoding/der.js";
import { normalizeP256Signature, readSubjectPublicKeyInfo } from "../encoding/public-key-info.js";
import { subjectKeyIdentifier } from "../encoding/x509/x509-extensions.js";
import {
  distinguishedName,
  encodeTbsCertificate,
  encodeX509Certificate,
  keyIdentifier,
} from "../encoding/x509/x509.js";
import { KEY_TYPE } from "../statements/cose.js";
import { SwarmkeepError } from "../statements/errors.js";

export interface TlsIdentity {
  readonly key: KeyObject;
  /** DER, self-signed. */
  readonly certificate: Uint8Array;
  /** SubjectPublicKeyInfo, DER, 91 bytes. The pin is its hash, and it verifies the signatures of `signWithTlsKey`. */
  readonly spki: Uint8Array;
  readonly pin: Uint8Array;
}

const P256 = { name: "ECDSA", namedCurve: "P-256" } as const;

/** SHA-256 of a SubjectPublicKeyInfo in DER, as in RFC 7469, section 2.4. 32 bytes. */
export function tlsKeyPin(spki: Uint8Array): Uint8Array {
  return Uint8Array.from(createHash("sha256").update(spki).digest());
}

/** Generates a P-256 key, PKCS#8 DER. The result is secret: seal it, and erase it after use. */
export async function generateTlsKey(): Promise<Uint8Array> {
  const { privateKey } = await webcrypto.subtle.generateKey(P256, true, ["sign", "verify"]);
  return new Uint8Array(await webcrypto.subtle.exportKey("pkcs8", privateKey));
}

/**
 * @param pkcs8 a P-256 key; may be erased afterwards
 * @throws SwarmkeepError `bad-tls-key`
 */
export async function tlsIdentity(pkcs8: Uint8Array): Promise<TlsIdentity> {
  let key: KeyObject;
  let spki: Uint8Array;
  let publicKey: DeviceKey;
  try {
    key = createPrivateKey({ key: Buffer.from(pkcs8), format: "der", type: "pkcs8" });
    spki = Uint8Array.from(createPublicKey(key).export({ format: "der", type: "spki" }));
    publicKey = publicKeyIn(spki);
    if (publicKey.type !== KEY_TYPE.p256) throw new TypeError("the key is not a point of P-256");
  } catch (cause) {
    throw new SwarmkeepError("the TLS key is not a P-256 key in PKCS#8", {
      kind: "environment",
      code: "bad-tls-key",
      advice: "Restore the data folder from a backup; a new key needs a new registration.",
      cause,
    });
  }
  return { key, certificate: selfSigned(key, publicKey), spki, pin: tlsKeyPin(spki) };
}

/** The certificate never expires (RFC 5280, section 4.1.2.5), because clients check only the key pin. */
const VALIDITY = {
  notBefore: Date.UTC(2020, 0, 1) / 1000,
  notAfter: Date.UTC(9999, 11, 31, 23, 59, 59) / 1000,
};

function selfSigned(key: KeyObject, publicKey: DeviceKey): Uint8Array {
  const name = distinguishedName("Swarmkeep validator");
  const tbs = encodeTbsCertificate({
    ...VALIDITY,
    // The leading 1 keeps the serial positive and free of leading zeros.
    serial: Uint8Array.of(1, ...randomBytes(15)),
    issuer: name,
    subject: name,
    key: publicKey,
    issuerKeyType: publicKey.type,
    extensions: [subjectKeyIdentifier(keyIdentifier(publicKey))],
  });
  return encodeX509Certificate(tbs, publicKey.type, signWithTlsKey({ key }, tbs));
}

/** Signs `message` with ES256 (SHA-256 inside): r | s, 64 bytes, with s <= N/2, as the ledger requires. */
export function signWithTlsKey({ key }: Pick<TlsIdentity, "key">, message: Uint8Array): Uint8Array {
  return withLowS(sign("sha256", message, { key, dsaEncoding: "ieee-p1363" }));
}

/** The public key, 33 bytes, SEC 1 compressed. */
export function compressedKey({ spki }: Pick<TlsIdentity, "spki">): Uint8Array {
  return publicKeyIn(spki).bytes;
}

function publicKeyIn(spki: Uint8Array): DeviceKey {
  return readSubjectPublicKeyInfo(new DerReader(spki, "key"));
}

/** Same as `signWithTlsKey`, but in the thread pool, for processes that sign often. */
export function signWithTlsKeyInPool({ key }: TlsIdentity, message: Uint8Array): Promise<Uint8Array> {
  return new Promise((resolve, reject) =>
    sign("sha256", message, { key, dsaEncoding: "ieee-p1363" }, (error, signature) =>
      error === null ? resolve(withLowS(signature)) : reject(error),
    ),
  );
}

/**
 * Verifies signatures of `signWithTlsKey`; accepts any valid s.
 * @param spki of a TLS key whose pin was verified, DER
 */
export function tlsKeyVerifier(spki: Uint8Array): (message: Uint8Array, signature: Uint8Array) => boolean {
  const key = createPublicKey({ key: Buffer.from(spki), format: "der", type: "spki" });
  return (message, signature) => verify("sha256", message, { key, dsaEncoding: "ieee-p1363" }, signature);
}

/** Normalises a signature to the low-s form, which is the only form that the ledger accepts. */
function withLowS(signature: Uint8Array): Uint8Array {
  return normalizeP256Signature(Uint8Array.from(signature));
}
