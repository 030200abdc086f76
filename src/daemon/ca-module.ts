/** The CA in a validator: certificates through the agent's protocol, EST and ACME, and revocations. */
import { RELEASES, releaseOf } from "../ledger/release.js";
import { FROST_KIND } from "../committee/core/member-messages.js";
import { type PostEvery, postingOn } from "../committee/client/running-costs.js";
import { entriesHeaders, listingHeaders } from "../ca/core/listing-news.js";
import { firstKeptPeriod } from "../ca/core/issuance-rules.js";
import { AcmeService } from "../acme/node/service.js";
import { AcmeRecords } from "../acme/node/records/index.js";
import type { AcmeSettings } from "../acme/node/settings.js";
import { expectSubscriber } from "../acme/node/subscriber.js";
import { policyHeaders } from "../attestation/core/policy-news.js";
import { policyNewsFor } from "../attestation/ledger/policy-schedule.js";
import type { AgentProofs } from "../ca/node/issuing/agent-requests.js";
import type { Inheritance } from "../ca/node/issuing/inheritance.js";
import {
  type DaemonHost,
  type InOfficeParts,
  type ValidatorModule,
  registeredPeers,
} from "../committee/node/published.js";
import { EstService } from "../est/node/service.js";
import { FleetIssuers } from "../issuer/node/fleet-issuers.js";
import { RevokedStore, serialName } from "../ca/node/revocation/revoked-store.js";
import { RECORD_PATHS } from "../ca/node/replication/carrying.js";
import type { Replication } from "../ca/node/replication/replication.js";
import { pskRoutes } from "../ca/node/issuing/psk-routes.js";
import { reportReenrolments } from "../ca/node/record/reenrolment-alarm.js";
import { storedPagesRoute } from "../ca/node/names/stored-pages-route.js";
import { recordRoute } from "../ca/node/record/routes.js";
import type { Stores } from "../ca/node/stores.js";
import { deviceRoutes, agentIssuing } from "../ca/node/device-routes.js";
import { type MemberCertificates, memberTopic } from "../ca/node/issuing/member-certificates.js";
import { type CaTerm, caTerm } from "../ca/node/term.js";
import type { IssuingHost } from "../ca/node/issuing/issuing.js";
import { estRegistrarRoutes } from "../est/node/registrar-routes.js";
import { acmeMemberRoutes } from "../acme/node/member-routes.js";
import { acmeRevocationJudge } from "../acme/node/server-revocation.js";
import { relayedTopics } from "../ca/node/issuing/coordinating.js";
import type { FileRoute } from "../base/net/plain-server.js";
import { plainBundleRoute, revocationRoutes } from "../ca/node/public-routes.js";
import { readOperatorName } from "./settings.js";

export interface CaParts {
  readonly stores: Stores;
  readonly settings: AcmeSettings & { readonly postEvery?: PostEvery };
  /** This validator's own certificate, which the module renews. */
  readonly own: MemberCertificates;
  readonly inheritance: Inheritance;
  readonly replication: Replication;
  /** Aborted when the validator stops. */
  readonly signal: AbortSignal;
}

export interface CaModule
  extends ValidatorModule, Pick<CaTerm, "takeSignature" | "followLists" | "followRemembered" | "lists"> {
  readonly est: EstService;
  readonly acme: AcmeService;
  readonly agentProofs: AgentProofs;
  readonly fleetIssuers: FleetIssuers;
  /** Routes of the plain port. */
  readonly files: readonly FileRoute[];
}

