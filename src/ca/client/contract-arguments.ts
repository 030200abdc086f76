/** Converts certificates and signed messages to the arguments of contracts/libraries/DeviceMessages.sol. */
import { p256 } from "@noble/curves/nist.js";
import { getAddress, toBeHex } from "ethers";

import { toHex0x } from "../../base/encoding/hex.js";
import { malformed } from "../../base/encoding/refusal.js";
import { signatureStruct } from "../../ledger/points.js";
import { COSE_ALG, KEY_TYPE } from "../../base/statements/cose.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { decodeCertificate } from "../core/certificate.js";
import { decodeSignedMessage } from "../core/signed-message.js";

/** `DeviceMessages.Certificate`, for ethers or viem. */
export interface CertificateArgument {
  readonly notBefore: bigint;
  readonly expires: bigint;
  readonly serial: `0x${string}`;
  readonly x: `0x${string}`;
  readonly y: `0x${string}`;
  readonly scope: string;
  readonly generation: bigint;
  readonly device: bigint;
  readonly deviceClass: number;
  readonly signature: Readonly<Record<`${"x" | "y"}${0 | 1}${"Hi" | "Lo"}`, bigint>>;
}

/** `DeviceMessages.Message`, for ethers or viem. */
export interface MessageArgument {
  readonly certificate: CertificateArgument;
  readonly signedAt: bigint;
  readonly id: `0x${string}`;
  readonly content: `0x${string}`;
  readonly r: `0x${string}`;
  readonly s: `0x${string}`;
}

const hex = (bytes: Uint8Array) => toHex0x(bytes) as `0x${string}`;
const word = (value: bigint) => toBeHex(value, 32) as `0x${string}`;

/**
 * The audience with which a device signs for a contract (CAIP-10).
 * @throws errors of ethers for an invalid address
 * @example
 * ```ts
 * contractAudience(1, "0x22227a31dd842196a246d8f3b775998560eaa61d"); // => "eip155:1:0x22227A31dd842196A246d8f3b775998560eAa61d"
 * ```
 */
export function contractAudience(chainId: bigint | number, address: string): string {
  return `eip155:${chainId}:${getAddress(address)}`;
}

/**
 * Makes the argument of `DeviceMessages.verifyCertificate`; verifies nothing.
 * @throws SwarmkeepError `not-for-contracts`; Refusal `malformed` or `wrong-kind`
 * @example
 * ```ts
 * certificateArgument(certificate).scope; // => "geo:u33db"
 * ```
 */
export function certificateArgument(certificate: Uint8Array): CertificateArgument {
  const { key, algorithm, index, scope, deviceClass, ...fields } = decodeCertificate(certificate);
  if (key.type !== KEY_TYPE.p256 || algorithm !== COSE_ALG.bls) {
    const found = key.type === KEY_TYPE.p256 ? "the committee's Ed25519 signature" : "an Ed25519 key";
    throw new SwarmkeepError(`the certificate of device ${index} has ${found}, which contracts cannot verify`, {
      kind: "usage",
      code: "not-for-contracts",
      advice:
        "Run `swarmkeep device renew --new-key p256 --alg bls` on the device, and sign again. A program passes `{ newKey: KEY_TYPE.p256, algorithm: COSE_ALG.bls }` to `enrol` or `renew`.",
      details: { index },
    });
  }
  const { x, y } = decoded("certificate.key", () => p256.Point.fromBytes(key.bytes).toAffine());
  return {
    notBefore: BigInt(fields.notBefore),
    expires: BigInt(fields.expires),
    serial: hex(fields.serial),
    x: word(x),
    y: word(y),
    scope,
    generation: BigInt(fields.generation),
    device: BigInt(index),
    deviceClass,
    signature: decoded(
      "certificate.signature",
      () => signatureStruct(fields.signature) as CertificateArgument["signature"],
    ),
  };
}

/**
 * Makes the argument of `DeviceMessages.verify` from a message whose audience is `contractAudience`; verifies nothing.
 * @throws SwarmkeepError `not-for-contracts`; Refusal `malformed` or `wrong-kind`
 * @example
 * ```ts
 * messageArgument(signedMessage).certificate; // => certificateArgument(certificate)
 * ```
 */
export function messageArgument(message: Uint8Array): MessageArgument {
  const { certificate, signedAt, id, content, signature } = decodeSignedMessage(message);
  const argument = certificateArgument(certificate);
  const { r, s } = decoded("message.signature", () => p256.Signature.fromBytes(signature));
  const order = p256.Point.Fn.ORDER;
  return {
    certificate: argument,
    signedAt: BigInt(signedAt),
    id: hex(id),
    content: hex(content),
    r: word(r),
    // Normalise to low s: devices produce either form, but the Solidity library accepts only the low one.
    s: word(s > order / 2n ? order - s : s),
  };
}

function decoded<T>(field: string, decode: () => T): T {
  try {
    return decode();
  } catch (cause) {
    throw malformed(field, "is not a valid value of its curve", cause);
  }
}
