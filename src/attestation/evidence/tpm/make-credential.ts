/**
 * TPM2_MakeCredential ("Trusted Platform Module Library", part 1, sections 11.4.10 and 24): encrypts a secret so that only a TPM
 * with the endorsement key decrypts it, and only if it also has the key with the given name.
 */
import {
  constants,
  createCipheriv,
  createHash,
  createHmac,
  diffieHellman,
  generateKeyPairSync,
  publicEncrypt,
  randomBytes,
} from "node:crypto";

import { concatBytes, toBytes } from "../../../base/crypto/bytes.js";
import type { Hash } from "../keys.js";
import type { TpmKey } from "./structures.js";

/** TPM2B_ID_OBJECT and TPM2B_ENCRYPTED_SECRET, as `tpm2_activatecredential` and TPM2_ActivateCredential take them. */
export interface TpmCredential {
  readonly object: Uint8Array;
  readonly seed: Uint8Array;
}

const sized = (content: Uint8Array): Uint8Array => concatBytes(toBytes(content.length, 2), content);
/** Labels include their terminating zero. */
const label = (text: string): Uint8Array => new TextEncoder().encode(`${text}\0`);
const bytesOf = (hash: Hash): number => createHash(hash).digest().length;

/** KDFa of part 1: SP 800-108 in counter mode with HMAC. One block is enough for all keys here. */
function deriveKey(hash: Hash, seed: Uint8Array, purpose: string, context: Uint8Array, bytes: number): Uint8Array {
  const input = concatBytes(toBytes(1, 4), label(purpose), context, toBytes(8 * bytes, 4));
  return createHmac(hash, seed).update(input).digest().subarray(0, bytes);
}

/** Returns a seed, and its encryption to the endorsement key (annexes B.10.4 and C.6.4 of part 1). */
function sealedSeed({ key, hash }: TpmKey): { readonly seed: Uint8Array; readonly sealed: Uint8Array } {
  const length = bytesOf(hash);
  if (key.asymmetricKeyType === "rsa") {
    const seed = randomBytes(length);
    const padding = constants.RSA_PKCS1_OAEP_PADDING;
    return { seed, sealed: publicEncrypt({ key, padding, oaepHash: hash, oaepLabel: label("IDENTITY") }, seed) };
  }
  const { privateKey, publicKey } = generateKeyPairSync("ec", {
    namedCurve: key.asymmetricKeyDetails?.namedCurve ?? "",
  });
  const [own, other] = [publicKey, key].map((one) => one.export({ format: "jwk" }));
  const coordinate = (text: string | undefined): Uint8Array => Buffer.from(text ?? "", "base64url");
  const [x, y] = [coordinate(own?.x), coordinate(own?.y)];
  const seed = createHash(hash)
    .update(toBytes(1, 4))
    .update(diffieHellman({ privateKey, publicKey: key }))
    .update(label("IDENTITY"))
    .update(x)
    .update(coordinate(other?.x))
    .digest();
  return { seed, sealed: concatBytes(sized(x), sized(y)) };
}

/**
 * Encrypts a challenge secret to a TPM's endorsement key.
 * @param name of the key that has to be in the same TPM
 * @param secret at most as long as the hash of the endorsement key
 */
export function makeCredential(endorsementKey: TpmKey, name: Uint8Array, secret: Uint8Array): TpmCredential {
  const { hash, symmetricBits } = endorsementKey;
  const { seed, sealed } = sealedSeed(endorsementKey);
  const key = deriveKey(hash, seed, "STORAGE", name, symmetricBits / 8);
  const cipher = createCipheriv(`aes-${symmetricBits}-cfb`, key, new Uint8Array(16));
  const encrypted = concatBytes(cipher.update(sized(secret)), cipher.final());
  const integrityKey = deriveKey(hash, seed, "INTEGRITY", new Uint8Array(), bytesOf(hash));
  const integrity = createHmac(hash, integrityKey).update(encrypted).update(name).digest();
  return { object: sized(concatBytes(sized(integrity), encrypted)), seed: sized(sealed) };
}
