/** The validator's HTTP interface (docs/protocol.md, section 9): routes and their rate limits. */
import { getBytes } from "ethers";

import { addressKey } from "../../net/addresses.js";
import type { Exchange, Peer, Route } from "../../net/server.js";
import { expectToken } from "../../net/server-errors.js";
import { TokenBuckets } from "../../net/token-buckets.js";
import { AHEAD, encodeIntroduction, messagesAhead } from "../../protocol/ahead.js";
import {
  type CommitmentAnswer,
  PATH,
  decodeFrostSignRequest,
  encodeCommitmentAnswer,
  encodePartialAnswer,
  encodeShareAnswer,
  encodeStatus,
} from "../../protocol/api.js";
import { decodeFrostCommitRequest, decodeFrostResult } from "../../protocol/member-messages.js";
import { MAXIMUM_REPAIR_BYTES } from "../../protocol/repair.js";
import { MAXIMUM_ATTESTATION_LENGTH } from "../../certificate/attestation-request.js";
import { encodeCbor } from "../../certificate/cbor.js";
import { DIRECTORY_BODY_BYTES } from "../../custody/directory.js";
import { encodeSignedDrlHead } from "../../certificate/drl.js";
import { COSE_ALG } from "../../statements/cose.js";
import { SwarmkeepError, refused } from "../../statements/errors.js";
import { MAXIMUM_ACTIVATION_REQUEST } from "../../attestation/tpm/activation.js";
import { ACTIVATION_QUOTA, tpmActivation } from "../attestation/activating.js";
import { ATTESTATION_QUOTA, coSignAttestation } from "../attestation/attesting.js";
import type { DeadlineBook } from "../attestation/deadline-book.js";
import type { LogKeeper } from "../attestation/log-keeper.js";
import { attestationLogRoutes } from "../attestation/log-routes.js";
import type { PendingRecords } from "../attestation/pending-records.js";
import { type VerdictChecks, verdictCheckRoute } from "../attestation/verdict-checks.js";
import { currentBundle } from "../issuing/bundle.js";
import { coSignCandidacy } from "../committee/candidacy.js";
import {
  type CalledRoute,
  type Caller,
  type CallerOptions,
  expectMember,
  expectValidator,
  routesWithCaller,
  waysOf,
} from "./caller.js";
import type { AcmeService } from "../acme/service.js";
import type { CodeBook } from "../est/code-book.js";
import type { HostNameBook } from "../est/host-name-book.js";
import { hostNameRoutes } from "../est/host-name-routes.js";
import { coSignDirectory, ofAnchors, ofRecords } from "../signing/directory-signing.js";
import { coSignStatement } from "../signing/proposals.js";
import { indexParameter } from "../../net/parameters.js";
import { holderRoutes } from "../shards/holder-routes.js";
import type { Holding } from "../shards/holding.js";
import type { Inheritance } from "../committee/inheritance.js";
import { type IssuingOptions, issue } from "../issuing/issuing.js";
import { type FrostTopics, topicOf } from "../signing/frost-signing.js";
import type { MapProver } from "../shards/map-prover.js";
import { askingDevice, mapForSubject, signMap } from "../shards/map-signing.js";
import type { InOfficeParts } from "../committee/office.js";
import type { InstanceLease } from "../signing/instance-lease.js";
import type { Probed } from "../measuring/probe-answers.js";
import type { PskStore } from "../issuing/psk-store.js";
import type { RepairHelper } from "../committee/repair-helper.js";
import { type RevokingOptions, coSignRevocation, submitRevocation } from "../revocation/revoking.js";
import { HealthStatements, signedDigests } from "../signing/transparency.js";
import type { SigningStatus } from "../signing-status.js";
import type { TlsIdentity } from "../../net/tls-identity.js";
import type { Metrics } from "../../runtime/metrics.js";
import { voteRoutes } from "../signing/vote-routes.js";
import type { Voting } from "../signing/voting.js";
import type { HeadStore } from "../revocation/head-store.js";
import type { X509Files } from "../revocation/x509-files.js";
import { x509Routes } from "../revocation/x509-routes.js";

