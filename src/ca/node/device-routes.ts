/** Routes of a validator for certificates and revocations (docs/protocol.md, section 9). */
import { encodeCbor } from "../../base/encoding/cbor.js";
import { encodeSignedDrlHead } from "../core/drl.js";
import { addressKey } from "../../base/net/addresses.js";
import { indexParameter } from "../../base/net/parameters.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { AHEAD, encodeIntroduction, messagesAhead } from "../core/ahead.js";
import { type CommitmentAnswer, PATH, encodePartialAnswer, encodeStatus } from "../../committee/core/api.js";
import { versionHeaders } from "../../committee/core/member-version.js";
import { packageVersion } from "../../base/runtime/version.js";
import { CA_PATH } from "../core/paths.js";
import { COSE_ALG } from "../../base/statements/cose.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import type { AcmeService } from "./acme/service.js";
import { hostNameRoutes } from "./est/host-name-routes.js";
import type { EstService } from "./est/service.js";
import type { CalledRoute, SigningStatus } from "../../committee/node/published.js";
import { type RevokingOptions, coSignRevocation, submitRevocation } from "./revocation/revoking.js";
import { x509Routes } from "./revocation/x509-routes.js";
import { HealthStatements } from "./issuing/transparency.js";
import type { Stores } from "./stores.js";
import { abilitiesRoute } from "./issuing/abilities.js";
import { MAXIMUM_ACME_REQUEST } from "../core/acme/acme.js";
import { knownAuthority } from "./issuing/authority.js";
import { decodeRequest } from "../core/request.js";
import { isRefusal } from "./issuing/collecting.js";
import { currentBundle } from "./issuing/bundle.js";
import { type IssuingHost, issue, noteRefusal } from "./issuing/issuing.js";
import { signedRoute } from "./issuing/late-repeats.js";
import { coSignCandidacy } from "./candidacy.js";
import type { FleetIssuers } from "./issuer/fleet-issuers.js";

export interface DeviceRouteOptions extends Pick<Stores, "heads" | "files" | "listPath"> {
  readonly revoking: RevokingOptions;
  readonly est: Pick<EstService, "codes" | "hostNames" | "serials" | "naming">;
  readonly acme: AcmeService;
  readonly fleetIssuers: Pick<FleetIssuers, "headersFor">;
  readonly identity: TlsIdentity;
  readonly rootCertificate: Uint8Array;
}

/** Limit in bytes of a list of revocations or codes. */
const LIST_BODY_BYTES = 1 << 20;

export function deviceRoutes({ issuing, limited, term }: IssuingHost, options: DeviceRouteOptions): CalledRoute[] {
  const { context, signingStatus, nowSeconds } = issuing;
  const { revoking, est, acme, fleetIssuers, heads, files, listPath, identity, rootCertificate } = options;
  const health = new HealthStatements(issuing.issued, identity, context.separators.anchor);
  const members = () => term().expectOffice().signing;
  const named = { ...issuing, members, namingOf: (index: number) => est.naming.of(index) };
  // Read once: an update replaces the package's files while this process still runs the previous version.
  const statusHeaders = versionHeaders(packageVersion());
  return [
    {
      method: "GET",
      path: PATH.status,
      handle: () => ({
        headers: statusHeaders,
        body: encodeStatus({
          time: nowSeconds(),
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
      path: CA_PATH.bundle,
      handle: async ({ query }) => {
        const bundle = (): Promise<Uint8Array> => currentBundle(signingStatus.projection, rootCertificate, listPath);
        const ahead = query.get(AHEAD);
        if (ahead === undefined) return { body: await bundle(), maximumAge: 1 };
        return {
          body: encodeIntroduction({
            bundle: query.get("bundle") === "none" ? undefined : await bundle(),
            authority: files.get("authority")?.content,
            ahead: commitmentsFor(signingStatus, messagesAhead(ahead)),
          }),
        };
      },
    },
    {
      method: "GET",
      path: CA_PATH.drlHead,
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
      path: `${CA_PATH.drlProof}/:index`,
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
      path: CA_PATH.issue,
      // A device that renews shows its certificate, so its revocation or hold ends the request here.
      onRefused: (error, { body, peer }) =>
        noteRefusal(issuing, error, body, { binding: peer.channelBinding, device: undefined }),
      handle: async ({ body, peer, query, signal }, caller) => {
        const device = caller.kind === "device" ? caller : undefined;
        const channel = { binding: peer.channelBinding, device };
        const issued = () => issue(named, body, channel, query.get(AHEAD), signal);
        await est.naming.expectCurrent();
        const answer = await issued()
          .catch(async (error: unknown) => {
            // This member may have missed the fleet's newest patterns.
            const isNamed = isRefusal(error, "name-not-allowed");
            if (isNamed && (await est.naming.learn(decodeRequest(body).request.index))) return issued();
            throw error;
          })
          .catch((error: unknown) => {
            noteRefusal(issuing, error, body, channel);
            throw error;
          });
        return { body: answer, headers: { ...fleetIssuers.headersFor(body), ...est.naming.headersFor(body) } };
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
      path: CA_PATH.revocations,
      isUrgent: true,
      bodyBytes: LIST_BODY_BYTES,
      handle: async (exchange) => {
        limited(exchange);
        return { body: encodeCbor(await submitRevocation(revoking, exchange.body)) };
      },
    },
    {
      method: "POST",
      path: CA_PATH.enrolmentCodes,
      bodyBytes: LIST_BODY_BYTES,
      handle: async (exchange) => {
        limited(exchange);
        return { body: encodeCbor(await est.codes.take(exchange.body)) };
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
    ...hostNameRoutes({
      book: est.hostNames,
      serials: est.serials,
      limited,
    }),
    {
      method: "GET",
      path: CA_PATH.log,
      handle: async ({ query }) => {
        // Its records may be incomplete if another process signed.
        signingStatus.expectPlace();
        return {
          body: await health.statement(indexParameter(query.get("period")), nowSeconds()),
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
    { method: "GET", path: CA_PATH.acmePlace, handle: () => ({ body: encodeCbor(acme.placeOf("ed25519")) }) },
    {
      method: "POST",
      path: CA_PATH.acmeOpening,
      handle: ({ body }, caller) => ({ body: encodePartialAnswer(acme.openCapsule(body, caller)) }),
    },
    {
      method: "POST",
      path: CA_PATH.acmeChallenge,
      handle: async ({ body }) => {
        await acme.proofs.prove(body);
        return { body: encodeCbor(null) };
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
    abilitiesRoute,
    signedRoute(issuing.issued),
    ...x509Routes(files),
  ];
}

/** Returns commitments for a device that is about to enrol; none from a validator that cannot sign now. */
function commitmentsFor(signingStatus: SigningStatus, count: number): readonly CommitmentAnswer[] {
  try {
    const { signer } = signingStatus.inOffice();
    return Array.from({ length: count }, () => signer.commitAhead("stranger"));
  } catch (error) {
    if (error instanceof SwarmkeepError) return [];
    throw error;
  }
}
