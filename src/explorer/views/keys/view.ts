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

export interface KeyTotals {
  readonly keys: number;
  readonly customers: number;
}
