/** Revokes the device itself: the swarm signs the device's request, and validators submit it to the ledger. */
import { signDeviceRevocation } from "../../core/revocation-request.js";
import { encodeRevokeRequest, encodeSignedRevocation } from "../../core/messages.js";
import { CA_PATH } from "../../core/paths.js";
import { revocationDigest, revocationEntries } from "../../core/revocation.js";
import { RemoteError } from "../../../base/net/error-body.js";
import { seconds } from "../../../base/runtime/clock.js";
import type { RevocationReason } from "../../../base/statements/cose.js";
import type { DeviceIdentity } from "./identity.js";
import type { IssuanceContext } from "./issuance.js";
import type { Mesh } from "./mesh.js";
import { askInRounds } from "./rounds.js";
import { signByBls } from "./swarm-signing.js";

/** Validity of the swarm's signature: half of the maximum that validators accept, to allow for clock differences. */
const LIFETIME_SECONDS = 1_800;
/** A validator answers when the transaction is mined. */
const SUBMISSION_MILLISECONDS = 60_000;
/** Code of a validator's answer if the device is already revoked, for example by another validator's transaction. */
const ALREADY = "already-revoked";

export interface SelfRevocation {
  /** The certified key, or the manifest key if there is no certificate. */
  readonly signer: DeviceIdentity;
  readonly certificate: Uint8Array | undefined;
  readonly reason: RevocationReason;
  readonly attempts: number;
  readonly signal: AbortSignal | undefined;
}

/**
 * Revokes the device. When it returns, f + 1 validators, of which at least one is honest, have accepted the signed
 * statement for the ledger.
 * @throws SwarmkeepError of kind `refused` with the validators' reason, or `too-few-validators`; the signal's reason
 */
export async function revokeSelf(context: IssuanceContext, request: SelfRevocation): Promise<void> {
  const { store, mesh, checks, clock } = context;
  const { signer, certificate, reason, attempts, signal } = request;
  const { index, enrolment } = store.provisioning;
  const entries = revocationEntries([index]);
  // Computed once, since every member must sign the same statement.
  const expiry = seconds(clock) + LIFETIME_SECONDS;
  const subject = certificate ?? enrolment;

  const once = async (): Promise<void> => {
    const { externalAad, revocations } = mesh.trust;
    const message = revocationDigest(revocations, entries, reason, expiry);
    const body = async (channelBinding: Uint8Array): Promise<Uint8Array> => {
      const fields = { index, reason, expiry, channelBinding, subject };
      return encodeRevokeRequest({ by: "device", request: await signDeviceRevocation(fields, signer, externalAad) });
    };
    const signature = await signByBls(
      mesh,
      CA_PATH.revoke,
      { signed: { message, digest: message }, body, as: "itself", signal },
      checks,
    );
    const statement = encodeSignedRevocation({ ...entries, reason, expiry, signature });
    await submit(mesh, statement, signal);
  };

  await askInRounds(context, { attempts, signal }, once);
}

/**
 * Sends the statement to f + 1 validators. Only the first transaction is needed; the others find the device revoked.
 */
async function submit(mesh: Mesh, statement: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
  await mesh.ask(
    mesh.quorum.f + 1,
    async (member, stop) => {
      const request = { method: "POST", path: CA_PATH.revocations, body: statement, signal: stop } as const;
      try {
        await mesh.request(member, { ...request, timeoutMilliseconds: SUBMISSION_MILLISECONDS });
      } catch (error) {
        if (!(error instanceof RemoteError && error.code === ALREADY)) throw error;
      }
    },
    { signal },
  );
}
