/** Routes of a validator for the other members, for operators and for candidates (docs/protocol.md, section 9). */
import { encodeCbor } from "../../base/encoding/cbor.js";
import { PATH, encodeCommitmentAnswer, encodePartialAnswer } from "../core/api.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { decodeFrostCommitRequest, decodeFrostResult } from "../core/member-messages.js";
import { MAXIMUM_REPAIR_BYTES } from "../core/repair.js";
import type { MemberHost } from "./module.js";
import { type CalledRoute, expectMember, expectValidator } from "./network/caller.js";
import { type FrostTopics, topicOf } from "./signing/frost-signing.js";
import type { InstanceLease } from "./signing/instance-lease.js";
import { coSignStatement } from "./signing/proposals.js";
import { voteRoutes } from "./signing/vote-routes.js";
import type { Voting } from "./signing/voting.js";
import { coSignCandidacy } from "../../ca/node/candidacy.js";
import type { Inheritance } from "../../ca/node/issuing/inheritance.js";
import type { InOfficeParts } from "./office/office.js";
import type { RepairHelper } from "./office/repair-helper.js";

export interface MemberRouteOptions {
  readonly inheritance: Inheritance;
  readonly instanceLease: InstanceLease;
  readonly repairs: RepairHelper;
  /** Folder with the approvals of this validator's operator. */
  readonly approvals: string;
  /** Votes on a running activation. */
  readonly activating: () => Voting | undefined;
}

export function memberRoutes(member: MemberHost, options: MemberRouteOptions): CalledRoute[] {
  const { context, signingStatus, issuing, limited, term } = member;
  const { inheritance, instanceLease, repairs, approvals, activating } = options;
  const office = (): InOfficeParts => term().expectOffice();
  const topics = (): FrostTopics => term().office?.signing.topics ?? {};
  return [
    {
      method: "POST",
      path: PATH.statement,
      handle: async (exchange) => {
        limited(exchange);
        return {
          body: encodePartialAnswer(await coSignStatement(context, signingStatus, approvals, exchange.body)),
        };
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
    ...voteRoutes({ office, activating }),
    {
      method: "POST",
      path: PATH.frostCommit,
      handle: async ({ body }, caller) => {
        const { signer } = signingStatus.inOffice();
        const request = decodeFrostCommitRequest(body);
        const { tlsKey } = expectMember(caller, signingStatus, request.seat);
        const { message, asker, claim } = await topicOf(topics(), request.kind)({ ...request, tlsKey });
        await claim?.();
        const { session, commitment } = signer.commit(message, `seat ${request.seat} ${asker ?? ""}`);
        return { body: encodeCommitmentAnswer({ ...commitment, session }) };
      },
    },
    {
      method: "POST",
      path: CA_PATH.frostResult,
      handle: async ({ body }, caller) => {
        expectValidator(caller);
        await office().maker.frost.take(decodeFrostResult(body));
        return { body: encodeCbor(null) };
      },
    },
    {
      method: "POST",
      path: CA_PATH.counters,
      handle: ({ body }, caller) => {
        const { account } = expectValidator(caller);
        return { body: inheritance.answer(body, account) };
      },
    },
    {
      method: "POST",
      path: PATH.repairCommit,
      handle: ({ body }, caller) => ({ body: repairs.commit(body, caller) }),
    },
    {
      method: "POST",
      path: PATH.repairPart,
      handle: ({ body }, caller) => ({ body: repairs.part(body, caller) }),
    },
    {
      method: "POST",
      path: PATH.repairSum,
      bodyBytes: MAXIMUM_REPAIR_BYTES,
      handle: async ({ body, signal }, caller) => ({
        body: await repairs.sum(body, caller, office().peers, signal),
      }),
    },
    { method: "GET", path: PATH.instanceLease, handle: () => ({ body: instanceLease.current }) },
    {
      method: "POST",
      path: PATH.instanceLease,
      handle: async ({ body }, caller) => ({ body: await instanceLease.receive(body, caller) }),
    },
  ];
}
