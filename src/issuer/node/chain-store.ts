/** Stores and serves the newest issuer chain in a validator. */
import { utf8ToBytes } from "@noble/hashes/utils.js";

import type { IssuerChain } from "../core/chain.js";
import type { RootDocument } from "../../ca/node/roots/root-document.js";
import { pem } from "../../base/encoding/pem.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { FileRoute } from "../../base/net/plain-server.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import type { DaemonHost } from "../../committee/node/published.js";
import type { Projection } from "../../ledger/projection.js";
import { CHAIN_FILE_PATH } from "../../ca/core/roots/document-paths.js";
import { chainKind } from "../core/chain-kind.js";
import type { IssuingOptions } from "../../ca/node/issuing/issuing.js";
import { admitChain } from "./chain-admission.js";
import { rootsAt } from "../../ca/core/roots/overlap.js";
import { type RootDocumentsPart, documentFile } from "../../ca/node/roots/root-documents.js";

export type ChainStore = Pick<RootDocument<IssuerChain>, "current" | "onChange" | "take">;

export interface ChainPart extends Pick<RootDocumentsPart, "routes" | "files"> {
  readonly chain: ChainStore;
}

/** Loads the issuer chain from the data folder. @throws SwarmkeepError `root-document-damaged` */
export async function openChainStore(
  { folder }: Pick<DaemonHost, "folder">,
  { replication, nowSeconds, signingStatus }: Pick<IssuingOptions, "replication" | "nowSeconds" | "signingStatus">,
  { trust, open }: RootDocumentsPart,
): Promise<ChainPart> {
  const admission = { kind: chainKind(trust, nativeSignatures), replication, approvals: folder.file("approvals") };
  const chain = await open(
    admission.kind,
    (offered) => expectKnownGenerations(offered, signingStatus.projection),
    (offered, known) => admitChain(admission, offered, known),
  );
  replication.add(chain.store);
  const files = fileRoutes(() => chain.expect(), nowSeconds);
  return { chain, files, routes: [...chain.routes, ...files.map((file) => ({ ...file, method: "GET" as const }))] };
}

function fileRoutes(chain: () => IssuerChain, now: () => number): FileRoute[] {
  const ofChain = (path: string, type: string, content: (chain: IssuerChain) => Uint8Array): FileRoute =>
    documentFile(path, type, () => [content(chain()), chain().rootCrl]);
  const asPem = (certificates: readonly Uint8Array[]): Uint8Array =>
    utf8ToBytes(certificates.map((encoded) => pem("CERTIFICATE", encoded)).join(""));
  const pemChain = "application/pem-certificate-chain";
  return [
    ofChain(CHAIN_FILE_PATH.rootCrl, "application/pkix-crl", ({ rootCrl }) => rootCrl.encoded),
    ofChain(CHAIN_FILE_PATH.root, "application/pkix-cert", ({ root }) => root.encoded),
    ofChain(CHAIN_FILE_PATH.rootPem, pemChain, (newest) => asPem(rootsAt(newest, now()))),
    ofChain(CHAIN_FILE_PATH.issuersPem, pemChain, ({ issuers }) =>
      asPem(issuers.map((each) => each.certificate.encoded)),
    ),
  ];
}

/** @throws Refusal `generation-unknown` */
function expectKnownGenerations({ issuers }: IssuerChain, { office }: Projection): void {
  const wrong = issuers.find(({ generation }) => office !== undefined && generation > office.generation);
  if (wrong === undefined) return;
  const message = `issuer ${wrong.number} belongs to generation ${wrong.generation}, but the ledger has ${office?.generation}`;
  throw new Refusal("generation-unknown", message, { advice: "Try again once the new group keys are final." });
}
