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

/** A custodian's key, and the validator that has it. */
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
  /** As software uses it: for X25519 keys the u-coordinate, for keys that derive others the element of ristretto255. */
  readonly publicKey: string;
  readonly threshold: number;
  readonly custodians: readonly CustodianLine[];
  /** SHA-256 of the policy. */
  readonly policy: string;
  /** SHA-256 of the complete record. */
  readonly record: string;
  readonly source: Source;
}

export interface KeyTotals {
  readonly keys: number;
  readonly customers: number;
}
