/** The two documents that roots sign and validators keep: operators, validators and explorers treat them alike. */
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { CHAIN_PATH, type ChainTrust, type IssuerChain, MAXIMUM_CHAIN_LENGTH, verifyIssuerChain } from "./chain.js";
import { MAXIMUM_ROOT_CRL_LENGTH, type RootCrl, verifyRootCrl } from "./root-crl.js";

export interface Signed {
  readonly encoded: Uint8Array;
}

export interface DocumentKind<T extends Signed> {
  /** For messages. */
  readonly name: string;
  /** Of the routes. */
  readonly path: string;
  /** In the data folders of validators and of the operator. */
  readonly file: string;
  readonly maximumLength: number;
  /** The command that creates one. */
  readonly command: string;
  /** @throws Refusal */
  verify(encoded: Uint8Array): T;
  /** A document replaces those with lower numbers. */
  numberOf(document: T): number;
  /** The time of its CRL. It decides if a restored operator has signed a number again that too few members had. */
  timeOf(document: T): number;
}

export function chainKind(trust: ChainTrust, signatures: DeviceSignatures): DocumentKind<IssuerChain> {
  return {
    name: "issuer chain",
    path: CHAIN_PATH.chain,
    file: "issuer-chain.cbor",
    maximumLength: MAXIMUM_CHAIN_LENGTH,
    command: "swarmkeep mesh issuer add",
    verify: (encoded) => verifyIssuerChain(encoded, trust, signatures),
    numberOf: ({ sequence }) => sequence,
    timeOf: ({ rootCrl }) => rootCrl.thisUpdate,
  };
}

export function firstRootCrlKind(trust: ChainTrust, signatures: DeviceSignatures): DocumentKind<RootCrl> {
  return {
    name: "CRL of the root",
    path: CHAIN_PATH.firstRootCrl,
    file: "root-crl.der",
    maximumLength: MAXIMUM_ROOT_CRL_LENGTH,
    command: "swarmkeep mesh root-crl",
    verify: (encoded) => verifyRootCrl(encoded, decodeX509Certificate(trust.rootCertificate, "root"), signatures),
    numberOf: ({ number }) => number,
    timeOf: ({ thisUpdate }) => thisUpdate,
  };
}
