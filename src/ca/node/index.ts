/** The CA in a validator: certificates by the own protocol, EST and ACME, and revocations. */
import { FROST_KIND } from "../../committee/core/member-messages.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { AcmeService } from "./acme/service.js";
import type { AcmeSettings } from "./acme/settings.js";
import type { Inheritance } from "./issuing/inheritance.js";
import type { InOfficeParts } from "../../committee/node/office/office.js";
import { EstService } from "./est/service.js";
import type { DaemonHost, DaemonModule, MemberHost } from "../../committee/node/module.js";
import type { FrostTopics } from "../../committee/node/signing/frost-signing.js";
import type { Stores } from "./stores.js";
import { deviceRoutes } from "./device-routes.js";
import { type MemberCertificates, memberTopic } from "./issuing/member-certificates.js";

export interface CaParts {
  readonly stores: Stores;
  readonly settings: AcmeSettings;
  /** This validator's own certificate, which the module renews. */
  readonly own: MemberCertificates;
  readonly inheritance: Inheritance;
  /** Aborted when the validator stops. */
  readonly signal: AbortSignal;
}

export interface CaModule extends DaemonModule {
  readonly est: EstService;
  readonly acme: AcmeService;
  /** Messages that the committee signs for it with the Ed25519 group key. */
  readonly topics: FrostTopics;
}

export async function openCa(host: DaemonHost, member: MemberHost, parts: CaParts): Promise<CaModule> {
  const { folder, identity, projection, clock, atEnd } = host;
  const { meshId, rootCertificate } = host.mesh;
  const { context, signingStatus, issuing, sender, channel, bls, nowSeconds, term } = member;
  const { stores, settings, own, inheritance, signal } = parts;
  const { issued, files } = stores;
  const office = (): InOfficeParts => term().expectOffice();
  const est = await EstService.open({ ...issuing, folder, files, rootCertificate, office });
  atEnd(() => est.close());
  const revoking = { context, signingStatus, checks: issuing.checks, bls, sender, submitted: new Map(), nowSeconds };
  const acme = new AcmeService({ ...issuing, revoking, channel, settings, office, clock });
  atEnd(() => acme.close());
  const signed = member.metrics.gauge(
    "swarmkeep_certificates_signed_count",
    "Certificates this validator helped to sign",
  );
  return {
    est,
    acme,
    topics: {
      [FROST_KIND.member]: memberTopic({ signingStatus, meshId, issued, inheritance, nowSeconds }),
      [FROST_KIND.est]: est.topic,
      [FROST_KIND.acme]: acme.proofs.topic,
    },
    routes: member.withCaller(deviceRoutes(member, { ...stores, revoking, est, acme, identity, rootCertificate })),
    async onFinalised({ timestamp }) {
      own.advance(term().speaking?.signing, signal);
      // The oldest period that a request may still have (`judgeIssuance`), and one more.
      const periodSeconds = Number(projection.genesis?.parameters.certificatePeriodSeconds ?? Infinity);
      await issued.forgetBefore(Math.floor((timestamp - CLOCK_SKEW_SECONDS) / periodSeconds) - 1);
      signed.set(issued.count);
    },
  };
}
