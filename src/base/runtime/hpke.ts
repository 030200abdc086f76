/**
 * Encrypts a message to the owner of a key: HPKE (RFC 9180) in base mode, with the encapsulated key before the
 * ciphertext. The key is a device's identity key: P-256 with DHKEM(P-256, HKDF-SHA256), or Ed25519 in its Montgomery
 * form (RFC 7748, section 4.1) with DHKEM(X25519, HKDF-SHA256); followed by HKDF-SHA256 and AES-256-GCM. Using one key
 * for signatures and decryption is secure in both cases: Thormarker, ePrint 2021/509, for Ed25519 and X25519;
 * Degabriele and others, CT-RSA 2012, for ECDSA and ECIES. Base mode does not authenticate the sender.
 */
import { ECDH, type KeyObject } from "node:crypto";

import { Aes128Gcm, Aes256Gcm, CipherSuite, DhkemP256HkdfSha256, DhkemX25519HkdfSha256, HkdfSha256 } from "@hpke/core";
import { ed25519 } from "@noble/curves/ed25519.js";

import type { DeviceKey } from "../encoding/cose-key.js";
import { KEY_TYPE } from "../statements/cose.js";
import { hkdf, u16, wipe } from "./kdf.js";

/** The supported ciphers. AES-128-GCM is needed for the RFC 9180 test vectors. */
const AEADS = { aes128gcm: Aes128Gcm, aes256gcm: Aes256Gcm };
const KEMS = {
  x25519: { make: DhkemX25519HkdfSha256, encapsulatedLength: 32 },
  p256: { make: DhkemP256HkdfSha256, encapsulatedLength: 65 },
};
type Kem = keyof typeof KEMS;

/** Binds a message to its purpose and context. */
export interface HpkeContext {
  readonly info: Uint8Array;
  readonly associatedData: Uint8Array;
  /** Default `aes256gcm`. */
  readonly aead?: keyof typeof AEADS;
}

/** Returns encapsulated key | ciphertext | tag. @throws Error if the key is not a point of its curve */
export async function hpkeSeal(to: DeviceKey, plaintext: Uint8Array, context: HpkeContext): Promise<Uint8Array> {
  return sealTo(to.type === KEY_TYPE.ed25519 ? "x25519" : "p256", agreementKey(to), plaintext, context);
}

/**
 * Encrypts like `hpkeSeal` to an X25519 key, with the ephemeral key of DeriveKeyPair (RFC 9180, section 7.1.3).
 * @param seed 32 secret bytes. Another plaintext or context needs another seed, or AES-GCM repeats its key and nonce.
 * @throws Error if the key has small order
 */
export function hpkeSealSeeded(
  to: Uint8Array,
  seed: Uint8Array,
  plaintext: Uint8Array,
  context: HpkeContext,
): Promise<Uint8Array> {
  return sealTo("x25519", to, plaintext, context, seed);
}

async function sealTo(
  kem: Kem,
  to: Uint8Array,
  plaintext: Uint8Array,
  context: HpkeContext,
  seed?: Uint8Array,
): Promise<Uint8Array> {
  const suite = suiteOf(kem, context);
  const recipientPublicKey = await suite.kem.deserializePublicKey(bufferOf(to));
  const [secret, ekm] = [bufferOf(plaintext), seed && bufferOf(seed)];
  try {
    const sender = await suite.createSenderContext({
      recipientPublicKey,
      info: bufferOf(context.info),
      ...(ekm && { ekm }),
    });
    const sealed = await sender.seal(secret, bufferOf(context.associatedData));
    return Buffer.concat([new Uint8Array(sender.enc), new Uint8Array(sealed)]);
  } finally {
    wipe(new Uint8Array(secret), ekm && new Uint8Array(ekm));
  }
}

/**
 * Returns the plaintext, which the caller erases; undefined if it was sealed to another key or for another purpose, or
 * modified.
 * @param privateKey Ed25519 or P-256, matching the recipient's public key; or X25519
 */
