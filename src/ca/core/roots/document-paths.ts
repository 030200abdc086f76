/** The routes of the documents that the root signs (docs/protocol/issuer.md, section 4). */
import { SwarmkeepError } from "../../../base/statements/errors.js";

export const CHAIN_PATH = {
  /** GET: the newest chain. POST: a chain; the answer is the newest. */
  chain: "/v1/issuer/chain",
  /** GET and POST work as for `chain`, with the CRL of the mesh's first root. */
  firstRootCrl: "/v1/root-crl",
} as const;

/** Returns the path of a document as signed by the current root key, and of the chain with its overlap. */
export function underRootInForce(path: string): string {
  return `${path}?roots=1${path === CHAIN_PATH.chain ? "&overlap=1" : ""}`;
}

/** Returns whether a request for a root document failed because the validator has none. */
export function hasNoDocument(error: unknown): boolean {
  return error instanceof SwarmkeepError && error.code === "no-root-document";
}

/** Paths of the files for TLS software, which are also served over plain HTTP. */
export const CHAIN_FILE_PATH = {
  /** DER. */
  firstRootCrl: "/crl/mesh-root.crl",
  rootCrl: "/crl/mesh-p256-root.crl",
  root: "/p256/root.cer",
  /** PEM: the root, and the certificates of its issuers. */
  rootPem: "/p256/root.pem",
  issuersPem: "/p256/issuers.pem",
} as const;
