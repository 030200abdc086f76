/** Explains why the revocation list names a device, and what ends that, for `device show` and `doctor`. */
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { ENDORSEMENT_AUTHORITY } from "../../attestation/evidence/evidence.js";
import { unlessRefused } from "../../attestation/evidence/vendor-certificate.js";
import { verdictInWords } from "../../attestation/evidence/words.js";
import { answerFrom } from "../../base/net/unverified.js";
import { readIfPresent } from "../../base/runtime/atomic-file.js";
import { COSE_ALG } from "../../base/statements/cose.js";
import { MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE, agreedByMoreThan, quorumOf } from "../../base/statements/quorum.js";
import { visibleText } from "../../base/statements/text.js";
import { when } from "../../base/statements/time.js";
import {
  ATTESTATION_REASON,
  type AttestationRecord,
  decodeAttestationRecord,
} from "../../ca/core/attestation-record.js";
import { type Listing, listingIn } from "../../ca/core/listing-news.js";
import { lastFleetPolicy } from "../../device/attestation/boots.js";
import { proofPath } from "../../device/revocation/revocation-data.js";
import { nowSeconds } from "../shared/trust.js";
import { WAIT_MILLISECONDS } from "./standing.js";

export type ListingReason = {
  readonly cause: "revoked" | "registrar" | "attestation-failed" | "deadline-missed" | "awaits-release" | "unknown";
  /** Follows the words "device N". */
  readonly reason: string;
  readonly remedy: string;
};

const ATTEST_AGAIN =
  "`swarmkeep device run` or `swarmkeep device renew --watch` attests again, and the next batch of records ends the hold; the registrar cannot release it.";

/**
 * Combines the validators' word with the device's last attestation record.
 * @param path the device's folder
 * @param endpoints of the validators to ask; they are not authenticated, since this is only for diagnosis
 */
export async function listingReason(path: string, index: number, endpoints: readonly string[]): Promise<ListingReason> {
  const [listing, record] = await Promise.all([askListing(index, endpoints), fleetRecord(path)]);
  const release = `\`swarmkeep revoke --release --device index:${index}\``;
  if (listing === "revoked")
    return {
      cause: listing,
      reason: "is revoked",
      remedy: "A revocation is final: the device has to be registered anew.",
    };
  if (listing === "registrar")
    return { cause: listing, reason: "is held by its registrar", remedy: `Ask the registrar to run ${release}.` };
  if (record !== undefined && record.reason !== ATTESTATION_REASON.accepted) {
    return {
      cause: "attestation-failed",
      reason: `is held since it failed its attestation of ${when(record.issued)}: ${visibleText(verdictInWords(record))}`,
      remedy: lacksOption(record)
        ? "Stop the agent, and run `swarmkeep device renew --watch` with the options for evidence that `swarmkeep device renew` names."
        : `Boot the approved software, or have the registrar add the new one to the policy. Then ${ATTEST_AGAIN}`,
    };
  }
  if (record === undefined ? listing !== undefined : record.expires <= nowSeconds()) {
    const last = record
      ? `its last record ended at ${when(record.expires)}`
      : "it has no record under its fleet's policy";
    return {
      cause: "deadline-missed",
      reason: `is held since it missed its deadline to attest: ${last}`,
      remedy: ATTEST_AGAIN,
    };
  }
  if (record !== undefined && listing !== undefined) {
    return {
      cause: "awaits-release",
      reason: `is held until the ledger has its passing attestation of ${when(record.issued)}`,
      remedy:
        "Wait for the next batch of records, and keep `swarmkeep device run` or `swarmkeep device renew --watch` running.",
    };
  }
  return {
    cause: "unknown",
    reason: "is revoked or held",
    remedy: `Ask its registrar, who ends a hold with ${release}. A revocation is final: the device has to be registered anew.`,
  };
}

/** Returns whether the evidence has failed for its kind or a missing endorsement, and not for the machine's software. */
function lacksOption({ reason, detail }: AttestationRecord): boolean {
  return (
    reason === ATTESTATION_REASON.kind || (reason === ATTESTATION_REASON.missing && detail === ENDORSEMENT_AUTHORITY)
  );
}

/** Returns the majority's reason, if more than f validators give it: a false `revoked` would have a good device replaced. */
async function askListing(index: number, endpoints: readonly string[]): Promise<Listing | undefined> {
  const request = { path: proofPath(index, COSE_ALG.bls), signal: AbortSignal.timeout(WAIT_MILLISECONDS) };
  const answers = await Promise.allSettled(endpoints.map((endpoint) => answerFrom(endpoint, request)));
  const said = answers.flatMap((answer) => (answer.status === "fulfilled" && listingIn(answer.value.headers)) || []);
  const f = endpoints.length < MINIMUM_COMMITTEE ? 0 : quorumOf(Math.min(endpoints.length, MAXIMUM_COMMITTEE)).f;
  return agreedByMoreThan(Math.max(f, said.length >> 1), said)[0];
}

/** Returns the stored record, unless it is damaged or known to be under a policy of the device's own choice. */
async function fleetRecord(path: string): Promise<AttestationRecord | undefined> {
  const stored = await readIfPresent(join(path, "attestation.cbor"));
  const record = stored && unlessRefused(() => decodeAttestationRecord(stored));
  const policy = await lastFleetPolicy(path);
  return record && (policy === undefined || policy === bytesToHex(record.policy)) ? record : undefined;
}
