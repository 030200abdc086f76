/**
 * A signed message: a COSE_Sign1 by a device's certified key, whose payload is the application's content
 * (docs/protocol/certificates.md, section 2.5). `verifyMessage` verifies it, and so does
 * contracts/libraries/DeviceMessages.sol.
 */
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { CLAIM, COSE_ALG, COSE_HEADER, COSE_TYP, type DeviceAlgorithm } from "../../base/statements/cose.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import type { CborKey, CborLimits, CborValue } from "../../base/encoding/cbor.js";
import {
  type CoseHeader,
  type Signer,
  decodeCoseSign1,
  encodeCoseSign1,
  sigStructure,
} from "../../base/encoding/cose.js";
import { algorithmOf } from "../../base/encoding/cose-key.js";
import { bytes, entry, map, oneOf, optional, text, uint } from "../../base/encoding/reader.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { MAXIMUM_CERTIFICATE_LENGTH, decodeCertificate } from "./certificate.js";
import { MAXIMUM_AUDIENCE_LENGTH } from "./presentation.js";

/** Maximum length of a message's content in bytes. */
export const MAXIMUM_CONTENT_LENGTH = 1 << 20;
/** Maximum length of a signed message in bytes. */
export const MAXIMUM_MESSAGE_LENGTH = MAXIMUM_CONTENT_LENGTH + 2_560;
/** Length of a message's id in bytes. */
export const MESSAGE_ID_LENGTH = 16;

const LIMITS: CborLimits = { maximumLength: MAXIMUM_MESSAGE_LENGTH, maximumDepth: 2 };

export interface MessageClaims {
  /** Receiver and purpose, such as `telemetry.example/v1`: 1 to 255 bytes. */
  readonly audience: string;
  /** Seconds since 1970, by the signer's clock. */
  readonly signedAt: number;
  /** 16 bytes that the device uses for one message only. */
  readonly id: Uint8Array;
}

export interface SignedMessage extends MessageClaims {
  readonly content: Uint8Array;
  readonly algorithm: DeviceAlgorithm;
  /** Serial of the certificate; signed, so that another certificate for the same key cannot claim the message. */
  readonly serial: Uint8Array;
  readonly signature: Uint8Array;
  /** The compact certificate, encoded. */
  readonly certificate: Uint8Array;
  /** A revocation proof of the device, encoded; undefined if it had none. */
  readonly drlProof: Uint8Array | undefined;
}

type Unsigned = Omit<SignedMessage, "signature">;

const readProtected = map({
  algorithm: entry(COSE_HEADER.alg, oneOf(COSE_ALG.eddsa, COSE_ALG.es256)),
  serial: entry(COSE_HEADER.kid, bytes(16)),
  claims: entry(
    COSE_HEADER.claims,
    map<MessageClaims>({
      audience: entry(
        CLAIM.aud,
        text(
          `text of 1 to ${MAXIMUM_AUDIENCE_LENGTH} bytes`,
          (audience) => audience !== "" && utf8ToBytes(audience).length <= MAXIMUM_AUDIENCE_LENGTH,
        ),
      ),
      signedAt: entry(CLAIM.iat, uint()),
      id: entry(CLAIM.cti, bytes(MESSAGE_ID_LENGTH)),
    }),
  ),
  typ: entry(COSE_HEADER.typ, uint()),
});

/** The committee has signed certificate and proof, so the device's signature need not cover them. */
const readUnprotected = map({
  certificate: entry(COSE_HEADER.certificate, bytes(1, MAXIMUM_CERTIFICATE_LENGTH)),
  drlProof: optional(COSE_HEADER.drlProof, bytes(1, 1_280)),
});
const readContent = bytes(0, MAXIMUM_CONTENT_LENGTH);

function protectedHeader({ algorithm, serial, audience, signedAt, id }: Unsigned): CoseHeader {
  const claims = new Map<CborKey, CborValue>([
    [CLAIM.aud, audience],
    [CLAIM.iat, signedAt],
    [CLAIM.cti, id],
  ]);
  return new Map<CborKey, CborValue>([
    [COSE_HEADER.alg, algorithm],
    [COSE_HEADER.kid, serial],
    [COSE_HEADER.claims, claims],
    [COSE_HEADER.typ, COSE_TYP.message],
  ]);
}

