/** The P-256 issuer in a validator (experimental; docs/protocol/issuer.md). */
import type { FileRoute } from "../../base/net/plain-server.js";
import type { Route } from "../../base/net/server.js";
import type { DaemonHost, ValidatorModule } from "../../committee/node/published.js";
import { CHAIN_PATH } from "../../ca/core/roots/document-paths.js";
import type { IssuingHost } from "../../ca/node/issuing/issuing.js";
import type { MemberCertificates } from "../../ca/node/issuing/member-certificates.js";
import type { Stores } from "../../ca/node/stores.js";
import { openKeys } from "./key/open-keys.js";
import type { RootDocumentsPart } from "../../ca/node/roots/root-documents.js";
import { type TwinsPart, openTwins, type TwinsOptions } from "./twins/index.js";
import { withRootHeaders } from "../../ca/node/root-news.js";
import type { TwinOffer } from "./twins/twin-source.js";
import { type ChainStore, openChainStore } from "./chain-store.js";
import type { IssuerStatus } from "./signing.js";

/** An enrolment protocol that can return twins to its clients. */
interface TwinConsumer {
  offerTwins(offer: TwinOffer): void;
}

/** A validator with its CA. */
export interface IssuerHost extends IssuingHost {
  readonly ca: {
    readonly fleetIssuers: TwinsOptions["fleets"];
    readonly takeSignature: TwinsOptions["takeOriginal"];
    readonly followLists: (lists: TwinsPart["followed"]) => void;
    readonly est: TwinConsumer;
    readonly acme: TwinConsumer & TwinsOptions["acme"];
  };
  readonly stores: Pick<Stores, "files" | "roots">;
  readonly own: MemberCertificates;
}

export interface IssuerModule extends ValidatorModule {
  readonly twins: Pick<TwinsPart, "source" | "presentOn" | "crlWarning" | "crlEnd">;
  readonly chain: ChainStore;
  /** Routes that are also served on the EST ports, the only ports that a CoAP gateway knows. */
  readonly openRoutes: readonly Route[];
  /** Routes for the plain HTTP port. */
  readonly files: readonly FileRoute[];
  status(): IssuerStatus;
}

export async function openIssuer(host: DaemonHost<IssuerHost>, documents: RootDocumentsPart): Promise<IssuerModule> {
  const member = await host.connect();
  const { ca, stores, own } = member;
  const { chain, routes, files } = await openChainStore(host, member.issuing, documents);
  const keys = openKeys(host, member, chain);
  const twins = await openTwins(host, member, {
    signing: keys.signing,
    chain,
    fleets: ca.fleetIssuers,
    originals: stores.files,
    roots: stores.roots,
    takeOriginal: ca.takeSignature,
    own,
    acme: ca.acme,
  });
  ca.followLists(twins.followed);
  const isDefault = (index: number): boolean => ca.fleetIssuers.ofDevice(index)?.issuer === "p256";
  for (const service of [ca.est, ca.acme]) service.offerTwins({ source: twins.source, isDefault });
  return {
    twins,
    chain,
    status: () => keys.signing.status(),
    routes: [...withRootHeaders(routes, stores.roots), ...keys.routes, ...twins.routes],
    openRoutes: [...routes.filter(({ method, path }) => method === "GET" && path === CHAIN_PATH.chain), ...twins.open],
    files: [...files, ...twins.files],
    onFinalised: () => twins.advance(),
  };
}
