/**
 * The record that a fleet is tightened (docs/protocol/est.md, "Tightened fleets"). The registrar requests it, and the
 * committee signs it. The registrar's signature would not do: after a transfer, a new member cannot find out who the
 * fleet's registrar once was.
 */
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { boolean, bytes, tuple, uint } from "../../base/encoding/reader.js";
import { statementDigest } from "../../base/statements/eip712.js";

export interface TightenedFleet {
  readonly fleetId: number;
  /** That of the fleet's first batch, since a restored ledger can give the fleet's number to another fleet. */
  readonly manifestRoot: Uint8Array;
}

export interface TighteningRequest extends TightenedFleet {
  /** The registrar's signature over the statement FleetTightening, 65 bytes. */
  readonly signature: Uint8Array;
}

export interface Tightening extends TightenedFleet {
  /** The generation of the group key that has signed. */
  readonly generation: number;
  /** The committee's signature over the same statement, 96 bytes. */
  readonly signature: Uint8Array;
}

export const MAXIMUM_TIGHTENING_LENGTH = 160;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_TIGHTENING_LENGTH, maximumDepth: 1 };

const FLEET = { fleetId: uint(), manifestRoot: bytes(32) };
const readRequest = tuple<TighteningRequest>({ ...FLEET, signature: bytes(65) });
const readTightening = tuple<Tightening>({ ...FLEET, generation: uint(), signature: bytes(96) });

/** @param separator the EIP-712 domain separator of the mesh's first FleetRegistry */
export function tighteningDigest(separator: Uint8Array, { fleetId, manifestRoot }: TightenedFleet): Uint8Array {
  return statementDigest(separator, "FleetTightening", { fleetId, manifestRoot });
}

export function encodeTighteningRequest({ fleetId, manifestRoot, signature }: TighteningRequest): Uint8Array {
  return encodeCbor([fleetId, manifestRoot, signature]);
}

/** @throws Refusal `malformed` */
export function decodeTighteningRequest(encoded: Uint8Array): TighteningRequest {
  return readRequest(decodeCbor(encoded, "tighteningRequest", LIMITS), "tighteningRequest");
}

export function encodeTightening({ fleetId, manifestRoot, generation, signature }: Tightening): Uint8Array {
  return encodeCbor([fleetId, manifestRoot, generation, signature]);
}

/** @throws Refusal `malformed` */
export function decodeTightening(encoded: Uint8Array): Tightening {
  return readTightening(decodeCbor(encoded, "tightening", LIMITS), "tightening");
}

/** Decodes a member's answer whether it has a fleet's record. @throws Refusal `malformed` */
export function decodeIsTightened(encoded: Uint8Array): boolean {
  return boolean(decodeCbor(encoded, "isTightened", LIMITS), "isTightened");
}