/**
 * The bytes that the device signs.
 * @param externalAad the EIP-712 domain separator of the mesh's TrustAnchor
 * @example
 * ```ts
 * const decoded = decodeSignedMessage(signedMessage);
 * verifyByDevice(device.key, messageToSign(decoded, trust.externalAad), decoded.signature, checks.device); // => true
 * ```
 */
export function messageToSign(message: Omit<SignedMessage, "signature">, externalAad: Uint8Array): Uint8Array {
  return sigStructure(protectedHeader(message), externalAad, message.content);
}

/**
 * Encodes a message. The signature does not cover `drlProof`, so a gateway may attach a newer one.
 * @example
 * ```ts
 * const shorter = encodeSignedMessage({ ...decodeSignedMessage(signedMessage), drlProof: undefined });
 * decodeSignedMessage(shorter).drlProof; // => undefined
 * ```
 */
export function encodeSignedMessage(message: SignedMessage): Uint8Array {
  const { certificate, drlProof, content: payload, signature } = message;
  const unprotectedHeader = new Map<CborKey, CborValue>([[COSE_HEADER.certificate, certificate]]);
  if (drlProof !== undefined) unprotectedHeader.set(COSE_HEADER.drlProof, drlProof);
  return encodeCoseSign1({ protectedHeader: protectedHeader(message), unprotectedHeader, payload, signature });
}

/**
 * Decodes without verification. @throws Refusal `malformed` or `wrong-kind`
 * @example
 * ```ts
 * decodeCertificate(decodeSignedMessage(signedMessage).certificate).index; // => fields.index
 * decodeSignedMessage(certificate); // throws "wrong-kind"
 * ```
 */
export function decodeSignedMessage(encoded: Uint8Array): SignedMessage {
  const message = decodeCoseSign1(encoded, "message", { limits: LIMITS });
  const typ = message.protectedHeader.get(COSE_HEADER.typ);
  if (typeof typ === "number" && typ !== COSE_TYP.message) {
    throw new Refusal("wrong-kind", `message has type ${typ} instead of ${COSE_TYP.message}`, { field: "message.typ" });
  }
  const { algorithm, serial, claims } = readProtected(message.protectedHeader, "message.protected");
  return {
    ...claims,
    ...readUnprotected(message.unprotectedHeader, "message.unprotected"),
    algorithm,
    serial,
    content: readContent(message.payload, "message.content"),
    signature: bytes(64)(message.signature, "message.signature"),
  };
}

export interface MessageRequest extends MessageClaims {
  /** At most 1 MiB; text is encoded as UTF-8. */
  readonly content: Uint8Array | string;
  /** The device's compact certificate. */
  readonly certificate: Uint8Array;
  /** The device's revocation proof. If it is omitted, the verifier has to obtain one itself. */
  readonly drlProof?: Uint8Array | undefined;
  /** The EIP-712 domain separator of the mesh's TrustAnchor. */
  readonly externalAad: Uint8Array;
  /** Signs with the certified key. */
  readonly sign: Signer;
}

/**
 * Signs a message with any key store. An open device has `agent.signMessage`, which needs only content and audience.
 * @throws Refusal `malformed` for a field outside its limits; SwarmkeepError `bad-time`
 * @example
 * ```ts
 * const claims = { audience: "telemetry", signedAt: now, id: crypto.getRandomValues(new Uint8Array(16)) };
 * const signer = { certificate, drlProof, externalAad: trust.externalAad, sign: device.sign };
 * decodeSignedMessage(await signMessage({ content: "23.5", ...claims, ...signer })).audience; // => "telemetry"
 * ```
 */
export async function signMessage(request: MessageRequest): Promise<Uint8Array> {
  const { audience, signedAt, id, certificate, drlProof, externalAad, sign } = request;
  if (!Number.isSafeInteger(signedAt)) {
    throw new SwarmkeepError(`signedAt must be a whole number of seconds, not ${signedAt}`, {
      kind: "usage",
      code: "bad-time",
      advice: "Give seconds since 1970, such as Math.floor(Date.now() / 1000).",
    });
  }
  const given = typeof request.content === "string" ? utf8ToBytes(request.content) : request.content;
  const content = readContent(given, "message.content");
  const { key, serial } = decodeCertificate(certificate);
  const message = { audience, signedAt, id, content, algorithm: algorithmOf(key), serial, certificate, drlProof };
  readProtected(protectedHeader(message), "message.protected");
  return encodeSignedMessage({ ...message, signature: await sign(messageToSign(message, externalAad)) });
}
