/**
 * User ids in key policies (docs/protocol/custody.md, section 11). A 32-byte id is a client's TLS pin, a device of
 * the mesh, or an Ethereum account. Device and account ids have a fixed prefix, so finding a TLS key whose pin equals
 * one would need a SHA-256 preimage.
 */
import { hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { toHex0x } from "../../base/encoding/hex.js";
import { bytes, tuple, uint } from "../../base/encoding/reader.js";
import { bytesToNumberBE, concatBytes, equalBytes, toBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { LATEST_END } from "../../ca/core/device-grant.js";

const prefixOf = (word: string, length: number): Uint8Array =>
  concatBytes(utf8ToBytes(word), new Uint8Array(length - word.length));
const DEVICE = prefixOf("device", 28);
const ACCOUNT = prefixOf("account", 12);
const LAST_DEVICE = 0xffff_ffff;

/** Returns the user id of a device, which authenticates with its X.509 certificate in the TLS handshake. */
export function deviceUser(index: number): Uint8Array {
  return concatBytes(DEVICE, toBytes(index, 4));
}

/** Returns the user id of an Ethereum account (a 20-byte address), which authorises clients by signing a `Grant`. */
export function accountUser(address: Uint8Array): Uint8Array {
  return concatBytes(ACCOUNT, address);
}

/** Whether an id is the pin of a client's key. Only two different pins are certain to be two clients. */
export function isPin(user: Uint8Array): boolean {
  return [DEVICE, ACCOUNT].every((prefix) => !equalBytes(user.subarray(0, prefix.length), prefix));
}

/** Formats a user id in the syntax that `parseUser` reads. */
export function describeUser(user: Uint8Array): string {
  if (equalBytes(user.subarray(0, DEVICE.length), DEVICE)) {
    return `device:${bytesToNumberBE(user.subarray(DEVICE.length))}`;
  }
  const isAccount = equalBytes(user.subarray(0, ACCOUNT.length), ACCOUNT);
  return isAccount ? `account:${toHex0x(user.subarray(ACCOUNT.length))}` : toHex0x(user);
}

/** Reads a pin, `device:<index>` or `account:<address>`. @throws SwarmkeepError `bad-user` */
export function parseUser(text: string): Uint8Array {
  const [, pin, index, address] =
    /^(?:(?:0x)?([0-9a-fA-F]{64})|device:([0-9]{1,10})|account:0x([0-9a-fA-F]{40}))$/.exec(text.trim()) ?? [];
  if (pin !== undefined) return hexToBytes(pin);
  if (address !== undefined) return accountUser(hexToBytes(address));
  if (index !== undefined && Number(index) <= LAST_DEVICE) return deviceUser(Number(index));
  throw new SwarmkeepError(`${JSON.stringify(text.slice(0, 80))} is not a valid user`, {
    kind: "usage",
    code: "bad-user",
    advice: "Write the pin that `swarmkeep keys init` prints, device:<index> or account:<address>.",
  });
}

/** An account's permission for one client to use keys in its name. */
export interface Grant {
  /** Seconds since 1970. */
  readonly until: number;
  /** The account's EIP-191 signature on `grantText`: r | s | v. */
  readonly signature: Uint8Array;
}

/** A grant cannot be revoked, so its lifetime is limited to a year. */
export const GRANT_SECONDS = 366 * 86_400;
export const GRANT_BYTES = 80;

/** Message that the account signs, and its wallet shows. @param client pin of the client's key */
export function grantText(client: Uint8Array, until: number): string {
  return `The client ${toHex0x(client)} may use keys in the custody of Swarmkeep as this account until ${when(until)}.`;
}

const readGrant = tuple<Grant>({ until: uint(LATEST_END), signature: bytes(65) });

export function encodeGrant({ until, signature }: Grant): Uint8Array {
  return encodeCbor([until, signature]);
}

/** Decodes a CBOR-encoded `Grant`. @throws Refusal `malformed` */
export function decodeGrant(encoded: Uint8Array): Grant {
  return readGrant(decodeCbor(encoded, "grant", { maximumLength: GRANT_BYTES, maximumDepth: 1 }), "grant");
}

/**
 * Checks that a grant has not expired, and ends within a year.
 * @throws SwarmkeepError `custody-grant`
 */
export function expectValidGrant({ until }: Pick<Grant, "until">, nowSeconds: number): void {
  if (until < nowSeconds) throw invalidGrant(`ended at ${when(until)}`);
  if (until > nowSeconds + GRANT_SECONDS) throw invalidGrant(`is valid until ${when(until)}, which is over a year`);
}

export function invalidGrant(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the grant of the account ${problem}`, {
    kind: "refused",
    code: "custody-grant",
    advice: "Run `swarmkeep keys identify --account`, and have the account sign exactly the text that it prints.",
  });
}

/** Distinguishes a device's grant from an account's, which is shorter than any certificate. */
export function isDeviceGrant(encoded: Uint8Array): boolean {
  return encoded.length > GRANT_BYTES;
}
