/** The P-256 issuer in a validator (experimental; docs/protocol.md, section 27). */
import type { FileRoute } from "../../../base/net/plain-server.js";
import type { Route } from "../../../base/net/server.js";
import type { DaemonHost, ValidatorModule } from "../../../committee/node/published.js";
import { CHAIN_PATH } from "../../core/issuer/chain.js";
import type { CaModule } from "../index.js";
import type { IssuingHost } from "../issuing/issuing.js";
import type { MemberCertificates } from "../issuing/member-certificates.js";
import type { Stores } from "../stores.js";
import { type IssuerHealth, issuerHealth } from "./health.js";
import { openKeys } from "./key/open-keys.js";
import { openRootDocuments } from "./root-documents.js";
import { type TwinsPart, openTwins } from "./twins/index.js";

/** A validator with its CA. */
export interface IssuerHost extends IssuingHost {
  readonly ca: CaModule;
  readonly stores: Pick<Stores, "files">;
  readonly own: MemberCertificates;
}

export interface IssuerModule extends ValidatorModule {
  readonly twins: Pick<TwinsPart, "source" | "presentOn">;
  /** For the ports of EST, which are all that a CoAP gateway knows of a validator. */
  readonly openRoutes: readonly Route[];
  /** For the plain port. */
  readonly files: readonly FileRoute[];
  readonly health: IssuerHealth["fields"];
}

export async function openIssuer(host: DaemonHost<IssuerHost>): Promise<IssuerModule> {
  const member = await host.connect();
  const { ca, stores, own } = member;
  const documents = await openRootDocuments(host, member.issuing);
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
  return {
    twins,
    health: health.fields,
    routes: [...documents.routes, ...keys.routes, ...twins.routes],
    openRoutes: [
      ...documents.routes.filter(({ method, path }) => method === "GET" && path === CHAIN_PATH.chain),
      ...twins.open,
    ],
    files: [...documents.files, ...twins.files],
    onFinalised() {
      health.measure();
      twins.advance();
    },
  };
}
