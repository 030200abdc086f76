/**
 * Codes of devices that make their key at first boot (docs/protocol/agent.md). The agent never sends its code: it
 * derives a key from it, which signs the request. A validator therefore learns nothing with which it could enrol
 * another key.
 */
import { hkdf } from "@noble/hashes/hkdf.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { equalBytes, toBytes } from "../../base/crypto/bytes.js";
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import { refused } from "../../base/statements/errors.js";
import { TAG } from "../../base/statements/tags.js";
import type { EnrolmentCode } from "./enrolment-codes.js";
import type { EnrolRequest } from "./request.js";

/** The software with which the devices of a batch enrol. */
export const FIRST_BOOT_CLIENTS = ["agent", "est"] as const;
export type FirstBootClient = (typeof FIRST_BOOT_CLIENTS)[number];

/**
 * The manifest's placeholder for a key that does not exist yet: the P-256 point with x = 5, whose private key nobody
 * knows.
 */
export const NO_KEY: DeviceKey = { type: KEY_TYPE.p256, bytes: concatBytes(Uint8Array.of(2), toBytes(5, 32)) };

/** The `keyHash` of a first-boot code consists of this marker, the expiry as a u40, and a 20-byte key hash. */
const MARK = new Uint8Array(7).fill(0xff);
const KEY_OFFSET = 12;
const ANY_KEY = new Uint8Array(20).fill(0xff);
/**
 * Begins the key hash of a code whose uses are signed. Members that would record an unsigned use find no key that
 * matches, and refuse the code.
 */
const SIGNED_USES = new Uint8Array(4).fill(0xfe);

/**
 * Builds the `keyHash` field of a first-boot code.
 * @param end the code's expiry, in seconds since 1970
 * @param codeKey the key that an agent derives from the code; without it, an EST client may enrol any key
 */
export function firstBootKeyHash(end: number, codeKey?: DeviceKey): Uint8Array {
  const name = codeKey ? hashOfCodeKey(codeKey, true) : ANY_KEY;
  return concatBytes(MARK, toBytes(end, KEY_OFFSET - MARK.length), name);
}

/** Returns whether members record the use of an agent's code with the request that the code's key has signed. */
export function hasSignedUses({ keyHash }: EnrolmentCode): boolean {
  return equalBytes(keyHash.subarray(KEY_OFFSET, KEY_OFFSET + SIGNED_USES.length), SIGNED_USES);
}

/** Returns the expiry of a first-boot code; undefined for any other code. */
export function firstBootEnd({ keyHash }: EnrolmentCode): number | undefined {
  if (!equalBytes(keyHash.subarray(0, MARK.length), MARK)) return undefined;
  return keyHash.subarray(MARK.length, KEY_OFFSET).reduce((sum, byte) => 256 * sum + byte, 0);
}

function namesKey(code: EnrolmentCode, name: Uint8Array): boolean {
  return firstBootEnd(code) !== undefined && equalBytes(code.keyHash.subarray(KEY_OFFSET), name);
}

export function isForAnyKey(code: EnrolmentCode): boolean {
  return namesKey(code, ANY_KEY);
}

const FORM = /^(([0-9]{1,10})\.[0-9a-z-]{31})([0-9a-f]{4})$/;
const checkDigits = (text: string): string => bytesToHex(sha256(utf8ToBytes(text))).slice(0, 4);

/** Builds a code that includes the device's index, which the device cannot learn otherwise, and check digits. */
export function firstBootCode(index: number, random: string): string {
  const text = `${index}.${random}`;
  return text + checkDigits(text);
}

/** Extracts the device index from a first-boot code; undefined if the format or the check digits are wrong. */
export function indexInCode(code: string): number | undefined {
  const [, text, index, check] = FORM.exec(code) ?? [];
  return text !== undefined && checkDigits(text) === check ? Number(index) : undefined;
}

/**
 * Returns the secret of the code's key, and the ticket: the text by which validators find the code and record its use.
 */
export function deriveFromCode(
  meshId: Uint8Array,
  code: string,
): { readonly secret: Uint8Array; readonly ticket: string } {
  const derived = hkdf(sha256, utf8ToBytes(code), meshId, utf8ToBytes(TAG.firstBoot), 48);
  return { secret: derived.subarray(0, 32), ticket: bytesToHex(derived.subarray(32)) };
}

function hashOfCodeKey({ type, bytes }: DeviceKey, isSigned: boolean): Uint8Array {
  const hash = sha256(concatBytes(utf8ToBytes(TAG.firstBoot), Uint8Array.of(type), bytes));
  return (isSigned ? concatBytes(SIGNED_USES, hash) : hash).subarray(0, ANY_KEY.length);
}

/** Returns the valid code of a device, used or not. */
export type FindCode = (index: number, ticket: string) => EnrolmentCode | undefined;

/**
 * Returns the code that the registrar has issued for a device, if `key` is derived from it.
 * @throws SwarmkeepError `wrong-code`
 */
export function expectCodeKey(
  index: number,
  ticket: string,
  { key, deviceClass }: Pick<EnrolRequest["enrolment"], "key" | "deviceClass">,
  find: FindCode | undefined,
): EnrolmentCode {
  const code = find?.(index, ticket);
  if (code?.deviceClass === deviceClass && namesKey(code, hashOfCodeKey(key, hasSignedUses(code)))) return code;
  throw refused(
    "wrong-code",
    `device ${index} has no such valid code for its first boot`,
    "Get a new token (`swarmkeep fleet add --reissue`) or code from the registrar, and repeat `swarmkeep device join` or `device init` with it.",
  );
}

/**
 * Checks that the registrar has issued a code for the key that signs a request.
 * @throws SwarmkeepError `wrong-code`, `scope-not-allowed`
 */
export function expectCode({ index, ticket = "", enrolment, scope }: EnrolRequest, find: FindCode | undefined): void {
  const code = expectCodeKey(index, ticket, enrolment, find);
  if (scope === code.scope) return;
  throw refused(
    "scope-not-allowed",
    `the code of device ${index} is not for ${scope}`,
    `Run \`swarmkeep device enroll --scope ${code.scope}\`.`,
  );
}
