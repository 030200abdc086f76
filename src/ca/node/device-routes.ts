/** Routes of a validator for certificates and revocations (docs/protocol/http.md, section 1). */
import { encodeCbor } from "../../base/encoding/cbor.js";
import { answerTime } from "../core/signed-time.js";
import { addressKey } from "../../base/net/addresses.js";
import { indexParameter } from "../../base/net/parameters.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { AHEAD } from "../core/ahead.js";
import { PATH, encodePartialAnswer, encodeStatus } from "../../committee/core/api.js";
import { encodeStatusReport } from "../../committee/core/condition.js";
import { operatorHeaders, missingHeaders } from "../../committee/core/operator-name.js";
import { versionHeaders } from "../../committee/core/member-version.js";
import { packageVersion } from "../../base/runtime/version.js";
import { CA_PATH } from "../core/paths.js";
import { COSE_ALG } from "../../base/statements/cose.js";
import type { CalledRoute } from "../../committee/node/published.js";
import { type RevokingOptions, coSignRevocation, submitRevocation } from "./revocation/revoking.js";
import { bundleRoute, committeeListRoute, revocationRoutes } from "./public-routes.js";
import { HealthStatements } from "./issuing/transparency.js";
import type { Stores } from "./stores.js";
import { abilitiesRoute } from "./abilities.js";
import { knownAuthority } from "./issuing/authority.js";
import { decodeRequest } from "../core/request.js";
import { isRefusal } from "./issuing/collecting.js";
import { signedRoute } from "./issuing/late-repeats.js";
import { coSignCandidacy } from "./candidacy.js";
import { rootHeaders } from "./root-news.js";
import { MAXIMUM_ACME_REQUEST } from "../core/revoked-certificates.js";
import { TIME_HEADER } from "../core/time-header.js";
import { timeStamper } from "./time-stamper.js";
import type { Naming } from "./names/naming.js";
import { issue, noteRefusal, type IssueOptions } from "./issuing/agent-requests.js";
import type { IssuingHost } from "./issuing/issuing.js";
import { relayedRoutes } from "./issuing/coordinating.js";
import type { SmallDeviceOptions } from "./issuing/small-device-signer.js";
import type { IssuerName } from "../core/issuer-name.js";

export interface DeviceRouteOptions extends Pick<Stores, "heads" | "files" | "listPath" | "roots"> {
  readonly revoking: RevokingOptions;
  readonly naming: Naming;
  readonly firstBootCodes: NonNullable<IssueOptions["codes"]>;
  readonly retired: NonNullable<IssueOptions["retired"]>;
  readonly fleetIssuers: {
    ofDevice(index: number): { readonly issuer: IssuerName } | undefined;
    /** Returns the response headers that name the default issuer of the requesting device's fleet. */
    headersFor(request: Uint8Array): Record<string, string>;
  };
  readonly identity: TlsIdentity;
  /** The name of this validator's operator, if it has one. */
  readonly operatorName?: string | undefined;
  /** Returns the headers that other parts add for a device, to its revocation proof and to the time. */
  readonly newsFor?: (index: number) => Record<string, string>;
}

/** Limit in bytes of a list of revocations. */
const LIST_BODY_BYTES = 1 << 20;

/** Returns the dependencies that a member needs to validate certificate requests from device agents. */
export function agentIssuing(
  { issuing, term, bls }: IssuingHost,
  { naming, firstBootCodes, retired, fleetIssuers, roots }: DeviceRouteOptions,
): SmallDeviceOptions {
  return {
    ...issuing,
    bls,
    members: () => term().expectOffice().signing,
    codes: firstBootCodes,
    retired,
    namingOf: (index) => naming.of(index),
    lateRenewalUntil: naming.lateRenewalUntil,
    givenScopeOf: naming.givenScopeOf,
    learnNames: (index) => naming.learn(index),
    async settingsOf(request) {
      await naming.expectCurrent(request);
      return {
        issuer: fleetIssuers.ofDevice(request.index)?.issuer ?? "ed25519",
        names: request.x509Names === undefined ? [] : naming.offeredNames(request),
        rootSequence: roots.signed?.sequence,
      };
    },
  };
}

