/** Stores and serves the documents that the root signs in a validator, and reports when they expire. */
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { pem } from "../../../base/encoding/pem.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { FileRoute } from "../../../base/net/plain-server.js";
import type { Route } from "../../../base/net/server.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import { when } from "../../../base/statements/time.js";
import type { DaemonHost } from "../../../committee/node/published.js";
import type { Projection } from "../../../ledger/projection.js";
import { COMPANY_PATH, companyChainKind } from "../../core/company/company-chain.js";
import type { IssuerChain } from "../../core/issuer/chain.js";
import {
  type ChainTrust,
  type DocumentKind,
  type Signed,
  firstRootCrlKind,
  chainTrustOf,
  signerOf,
} from "../../core/roots/document-kinds.js";
import { CHAIN_FILE_PATH } from "../../core/roots/document-paths.js";
import { chainKind } from "../../core/issuer/chain-kind.js";
import type { RootCrl } from "../../core/roots/root-crl.js";
import { type RootDeadline, rootDeadlines } from "../../core/issuer/root-deadlines.js";
import type { IssuingOptions } from "../issuing/issuing.js";
import { entityTag } from "../revocation/x509-files.js";
import { fileAnswer } from "../revocation/x509-routes.js";
import type { ChainStore } from "../issuer/chain-store.js";
import { admitChain } from "../issuer/chain-admission.js";
import { type Admission, RootDocument, type RootInForce, noCompanyChain } from "./root-document.js";
import type { RootStore } from "../issuing/root-store.js";
import { rootsAt } from "../../core/roots/overlap.js";

export interface RootDocumentsPart {
  readonly chain: ChainStore;
  /** Routes for the validator's main port, including `files`. */
  readonly routes: readonly Route[];
  /** Routes for the plain HTTP port. */
  readonly files: readonly FileRoute[];
  deadlines(): RootDeadline[];
}

type Host = Pick<DaemonHost, "folder" | "mesh">;
type Member = Pick<IssuingOptions, "replication" | "nowSeconds" | "signingStatus">;

/**
 * Loads the issuer chain, the first root's CRL and the company chain from the data folder.
 * @throws SwarmkeepError `root-document-damaged`
 */
export async function openRootDocuments(host: Host, member: Member, roots?: RootStore): Promise<RootDocumentsPart> {
  const { folder, mesh } = host;
  const { replication, nowSeconds, signingStatus } = member;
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
  const admission = { kind: chainKind(trust, nativeSignatures), replication, approvals: folder.file("approvals") };
  const chain = await open(
    admission.kind,
    (offered) => expectKnownGenerations(offered, signingStatus.projection),
    (offered, known) => admitChain(admission, offered, known),
  );
  const firstRootCrl = await open(firstRootCrlKind(trust, nativeSignatures));
  const company = await open(companyChainKind(trust, nativeSignatures));
  replication.add(chain.store, firstRootCrl.store, company.store);
  if (roots !== undefined) roots.company = company;

  function deadlines(): RootDeadline[] {
    const { committee } = signingStatus;
    const held = company.store.all()[0]?.record;
    const documents = {
      chain: chain.current(),
      firstRootCrl: firstRootCrl.current(),
      company: held && { ...held, isReplaced: signerOf(held) < inForce().number },
    };
    return committee === undefined ? [] : rootDeadlines(documents, committee.generation, nowSeconds());
  }

  const files = fileRoutes(
    () => chain.expect(),
    () => firstRootCrl.expect(),
    () => company.current()?.crl ?? noCompanyChain(),
    nowSeconds,
  );
  return {
    chain,
    files,
    routes: [
      ...chain.routes,
      ...firstRootCrl.routes,
      ...company.routes,
      ...files.map((file) => ({ ...file, method: "GET" as const })),
    ],
    deadlines,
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

/** @throws Refusal `generation-unknown` */
function expectKnownGenerations({ issuers }: IssuerChain, { office }: Projection): void {
  const wrong = issuers.find(({ generation }) => office !== undefined && generation > office.generation);
  if (wrong === undefined) return;
  const message = `issuer ${wrong.number} belongs to generation ${wrong.generation}, but the ledger has ${office?.generation}`;
  throw new Refusal("generation-unknown", message, { advice: "Try again once the new group keys are final." });
}

function fileRoutes(
  chain: () => IssuerChain,
  firstRootCrl: () => RootCrl,
  companyCrl: () => RootCrl,
  now: () => number,
): FileRoute[] {
  const route = (path: string, type: string, read: () => readonly [Uint8Array, RootCrl]): FileRoute => ({
    path,
    handle({ conditions }) {
      const [content, { thisUpdate, nextUpdate }] = read();
      const file = { content, etag: entityTag(content), modified: thisUpdate, until: nextUpdate };
      // Two versions may be signed in one second, so If-Modified-Since is ignored and only the ETag is compared.
      return fileAnswer(file, type, { ...conditions, ifModifiedSince: undefined });
    },
  });
  const ofChain = (path: string, type: string, content: (chain: IssuerChain) => Uint8Array): FileRoute =>
    route(path, type, () => [content(chain()), chain().rootCrl]);
  const asPem = (certificates: readonly Uint8Array[]): Uint8Array =>
    utf8ToBytes(certificates.map((encoded) => pem("CERTIFICATE", encoded)).join(""));
  const [crl, pemChain] = ["application/pkix-crl", "application/pem-certificate-chain"];
  return [
    route(CHAIN_FILE_PATH.firstRootCrl, crl, () => [firstRootCrl().encoded, firstRootCrl()]),
    route(COMPANY_PATH.crl, crl, () => [companyCrl().encoded, companyCrl()]),
    ofChain(CHAIN_FILE_PATH.rootCrl, crl, ({ rootCrl }) => rootCrl.encoded),
    ofChain(CHAIN_FILE_PATH.root, "application/pkix-cert", ({ root }) => root.encoded),
    ofChain(CHAIN_FILE_PATH.rootPem, pemChain, (newest) => asPem(rootsAt(newest, now()))),
    ofChain(CHAIN_FILE_PATH.issuersPem, pemChain, ({ issuers }) =>
      asPem(issuers.map((each) => each.certificate.encoded)),
    ),
  ];
}
