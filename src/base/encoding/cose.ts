/**
 * COSE_Sign1 (RFC 9052, section 4.2), in two layers. The general layer reads any message of the RFC. The profile above
 * it is the format of Swarmkeep's signed objects: tag 18, protected header `{1: alg, 16: typ}`, no unprotected header,
 * deterministic CBOR (docs/protocol/statements.md, section 2.2).
 */
import { concatBytes } from "@noble/hashes/utils.js";

import { type CborKey, type CborLimits, type CborValue, DEFAULT_LIMITS, decodeCbor, encodeCbor } from "./cbor.js";
import { COSE_HEADER } from "../statements/cose.js";
import { Refusal, malformed } from "./refusal.js";
import { bytes, entry, integer, map, tuple, uint } from "./reader.js";

/** CBOR tag 18, encoded. */
const SIGN1_TAG = 0xd2;

export type CoseHeader = ReadonlyMap<CborKey, CborValue>;

export interface CoseSign1 {
  readonly protectedHeader: CoseHeader;
  readonly unprotectedHeader: CoseHeader;
  readonly payload: Uint8Array;
  readonly signature: Uint8Array;
}

const header = (value: CborValue, field: string): CoseHeader => {
  if (value instanceof Map) return value as CoseHeader;
  throw malformed(field, "must be a map");
};

function headerBytes(protectedHeader: CoseHeader): Uint8Array {
  return protectedHeader.size === 0 ? new Uint8Array() : encodeCbor(protectedHeader);
}

/**
 * The bytes to sign: `["Signature1", protected, external_aad, payload]` (RFC 9052, section 4.4).
 * @example
 * ```ts
 * decodeCbor(sigStructure(new Map([[1, -8]]), trust.externalAad, message), "structure")[0]; // => "Signature1"
 * ```
 */
export function sigStructure(protectedHeader: CoseHeader, externalAad: Uint8Array, payload: Uint8Array): Uint8Array {
  return encodeCbor(["Signature1", headerBytes(protectedHeader), externalAad, payload]);
}

/**
 * @param options.tagged false omits the tag, if the context determines the type
 * @example
 * ```ts
 * const header = new Map([[1, -8]]);
 * const signature = await device.sign(sigStructure(header, trust.externalAad, message));
 * const encoded = encodeCoseSign1({ protectedHeader: header, unprotectedHeader: new Map(), payload: message, signature });
 * decodeCoseSign1(encoded, "message").payload; // => message
 * ```
 */
export function encodeCoseSign1(message: CoseSign1, { tagged = true } = {}): Uint8Array {
  const body = encodeCbor([
    headerBytes(message.protectedHeader),
    message.unprotectedHeader,
    message.payload,
    message.signature,
  ]);
  return tagged ? concatBytes(Uint8Array.of(SIGN1_TAG), body) : body;
}

const readSign1 = tuple({
  protectedBytes: bytes(0, 1024),
  unprotectedHeader: header,
  payload: bytes(0, Number.MAX_SAFE_INTEGER),
  signature: bytes(1, 1024),
});

/**
 * Decodes any COSE_Sign1 with an embedded payload and deterministic headers.
 * @param options.tagged "required" (default) or "absent"
 * @throws Refusal `malformed`
 * @example
 * ```ts
 * decodeCoseSign1(certificate, "certificate").protectedHeader.get(16); // => 65000
 * ```
 */
export function decodeCoseSign1(
  encoded: Uint8Array,
  name: string,
  { tagged = "required", limits = DEFAULT_LIMITS }: { tagged?: "required" | "absent"; limits?: CborLimits } = {},
): CoseSign1 {
  if (tagged === "required" && encoded[0] !== SIGN1_TAG) throw malformed(name, "does not start with CBOR tag 18");
  const body = tagged === "required" ? encoded.subarray(1) : encoded;
  const { protectedBytes, ...rest } = readSign1(decodeCbor(body, name, limits), name);
  const place = `${name}.protected`;
  // An empty header may be an empty string or an empty map (section 3); both are signed as the empty string.
  const protectedHeader =
    protectedBytes.length === 0 ? new Map<CborKey, CborValue>() : header(decodeCbor(protectedBytes, place), place);
  return { protectedHeader, ...rest };
}

