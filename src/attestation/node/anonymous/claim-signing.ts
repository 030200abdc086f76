/**
 * Signs salted commitments to the measurements of a positive attestation record
 * (docs/protocol/anonymous-credentials.md, section 5). The request needs no signature: it yields only statements
 * that are true, about measurements that its sender knows.
 */
import { measurementsDigest } from "../../evidence/appraisal.js";
import { countForAddress } from "../../../base/net/request-rate.js";
import { commitmentsPayload, commitmentsToSign } from "../../core/anonymous/claim-disclosure.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import { encodePartialAnswer } from "../../../committee/core/api.js";
import { ATTESTATION_PATH } from "../../core/paths.js";
import { decodeClaimRequest, openingsOf } from "../../core/anonymous/claim-request.js";
import { refused } from "../../../base/statements/errors.js";
import type { CalledRoute } from "../../../committee/node/published.js";
import { type RecordOptions, positiveRecord } from "./positive-record.js";

/** A request is charged to its device's quota or, when that is exhausted, to the quota of its source address. */
const DEVICE_QUOTA = { perSecond: 1 / 30, burst: 4 } as const;
const QUOTA = { perSecond: 2, burst: 64 } as const;

/**
 * Checks the request's measurements against its attestation record, and partially signs the commitments to them.
 * @throws SwarmkeepError `other-measurements`, and those of `positiveRecord`
 */
function signCommitments(options: RecordOptions, body: Uint8Array): { index: number; body: Uint8Array } {
  const { signer } = options.signingStatus.inOffice();
  const request = decodeClaimRequest(body);
  const record = positiveRecord(options, request.record);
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
  const partial = signer.partial(commitmentsToSign(options.context.separators.anchor, payload));
  return { index: record.index, body: encodePartialAnswer(partial) };
}

export function claimRoute(options: RecordOptions): CalledRoute {
  const [addresses, devices] = [new TokenBuckets(QUOTA), new TokenBuckets(DEVICE_QUOTA)];
  return {
    method: "POST",
    path: ATTESTATION_PATH.credentialClaims,
    handle(exchange) {
      const takeBack = countForAddress(addresses, exchange, "for commitments to measurements");
      const { index, body } = signCommitments(options, exchange.body);
      if (devices.take(String(index)) === 0) takeBack();
      return { body };
    },
  };
}
