/** Revokes the device itself: the swarm signs the device's request, and validators submit it to the ledger. */
import { type DeviceRevocation, signDeviceRevocation } from "../../ca/core/revocation-request.js";
import { encodeRevokeRequest, encodeSignedRevocation } from "../../ca/core/messages.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { revocationDigest, revocationEntries } from "../../ca/core/revocation.js";
import { RemoteError } from "../../base/net/error-body.js";
import { seconds } from "../../base/runtime/clock.js";
import type { RevocationReason } from "../../base/statements/cose.js";
import type { DeviceIdentity } from "../../ca/client/provisioning/identity.js";
import type { IssuanceContext } from "../certificates/issuance.js";
import type { Mesh, Asking } from "../mesh/mesh.js";
import { askInRounds } from "../mesh/rounds.js";
import { signByBls } from "../mesh/swarm-signing.js";
import { SwarmkeepError } from "../../base/statements/errors.js";

/** Validity of the swarm's signature: half of the maximum that validators accept, to allow for clock differences. */
const LIFETIME_SECONDS = 1_800;
/** A validator answers when the transaction is mined. */
const SUBMISSION_MILLISECONDS = 60_000;
/** Code of a validator's answer if the device is already revoked, for example by another validator's transaction. */
const ALREADY = "already-revoked";
/** Codes with which validators refuse the client certificate of a device that is on the revocation list. */
const LISTED: ReadonlySet<string> = new Set(["revoked", "on-hold"]);

export interface SelfRevocation {
  /** The device's certificate with its key, if it has one. */
  readonly certified: { readonly certificate: Uint8Array; readonly key: DeviceIdentity } | undefined;
  /** Signs if there is no certificate, or if the certificate is beyond the fleet's grace period. */
  readonly manifestKey: DeviceIdentity;
  readonly reason: RevocationReason;
  readonly attempts: number;
  readonly signal: AbortSignal | undefined;
}

/**
 * Revokes the device. When it returns, f + 1 validators, of which at least one is honest, have accepted the signed
 * statement for the ledger. It also succeeds for a revoked device, so it can be repeated if an answer was lost.
 * @throws SwarmkeepError of kind `refused` with the validators' reason, or `too-few-validators`; the signal's reason
 */
export async function revokeSelf(context: IssuanceContext, request: SelfRevocation): Promise<void> {
  const { certified, manifestKey } = request;
  const { enrolment, firstBoot } = context.store.provisioning;
  if (certified !== undefined) {
    try {
      return await revokeWith(context, request, certified.key, certified.certificate);
    } catch (error) {
      // The key that a device makes at its first boot is in no manifest.
      if (!(error instanceof SwarmkeepError && error.code === "grace-over") || firstBoot === true) throw error;
    }
  }
  await revokeWith(context, request, manifestKey, enrolment);
}

async function revokeWith(
  context: IssuanceContext,
  { reason, attempts, signal }: SelfRevocation,
  signer: DeviceIdentity,
  subject: DeviceRevocation["subject"],
): Promise<void> {
  const { store, mesh, checks, clock } = context;
  const { index } = store.provisioning;
  const entries = revocationEntries([index]);
  // Computed once, since every member must sign the same statement.
  const expiry = seconds(clock) + LIFETIME_SECONDS;

  const once = async (as: Asking): Promise<void> => {
    const { externalAad, revocations } = mesh.trust;
    const message = revocationDigest(revocations, entries, reason, expiry);
    const body = async (channelBinding: Uint8Array): Promise<Uint8Array> => {
      const fields = { index, reason, expiry, channelBinding, subject };
      return encodeRevokeRequest({ by: "device", request: await signDeviceRevocation(fields, signer, externalAad) });
    };
    const signature = await signByBls(
      mesh,
      CA_PATH.revoke,
      { signed: { message, digest: message }, body, as, signal },
      checks,
    );
    const statement = encodeSignedRevocation({ ...entries, reason, expiry, signature });
    await submit(mesh, statement, signal);
  };

  const ask = (as: Asking): Promise<void> => askInRounds(context, { attempts, signal }, () => once(as));
  try {
    await ask("itself");
  } catch (error) {
    if (!(error instanceof SwarmkeepError && LISTED.has(error.code))) throw error;
    // The device may only be held, so the refusal does not confirm a revocation. The signed request needs no client
    // certificate.
    await ask("anyone");
  }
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
