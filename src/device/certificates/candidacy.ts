/**
 * Registers a gateway as a candidate for the committee: the swarm signs the admission of an account chosen by the
 * gateway.
 */
import { signCandidacy } from "../../ca/core/candidacy.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { seconds } from "../../base/runtime/clock.js";
import { domainSeparator, statementDigest } from "../../base/statements/eip712.js";
import type { DeviceIdentity } from "../../ca/client/provisioning/identity.js";
import type { IssuanceContext } from "./issuance.js";
import { askInRounds } from "../mesh/rounds.js";
import { signByBls } from "../mesh/swarm-signing.js";

/** Validity of the swarm's signature: half of the maximum that validators accept, to allow for clock differences. */
const LIFETIME_SECONDS = 1_800;

export interface CandidacyRequest {
  /** Ledger account, 20 bytes. */
  readonly account: Uint8Array;
  /** The certified key. */
  readonly signer: DeviceIdentity;
  readonly certificate: Uint8Array;
  readonly attempts: number;
  readonly signal: AbortSignal | undefined;
}

/** Arguments of `ValidatorRegistry.admitDevice`, which the account calls. */
export interface SignedAdmission {
  readonly index: number;
  /** Seconds since 1970. */
  readonly expiry: number;
  /** Swarm signature over `DeviceAdmission`, 96 bytes. */
  readonly signature: Uint8Array;
}

/**
 * Asks the committee to sign an account's admission as a validator candidate.
 * @throws SwarmkeepError of kind `refused` with the validators' reason, or `too-few-validators`; the signal's reason
 */
export async function obtainAdmission(context: IssuanceContext, request: CandidacyRequest): Promise<SignedAdmission> {
  const { store, mesh, checks, clock } = context;
  const { account, signer, certificate, attempts, signal } = request;
  const { index } = store.provisioning;
  // Computed once, since every member must sign the same statement.
  const expiry = seconds(clock) + LIFETIME_SECONDS;
  const signature = await askInRounds(context, { attempts, signal }, () => {
    const { externalAad, chainId, meshId, registry } = mesh.trust;
    const separator = domainSeparator({ chainId, meshId, verifyingContract: registry });
    const message = statementDigest(separator, "DeviceAdmission", { account, index, expiry });
    const body = (channelBinding: Uint8Array): Promise<Uint8Array> =>
      signCandidacy({ account, expiry, channelBinding, certificate }, signer, externalAad);
    return signByBls(mesh, CA_PATH.candidacy, { signed: { message, digest: message }, body, signal }, checks);
  });
  return { index, expiry, signature };
}