/** Kind of a signed object: its `typ` and the signer's algorithm. */
export interface ObjectKind<Algorithm extends number = number> {
  readonly typ: number;
  readonly algorithm: Algorithm;
}

export interface SignedObject<Algorithm extends number = number> extends ObjectKind<Algorithm> {
  readonly payload: Uint8Array;
  readonly signature: Uint8Array;
}

const NO_HEADER: CoseHeader = new Map();

const readProfileHeader = map({
  algorithm: entry(COSE_HEADER.alg, integer),
  typ: entry(COSE_HEADER.typ, uint()),
});

function profileHeader({ typ, algorithm }: ObjectKind): CoseHeader {
  return new Map([
    [COSE_HEADER.alg, algorithm],
    [COSE_HEADER.typ, typ],
  ]);
}

/**
 * The bytes that a signer of the profile signs.
 * @param externalAad the EIP-712 domain separator of the mesh's TrustAnchor, 32 bytes
 * @example
 * ```ts
 * const toSign = bytesToSign({ typ: 65000, algorithm: -8 }, trust.externalAad, message);
 * decodeCbor(toSign, "structure")[3]; // => message
 * ```
 */
export function bytesToSign(kind: ObjectKind, externalAad: Uint8Array, payload: Uint8Array): Uint8Array {
  return sigStructure(profileHeader(kind), externalAad, payload);
}

/**
 * Encodes a signed object as COSE_Sign1.
 * @example
 * ```ts
 * const kind = { typ: 65004, algorithm: -8 };
 * const signature = await device.sign(bytesToSign(kind, trust.externalAad, message));
 * decodeCoseSign1(encodeSignedObject({ ...kind, payload: message, signature }), "answer").payload; // => message
 * ```
 */
export function encodeSignedObject(object: SignedObject): Uint8Array {
  return encodeCoseSign1({
    protectedHeader: profileHeader(object),
    unprotectedHeader: NO_HEADER,
    payload: object.payload,
    signature: object.signature,
  });
}

/** Signs `message` and returns the signature in COSE form (RFC 9053). */
export type Signer = (message: Uint8Array) => Uint8Array | Promise<Uint8Array>;

/**
 * Signs a payload and encodes the result as COSE_Sign1.
 * @example
 * ```ts
 * const object = await signObject({ typ: 65004, algorithm: -8 }, trust.externalAad, message, device.sign);
 * decodeSignedObject(object, "answer", 65004, [-8]).payload; // => message
 * ```
 */
export async function signObject(
  kind: ObjectKind,
  externalAad: Uint8Array,
  payload: Uint8Array,
  sign: Signer,
): Promise<Uint8Array> {
  return encodeSignedObject({ ...kind, payload, signature: await sign(bytesToSign(kind, externalAad, payload)) });
}

/**
 * Decodes an object of the profile.
 * @param typ the accepted `typ`
 * @param algorithms the algorithms that the caller can verify
 * @throws Refusal `malformed`, or `wrong-kind` for another `typ` or algorithm
 * @example
 * ```ts
 * decodeSignedObject(certificate, "certificate", 65000, [-8]).algorithm; // => -8
 * ```
 */
export function decodeSignedObject<const Algorithm extends number>(
  encoded: Uint8Array,
  name: string,
  typ: number,
  algorithms: readonly Algorithm[],
  limits: CborLimits = DEFAULT_LIMITS,
): SignedObject<Algorithm> {
  const message = decodeCoseSign1(encoded, name, { limits });
  if (message.unprotectedHeader.size !== 0) {
    throw malformed(`${name}.unprotected`, "must be an empty map: all data must be signed");
  }
  const header = readProfileHeader(message.protectedHeader, `${name}.protected`);
  if (header.typ !== typ) {
    throw new Refusal("wrong-kind", `${name} has type ${header.typ} instead of ${typ}`, { field: `${name}.typ` });
  }
  const algorithm = algorithms.find((allowed) => allowed === header.algorithm);
  if (algorithm === undefined) {
    const problem = `${name} is signed with algorithm ${header.algorithm}, which is not one of ${algorithms.join(", ")}`;
    throw new Refusal("wrong-kind", problem, { field: `${name}.algorithm` });
  }
  return { typ, algorithm, payload: message.payload, signature: message.signature };
}