export async function hpkeOpen(
  privateKey: KeyObject,
  sealed: Uint8Array,
  context: HpkeContext,
): Promise<Uint8Array | undefined> {
  const kem = privateKey.asymmetricKeyType === "ec" ? "p256" : "x25519";
  const { encapsulatedLength } = KEMS[kem];
  const suite = suiteOf(kem, context);
  const secret = agreementSecret(privateKey);
  try {
    const recipientKey = await suite.kem.deserializePrivateKey(secret);
    const enc = bufferOf(sealed.subarray(0, encapsulatedLength));
    // Refuses points that are not on the curve or have small order.
    const recipient = await suite.createRecipientContext({ recipientKey, enc, info: bufferOf(context.info) });
    const opened = await recipient.open(
      bufferOf(sealed.subarray(encapsulatedLength)),
      bufferOf(context.associatedData),
    );
    return new Uint8Array(opened);
  } catch {
    return undefined;
  } finally {
    wipe(new Uint8Array(secret));
  }
}

/** An X25519 shared secret computed elsewhere, because the private key exists only as shares. */
export interface Agreement {
  readonly secret: Uint8Array;
  /** The recipient's X25519 key. */
  readonly publicKey: Uint8Array;
}

/** Returns the sender's ephemeral X25519 public key from a sealed message. */
export function encapsulatedKey(sealed: Uint8Array): Uint8Array {
  return sealed.slice(0, KEMS.x25519.encapsulatedLength);
}

/** Decrypts like `hpkeOpen`, but from a precomputed shared secret, for an X25519 key that exists only as shares. */
export async function hpkeOpenAgreed(
  agreement: Agreement,
  sealed: Uint8Array,
  { info, associatedData }: Omit<HpkeContext, "aead">,
): Promise<Uint8Array | undefined> {
  const kem = new AgreedKem(agreement);
  const suite = new CipherSuite({ kem, kdf: new HkdfSha256(), aead: new Aes256Gcm() });
  try {
    const enc = bufferOf(encapsulatedKey(sealed));
    const recipientKey = await kem.deserializePublicKey(bufferOf(agreement.publicKey));
    const recipient = await suite.createRecipientContext({ recipientKey, enc, info: bufferOf(info) });
    const opened = await recipient.open(bufferOf(sealed.subarray(enc.byteLength)), bufferOf(associatedData));
    return new Uint8Array(opened);
  } catch {
    return undefined;
  }
}

/** DHKEM(X25519, HKDF-SHA256) whose Diffie-Hellman value is given (RFC 9180, section 4.1). */
class AgreedKem extends DhkemX25519HkdfSha256 {
  readonly #agreement: Agreement;

  constructor(agreement: Agreement) {
    super();
    this.#agreement = agreement;
  }

  override async decap({ enc }: { readonly enc: ArrayBufferLike | ArrayBufferView }): Promise<ArrayBuffer> {
    const { secret, publicKey } = this.#agreement;
    const suite = Buffer.from(`HPKE-v1KEM${String.fromCharCode(0, this.id)}`, "latin1");
    const key = Buffer.concat([suite, Buffer.from("eae_prk"), secret]);
    const context = [new Uint8Array(enc as ArrayBuffer), publicKey];
    const info = Buffer.concat([u16(this.secretSize), suite, Buffer.from("shared_secret"), ...context]);
    try {
      return bufferOf(hkdf(key, undefined, info, this.secretSize));
    } finally {
      wipe(key);
    }
  }
}

function suiteOf(kem: Kem, { aead = "aes256gcm" }: HpkeContext): CipherSuite {
  return new CipherSuite({ kem: new KEMS[kem].make(), kdf: new HkdfSha256(), aead: new AEADS[aead]() });
}

/** The public key in the form of the KEM. */
function agreementKey({ type, bytes }: DeviceKey): Uint8Array {
  if (type === KEY_TYPE.ed25519) return ed25519.utils.toMontgomery(bytes);
  return ECDH.convertKey(bytes, "prime256v1", undefined, undefined, "uncompressed") as Buffer;
}

/** The secret scalar in the form of the KEM. */
function agreementSecret(privateKey: KeyObject): ArrayBuffer {
  const { d = "" } = privateKey.export({ format: "jwk" });
  const scalar = Buffer.from(d, "base64url");
  const secret = privateKey.asymmetricKeyType === "ed25519" ? ed25519.utils.toMontgomerySecret(scalar) : scalar;
  try {
    return bufferOf(secret);
  } finally {
    wipe(scalar, secret);
  }
}

/**
 * Copies bytes into their own ArrayBuffer. The library reads whole buffers, and a Buffer may be a view into a shared
 * pool.
 */
function bufferOf(bytes: Uint8Array): ArrayBuffer {
  return bytes.buffer.slice(bytes.byteOffset, bytes.byteOffset + bytes.length) as ArrayBuffer;
}