export async function openCa(host: DaemonHost, member: IssuingHost, parts: CaParts): Promise<CaModule> {
  const { folder, identity, projection, clock, witnessed, atEnd } = host;
  const { meshId, rootCertificate } = host.mesh;
  const { context, signingStatus, issuing, sender, channel, bls, nowSeconds, term } = member;
  const { stores, settings, own, inheritance, replication, signal } = parts;
  const { issued, files, roots } = stores;
  const office = (): InOfficeParts => term().expectOffice();
  const est = await EstService.open({
    ...issuing,
    coverage: inheritance,
    log: host.log,
    witnessed,
    folder,
    files,
    rootCertificate,
    roots,
    office,
    async datesTransfers() {
      const release = await releaseOf(context.places.first.addresses.anchor, member.source.endpoint.provider);
      return RELEASES[release].datesTransfers;
    },
  });
  // Replication uses the database of codes, so it has to know of the shutdown before that closes.
  atEnd(async () => void (await Promise.all([replication.close(), est.close()])));
  const records = await AcmeRecords.open({
    ...issuing,
    folder: await folder.folder("acme"),
    witnessed,
    account: member.account,
    connect: (accounts, seat) => registeredPeers(projection, accounts, seat, channel),
    signatures: issuing.checks.device,
    clock,
    log: host.log,
  });
  atEnd(() => records.close());
  const revoked = await RevokedStore.open({
    path: folder.file(RECORD_PATHS.revokedCertificates),
    externalAad: context.separators.anchor,
    keys: () => signingStatus.committee,
    projection,
    signatures: issuing.checks.device,
    hasSeat: () => signingStatus.signer !== undefined,
  });
  revoked.store.onChange((added) => {
    if (added === undefined) return;
    const { index, revoked: time, serial } = added;
    issued.certificates.noteRevocation({ kind: "certificate", index, time, subject: serialName(serial) });
  });
  const signerOf = (account: Uint8Array) => expectSubscriber(account, records.checks);
  const revoking = {
    revoked,
    judgeAcmeRevocation: acmeRevocationJudge(signerOf, issuing.checks.device),
    context,
    signingStatus,
    checks: issuing.checks,
    bls,
    sender,
    submitted: new Map(),
    record: issued.certificates,
    nowSeconds,
  };
  const acme = new AcmeService({
    ...issuing,
    records,
    revoking,
    roots,
    channel,
    settings,
    office,
    clock,
    naming: est.naming,
  });
  atEnd(() => acme.close());
  const fleetIssuers = await FleetIssuers.open({
    path: folder.file(RECORD_PATHS.fleetIssuers),
    separator: context.separators.fleets,
    projection,
    nowSeconds,
  });
  replication.add(revoked.store, fleetIssuers.store, roots.store);
  const signed = member.metrics.gauge(
    "swarmkeep_certificates_signed_count",
    "Certificates this validator helped to sign",
  );
  reportReenrolments(issued.reenrolments, member.metrics, host.log);
  // Until it signs, a validator may not have begun the handover that completes its record.
  const recordReach = (): number => (signingStatus.signer === undefined ? 0 : inheritance.recordReaches);
  const { naming, firstBoot: firstBootCodes, retired } = est;
  const forDevices = { ...stores, revoking, naming, firstBootCodes, retired, fleetIssuers, identity };
  const topics = {
    [FROST_KIND.member]: memberTopic({ signingStatus, meshId, issued, inheritance, nowSeconds }),
    ...relayedTopics(agentIssuing(member, forDevices)),
    [FROST_KIND.est]: est.topic,
    [FROST_KIND.acme]: acme.proofs.topic,
    [FROST_KIND.revocation]: acme.revocationTopic,
  };
  const inTerm = caTerm(host, member, {
    stores,
    inheritance,
    revoked,
    replication,
    topics,
    postEvery: postingOn(host.mesh.chainId, settings.postEvery ?? 1),
  });
  const ofRegistrars = { ...issuing, account: member.account, separator: context.separators.fleets };
  return {
    est,
    acme,
    agentProofs: agentIssuing(member, forDevices),
    fleetIssuers,
    files: [...revocationRoutes(stores), plainBundleRoute(issuing, stores)],
    takeSignature: inTerm.takeSignature,
    followLists: inTerm.followLists,
    followRemembered: inTerm.followRemembered,
    lists: inTerm.lists,
    termHooks: {
      ...inTerm.hooks,
      async prepare(takeover) {
        await inTerm.hooks.prepare?.(takeover);
        await records.begin(takeover);
      },
    },
    routes: [
      ...deviceRoutes(member, {
        ...forDevices,
        operatorName: await readOperatorName(folder.path),
        newsFor: (index) => ({
          ...policyHeaders(policyNewsFor(projection, index, nowSeconds())),
          ...listingHeaders(projection.bitmap, index),
          // Otherwise the root says all, and devices need not fetch a list that has only lost expired entries.
          ...(revoked.store.size > 0 && entriesHeaders(stores.files.get("crl")?.history?.tag)),
        }),
      }),
      ...estRegistrarRoutes(est, { projection, limited: member.limited }),
      est.firstBootBatches.listRoute(member.limited, () => replication.expectReady()),
      ...acmeMemberRoutes(acme),
      ...inTerm.routes,
      ...pskRoutes({ ...issuing, psk: stores.psk, account: member.account, limited: member.limited }),
      recordRoute({ ...ofRegistrars, inheritance }),
      storedPagesRoute({ ...ofRegistrars, pages: est.naming.pages, expectReady: () => replication.expectReady() }),
      ...records.routes,
      ...fleetIssuers.routes(member.limited),
    ],
    async onFinalised(finalised) {
      await inTerm.advance(finalised);
      own.advance(term().speaking?.signing, signal);
      const periodSeconds = Number(projection.genesis?.parameters.certificatePeriodSeconds ?? Infinity);
      await issued.forgetBefore(firstKeptPeriod(finalised.timestamp, periodSeconds));
      signed.set(issued.count);
      issued.reenrolments.catchUp(recordReach, nowSeconds()).catch((error: unknown) => {
        if (!signal.aborted)
          host.log.warn({ error }, "the enrolments during a handover were not checked; trying again");
      });
      if (periodSeconds === Infinity) return;
      const time = witnessed(Math.min(finalised.timestamp, nowSeconds()));
      issued.tidy(time, { meshId, periodSeconds }).catch((error: unknown) => {
        if (!signal.aborted) host.log.warn({ error }, "old records of certificates were not deleted");
      });
    },
  };
}
