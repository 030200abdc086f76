/** The routes on which a validator appraises evidence (docs/protocol/attestation.md). */
import { encodeCbor } from "../../base/encoding/cbor.js";
import { countForAddress } from "../../base/net/request-rate.js";
import { REVISION } from "../evidence/revision.js";
import { fromHex0x } from "../../base/encoding/hex.js";
import { MAXIMUM_ACTIVATION_REQUEST } from "../evidence/tpm/activation.js";
import { MAXIMUM_ATTESTATION_LENGTH } from "../core/attestation-request.js";
import { TokenBuckets } from "../../base/net/token-buckets.js";
import { encodePartialAnswer } from "../../committee/core/api.js";
import { ATTESTATION_PATH } from "../core/paths.js";
import { refused } from "../../base/statements/errors.js";
import type { IssuingOptions } from "../../ca/node/published.js";
import type { CalledRoute } from "../../committee/node/published.js";
import { ACTIVATION_QUOTA, tpmActivation } from "./activating.js";
import { ATTESTATION_QUOTA, type AttestingOptions, coSignAttestation } from "./attesting.js";
import type { PendingRecords } from "./pending-records.js";
import { LastClaims, trialRoute } from "./policy-trials.js";
import { type VerdictChecks, verdictCheckRoute } from "./verdict-checks.js";
import { AttestationLogState } from "../ledger/attestation-log-state.js";

export interface VerdictRouteOptions extends Pick<AttestingOptions, "proofs"> {
  readonly issuing: IssuingOptions;
  readonly verdictChecks: VerdictChecks;
  /** Undefined if the mesh has no log of attestation records. */
  readonly pending: PendingRecords | undefined;
}

export function verdictRoutes({ issuing, ...options }: VerdictRouteOptions): CalledRoute[] {
  const { signingStatus } = issuing;
  const lastClaims = new LastClaims();
  const attesting = { ...issuing, ...options, quota: new TokenBuckets(ATTESTATION_QUOTA), lastClaims };
  const activations = new TokenBuckets(ACTIVATION_QUOTA);
  const activate = tpmActivation(issuing);
  return [
    {
      method: "POST",
      path: ATTESTATION_PATH.verdict,
      bodyBytes: MAXIMUM_ATTESTATION_LENGTH,
      handle: async ({ body, peer }) => ({
        body: encodePartialAnswer(await coSignAttestation(attesting, body, peer.channelBinding)),
      }),
    },
    verdictCheckRoute(issuing),
    trialRoute(issuing, lastClaims),
    { method: "GET", path: ATTESTATION_PATH.revision, handle: () => ({ body: encodeCbor(REVISION) }) },
    {
      method: "GET",
      path: `${ATTESTATION_PATH.appraisalPolicy}/:digest`,
      handle({ parameters: { digest = "" } }) {
        const found = signingStatus.projection.stateOf(AttestationLogState).policyWith(`0x${digest.toLowerCase()}`);
        if (found !== undefined) return { body: fromHex0x(found.policy), maximumAge: 60 };
        const advice = "Request a certificate: the answer names the current policy.";
        throw refused("unknown-policy", "no fleet has this appraisal policy now", advice);
      },
    },
    {
      method: "POST",
      path: ATTESTATION_PATH.tpmActivation,
      bodyBytes: MAXIMUM_ACTIVATION_REQUEST,
      handle: (exchange) => {
        countForAddress(activations, exchange, "to activate a TPM's key");
        return { body: activate(exchange.body) };
      },
    },
  ];
}
