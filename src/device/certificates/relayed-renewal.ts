/**
 * Renews through one member, the coordinator, which collects the signatures for the device
 * (docs/protocol/certificates.md, section 3.3). The device trusts nothing that a coordinator says: it verifies the
 * signatures, and it takes a refusal only as a reason to ask each member directly.
 */
import { combineVerified } from "../../base/crypto/threshold-bls.js";
import { RemoteError } from "../../base/net/error-body.js";
import { uplink } from "../../base/net/link-speed.js";
import { COSE_ALG } from "../../base/statements/cose.js";
import type { CommitteeMember } from "../../ca/core/committee-list.js";
import { CA_PATH } from "../../ca/core/paths.js";
import {
  type DeviceSettings,
  type RenewalAnswer,
  decodeRenewalAnswer,
  relayBinding,
} from "../../ca/core/relayed-renewal.js";
import { GatherError } from "../../committee/core/gather.js";
import { lied } from "../mesh/member-answers.js";
import type { Mesh } from "../mesh/mesh.js";
import { isOverloaded } from "../mesh/refusals.js";
import {
  type IssuanceSigning,
  type IssuedSignatures,
  type SigningChecks,
  sharedBlsKey,
} from "../mesh/swarm-signing.js";

/** Time after which the next coordinator is asked as well. A coordinator needs up to 2 s to replace a silent signer. */
const PATIENCE_MILLISECONDS = 2_500;
/** Time limit for all coordinators together, which is longer on a slow link. */
const TIMEOUT_MILLISECONDS = 8_000;

/** A coordinator, and the epoch that it has reported. */
export interface Coordinated extends Pick<RenewalAnswer, "epoch"> {
  readonly coordinator: CommitteeMember;
}

/**
 * Asks up to f + 1 members, one after the other, to coordinate a renewal. All are asked for the same certificate, so a
 * change of the coordinator uses no further serial.
 * @returns the verified signatures, or undefined if the device has to use the direct route
 * @throws GatherError if more than f members are overloaded, since the direct route would add to their load; the
 * signal's reason
 */
export async function renewThroughOneMember(
  mesh: Mesh,
  signing: IssuanceSigning,
  settings: DeviceSettings,
  checks: SigningChecks,
): Promise<(IssuedSignatures & Coordinated) | undefined> {
  const { f } = mesh.quorum;
  const timeout = uplink.timeout(TIMEOUT_MILLISECONDS);
  async function ask(member: CommitteeMember, signal: AbortSignal) {
    const body = () => signing.body(relayBinding(member.tlsPin, settings));
    const reply = await mesh.request(member, { method: "POST", path: CA_PATH.renew, body, signal }, signing.as);
    const answer = decodeRenewalAnswer(reply.body);
    const signatures = verifiedSignatures(mesh, signing, answer, checks);
    if (signatures === "invalid") throw lied(member, "a signature that does not verify");
    // The next coordinator would probably use the same dishonest signer. The direct route identifies and excludes it.
    return signatures === "invalid-partial" ? undefined : { ...signatures, epoch: answer.epoch, coordinator: member };
  }
  try {
    const { parts } = await mesh.ask(1, ask, {
      most: f + 1,
      gathering: { spare: 0, patienceMilliseconds: PATIENCE_MILLISECONDS, isFinal: isRefusal },
      isIssuance: true,
      signal: signing.signal === undefined ? timeout : AbortSignal.any([signing.signal, timeout]),
    });
    return parts[0]?.part;
  } catch (error) {
    signing.signal?.throwIfAborted();
    if (timeout.aborted) return undefined;
    if (!(error instanceof GatherError) || error.failures.filter((one) => isOverloaded(one.error)).length > f)
      throw error;
    return undefined;
  }
}

/** Returns whether a coordinator has refused the request itself, so that the next one would refuse it too. */
function isRefusal(error: unknown): boolean {
  return error instanceof RemoteError && error.kind === "refused";
}

/**
 * Returns the signatures of all requested forms. `invalid` is the coordinator's fault. `invalid-partial` can be the
 * fault of any signer, because a coordinator does not verify partial BLS signatures.
 */
function verifiedSignatures(
  mesh: Mesh,
  { compact, x509 }: IssuanceSigning,
  { partials, signatures }: RenewalAnswer,
  checks: SigningChecks,
): IssuedSignatures | "invalid" | "invalid-partial" {
  const ifValid = (message: Uint8Array, signature: Uint8Array | undefined): Uint8Array | undefined =>
    signature && checks.device.verifyEd25519(mesh.trust.keys.ed25519, message, signature) ? signature : undefined;
  const ofCompact =
    compact.algorithm === COSE_ALG.bls
      ? combineVerified(checks.bls, sharedBlsKey(mesh), compact.message, partials)
      : ifValid(compact.message, signatures[0]);
  if (ofCompact === undefined) return partials.length === mesh.quorum.t ? "invalid-partial" : "invalid";
  const ofX509 = x509 && ifValid(x509.message, signatures.at(-1));
  if (x509 !== undefined && ofX509 === undefined) return "invalid";
  return { compact: ofCompact, x509: ofX509 };
}
