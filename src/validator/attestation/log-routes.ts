/** HTTP routes for the log of attestation records (docs/protocol.md, section 9). Only leaves are public. */
import { expectToken } from "../../net/server-errors.js";
import { TokenBuckets } from "../../net/token-buckets.js";
import { PATH } from "../../protocol/api.js";
import { BATCH_BYTES } from "../../protocol/attestation-batches.js";
import { seatOf } from "../committee/committee.js";
import { type CalledRoute, expectMember, expectValidator } from "../network/caller.js";
import { indexParameter } from "../../net/parameters.js";
import type { SigningStatus } from "../signing-status.js";
import type { LogKeeper } from "./log-keeper.js";

/** Requests of each member to sign a batch: each is stored before it is signed. */
const BATCHES = { perSecond: 0.2, burst: 20 } as const;

export function attestationLogRoutes(keeper: LogKeeper, signingStatus: SigningStatus): CalledRoute[] {
  const batches = new TokenBuckets(BATCHES);
  return [
    {
      method: "GET",
      path: PATH.attestationPending,
      handle: async ({ query }, caller) => {
        expectValidator(caller);
        return { body: await keeper.pendingPage(indexParameter(query.get("from") ?? "0")) };
      },
    },
    {
      method: "POST",
      path: PATH.attestationBatch,
      bodyBytes: BATCH_BYTES,
      handle: async ({ body }, caller) => {
        const { account } = expectValidator(caller);
        expectMember(caller, signingStatus, seatOf(signingStatus.inOffice().committee.accounts, account) ?? 0);
        expectToken(batches.take(account), "for batches of attestation records");
        return { body: await keeper.sign(body) };
      },
    },
    {
      method: "GET",
      path: `${PATH.attestationLeaves}/:number`,
      handle: async ({ parameters }) => ({
        body: await keeper.leaves(indexParameter(parameters["number"])),
        maximumAge: 3_600,
      }),
    },
    {
      method: "GET",
      path: `${PATH.attestationBatch}/:number`,
      handle: async ({ parameters }, caller) => {
        expectValidator(caller);
        return { body: await keeper.content(indexParameter(parameters["number"])) };
      },
    },
  ];
}