export interface RouteOptions {
  readonly issuing: IssuingOptions;
  readonly revoking: RevokingOptions;
  readonly psk: PskStore;
  readonly inheritance: Inheritance;
  readonly codes: CodeBook;
  readonly acme: AcmeService;
  readonly hostNames: HostNameBook;
  readonly heads: HeadStore;
  readonly holding: Holding;
  readonly maps: MapProver;
  readonly probed: Probed;
  readonly instanceLease: InstanceLease;
  /** Undefined if the mesh has no log of attestation records. */
  readonly attestations:
    { readonly pending: PendingRecords; readonly keeper: LogKeeper; readonly deadlines: DeadlineBook } | undefined;
  readonly verdictChecks: VerdictChecks;
  readonly repairs: RepairHelper;
  readonly files: X509Files;
  /** Messages that this member signs with the Ed25519 group key on others' request. */
  readonly topics: () => FrostTopics;
  readonly identity: TlsIdentity;
  readonly rootCertificate: Uint8Array;
  readonly listPath: string;
  readonly approvals: string;
  readonly nowSeconds: () => number;
  /** Returns the parts in office. @throws SwarmkeepError `not-in-office`, `ledger-away` or `place-in-doubt` */
  readonly office: () => InOfficeParts;
  /** Votes on a running activation. */
  readonly activating: () => Voting | undefined;
  readonly metrics: Metrics;
  /** Called with the caller of each request. */
  readonly onCall: (caller: Caller) => void;
}

/** Rate limit of requests that cost a transaction or a manual signature, for each address. */
const COSTLY = { perSecond: 0.2, burst: 20 } as const;
/** Limit in bytes of a list of pre-shared keys, and of shards. */
const LIST_BODY_BYTES = 1 << 20;

export function validatorRoutes(options: RouteOptions): Route[] {
  const { context, signingStatus, checks, nowSeconds } = options.issuing;
  const calls = options.metrics.counter("swarmkeep_calls_total", "Requests, by the caller's credentials", ["by"]);
  const calling = { context, ledger: signingStatus, signatures: checks.device, nowSeconds };
  return routesWithCaller(apiRoutes(options, calling), calling, (caller) => {
    calls.inc({ by: waysOf(caller) });
    options.onCall(caller);
  });
}

