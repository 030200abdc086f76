/** Keys in custody: public keys, versions, custodians and policies, as the directory on the ledger lists them. */
import type { KeyKind } from "../../../custody/core/plan.js";
import type { Source } from "../../lines.js";
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = {
  name: "keys",
  title: "Keys",
  group: "Secrets",
  order: 45,
  paths: ["/keys", "/keys/:customer/:key"],
};

/** A custodian, identified by the pin of its TLS key, and the validator that has this pin, if any. */
export interface CustodianLine {
  readonly pin: string;
  readonly shares: number;
  /** Account of the validator; undefined for gateways and others. */
  readonly validator?: string;
}

/** One version of a key. */
export interface KeyLine {
  readonly id: number;
  /** SHA-256 of the customer's TLS key. */
  readonly customer: string;
  readonly keyId: string;
  readonly version: number;
  readonly kind: KeyKind;
  /** The key as applications encode it: the u-coordinate for X25519, a ristretto255 element for derivation keys. */
  readonly publicKey: string;
  readonly threshold: number;
  readonly custodians: readonly CustodianLine[];
  /** SHA-256 of the policy. */
  readonly policy: string;
  /** SHA-256 of the key's full record, of which the ledger has only a summary. */
  readonly record: string;
  readonly source: Source;
}

/** A version of a key, and how it differs from the previous one on the ledger. */
export interface KeyVersion extends KeyLine {
  /** Undefined for the first version that the ledger lists. */
  readonly change?: {
    readonly joined: readonly CustodianLine[];
    readonly left: readonly CustodianLine[];
    /** Whether the threshold, or the shares of a custodian that stayed, changed. */
    readonly isSharingNew: boolean;
    readonly isPolicyNew: boolean;
  };
}

export interface CurrentKey extends KeyLine {
  /** Pins of the custodians that are validators and do not answer the explorer. */
  readonly down: readonly string[];
}

export interface KeyTotals {
  readonly keys: number;
  readonly customers: number;
}

/** A custodian as a customer's client rates it. */
export interface StandingLine {
  readonly pin: string;
  /** `host:port` in the client's record of the key. */
  readonly endpoint?: string;
  /** Trust score, from 0 to 1. */
  readonly trust: number;
  /** Mean response time in milliseconds; undefined without a measurement in the last day. */
  readonly latency: number | undefined;
  /** Bytes a second; undefined if not measured. */
  readonly bandwidth: number | undefined;
  /** Whether it belongs to the minimal set that would serve the client now. A custodian that is down does not. */
  readonly isChosen: boolean;
  /** Whether its trust and bandwidth suffice. Other custodians are asked last. */
  readonly isAboveFloor: boolean;
}

export interface KnownStandings {
  /** The key's name in the client's folder. */
  readonly name: string;
  /** Number of shares that an operation needs. */
  readonly needed: number;
  /** Whether the client has a custodian coordinate its operations, which then selects by its own measurements. */
  readonly isDelegated: boolean;
  /** In the order in which the client would ask them; those that are down come last. */
  readonly custodians: readonly StandingLine[];
}

/** Why the explorer cannot tell how a key's custodians are rated. */
export interface UnknownStandings {
  readonly unknown: "no-folder" | "no-access-key" | "not-in-folder";
}

export type KeyStandings = KnownStandings | UnknownStandings;
