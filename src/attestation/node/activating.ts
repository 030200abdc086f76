/**
 * Activates attestation keys of TPMs (docs/protocol/attestation.md, section 5): this member challenges the TPM by
 * itself, and signs once the machine has decrypted its secret. Nothing is stored between the two requests.
 */
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";

import {
  activationPayload,
  activationToSign,
  checkActivationRequest,
  decodeActivationRequest,
  encodeCredential,
} from "../evidence/tpm/activation.js";
import { encodePartialAnswer } from "../../committee/core/api.js";
import { refused } from "../../base/statements/errors.js";
import type { IssuingOptions } from "../../ca/node/published.js";

/** Rate limit per source address. Each TPM needs two requests. */
export const ACTIVATION_QUOTA = { perSecond: 2, burst: 64 } as const;

export type ActivatingOptions = Pick<IssuingOptions, "context" | "signingStatus" | "nowSeconds">;

/** Returns the handler of requests, which returns a challenge, or this member's part of the swarm's signature. */
export function tpmActivation(options: ActivatingOptions): (body: Uint8Array) => Uint8Array {
  const { context, signingStatus, nowSeconds } = options;
  // Challenge secrets are derived from the request with this key, so a restart invalidates open challenges.
  const key = randomBytes(32);
  return (body) => {
    const { signer, committee } = signingStatus.inOffice();
    const request = decodeActivationRequest(body);
    const { activation, challenge } = checkActivationRequest(request, committee.generation, nowSeconds());
    const payload = activationPayload(activation);
    const secret = createHmac("sha256", key).update(payload).digest();
    if (request.secret === null) return encodeCredential(challenge(secret));
    if (timingSafeEqual(request.secret, secret)) {
      return encodePartialAnswer(signer.partial(activationToSign(context.separators.anchor, payload)));
    }
    throw refused(
      "activation-failed",
      "the secret does not match this member's challenge",
      "Request a new challenge, and decrypt it with the TPM that holds both the endorsement key and the attestation key.",
    );
  };
}
