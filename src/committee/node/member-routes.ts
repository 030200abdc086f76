/** Routes of a validator for the other members and for operators (docs/protocol/http.md, section 1). */
import { encodeCbor } from "../../base/encoding/cbor.js";
import {
  PATH,
  decodeFrostSignRequest,
  encodeCommitmentAnswer,
  encodePartialAnswer,
  encodeShareAnswer,
} from "../core/api.js";
import { MAXIMUM_BATCH_BYTES, decodeFrostBatch, encodeBatchAnswer } from "../core/frost-batch.js";
import { MAXIMUM_MEMBER_MESSAGE, decodeFrostCommitRequest } from "../core/member-messages.js";
import { MAXIMUM_REPAIR_BYTES } from "../core/repair.js";
import type { MemberHost } from "./module.js";
import { type CalledRoute, expectMember } from "./network/caller.js";
import { type FrostTopics, answerBatch, commitTo } from "./signing/frost-signing.js";
import type { InstanceLease } from "./signing/instance-lease.js";
import type { PeerLeases } from "./signing/peer-leases.js";
import { contractsAt } from "../../ledger/contracts.js";
import { coSignStatement } from "./signing/proposals.js";
import { voteRoutes } from "./signing/vote-routes.js";
import type { Voting } from "./signing/voting.js";
import type { InOfficeParts } from "./office/office.js";
import type { RepairHelper } from "./office/repair-helper.js";
import type { OwnRepair } from "./office/repair.js";

export interface MemberRouteOptions {
  readonly instanceLease: InstanceLease;
  readonly peerLeases: PeerLeases;
  readonly repairs: RepairHelper;
  readonly ownRepair: OwnRepair;
  /** Folder with the approvals of this validator's operator. */
  readonly approvals: string;
  /** Votes on a running activation. */
  readonly activating: () => Voting | undefined;
}

export function memberRoutes(member: MemberHost, options: MemberRouteOptions): CalledRoute[] {
  const { context, signingStatus, limited, term } = member;
  const { instanceLease, peerLeases, repairs, ownRepair, approvals, activating } = options;
  const office = (): InOfficeParts => term().expectOffice();
  const topics = (): FrostTopics => term().office?.signing.topics ?? {};
  const newestRecovery = async (): Promise<bigint> =>
    (await contractsAt(context.addresses, member.source.endpoint.provider).recovery.standing()).number;
  return [
    {
      method: "POST",
      path: PATH.statement,
      handle: async (exchange) => {
        limited(exchange);
        return {
          body: encodePartialAnswer(
            await coSignStatement(context, signingStatus, approvals, exchange.body, newestRecovery),
          ),
        };
      },
    },
    ...voteRoutes({ office, activating }),
    {
      method: "POST",
      path: PATH.frostCommit,
      bodyBytes: MAXIMUM_MEMBER_MESSAGE,
      handle: async ({ body }, caller) => {
        const { signer } = signingStatus.inOffice();
        const request = decodeFrostCommitRequest(body);
        const { tlsKey } = expectMember(caller, signingStatus, request.seat);
        return { body: encodeCommitmentAnswer(await commitTo(signer, topics(), { ...request, tlsKey })) };
      },
    },
    {
      method: "POST",
      path: PATH.frostSign,
      handle: async ({ body }) => {
        const { signer } = signingStatus.inOffice();
        const { session, commitments } = decodeFrostSignRequest(body);
        return { body: encodeShareAnswer(await signer.share(session, commitments)) };
      },
    },
    {
      method: "POST",
      path: PATH.frostBatch,
      bodyBytes: MAXIMUM_BATCH_BYTES,
      handle: async ({ body }, caller) => {
        const { signer } = signingStatus.inOffice();
        const batch = decodeFrostBatch(body);
        const { tlsKey } = expectMember(caller, signingStatus, batch.seat);
        return { body: encodeBatchAnswer(await answerBatch(signer, topics(), { ...batch, tlsKey })) };
      },
    },
    {
      method: "POST",
      path: PATH.repairCommit,
      handle: async ({ body }, caller) => ({ body: await repairs.commit(body, caller) }),
    },
    {
      method: "POST",
      path: PATH.repairConfirm,
      handle({ body }) {
        ownRepair.confirm(body);
        return { body: encodeCbor(null) };
      },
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
      handle: async ({ body }, caller) => ({ body: await peerLeases.receive(body, caller) }),
    },
  ];
}
