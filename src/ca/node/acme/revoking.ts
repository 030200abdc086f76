/** Has the committee revoke the device of a server's certificate, for ACME clients of this validator. */
import { type PartialAnswer, decodePartialAnswer } from "../../../committee/core/api.js";
import { encodeRevokeRequest, encodeSignedRevocation } from "../../core/messages.js";
import { CA_PATH } from "../../core/paths.js";
import { revocationDigest, revocationEntries } from "../../core/revocation.js";
import type { Bls } from "../../../base/crypto/bls.js";
import { assembleSignature } from "../../../base/crypto/threshold-bls.js";
import type { InOfficeParts } from "../../../committee/node/published.js";
import { type RevokingOptions, coSignRevocation, submitRevocation, trustOf } from "../revocation/revoking.js";
import { expectServerRevocation } from "./server-revocation.js";

/** Time for the members to sign, and for the transaction. */
const EXPIRY_SECONDS = 600;

/**
 * @param request the client's signed request, as sent
 * @throws the errors of `expectServerRevocation` and `submitRevocation`; CryptoError without t parts
 */
export async function revokeServer(
  options: RevokingOptions & { readonly bls: Bls },
  { signing, peers }: InOfficeParts,
  request: Uint8Array,
  signal: AbortSignal,
): Promise<void> {
  const { bls, checks, context, nowSeconds } = options;
  const { index, reason } = expectServerRevocation(request, trustOf(options), checks.device);
  const expiry = nowSeconds() + EXPIRY_SECONDS;
  const body = encodeRevokeRequest({ by: "server", request, expiry });
  const ask = async (seat: number): Promise<PartialAnswer> =>
    decodePartialAnswer(await peers.post(seat, CA_PATH.revoke, body, signal));
  const answers = await Promise.allSettled(peers.seats.map(ask));
  const others = answers.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  const partials = [coSignRevocation(options, body, new Uint8Array()), ...others].map(({ seat, partial }) => ({
    seat,
    signature: partial,
  }));
  const entries = revocationEntries([index]);
  const digest = revocationDigest(context.separators.revocations, entries, reason, expiry);
  const { signature } = assembleSignature(bls, signing.committee.blsKey, digest, partials);
  await submitRevocation(options, encodeSignedRevocation({ ...entries, reason, expiry, signature }));
}
