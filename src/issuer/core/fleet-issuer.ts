/**
 * A fleet's choice of issuer (docs/protocol/issuer.md, section 6), signed by its registrar. The policy on the ledger
 * has no field for it, so validators keep the newest, and verify it against the fleet's registrar on the ledger.
 */
import { type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { boolean, bytes, list, text, tuple, uint } from "../../base/encoding/reader.js";
import { statementDigest } from "../../base/statements/eip712.js";
import { type IssuerName, isIssuerName } from "../../ca/core/issuer-name.js";

export interface IssuerChoice {
  /** The default issuer for clients that do not request one. */
  readonly issuer: IssuerName;
  /** Whether twins keep the URI name, with which wolfSSL 5.5 refuses the chain. */
  readonly uriName: boolean;
}

/** Applies to a fleet whose registrar has signed nothing. */
export const NO_CHOICE: IssuerChoice = { issuer: "ed25519", uriName: false };

export interface FleetIssuer extends IssuerChoice {
  readonly fleetId: number;
  /** Seconds since 1970, by the registrar's clock: the latest choice applies. */
  readonly issued: number;
  /** The registrar's signature over the statement FleetIssuer, 65 bytes. */
  readonly signature: Uint8Array;
}

export const MAXIMUM_FLEET_ISSUER_LENGTH = 96;
/** Maximum number of fleets with a choice. */
export const MAXIMUM_FLEET_ISSUERS = 10_000;
export const MAXIMUM_FLEET_ISSUERS_LENGTH = 3 + MAXIMUM_FLEET_ISSUERS * MAXIMUM_FLEET_ISSUER_LENGTH;

const readIssuerName = text("ed25519 or p256", isIssuerName);
const readFleetIssuer = tuple<FleetIssuer>({
  fleetId: uint(),
  issued: uint(),
  issuer: (value, field) => readIssuerName(value, field) as IssuerName,
  uriName: boolean,
  signature: bytes(65),
});

/**
 * Returns the digest that the registrar signs.
 * @param separator the EIP-712 domain separator of the mesh's first FleetRegistry
 */
export function fleetIssuerDigest(separator: Uint8Array, choice: Omit<FleetIssuer, "signature">): Uint8Array {
  const { fleetId, issued, issuer, uriName } = choice;
  const values = { fleetId, isP256: Number(issuer === "p256"), uriName: Number(uriName), issued };
  return statementDigest(separator, "FleetIssuer", values);
}

function valueOf({ fleetId, issued, issuer, uriName, signature }: FleetIssuer): CborValue {
  return [fleetId, issued, issuer, uriName, signature];
}

export function encodeFleetIssuer(choice: FleetIssuer): Uint8Array {
  return encodeCbor(valueOf(choice));
}

/** Decodes a CBOR-encoded `FleetIssuer`. @throws Refusal `malformed` */
export function decodeFleetIssuer(encoded: Uint8Array): FleetIssuer {
  const limits = { maximumLength: MAXIMUM_FLEET_ISSUER_LENGTH, maximumDepth: 1 };
  return readFleetIssuer(decodeCbor(encoded, "fleetIssuer", limits), "fleetIssuer");
}

export function encodeFleetIssuers(choices: readonly FleetIssuer[]): Uint8Array {
  return encodeCbor(choices.map(valueOf));
}

/**
 * Decodes a list of fleets' choices, without verifying their signatures.
 * @throws Refusal `malformed`
 */
export function decodeFleetIssuers(encoded: Uint8Array): readonly FleetIssuer[] {
  const limits = { maximumLength: MAXIMUM_FLEET_ISSUERS_LENGTH, maximumDepth: 2 };
  return list(readFleetIssuer, 0, MAXIMUM_FLEET_ISSUERS)(decodeCbor(encoded, "fleetIssuers", limits), "fleetIssuers");
}