function apiRoutes(options: RouteOptions, calling: CallerOptions): CalledRoute[] {
  const { issuing, revoking, psk, heads } = options;
  const { signingStatus, context } = issuing;
  const costly = new TokenBuckets(COSTLY);
  const attestations = new TokenBuckets(ATTESTATION_QUOTA);
  const activations = new TokenBuckets(ACTIVATION_QUOTA);
  const activate = tpmActivation(issuing);
  const health = new HealthStatements(issuing.issued, options.identity, context.separators.anchor);
  const limited = ({ peer }: Exchange): void => {
    expectToken(costly.take(addressKey(peer.address)), "of this kind from this address");
  };
  return [
    {
      method: "GET",
      path: PATH.status,
      handle: () => ({
        body: encodeStatus({
          time: options.nowSeconds(),
          finalisedBlock: signingStatus.finalised?.number ?? 0,
          blockTime: signingStatus.finalised?.timestamp ?? 0,
          certificatePeriodSeconds: Number(signingStatus.projection.genesis?.parameters.certificatePeriodSeconds ?? 0n),
          generation: signingStatus.committee?.generation ?? 0,
          epoch: signingStatus.committee?.epoch ?? 0,
          seat: signingStatus.signer?.seat ?? 0,
          headNumber: heads.newest?.head.number ?? 0,
        }),
      }),
    },
    {
      method: "GET",
      path: PATH.bundle,
      handle: async ({ query, peer }) => {
        const bundle = (): Promise<Uint8Array> =>
          currentBundle(signingStatus.projection, options.rootCertificate, options.listPath);
        const ahead = query.get(AHEAD);
        if (ahead === undefined) return { body: await bundle(), maximumAge: 1 };
        return {
          body: encodeIntroduction({
            bundle: query.get("bundle") === "none" ? undefined : await bundle(),
            authority: options.files.get("authority")?.content,
            ahead: commitmentsFor(signingStatus, peer, messagesAhead(ahead)),
          }),
        };
      },
    },
    {
      method: "GET",
      path: PATH.drlHead,
      handle: () => {
        if (heads.newest !== undefined) return { body: encodeSignedDrlHead(heads.newest), maximumAge: 1 };
        throw new SwarmkeepError("there is no signed revocation head yet", {
          kind: "network",
          code: "no-head",
          advice: "Try again in a few seconds.",
        });
      },
    },
    {
      method: "GET",
      path: `${PATH.drlProof}/:index`,
      handle: ({ parameters, query }) => ({
        body: heads.proof(
          indexParameter(parameters["index"]),
          query.get("alg") === "ed25519" ? COSE_ALG.eddsa : COSE_ALG.bls,
        ),
        maximumAge: 1,
      }),
    },
    {
      method: "POST",
      path: PATH.issue,
      handle: async ({ body, peer, query }, caller) => {
        const device = caller.kind === "device" ? caller : undefined;
        return { body: await issue(issuing, body, { binding: peer.channelBinding, device }, query.get(AHEAD)) };
      },
    },
    {
      method: "POST",
      path: PATH.frostSign,
      handle: ({ body }) => {
        const { signer } = signingStatus.inOffice();
        const { session, commitments } = decodeFrostSignRequest(body);
        return { body: encodeShareAnswer(signer.share(session, commitments)) };
      },
    },
    {
      method: "POST",
      path: PATH.revoke,
      handle: (exchange) => {
        limited(exchange);
        return { body: encodePartialAnswer(coSignRevocation(revoking, exchange.body, exchange.peer.channelBinding)) };
      },
    },
    {
      method: "POST",
      path: PATH.revocations,
      bodyBytes: LIST_BODY_BYTES,
      handle: async (exchange) => {
        limited(exchange);
        return { body: encodeCbor(await submitRevocation(revoking, exchange.body)) };
      },
    },
    {
      method: "POST",
      path: PATH.statement,
      handle: async (exchange) => {
        limited(exchange);
        return {
          body: encodePartialAnswer(await coSignStatement(context, signingStatus, options.approvals, exchange.body)),
        };
      },
    },
    ...(
      [
        [PATH.custodyDirectory, ofRecords],
        [PATH.custodyAnchor, ofAnchors],
      ] as const
    ).map(([path, digestOf]): Route => ({
      method: "POST",
      path,
      bodyBytes: DIRECTORY_BODY_BYTES,
      handle: (exchange) => {
        limited(exchange);
        const { device } = issuing.checks;
        return {
          body: encodePartialAnswer(coSignDirectory(context, signingStatus, device, exchange.body, digestOf)),
        };
      },
    })),
    {
      method: "POST",
      path: PATH.candidacy,
      handle: async (exchange) => {
        limited(exchange);
        return {
          body: encodePartialAnswer(await coSignCandidacy(issuing, exchange.body, exchange.peer.channelBinding)),
        };
      },
    },
    {
      method: "POST",
      path: PATH.attestation,
      bodyBytes: MAXIMUM_ATTESTATION_LENGTH,
      handle: async ({ body, peer }) => ({
        body: encodePartialAnswer(
          await coSignAttestation(
            {
              ...issuing,
              pending: options.attestations?.pending,
              quota: attestations,
              verdictChecks: options.verdictChecks,
            },
            body,
            peer.channelBinding,
          ),
        ),
      }),
    },
    ...(options.attestations === undefined ? [] : attestationLogRoutes(options.attestations, signingStatus)),
    verdictCheckRoute(issuing),
    {
      method: "GET",
      path: `${PATH.appraisalPolicy}/:digest`,
      handle({ parameters: { digest = "" } }) {
        const found = signingStatus.projection.attestation.policyWith(`0x${digest.toLowerCase()}`);
        if (found !== undefined) return { body: getBytes(found.policy), maximumAge: 60 };
        const advice = "Request a certificate: the answer names the current policy.";
        throw refused("unknown-policy", "no fleet has this appraisal policy now", advice);
      },
    },
    {
      method: "POST",
      path: PATH.tpmActivation,
      bodyBytes: MAXIMUM_ACTIVATION_REQUEST,
      handle: ({ body, peer }) => {
        expectToken(activations.take(addressKey(peer.address)), "to activate a TPM's key from this address");
        return { body: activate(body) };
      },
    },
    {
      method: "POST",
      path: PATH.preSharedKeys,
      bodyBytes: LIST_BODY_BYTES,
      handle: async (exchange) => {
        limited(exchange);
        return { body: encodeCbor(await psk.take(exchange.body, signingStatus, options.nowSeconds())) };
      },
    },
    {
      method: "POST",
      path: PATH.enrolmentCodes,
      bodyBytes: LIST_BODY_BYTES,
      handle: async (exchange) => {
        limited(exchange);
        return { body: encodeCbor(await options.codes.take(exchange.body, signingStatus, options.nowSeconds())) };
      },
    },
    ...hostNameRoutes({
      book: options.hostNames,
      checks: () => ({ projection: signingStatus.projection, now: options.nowSeconds() }),
      limited,
    }),
    {
      method: "GET",
      path: PATH.log,
      handle: ({ query }) => {
        // Its records may be incomplete if another process signed.
        signingStatus.expectPlace();
        return {
          body: health.statement(indexParameter(query.get("period")), options.nowSeconds()),
          maximumAge: 1,
        };
      },
    },
    {
      method: "GET",
      path: PATH.logEntries,
      handle: (exchange) => {
        limited(exchange);
        return { body: signedDigests(issuing.issued, indexParameter(exchange.query.get("period"))) };
      },
    },
    {
      method: "GET",
      path: `${PATH.shardMap}/:fleet/:subject`,
      handle: ({ parameters: { fleet, subject } }) => ({
        body: mapForSubject(issuing, indexParameter(fleet), indexParameter(subject)),
        maximumAge: 1,
      }),
    },
    {
      method: "POST",
      path: PATH.shardMapSign,
      handle: async ({ body, query }) => ({
        body: encodePartialAnswer(await signMap({ ...issuing, maps: options.maps }, body, askingDevice(query))),
      }),
    },
    ...holderRoutes(options.holding, calling),
    ...voteRoutes(options),
    {
      method: "POST",
      path: PATH.frostCommit,
      handle: async ({ body }, caller) => {
        const { signer } = signingStatus.inOffice();
        const request = decodeFrostCommitRequest(body);
        const { tlsKey } = expectMember(caller, signingStatus, request.seat);
        const { message, asker, claim } = await topicOf(options.topics(), request.kind)({ ...request, tlsKey });
        await claim?.();
        const { session, commitment } = signer.commit(message, `seat ${request.seat} ${asker ?? ""}`);
        return { body: encodeCommitmentAnswer({ ...commitment, session }) };
      },
    },
    {
      method: "POST",
      path: PATH.frostResult,
      handle: async ({ body }, caller) => {
        expectValidator(caller);
        await options.office().maker.frost.take(decodeFrostResult(body));
        return { body: encodeCbor(null) };
      },
    },
    { method: "GET", path: PATH.acmePlace, handle: () => ({ body: encodeCbor(options.acme.place) }) },
    {
      method: "POST",
      path: PATH.acmeOpening,
      handle: ({ body }, caller) => ({ body: encodePartialAnswer(options.acme.openCapsule(body, caller)) }),
    },
    {
      method: "POST",
      path: PATH.acmeChallenge,
      handle: async ({ body }, caller) => {
        expectValidator(caller);
        await options.acme.proofs.prove(body);
        return { body: encodeCbor(null) };
      },
    },
    {
      method: "POST",
      path: PATH.counters,
      handle: ({ body }, caller) => {
        const { account } = expectValidator(caller);
        return { body: options.inheritance.answer(body, account) };
      },
    },
    {
      method: "POST",
      path: PATH.repairCommit,
      handle: ({ body }, caller) => ({ body: options.repairs.commit(body, caller) }),
    },
    {
      method: "POST",
      path: PATH.repairPart,
      handle: ({ body }, caller) => ({ body: options.repairs.part(body, caller) }),
    },
    {
      method: "POST",
      path: PATH.repairSum,
      bodyBytes: MAXIMUM_REPAIR_BYTES,
      handle: async ({ body, signal }, caller) => ({
        body: await options.repairs.sum(body, caller, options.office().peers, signal),
      }),
    },
    { method: "GET", path: PATH.instanceLease, handle: () => ({ body: options.instanceLease.current }) },
    {
      method: "POST",
      path: PATH.instanceLease,
      handle: async ({ body }, caller) => ({ body: await options.instanceLease.receive(body, caller) }),
    },
    {
      method: "POST",
      path: PATH.probeEcho,
      handle: ({ body }, caller) => ({ body: options.probed.echo(body, caller) }),
    },
    {
      method: "POST",
      path: PATH.probeWork,
      handle: async ({ body, peer }, caller) => ({
        body: await options.probed.work(body, caller, peer.channelBinding),
      }),
    },
    ...x509Routes(options.files),
  ];
}

/** Returns commitments for a device that is about to enrol; none from a validator that cannot sign now. */
function commitmentsFor(signingStatus: SigningStatus, { address }: Peer, count: number): readonly CommitmentAnswer[] {
  try {
    const { signer } = signingStatus.inOffice();
    return Array.from({ length: count }, () => signer.commitAhead("stranger", addressKey(address)));
  } catch (error) {
    if (error instanceof SwarmkeepError) return [];
    throw error;
  }
}
