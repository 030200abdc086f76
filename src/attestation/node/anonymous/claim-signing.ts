/**
 * Signs salted commitments to the measurements of a positive attestation record (docs/protocol.md, section 26.5). The request
 * needs no signature: it yields only statements that are true, about measurements that its sender knows.
 */
import { measurementsDigest } from "../../evidence/appraisal.js";
import { commitmentsPayload, commitmentsToSign } from "../../core/anonymous/claim-disclosure.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { addressKey } from "../../../base/net/addresses.js";
import { expectToken } from "../../../base/net/server-errors.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import { encodePartialAnswer } from "../../../committee/core/api.js";
import { ATTESTATION_PATH } from "../../core/paths.js";
import { decodeClaimRequest, openingsOf } from "../../core/anonymous/claim-request.js";
import { refused } from "../../../base/statements/errors.js";
import type { CalledRoute } from "../../../committee/node/published.js";
import { type RecordOptions, positiveRecord } from "./positive-record.js";

const QUOTA = { perSecond: 2, burst: 64 } as const;

/** @throws SwarmkeepError `other-measurements`, `generation-old`, and those of `positiveRecord` */
function signCommitments(options: RecordOptions, body: Uint8Array): Uint8Array {
  const { committee, signer } = options.signingStatus.inOffice();
  const request = decodeClaimRequest(body);
  const record = positiveRecord(options, request.record);
  // Otherwise a record by replaced keys would outlast their handover.
  if (record.generation !== committee.generation) {
    const advice = "Run `swarmkeep attest` again.";
    throw new Refusal("generation-old", "the record is signed by group keys that were replaced", { advice });
  }
  const measurements = new Map(request.measurements.map(({ name, value }) => [name, value]));
  if (!equalBytes(measurementsDigest({ measurements }), record.measurements)) {
    throw refused(
      "other-measurements",
      `the measurements are not those in the record of device ${record.index}`,
      "Run `swarmkeep attest` again: the machine has changed since.",
      { index: record.index },
    );
  }
  const payload = commitmentsPayload(record, openingsOf(request));
  return encodePartialAnswer(signer.partial(commitmentsToSign(options.context.separators.anchor, payload)));
}

export function claimRoute(options: RecordOptions): CalledRoute {
  const addresses = new TokenBuckets(QUOTA);
  return {
    method: "POST",
    path: ATTESTATION_PATH.credentialClaims,
    handle({ body, peer }) {
      expectToken(addresses.take(addressKey(peer.address)), "for commitments to measurements from this address");
      return { body: signCommitments(options, body) };
    },
  };
}
