/** A common interface to the documents that roots sign: the issuer chain, the first root's CRL and the company chain. */
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { decodeX509Certificate, type X509Certificate } from "../../../base/encoding/x509/x509.js";
import { CHAIN_PATH } from "./document-paths.js";
import { MAXIMUM_ROOT_CRL_LENGTH, type RootCrl, verifyRootCrl } from "./root-crl.js";
import { lastOfEachKey } from "./root-steps.js";

export interface Signed {
  readonly encoded: Uint8Array;
}

export interface DocumentKind<T extends Signed> {
  /** The document's name in messages. */
  readonly name: string;
  /** The HTTP path at which validators serve and accept the document. */
  readonly path: string;
  /** The file name in the data folders of validators and of the operator. */
  readonly file: string;
  readonly maximumLength: number;
  /**
   * Returns the latest start of validity among the certificates and CRLs in the document, if that can be later than
   * `timeOf`.
   */
  beginsAt?(document: T): number;
  /** Returns the time after which TLS software refuses the document, in seconds since 1970. */
  endsAt(document: T): number;
  /** The command that creates the document. */
  readonly command: string;
  /**
   * Decodes and verifies a document. A replaced root key is accepted too, so that the new root can continue from its
   * last document.
   * @throws Refusal
   */
  verify(encoded: Uint8Array): T;
  /** Checks a document against the earlier one of the same root key that it would replace. @throws Refusal */
  expectContinues?(next: T, known: T): void;
  /** Returns whether a replaced root key has signed a result of `verify`. */
  isReplaced(document: T): boolean;
  /** Returns the encoding for clients that ask without `overlap=1`. */
  withoutOverlap?(document: T): Uint8Array;
  /** Returns the sequence number. A document replaces all documents with lower numbers. */
  numberOf(document: T): number;
  /**
   * Returns the issue time of the document's CRL. It breaks the tie if an operator that was restored from a backup has
   * signed the same sequence number twice.
   */
  timeOf(document: T): number;
}

/** The number of the root key that signed each verified document. */
const signers = new WeakMap<Signed, number>();
/**
 * Sequence numbers are capped in the precedence, so that a document signed with a stolen key cannot take precedence
 * over the next key's.
 */
const MAXIMUM_DOCUMENT_NUMBER = 2 ** 40 - 1;

export const signerOf = (document: Signed): number => signers.get(document) ?? 0;

/** Returns a number that is higher for a later root key, and then for a later document. */
export function orderOf<T extends Signed>(kind: DocumentKind<T>, document: T): number {
  return precedenceOfVersion(document, kind.numberOf(document));
}

/** Same as `orderOf`, for a document whose sequence number is known. */
export function precedenceOfVersion(document: Signed, number: number): number {
  return signerOf(document) * (MAXIMUM_DOCUMENT_NUMBER + 1) + Math.min(number, MAXIMUM_DOCUMENT_NUMBER);
}

/** Returns the trust anchors for a history of root certificates, of which the last is in force. */
export function chainTrustOf(meshId: Uint8Array, certificates: readonly X509Certificate[]): Required<ChainTrust> {
  const roots = lastOfEachKey(certificates).map(({ encoded }) => encoded);
  return { meshId, rootCertificate: roots.at(-1) as Uint8Array, replacedRoots: roots.slice(0, -1) };
}

/** Verifies under the current and the replaced roots. It reads `trust` at each call, since the root can change. */
export function underAnyRoot<T extends Signed>(
  trust: ChainTrust,
  verify: (encoded: Uint8Array, rootCertificate: Uint8Array) => T,
): Pick<DocumentKind<T>, "verify" | "isReplaced"> {
  return {
    isReplaced: (document) => signerOf(document) < (trust.replacedRoots?.length ?? 0),
    verify(encoded) {
      let refusal: unknown;
      for (const [number, root] of [
        ...[...(trust.replacedRoots ?? []), trust.rootCertificate].entries(),
      ].toReversed()) {
        try {
          const document = verify(encoded, root);
          signers.set(document, number);
          return document;
        } catch (error) {
          refusal ??= error;
        }
      }
      throw refusal;
    },
  };
}

export function firstRootCrlKind(trust: ChainTrust, signatures: DeviceSignatures): DocumentKind<RootCrl> {
  return {
    name: "CRL of the root",
    path: CHAIN_PATH.firstRootCrl,
    file: "root-crl.der",
    maximumLength: MAXIMUM_ROOT_CRL_LENGTH,
    command: "swarmkeep mesh root-crl",
    ...underAnyRoot(trust, (encoded, root) => verifyRootCrl(encoded, decodeX509Certificate(root, "root"), signatures)),
    numberOf: ({ number }) => number,
    timeOf: ({ thisUpdate }) => thisUpdate,
    endsAt: ({ nextUpdate }) => nextUpdate,
  };
}

/** The mesh under which a chain is verified. */
export interface ChainTrust {
  /** 32 bytes. */
  readonly meshId: Uint8Array;
  /** The mesh's root in force, DER. */
  readonly rootCertificate: Uint8Array;
  /** One certificate for each replaced root key, oldest first. Only `DocumentKind.verify` accepts their signatures. */
  readonly replacedRoots?: readonly Uint8Array[];
}
