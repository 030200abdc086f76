/** A device's anonymous credentials (experimental; docs/options/anonymous-credentials.md): obtains, stores and presents them. */
import { randomBytes } from "node:crypto";

import { WorkQueue } from "../../base/runtime/work-queue.js";
import {
  type AnonymousClaim,
  type AnonymousSession,
  type ContractSession,
  type HeldCredential,
  claimIn,
  presentToContract,
  presentToVerifier,
} from "../../attestation/core/anonymous/anonymous-presentation.js";
import { ATTESTATION_REASON, decodeAttestationRecord } from "../../ca/core/attestation-record.js";
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { MAXIMUM_PERIOD_LENGTH, leadOf, timesOf } from "../../attestation/core/anonymous/credential-period.js";
import { bytes, list, tuple } from "../../base/encoding/reader.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { CREDENTIAL_LENGTH } from "../../attestation/core/anonymous/credential.js";
import { seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { when } from "../../base/statements/time.js";
import { expectSatisfied } from "./attestation.js";
import { requestCredential, requestPeriod } from "./credential-request.js";
import type { IssuanceContext } from "../certificates/issuance.js";
import type { DeviceKeystore } from "../../ca/client/provisioning/keystore.js";
import { askInRounds } from "../mesh/rounds.js";

export interface ObtainOptions {
  /**
   * Whether to request the credential for the next period. Members allow this in the last quarter of the current
   * period.
   */
  readonly next?: boolean;
  /** How often the members are asked before giving up, if too few answer validly. Defaults to 5. */
  readonly attempts?: number;
  readonly signal?: AbortSignal;
}

/** Events of `keepFresh`. */
export type CredentialEvent =
  | { readonly event: "obtained"; readonly claim: AnonymousClaim }
  | { readonly event: "failed"; readonly error: unknown; readonly nextTry: number };

export interface AnonymousCredentials {
  /** Returns what presentations reveal, for each credential that has not expired. */
  held(): Promise<readonly AnonymousClaim[]>;
  /**
   * Obtains and stores a credential for the policy of the device's attestation record, unless it has one under the newest key.
   * If the record ends too early, is negative or is from before a re-key, the machine attests again.
   */
  obtain(options?: ObtainOptions): Promise<AnonymousClaim>;
  /** Obtains each period's credential at a random time before it starts, until `signal` is aborted. */
  keepFresh(signal: AbortSignal, onEvent?: (event: CredentialEvent) => void): Promise<void>;
  /**
   * Returns a presentation for `verifyAnonymousPresentation`. It is created offline, so members do not learn when the
   * credential is used.
   */
  present(session: AnonymousSession): Promise<Uint8Array>;
  /** Returns a presentation for a contract on the mesh's chain. */
  presentToContract(session: Omit<ContractSession, "chainId">): Promise<Uint8Array>;
}

export interface AnonymousOptions extends IssuanceContext {
  readonly keystore: DeviceKeystore;
  /** Attests under the stored policy or the fleet's policy, and stores the record. */
  readonly attest: (signal: AbortSignal | undefined) => Promise<unknown>;
}

const DEFAULT_ATTEMPTS = 5;
/** Longest pause of `keepFresh`: after an error, and since a device's clock may be set or stop while it sleeps. */
const PAUSE_SECONDS = 30;
const MAXIMUM_HELD = 4;
const readHeld = list(
  tuple<HeldCredential>({
    period: bytes(1, MAXIMUM_PERIOD_LENGTH),
    policy: bytes(32),
    credential: bytes(CREDENTIAL_LENGTH),
  }),
  0,
  MAXIMUM_HELD,
);
const secureRandom = (length: number): Uint8Array => randomBytes(length);

export function createAnonymousCredentials(options: AnonymousOptions): AnonymousCredentials {
  const { store, mesh, keystore, clock, random, attest } = options;
  let held: readonly HeldCredential[] | undefined;
  const obtaining = new WorkQueue();

  /** Returns the unexpired credentials, newest first. */
  const load = async (): Promise<readonly HeldCredential[]> => {
    if (held === undefined) {
      const stored = await keystore.anonymousCredentials?.();
      held ??= stored === undefined ? [] : readHeld(decodeCbor(stored, "credentials"), "credentials");
    }
    return held.filter((one) => claimIn(one).expires > seconds(clock));
  };
  const keep = async (added: HeldCredential): Promise<void> => {
    const others = (await load()).filter((one) => claimIn(one).notBefore !== claimIn(added).notBefore);
    const all = [added, ...others].slice(0, MAXIMUM_HELD);
    const encoded = encodeCbor(all.map(({ period, policy, credential }) => [period, policy, credential]));
    await keystore.keepAnonymousCredentials?.(encoded);
    encoded.fill(0);
    held = all;
  };
  const current = async (): Promise<HeldCredential> => {
    const found = (await load()).find((one) => claimIn(one).notBefore <= seconds(clock));
    if (found !== undefined) return found;
    throw new SwarmkeepError(`this device has no anonymous credential that is valid at ${when(seconds(clock))}`, {
      kind: "usage",
      code: "no-credential",
      advice: "Run `swarmkeep anonymous obtain`, or keep `swarmkeep anonymous obtain --watch` running.",
    });
  };

  const recordUntil = async (end: number, signal: AbortSignal | undefined): Promise<Uint8Array> => {
    const stored = await store.attestation();
    const found = stored && decodeAttestationRecord(stored);
    // Require an attestation record under the current group keys. One under replaced keys is accepted for a day at
    // most, whatever its expiry.
    const isEnough =
      found?.reason === ATTESTATION_REASON.accepted &&
      found.expires >= end &&
      found.generation === mesh.trust.generation;
    if (!isEnough) await attest(signal);
    const record = (isEnough ? stored : await store.attestation()) as Uint8Array;
    expectSatisfied(decodeAttestationRecord(record));
    return record;
  };

  const obtain = async ({
    next = false,
    attempts = DEFAULT_ATTEMPTS,
    signal,
  }: ObtainOptions): Promise<AnonymousClaim> => {
    await mesh.ensureCurrent([], signal);
    return askInRounds(options, { attempts, signal }, async () => {
      let period = await requestPeriod(options, seconds(clock), signal);
      if (next) period = await requestPeriod(options, timesOf(period).expires, signal);
      const record = await recordUntil(timesOf(period).expires, signal);
      const { key, policy } = decodeAttestationRecord(record);
      const known = (await load()).find(
        (one) => equalBytes(one.period, period.encoded) && equalBytes(one.policy, policy),
      );
      if (known !== undefined) return claimIn(known);
      const credential = await requestCredential(options, { period, record, signer: await keystore.find(key), signal });
      await keep(credential);
      return claimIn(credential);
    });
  };

  const credentials: AnonymousCredentials = {
    held: async () => (await load()).map(claimIn),

    obtain(given = {}) {
      // Run requests sequentially, since each overwrites the stored credential list.
      return obtaining.run(() => obtain(given));
    },

    async keepFresh(signal, onEvent = () => undefined) {
      let jitter = random();
      while (!signal.aborted) {
        const now = seconds(clock);
        const claims = await credentials.held();
        const valid = claims.find(({ notBefore }) => notBefore <= now);
        const end = Math.max(...claims.map(({ expires }) => expires));
        // Pick a random time in the window in which the next credential is available. Avoid its start, since members'
        // clocks may be behind, and its end, to leave time for a retry.
        const due = valid === undefined ? now : end - leadOf(valid.expires - valid.notBefore) * (0.2 + 0.7 * jitter);
        if (due > now) {
          await clock.sleep(1_000 * Math.min(due - now, PAUSE_SECONDS), signal);
          continue;
        }
        try {
          onEvent({ event: "obtained", claim: await credentials.obtain({ next: valid !== undefined, signal }) });
          jitter = random();
        } catch (error) {
          signal.throwIfAborted();
          onEvent({ event: "failed", error, nextTry: seconds(clock) + PAUSE_SECONDS });
          await clock.sleep(1_000 * PAUSE_SECONDS, signal);
        }
      }
    },

    present: async (session) => presentToVerifier(await current(), session, secureRandom),

    presentToContract: async (session) =>
      presentToContract(await current(), { ...session, chainId: store.provisioning.chainId }, secureRandom),
  };
  return credentials;
}
