/**
 * Certificates: pasted or dropped objects are decoded and verified in the browser; the server provides the trusted
 * keys.
 */
import type { Source } from "../../lines.js";
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = {
  name: "certificates",
  title: "Certificates",
  group: "Devices",
  order: 32,
  paths: ["/certificates"],
};

/** The keys of one generation on the ledger. */
export interface GenerationKeys {
  readonly generation: number;
  /** The BLS group key, 48 bytes. Like all byte strings in this file, it is hexadecimal without `0x`. */
  readonly bls: string;
  /** The Ed25519 group key, 32 bytes. */
  readonly ed25519: string;
  readonly office: Source;
  /** Start of the handover, in seconds since 1970, if the previous keys signed these. */
  readonly since?: number;
  /** The root CA's certificate for these keys, DER, if it is on the ledger. */
  readonly crossCertificate?: {
    readonly der: string;
    readonly notBefore: number;
    readonly notAfter: number;
    readonly source: Source;
  };
}

export interface Trust {
  readonly chainId: string;
  readonly meshId: string;
  readonly anchor: string;
  readonly registry: string;
  readonly revocationList: string;
  /** The root CA's P-256 key, SEC 1 compressed, from the anchor. */
  readonly rootKey: string;
  /** The mesh's first root key, in the same form. If absent, it is `rootKey`. */
  readonly firstRootKey?: string;
  /** SHA-256 of the root certificate in the newest renewal or replacement, if there is one. */
  readonly laterRoot?: string;
  /** Newest first; empty before the first committee. */
  readonly generations: readonly GenerationKeys[];
}

/** The present state of the ledger, as the node has just confirmed it. */
export interface Standing {
  /** The node's newest block, which the index has too. */
  readonly block: number;
  /** Whether the group keys in office still count. */
  readonly keys: "in-force" | "stolen" | "dissolved";
  readonly epoch: number;
  /** Accounts of the members in office, with `0x` and in lower case. */
  readonly committee: readonly string[];
  /** The newest change of the revocation list, and the number of the first posted head that contains it. */
  readonly change?: { readonly block: number; readonly time: number; readonly head?: number | undefined } | undefined;
  /** Whether the device that was asked for is revoked or held. */
  readonly isRefused?: boolean | undefined;
}
