/** The P-256 issuer in a validator (experimental; docs/protocol/issuer.md). */
import { MeshRecords } from "../../../ledger/mesh-records.js";
import type { FileRoute } from "../../../base/net/plain-server.js";
import type { Route } from "../../../base/net/server.js";
import type { DaemonHost, ValidatorModule } from "../../../committee/node/published.js";
import { CHAIN_PATH } from "../../core/roots/document-paths.js";
import { asDeadlines } from "../../core/issuer/root-deadlines.js";
import { crossCertificateOf } from "../../client/roots/ledger-certificates.js";
import { ledgerDeadlines } from "../../core/ledger-deadlines.js";
import { watchDeadlines } from "../deadline-watch.js";
import type { IssuingHost } from "../issuing/issuing.js";
import type { MemberCertificates } from "../issuing/member-certificates.js";
import type { Stores } from "../stores.js";
import { type IssuerHealth, issuerHealth } from "./health.js";
import { openKeys } from "./key/open-keys.js";
import { openRootDocuments } from "../roots/root-documents.js";
import { type TwinsPart, openTwins, type TwinsOptions } from "./twins/index.js";
import { withRootHeaders } from "../root-news.js";
import { bundleRoute } from "../public-routes.js";
import type { TwinOffer } from "./twins/twin-source.js";
import { runningOverlap } from "../../client/roots/ledger-overlap.js";

/** An enrolment protocol that can return twins to its clients. */
interface TwinConsumer {
  offerTwins(offer: TwinOffer): void;
}

/** A validator with its CA. */
export interface IssuerHost extends IssuingHost {
  readonly ca: {
    readonly fleetIssuers: TwinsOptions["fleets"];
    readonly takeSignature: TwinsOptions["takeOriginal"];
    readonly lists: { readonly warning: string | undefined };
    readonly est: TwinConsumer;
    readonly acme: TwinConsumer & TwinsOptions["acme"];
  };
  readonly stores: Pick<Stores, "files" | "listPath" | "roots">;
  readonly own: MemberCertificates;
}

export interface IssuerModule extends ValidatorModule {
  readonly twins: Pick<TwinsPart, "source" | "presentOn">;
  /** Routes that are also served on the EST ports, the only ports that a CoAP gateway knows. */
  readonly openRoutes: readonly Route[];
  /** Routes for the plain HTTP port. */
  readonly files: readonly FileRoute[];
  readonly health: IssuerHealth["fields"];
}

export async function openIssuer(host: DaemonHost<IssuerHost>): Promise<IssuerModule> {
  const member = await host.connect();
  const { ca, stores, own } = member;
  const documents = await openRootDocuments(host, member.issuing, stores.roots);
  const { chain } = documents;
  const keys = openKeys(host, member, chain);
  const twins = await openTwins(host, member, {
    signing: keys.signing,
    chain,
    fleets: ca.fleetIssuers,
    originals: stores.files,
    takeOriginal: ca.takeSignature,
    own,
    acme: ca.acme,
  });
  const isDefault = (index: number): boolean => ca.fleetIssuers.ofDevice(index)?.issuer === "p256";
  for (const service of [ca.est, ca.acme]) service.offerTwins({ source: twins.source, isDefault });
  const health = issuerHealth(member.metrics, { deadlines: documents.deadlines, status: () => keys.signing.status() });
  const { projection } = host;
  const deadlines = watchDeadlines(
    member.metrics,
    () => [
      ...ledgerDeadlines(
        projection,
        projection.stateOf(MeshRecords),
        crossCertificateOf(projection),
        runningOverlap(projection, projection.time),
      ),
      ...asDeadlines(documents.deadlines()),
    ],
    member.nowSeconds,
  );
  return {
    twins,
    health: () => ({
      ...health.fields(),
      deadlines: deadlines.report(),
      crlWarning: twins.crlWarning() ?? ca.lists.warning ?? null,
    }),
    routes: [...withRootHeaders(documents.routes, stores.roots), ...keys.routes, ...twins.routes],
    openRoutes: [
      ...documents.routes.filter(({ method, path }) => method === "GET" && path === CHAIN_PATH.chain),
      ...twins.open,
      bundleRoute(member.issuing, stores),
    ],
    files: [...documents.files, ...twins.files],
    onFinalised() {
      health.measure();
      deadlines.measure();
      twins.advance();
    },
  };
}
