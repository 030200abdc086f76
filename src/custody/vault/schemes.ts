/** Signatures of each kind of key, in the forms of Vault. */
import { derSignature, rawSignature } from "../../base/encoding/ecdsa-signature.js";
import type { KeyKind } from "../core/plan.js";
import type { KeyRecord } from "../core/record.js";
import { MAXIMUM_MESSAGE_BYTES } from "../core/requests.js";
import type { CustodianClient } from "../client/custodian-client.js";
import { isDigestSignature, isSignature, publicKeyObject, signMessage } from "../client/signatures.js";
import { DEFAULT_HASH, digestOf } from "./hashing.js";
import { TransitError } from "./values.js";

/** The input of `sign` or `verify`, and how the request wants it signed. */
export interface Signing {
  readonly input: Uint8Array;
  /** The hash algorithm, or undefined if the request names none. */
  readonly algorithm: string | undefined;
  readonly prehashed: boolean;
  readonly context: string | undefined;
  readonly isJws: boolean;
}

export interface Scheme {
  /** The `name` of each version in the description of a key. */
  readonly name: string;
  publicKey(record: KeyRecord): string;
  /** Returns why the scheme does not support the request's options, or undefined if it does. */
  problem(signing: Signing): string | undefined;
  sign(custodians: CustodianClient, record: KeyRecord, signing: Signing, signal: AbortSignal): Promise<Uint8Array>;
  /**
   * Returns whether the signature is valid.
   * @throws TransitError for a signature that cannot be read
   */
  verify(record: KeyRecord, signing: Signing, signature: Uint8Array): boolean;
}

/** Builds a scheme that signs the message without prehashing, so custodians receive the whole message. */
function pure(name: string, title: string, keyOf: (record: KeyRecord) => Uint8Array): Scheme {
  const only = `failed to parse batch item: only Pure ${title} signatures supported`;
  return {
    name,
    publicKey: (record) => Buffer.from(keyOf(record)).toString("base64"),
    problem({ prehashed, context, algorithm = DEFAULT_HASH }) {
      if (prehashed) return `${only}, prehashed must be false`;
      if (context !== undefined) return `${only}, signature_context must be empty`;
      return algorithm === DEFAULT_HASH ? undefined : `${only}, hash_algorithm should not be set`;
    },
    sign(custodians, record, { input }, signal) {
      if (input.length <= MAXIMUM_MESSAGE_BYTES) return signMessage(custodians, record, input, signal);
      throw new TransitError(`input has ${input.length} bytes, more than ${MAXIMUM_MESSAGE_BYTES}: sign its hash`);
    },
    verify: (record, { input }, signature) => isSignature(record, input, signature),
  };
}

const CURVE_BYTES = 32;

/** The number that ECDSA signs: the leftmost bits of the hash (FIPS 186-5, section 6.4.1). */
function digestFor({ input, prehashed, algorithm = DEFAULT_HASH }: Signing): Uint8Array {
  const hash = (prehashed ? input : digestOf(algorithm, input)).subarray(0, CURVE_BYTES);
  return Buffer.concat([Buffer.alloc(CURVE_BYTES - hash.length), hash]);
}

function ecdsa(name: string): Scheme {
  return {
    name,
    publicKey: (record) => publicKeyObject(record).export({ type: "spki", format: "pem" }).toString(),
    problem(signing) {
      const { input, prehashed, context, algorithm = "none" } = signing;
      if (context !== undefined) return 'unsupported parameter "signature_context": ECDSA has no context';
      if (!prehashed) return undefined;
      const length = algorithm === "none" ? input.length : digestOf(algorithm, input).length;
      if (length !== input.length) return `prehashed input has ${input.length} bytes, but ${algorithm} gives ${length}`;
      // Reject a zero digest, for which anyone can forge an ECDSA signature.
      return digestFor(signing).some((byte) => byte !== 0) ? undefined : "prehashed input must not be empty or zero";
    },
    async sign(custodians, record, signing, signal) {
      const { input, prehashed, algorithm = DEFAULT_HASH, isJws } = signing;
      // Pass the whole message where possible, because custodians cannot check a digest against the key's policy.
      const isShown = !prehashed && algorithm === DEFAULT_HASH && input.length <= MAXIMUM_MESSAGE_BYTES;
      const signed = isShown ? { message: input } : { digest: digestFor(signing) };
      const { signature } = await custodians.signEcdsa(record, signed, signal);
      return isJws ? signature : derSignature(signature);
    },
    verify(record, signing, signature) {
      const raw = signing.isJws ? signature : rawSignature(signature);
      if (raw === undefined) throw new TransitError("supplied signature is invalid");
      return isDigestSignature(record, digestFor(signing), raw);
    },
  };
}

export const SCHEMES: Readonly<Partial<Record<KeyKind, Scheme>>> = {
  ed25519: pure("ed25519", "Ed25519", ({ keys }) => keys.ed25519),
  bls: pure("bls12-381", "BLS", ({ keys }) => keys.bls),
  p256: ecdsa("P-256"),
  secp256k1: ecdsa("secp256k1"),
};