export function deviceRoutes(host: IssuingHost, options: DeviceRouteOptions): CalledRoute[] {
  const { issuing, limited } = host;
  const { context, signingStatus, nowSeconds } = issuing;
  const { revoking, naming, fleetIssuers, heads, roots, identity } = options;
  const health = new HealthStatements(issuing.issued, identity, context.separators.anchor);
  const forAgents = agentIssuing(host, options);
  // Read once: an update replaces the package's files while this process still runs the previous version.
  const statusHeaders = versionHeaders(packageVersion());
  const reportHeaders = { ...statusHeaders, ...operatorHeaders(options.operatorName) };
  const stamp = timeStamper(context.separators.anchor, () => signingStatus.inOffice());
  return [
    {
      method: "GET",
      path: PATH.status,
      handle: ({ query }) => {
        const status = {
          time: nowSeconds(),
          finalisedBlock: signingStatus.finalised?.number ?? 0,
          blockTime: signingStatus.finalised?.timestamp ?? 0,
          certificatePeriodSeconds: Number(signingStatus.projection.genesis?.parameters.certificatePeriodSeconds ?? 0n),
          generation: signingStatus.committee?.generation ?? 0,
          epoch: signingStatus.committee?.epoch ?? 0,
          seat: signingStatus.signer?.seat ?? 0,
          headNumber: heads.newest?.head.number ?? 0,
        };
        const nodes = query.has("nodes") ? signingStatus.nodes : undefined;
        return query.has("condition")
          ? {
              headers: {
                ...reportHeaders,
                ...missingHeaders(signingStatus.missingMembers),
                ...signingStatus.reportHeaders(),
              },
              body: encodeStatusReport(status, signingStatus.condition(), nodes),
            }
          : { headers: statusHeaders, body: encodeStatus(status) };
      },
    },
    bundleRoute(issuing, options),
    committeeListRoute(options),
    {
      method: "GET",
      path: `${CA_PATH.drlProof}/:index`,
      handle: ({ parameters, query }) => {
        const index = indexParameter(parameters["index"]);
        return {
          body: heads.proof(index, query.get("alg") === "ed25519" ? COSE_ALG.eddsa : COSE_ALG.bls),
          maximumAge: 1,
          headers: { ...rootHeaders(roots), ...options.newsFor?.(index), [TIME_HEADER]: stamp(nowSeconds()) },
        };
      },
    },
    {
      method: "POST",
      path: CA_PATH.issue,
      // A revoked or held device is rejected by its client certificate before `handle` runs, so record that refusal
      // here.
      onRefused: (error, { body, peer }) =>
        noteRefusal(issuing, error, body, { binding: peer.channelBinding, device: undefined }),
      handle: async ({ body, peer, query, signal, countFor }, caller) => {
        const device = caller.kind === "device" ? caller : undefined;
        const channel = {
          binding: peer.channelBinding,
          device,
          takesCommonName: query.has("common-name"),
          takesProfile: query.has("profile"),
          dropsX509: !query.has("postpone"),
        };
        const issued = () => issue(forAgents, body, channel, query.get(AHEAD), signal);
        if (issuing.replication.isPending) await naming.expectCurrent(decodeRequest(body).request);
        const answer = await issued()
          .catch(async (error: unknown) => {
            // A new member may not have read the codes of the previous committee yet.
            if (isRefusal(error, "wrong-code")) return issuing.replication.expectReady().then(issued);
            if (await naming.learnAfter(error, body)) return issued();
            throw error;
          })
          .catch((error: unknown) => {
            // Do not report these refusals to the registrar: the agent retries with the correct name or profile.
            const isCorrection = isRefusal(error, "common-name-differs") || isRefusal(error, "profile-differs");
            if (!isCorrection) noteRefusal(issuing, error, body, channel);
            throw error;
          });
        if (device === undefined) countFor?.(`device ${decodeRequest(body).request.index}`);
        return {
          body: answer,
          headers: {
            ...fleetIssuers.headersFor(body),
            ...naming.headersFor(body, query.has("address")),
            ...rootHeaders(roots),
          },
        };
      },
    },
    {
      method: "POST",
      path: CA_PATH.revoke,
      isUrgent: true,
      bodyBytes: MAXIMUM_ACME_REQUEST + 32,
      handle: (exchange) => {
        limited(exchange);
        const sign = () => coSignRevocation(revoking, exchange.body, exchange.peer.channelBinding);
        return { body: encodePartialAnswer(signingStatus.despiteLoss(sign)) };
      },
    },
    {
      method: "POST",
      path: CA_PATH.time,
      handle: ({ body, query }) => {
        const device = query.get("device");
        const headers = { ...rootHeaders(roots), ...(device ? options.newsFor?.(indexParameter(device)) : {}) };
        const sign = (message: Uint8Array): Uint8Array => signingStatus.inOffice().signer.partial(message).partial;
        return { body: answerTime(body, context.separators.anchor, nowSeconds(), sign), headers };
      },
    },
    {
      method: "POST",
      path: CA_PATH.revocations,
      isUrgent: true,
      bodyBytes: LIST_BODY_BYTES,
      handle: async (exchange) => {
        limited(exchange);
        return { body: encodeCbor(await submitRevocation(revoking, exchange.body)) };
      },
    },
    {
      method: "GET",
      path: CA_PATH.names,
      handle: () => {
        const { projection } = signingStatus;
        const authority = knownAuthority(projection, Number(projection.office?.generation ?? 0));
        return { body: encodeCbor(authority?.names ?? []), maximumAge: 1 };
      },
    },
    {
      method: "GET",
      path: CA_PATH.log,
      handle: async ({ query }) => {
        // Only the process that holds the instance lease answers. Another process of the same validator would not know
        // all certificates that the validator has signed.
        signingStatus.assertActiveInstance();
        return {
          body: await health.statement(indexParameter(query.get("period")), nowSeconds()),
          // The statement for a period without certificates is signed anew for each request.
          isCheap: false,
          maximumAge: 1,
        };
      },
    },
    {
      method: "GET",
      path: CA_PATH.logEntries,
      handle: async (exchange) => {
        limited(exchange);
        const { query, peer } = exchange;
        const [offset, count] = ["offset", "count"].map((name) =>
          query.has(name) ? indexParameter(query.get(name)) : undefined,
        );
        const period = indexParameter(query.get("period"));
        return { body: await health.digests(period, { offset, count }, addressKey(peer.address)) };
      },
    },
    {
      method: "POST",
      path: CA_PATH.candidacy,
      handle: async (exchange) => {
        limited(exchange);
        return {
          body: encodePartialAnswer(await coSignCandidacy(issuing, exchange.body, exchange.peer.channelBinding)),
        };
      },
    },
    ...relayedRoutes(forAgents),
    abilitiesRoute,
    signedRoute(issuing.issued),
    ...revocationRoutes(options).map((route) => ({ ...route, method: "GET" as const })),
  ];
}
