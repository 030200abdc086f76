/** Stores and serves the documents that the root signs in a validator. */

import { Refusal } from "../../../base/encoding/refusal.js";
import { entityTag } from "../../../base/net/caching.js";
import type { FileRoute } from "../../../base/net/plain-server.js";
import type { Route } from "../../../base/net/server.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import { when } from "../../../base/statements/time.js";
import type { DaemonHost } from "../../../committee/node/published.js";
import { COMPANY_PATH, companyChainKind } from "../../core/company/company-chain.js";
import {
  type ChainTrust,
  type DocumentKind,
  type Signed,
  firstRootCrlKind,
  chainTrustOf,
  signerOf,
} from "../../core/roots/document-kinds.js";
import { CHAIN_FILE_PATH } from "../../core/roots/document-paths.js";
import type { RootCrl } from "../../core/roots/root-crl.js";
import type { IssuingOptions } from "../issuing/issuing.js";
import { companyHistory } from "../../core/company/company-history.js";
import { RECORD_PATHS } from "../replication/carrying.js";
import { openReplacedChains } from "./replaced-chains.js";
import { fileAnswer } from "../revocation/x509-routes.js";
import { type Admission, RootDocument, type RootInForce, noCompanyChain } from "./root-document.js";
import type { RootStore } from "../issuing/root-store.js";
import type { FirstRootDocuments } from "../../core/roots/document-deadlines.js";

export interface RootDocumentsPart {
  /** Follows the changes of the root. */
  readonly trust: ChainTrust;
  /** Loads a further kind of document under the same roots. */
  open<T extends Signed>(
    kind: DocumentKind<T>,
    check?: (offered: T) => void,
    admit?: Admission<T>,
  ): Promise<RootDocument<T>>;
  /** Routes for the validator's main port, including `files`. */
  readonly routes: readonly Route[];
  /** Routes for the plain HTTP port. */
  readonly files: readonly FileRoute[];
  current(): FirstRootDocuments;
}

type Host = Pick<DaemonHost, "folder" | "mesh">;
type Member = Pick<IssuingOptions, "replication" | "nowSeconds">;

/**
 * Loads the first root's CRL and the company chain from the data folder.
 * @throws SwarmkeepError `root-document-damaged`, `record-damaged`
 */
export async function openRootDocuments(host: Host, member: Member, roots?: RootStore): Promise<RootDocumentsPart> {
  const { folder, mesh } = host;
  const { replication, nowSeconds } = member;
  // At startup the files are loaded before the ledger is read, so they are verified under the root history on disk.
  const stored = (): ChainTrust => (roots?.signed ? chainTrustOf(mesh.meshId, roots.signed.certificates) : mesh);
  const trust: ChainTrust = {
    meshId: mesh.meshId,
    get rootCertificate() {
      return stored().rootCertificate;
    },
    get replacedRoots() {
      return stored().replacedRoots ?? [];
    },
  };
  const inForce: RootInForce = () => ({
    number: Math.max(roots?.onLedger.replaced.length ?? 0, trust.replacedRoots?.length ?? 0),
    isOverlap: nowSeconds() < (roots?.onLedger.overlapUntil ?? 0),
  });
  const open = <T extends Signed>(
    kind: DocumentKind<T>,
    check?: (offered: T) => void,
    admit?: Admission<T>,
  ): Promise<RootDocument<T>> => {
    const checkOffer = (offered: T, known: T | undefined): void => {
      expectUnexpired(kind, offered, known, nowSeconds());
      check?.(offered);
    };
    return RootDocument.open(kind, folder.file(kind.file), inForce, checkOffer, admit);
  };
  const firstRootCrl = await open(firstRootCrlKind(trust, nativeSignatures));
  const companyKind = companyChainKind(trust, nativeSignatures);
  const replaced = await openReplacedChains(companyKind, folder.file(RECORD_PATHS.companyHistory), nowSeconds);
  const company = await open(companyKind, undefined, replaced.keep);
  replication.add(firstRootCrl.store, company.store, replaced.store);
  if (roots !== undefined) {
    roots.company = company;
    roots.companyHistory = () =>
      companyHistory(
        company.store.all()[0]?.record,
        replaced.store.all().map(({ record }) => record),
      );
  }

  const crlFile = (path: string, crl: () => RootCrl): FileRoute =>
    documentFile(path, "application/pkix-crl", () => [crl().encoded, crl()]);
  const files = [
    crlFile(CHAIN_FILE_PATH.firstRootCrl, () => firstRootCrl.expect()),
    crlFile(COMPANY_PATH.crl, () => company.current()?.crl ?? noCompanyChain()),
  ];
  return {
    trust,
    open,
    files,
    routes: [
      ...firstRootCrl.routes,
      ...company.routes,
      replaced.route,
      ...files.map((file) => ({ ...file, method: "GET" as const })),
    ],
    current() {
      const held = company.store.all()[0]?.record;
      return {
        firstRootCrl: firstRootCrl.current(),
        company: held && { ...held, isReplaced: signerOf(held) < inForce().number },
      };
    },
  };
}

/** Keeps a valid version from being replaced by an expired one of the same root key. @throws Refusal `expired` */
function expectUnexpired<T extends Signed>(kind: DocumentKind<T>, offered: T, known: T | undefined, now: number): void {
  const ends = kind.endsAt(offered);
  if (ends >= now || known === undefined || kind.endsAt(known) < now || signerOf(offered) > signerOf(known)) return;
  throw new Refusal("expired", `the ${kind.name} expired at ${when(ends)}, but the stored one is still valid`, {
    advice: "Check the clock of the machine that signed it, and sign a new one.",
  });
}

/** Serves a file for TLS software. @param read returns its content, and the CRL whose validity it shares */
export function documentFile(path: string, type: string, read: () => readonly [Uint8Array, RootCrl]): FileRoute {
  return {
    path,
    handle() {
      const [content, { nextUpdate }] = read();
      return fileAnswer({ content, etag: entityTag(content), until: nextUpdate }, type);
    },
  };
}
