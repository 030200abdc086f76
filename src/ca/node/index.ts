/** The CA in a validator: certificates by the own protocol, EST and ACME, and revocations. */
import { FROST_KIND } from "../../committee/core/member-messages.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { type PostEvery, postingOn } from "../../committee/client/mesh/running-costs.js";
import { AcmeService } from "./acme/service.js";
import { AcmeRecords } from "./acme/records/index.js";
import type { AcmeSettings } from "./acme/settings.js";
import { expectSubscriber } from "./acme/subscriber.js";
import type { Inheritance } from "./issuing/inheritance.js";
import {
  type DaemonHost,
  type InOfficeParts,
  type ValidatorModule,
  registeredPeers,
} from "../../committee/node/published.js";
import { EstService } from "./est/service.js";
import { FleetIssuers } from "./issuer/fleet-issuers.js";
import { RevokedBook } from "./revocation/revoked-book.js";
import { RECORD_PATHS } from "./replication/carrying.js";
import type { Replication } from "./replication/replication.js";
import { pskRoutes } from "./issuing/psk-routes.js";
import { recordRoute } from "./record/routes.js";
import type { Stores } from "./stores.js";
import { deviceRoutes } from "./device-routes.js";
import { type MemberCertificates, memberTopic } from "./issuing/member-certificates.js";
import { type CaTerm, caTerm } from "./term.js";
import type { IssuingHost } from "./issuing/issuing.js";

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

export interface CaModule extends ValidatorModule, Pick<CaTerm, "takeSignature"> {
  readonly est: EstService;
  readonly acme: AcmeService;
  readonly fleetIssuers: FleetIssuers;
}

export async function openCa(host: DaemonHost, member: IssuingHost, parts: CaParts): Promise<CaModule> {
  const { folder, identity, projection, clock, atEnd } = host;
  const { meshId, rootCertificate } = host.mesh;
  const { context, signingStatus, issuing, sender, channel, bls, nowSeconds, term } = member;
  const { stores, settings, own, inheritance, replication, signal } = parts;
  const { issued, files } = stores;
  const office = (): InOfficeParts => term().expectOffice();
  const est = await EstService.open({ ...issuing, folder, files, rootCertificate, office });
  atEnd(() => est.close());
  const records = await AcmeRecords.open({
    ...issuing,
    folder: await folder.folder("acme"),
    account: member.account,
    connect: (accounts, seat) => registeredPeers(projection, accounts, seat, channel),
    signatures: issuing.checks.device,
    clock,
    log: host.log,
  });
  atEnd(() => records.close());
  const revoked = await RevokedBook.open({
    path: folder.file(RECORD_PATHS.revokedCertificates),
    externalAad: context.separators.anchor,
    keys: () => signingStatus.committee,
    signatures: issuing.checks.device,
    hasSeat: () => signingStatus.signer !== undefined,
  });
  const signerOf = (account: Uint8Array) => expectSubscriber(account, records.checks);
  const revoking = {
    revoked,
    signerOf,
    context,
    signingStatus,
    checks: issuing.checks,
    bls,
    sender,
    submitted: new Map(),
    nowSeconds,
  };
  const acme = new AcmeService({ ...issuing, records, revoking, channel, settings, office, clock });
  atEnd(() => acme.close());
  const fleetIssuers = await FleetIssuers.open({
    path: folder.file(RECORD_PATHS.fleetIssuers),
    separator: context.separators.fleets,
    projection,
    nowSeconds,
  });
  replication.add(revoked.store, fleetIssuers.store);
  const signed = member.metrics.gauge(
    "swarmkeep_certificates_signed_count",
    "Certificates this validator helped to sign",
  );
  const topics = {
    [FROST_KIND.member]: memberTopic({ signingStatus, meshId, issued, inheritance, nowSeconds }),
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
  return {
    est,
    acme,
    fleetIssuers,
    takeSignature: inTerm.takeSignature,
    termHooks: {
      ...inTerm.hooks,
      async prepare(takeover) {
        await inTerm.hooks.prepare?.(takeover);
        await records.begin(takeover);
      },
    },
    routes: [
      ...deviceRoutes(member, { ...stores, revoking, est, acme, fleetIssuers, identity, rootCertificate }),
      ...inTerm.routes,
      ...pskRoutes({ ...issuing, psk: stores.psk, account: member.account, limited: member.limited }),
      recordRoute({ ...issuing, inheritance, account: member.account, separator: context.separators.fleets }),
      ...records.routes,
      ...fleetIssuers.routes(member.limited),
    ],
    async onFinalised(finalised) {
      await inTerm.advance(finalised);
      own.advance(term().speaking?.signing, signal);
      // The oldest period that a request may still have (`judgeIssuance`), and one more.
      const periodSeconds = Number(projection.genesis?.parameters.certificatePeriodSeconds ?? Infinity);
      await issued.forgetBefore(Math.floor((finalised.timestamp - CLOCK_SKEW_SECONDS) / periodSeconds) - 1);
      signed.set(issued.count);
      if (periodSeconds === Infinity) return;
      // By the earlier of two clocks, so that one that jumps ahead deletes nothing.
      issued.tidy(Math.min(finalised.timestamp, nowSeconds()), { meshId, periodSeconds }).catch((error: unknown) => {
        if (!signal.aborted) host.log.warn({ error }, "old records of certificates were not deleted");
      });
    },
  };
}
