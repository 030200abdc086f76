/** Serves the root's documents in a validator, and reports the mesh's deadlines and a request for a recovery. */
import type { FileRoute } from "../base/net/plain-server.js";
import type { Route } from "../base/net/server.js";
import { crossCertificateOf } from "../ca/client/roots/ledger-certificates.js";
import { runningOverlap } from "../ca/client/roots/ledger-overlap.js";
import { rootDeadlines } from "../issuer/core/root-deadlines.js";
import { ledgerDeadlines } from "../ca/core/ledger-deadlines.js";
import { asDeadlines, type RootDeadline } from "../ca/core/roots/document-deadlines.js";
import { watchDeadlines } from "../ca/node/deadline-watch.js";
import { rootHealth } from "./root-health.js";
import type { IssuerModule } from "../issuer/node/index.js";
import type { IssuingHost } from "../ca/node/issuing/issuing.js";
import { bundleRoute } from "../ca/node/public-routes.js";
import { withRootHeaders } from "../ca/node/root-news.js";
import type { RootDocumentsPart } from "../ca/node/roots/root-documents.js";
import type { Stores } from "../ca/node/stores.js";
import type { DaemonHost, DaemonModule } from "../committee/node/published.js";
import { releaseOf } from "../ledger/release.js";
import { contractsAt } from "../ledger/contracts.js";
import { MeshRecords } from "../ledger/mesh-records.js";
import { readOpenRecovery } from "../ledger/open-recovery.js";
import { JOINT_DEADLINES } from "../shards/ledger/joint-deadlines.js";
import { RecoveryWatch } from "./recovery-watch.js";
import { firstFailure, lifetimesOf } from "../ca/core/time-left.js";
import { END_HEADER, type ServedEnd, formatServedEnd } from "../ca/core/served-end.js";
import { firstServedEnd } from "./first-end.js";

interface Member extends IssuingHost {
  readonly stores: Stores;
}

export interface RootModule extends DaemonModule {
  /** Routes that are also served on the EST ports, the only ports that a CoAP gateway knows. */
  readonly openRoutes: readonly Route[];
  /** Routes for the plain HTTP port. */
  readonly files: readonly FileRoute[];
  /** Returns this module's fields in `/health`. */
  health(): Readonly<Record<string, unknown>>;
}

export function rootModule(
  { projection, log }: DaemonHost,
  { issuing, metrics, nowSeconds, stores, context, source }: Member,
  documents: RootDocumentsPart,
  issuer: Pick<IssuerModule, "chain" | "status" | "twins">,
): RootModule {
  function ofDocuments(): RootDeadline[] {
    const { committee } = issuing.signingStatus;
    const current = { ...documents.current(), chain: issuer.chain.current() };
    return committee === undefined ? [] : rootDeadlines(current, committee.generation, issuing.nowSeconds());
  }
  const health = rootHealth(metrics, { deadlines: ofDocuments, status: issuer.status });
  const deadlines = watchDeadlines(
    metrics,
    () => [
      ...ledgerDeadlines(
        projection,
        projection.stateOf(MeshRecords),
        crossCertificateOf(projection),
        runningOverlap(projection, projection.time),
      ).map((one) => JOINT_DEADLINES.amend(one, projection)),
      ...asDeadlines(ofDocuments()),
    ],
    nowSeconds,
  );
  function servedEnd(): ServedEnd | undefined {
    const { committee } = issuing.signingStatus;
    if (committee === undefined) return undefined;
    return firstServedEnd({
      documents: { ...documents.current(), chain: issuer.chain.current() },
      generation: committee.generation,
      headEnd: stores.heads.newest?.head.expires ?? 0,
      crlEnd: stores.files.get("crl")?.until,
      twinCrlEnd: issuer.twins.crlEnd,
      companyVersions: stores.roots.companyHistory?.().served ?? [],
      overlapUntil: () => stores.roots.onLedger.overlapUntil,
      longestLifetime: () => lifetimesOf(projection.fleets).reduce((most, one) => Math.max(most, one.lifetime), 0),
      now: nowSeconds(),
    });
  }
  function reportedAs(name: string): Record<string, string> {
    const end = servedEnd();
    return end === undefined ? {} : { [name]: formatServedEnd(end) };
  }
  issuing.signingStatus.reportHeaders = () => reportedAs(END_HEADER);
  const failure = metrics.gauge(
    "swarmkeep_devices_fail_timestamp_seconds",
    "Time from which devices fail if nothing more is signed; 0 before the first revocation head",
  );
  metrics.beforeScrape(() => {
    const first = firstFailure({
      head: stores.heads.newest?.head,
      fleets: lifetimesOf(projection.fleets),
      deadlines: deadlines.report(),
      servedEnd: servedEnd(),
      isSigning: issuing.signingStatus.condition().state === "signs",
      now: nowSeconds(),
    });
    failure.set(first?.ends ?? 0);
  });
  function readRecovery() {
    const [{ addresses }, { provider }] = [context, source.endpoint];
    return readOpenRecovery({
      contracts: contractsAt(addresses, provider),
      release: () => releaseOf(addresses.anchor, provider),
    });
  }
  const recovery = new RecoveryWatch({ read: readRecovery, nowSeconds, metrics, log });
  return {
    health: () => ({
      ...health.fields(),
      ...reportedAs("firstEnd"),
      deadlines: deadlines.report(),
      recovery: recovery.report(),
    }),
    routes: withRootHeaders(documents.routes, stores.roots),
    openRoutes: [bundleRoute(issuing, stores)],
    files: documents.files,
    onFinalised() {
      void recovery.advance();
      health.measure();
      deadlines.measure();
    },
  };
}
