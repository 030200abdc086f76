/** The issuer chain and the first root's CRL in a validator: routes, files for TLS software, and their ends. */
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { pem } from "../../../base/encoding/pem.js";
import type { X509Certificate } from "../../../base/encoding/x509/x509.js";
import type { FileRoute } from "../../../base/net/plain-server.js";
import type { Route } from "../../../base/net/server.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import type { DaemonHost } from "../../../committee/node/published.js";
import { CHAIN_FILE_PATH, type IssuerChain } from "../../core/issuer/chain.js";
import { type DocumentKind, type Signed, chainKind, firstRootCrlKind } from "../../core/issuer/document-kinds.js";
import type { RootCrl } from "../../core/issuer/root-crl.js";
import { type RootDeadline, rootDeadlines } from "../../core/issuer/root-deadlines.js";
import type { IssuingOptions } from "../issuing/issuing.js";
import { entityTag } from "../revocation/x509-files.js";
import { fileAnswer } from "../revocation/x509-routes.js";
import type { ChainStore } from "./chain-store.js";
import { RootDocument } from "./root-document.js";

export interface RootDocumentsPart {
  readonly chain: ChainStore;
  /** For the validator's port, with those of `files`. */
  readonly routes: readonly Route[];
  /** For the plain port. */
  readonly files: readonly FileRoute[];
  deadlines(): RootDeadline[];
}

type Host = Pick<DaemonHost, "folder" | "mesh">;
type Member = Pick<IssuingOptions, "replication" | "nowSeconds" | "signingStatus">;

/** @throws SwarmkeepError `root-document-damaged` */
export async function openRootDocuments(host: Host, member: Member): Promise<RootDocumentsPart> {
  const { folder, mesh } = host;
  const { replication, nowSeconds, signingStatus } = member;
  const open = <T extends Signed>(kind: DocumentKind<T>): Promise<RootDocument<T>> =>
    RootDocument.open(kind, folder.file(kind.file));
  const chain = await open(chainKind(mesh, nativeSignatures));
  const firstRootCrl = await open(firstRootCrlKind(mesh, nativeSignatures));
  replication.add(chain.store, firstRootCrl.store);

  function deadlines(): RootDeadline[] {
    const { committee } = signingStatus;
    const documents = { chain: chain.current(), firstRootCrl: firstRootCrl.current() };
    return committee === undefined ? [] : rootDeadlines(documents, committee.generation, nowSeconds());
  }

  const files = fileRoutes(
    () => chain.expect(),
    () => firstRootCrl.expect(),
  );
  return {
    chain,
    files,
    routes: [...chain.routes, ...firstRootCrl.routes, ...files.map((file) => ({ ...file, method: "GET" as const }))],
    deadlines,
  };
}

function fileRoutes(chain: () => IssuerChain, firstRootCrl: () => RootCrl): FileRoute[] {
  const route = (path: string, type: string, read: () => readonly [Uint8Array, RootCrl]): FileRoute => ({
    path,
    handle({ conditions }) {
      const [content, { thisUpdate, nextUpdate }] = read();
      const file = { content, etag: entityTag(content), modified: thisUpdate, until: nextUpdate };
      // Two versions may be signed in one second, so only the entity tag tells them apart.
      return fileAnswer(file, type, { ...conditions, ifModifiedSince: undefined });
    },
  });
  const ofChain = (path: string, type: string, content: (chain: IssuerChain) => Uint8Array): FileRoute =>
    route(path, type, () => [content(chain()), chain().rootCrl]);
  const asPem = (certificates: readonly X509Certificate[]): Uint8Array =>
    utf8ToBytes(certificates.map(({ encoded }) => pem("CERTIFICATE", encoded)).join(""));
  const [crl, pemChain] = ["application/pkix-crl", "application/pem-certificate-chain"];
  return [
    route(CHAIN_FILE_PATH.firstRootCrl, crl, () => [firstRootCrl().encoded, firstRootCrl()]),
    ofChain(CHAIN_FILE_PATH.rootCrl, crl, ({ rootCrl }) => rootCrl.encoded),
    ofChain(CHAIN_FILE_PATH.root, "application/pkix-cert", ({ root }) => root.encoded),
    ofChain(CHAIN_FILE_PATH.rootPem, pemChain, ({ root }) => asPem([root])),
    ofChain(CHAIN_FILE_PATH.issuersPem, pemChain, ({ issuers }) => asPem(issuers.map((each) => each.certificate))),
  ];
}
