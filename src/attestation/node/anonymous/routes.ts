/**
 * HTTP routes for anonymous credentials (docs/protocol/http.md, section 1; docs/protocol/anonymous-credentials.md).
 */
import { hexToBytes } from "@noble/hashes/utils.js";

import { malformed } from "../../../base/encoding/refusal.js";
import { expectToken } from "../../../base/net/server-errors.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import { ATTESTATION_PATH } from "../../core/paths.js";
import { DEALINGS_BYTES } from "../../core/anonymous/messages.js";
import { type CalledRoute, type SigningStatus, expectValidator, seatOf } from "../../../committee/node/published.js";
import { indexParameter } from "../../../base/net/parameters.js";
import type { CredentialIssuer } from "./issuing.js";
import type { KeyKeeper } from "./key-keeper.js";

/** Rate limit for each member's proposals. An honest member proposes again once for each dishonest dealer. */
const PROPOSALS = { perSecond: 1 / 30, burst: 12 } as const;

export function credentialRoutes(keeper: KeyKeeper, issuer: CredentialIssuer, status: SigningStatus): CalledRoute[] {
  const proposals = new TokenBuckets(PROPOSALS);
  return [
    {
      method: "GET",
      path: ATTESTATION_PATH.credentialPeriod,
      handle: ({ query }) => ({ body: issuer.offer(indexParameter(query.get("time") ?? undefined)) }),
    },
    {
      method: "POST",
      path: ATTESTATION_PATH.credential,
      handle: async ({ body, peer }) => ({ body: await issuer.issue(body, peer.channelBinding) }),
    },
    {
      method: "GET",
      path: ATTESTATION_PATH.credentialContribution,
      handle({ query }) {
        status.inOffice();
        const parameter = (name: string): number => indexParameter(query.get(name) ?? undefined);
        return { body: keeper.contribution(parameter("epoch"), parameter("number")) };
      },
    },
    {
      method: "POST",
      path: ATTESTATION_PATH.credentialKey,
      bodyBytes: DEALINGS_BYTES,
      async handle({ body }, caller) {
        const seat = seatOf(status.inOffice().committee.accounts, expectValidator(caller).account) as number;
        expectToken(proposals.take(String(seat)), "for proposals of a key for credentials");
        return { body: await keeper.judge(seat, body) };
      },
    },
    {
      method: "GET",
      path: `${ATTESTATION_PATH.credentialDealings}/:hash`,
      async handle({ parameters: { hash = "" } }) {
        status.inOffice();
        if (!/^[0-9a-f]{64}$/.test(hash)) throw malformed("path.hash", "must be 64 lower-case hexadecimal digits");
        return { body: await keeper.dealings(hexToBytes(hash)) };
      },
    },
  ];
}
