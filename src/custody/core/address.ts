/** Messages about a custodian's current address (docs/protocol/custody.md, section 18). */
import { equalBytes } from "../../base/crypto/bytes.js";
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, nullable, tuple } from "../../base/encoding/reader.js";
import { type Target, readEndpoint } from "./mandate.js";
import type { KeyPlan } from "./plan.js";

/** The address that the sender knows for a pin. Requests and answers have this form. */
export interface AddressMessage {
  readonly pin: Uint8Array;
  readonly endpoint: string | null;
}

const readMessage = tuple<AddressMessage>({ pin: bytes(32), endpoint: nullable(readEndpoint) });

export function encodeAddressMessage({ pin, endpoint }: AddressMessage): Uint8Array {
  return encodeCbor([pin, endpoint]);
}

/** @throws Refusal `malformed` */
export function decodeAddressMessage(encoded: Uint8Array): AddressMessage {
  return readMessage(decodeCbor(encoded, "address", { maximumLength: 512, maximumDepth: 1 }), "address");
}

/** Returns the custodians of a plan, followed by those on standby. */
export function targetsOf({ custodians, mandate }: KeyPlan): readonly Target[] {
  return [...custodians, ...(mandate?.standby ?? [])];
}

/**
 * Returns each custodian that shares a key with `pin`, once.
 * @param keys the result of `targetsOf` for each key
 * @param unlessAt leaves out the keys that name `pin` at this address
 */
export function peersOf(keys: readonly (readonly Target[])[], pin: Uint8Array, unlessAt?: string): Target[] {
  const shared = keys.filter((all) => all.some((one) => one.endpoint !== unlessAt && equalBytes(one.pin, pin)));
  const peers = shared.flat().filter((one) => !equalBytes(one.pin, pin));
  return [...new Map(peers.map((one) => [`${one.pin.join()}@${one.endpoint}`, one])).values()];
}
