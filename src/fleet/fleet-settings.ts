/** Reads and replaces the signed record of a fleet's settings (docs/protocol/profiles.md, section 2). */
import { equalBytes } from "../base/crypto/bytes.js";
import { fromHex0x, toHex0x } from "../base/encoding/hex.js";
import { blstBls } from "../base/runtime/blst.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { CLOCK_SKEW_SECONDS } from "../base/statements/cose.js";
import { groupKeysOf } from "../ca/client/roots/ledger-roots.js";
import { type Validators, askPatiently, gatherSwarmSignature } from "../ca/client/swarm-signature.js";
import {
  DEFAULT_SETTINGS,
  type FleetSettings,
  type SettingsRecord,
  decodeFleetSettings,
  decodeSettingsAnswer,
  encodeFleetSettings,
  encodeSettingsRecord,
  encodeSettingsRequest,
  settingsDigest,
  settingsPrecedence,
} from "../ca/core/fleet-settings.js";
import { CA_PATH } from "../ca/core/paths.js";
import { takesPrecedence } from "../ca/core/replication.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { readMeshState } from "../committee/client/mesh-state.js";
import { decodePartialAnswer } from "../committee/core/api.js";
import { type Account, signAsAccount, signerOf } from "../ledger/account.js";
import type { Batch, Fleet } from "../ledger/projection.js";
import { deliverPatiently, whileTransient } from "./deliveries.js";

const ANSWER_MILLISECONDS = 5_000;

export interface SettingsState {
  /** Those of the newest record that the present registrar has signed or more than f members have, or the defaults. */
  readonly settings: FleetSettings;
  /** When the registrar issued that record, in seconds since 1970; undefined without one. */
  readonly issued: number | undefined;
  /** Whether t members have these settings, so that every quorum has an honest member that applies them. */
  readonly isInForce: boolean;
  /** The accounts of the members that did not answer, or have other settings. */
  readonly missed: readonly string[];
}

const firstRoot = ({ batches }: Fleet): Uint8Array => fromHex0x((batches[0] as Batch).manifestRoot);

/**
 * Asks all members for a fleet's record, and verifies each.
 * @throws SwarmkeepError `too-few-validators` if fewer than t answer; Refusal `malformed` for a setting of a later version
 */
export async function readFleetSettings(
  ledger: MeshLedger,
  validators: Validators,
  fleet: Fleet,
): Promise<SettingsState> {
  const { members, quorum } = validators;
  const signal = AbortSignal.timeout(ANSWER_MILLISECONDS);
  const request = { method: "GET", path: `${CA_PATH.fleetSettings}/${fleet.fleetId}`, signal } as const;
  const answers = await Promise.all(
    members.map((member) =>
      askPatiently(async () => validators.client(member).request(request), signal)
        .then((answer) => decodeSettingsAnswer(answer.body))
        .then(async (record) =>
          record === null || (await isSigned(ledger, validators, fleet, record)) ? record : undefined,
        )
        .catch(() => undefined),
    ),
  );
  const good = answers.filter((answer) => answer !== undefined).length;
  if (good < quorum.t) {
    throw new SwarmkeepError(
      `${good} members have reported the settings of fleet ${fleet.fleetId}, but ${quorum.t} are needed`,
      {
        kind: "network",
        code: "too-few-validators",
        advice: "Check the members with `swarmkeep mesh status`, and try again.",
      },
    );
  }
  // The registrar signs the newest settings again if too few members have them, so one member must not choose them.
  const digestOf = (record: SettingsRecord): Uint8Array => settingsDigest(ledger.separator("fleets"), record);
  const isBelieved = (record: SettingsRecord): boolean =>
    signerOf(digestOf(record), record.registrarSignature) === fleet.registrar ||
    answers.filter((other) => other && equalBytes(digestOf(other), digestOf(record))).length > quorum.f;
  const newest = answers.reduce(
    (best, one) =>
      one && isBelieved(one) && (!best || takesPrecedence(settingsPrecedence(one), settingsPrecedence(best)))
        ? one
        : best,
    null,
  );
  const none = encodeFleetSettings(DEFAULT_SETTINGS);
  const lacks = (answer: SettingsRecord | null | undefined): boolean =>
    answer === undefined || !equalBytes(answer?.settings ?? none, newest?.settings ?? none);
  const missed = members.filter((_, i) => lacks(answers[i])).map(({ account }) => toHex0x(account));
  return {
    settings: newest ? decodeFleetSettings(newest.settings) : DEFAULT_SETTINGS,
    issued: newest?.issued,
    isInForce: members.length - missed.length >= quorum.t,
    missed,
  };
}

async function isSigned(
  ledger: MeshLedger,
  { trust }: Validators,
  fleet: Fleet,
  record: SettingsRecord,
): Promise<boolean> {
  if (record.fleetId !== Number(fleet.fleetId) || !equalBytes(record.manifestRoot, firstRoot(fleet))) return false;
  const { generation, signature } = record;
  const keys =
    generation === trust.generation ? trust.keys : groupKeysOf((await readMeshState(ledger)).projection, generation);
  return keys !== undefined && blstBls.verify(keys.bls, settingsDigest(ledger.separator("fleets"), record), signature);
}

/**
 * Has the committee sign a fleet's settings, and returns once t members have stored them.
 * @param after when the record to replace was issued, from `readFleetSettings`
 * @returns the accounts of the members that lack the record
 * @throws SwarmkeepError `not-registrar`, `clock-skew`, `too-few-parts`, `too-few-validators`
 */
export async function signFleetSettings(
  {
    ledger,
    validators,
    wallet,
  }: { readonly ledger: MeshLedger; readonly validators: Validators; readonly wallet: Account },
  fleet: Fleet,
  settings: FleetSettings,
  after = 0,
): Promise<string[]> {
  const now = Math.floor(Date.now() / 1000);
  const issued = {
    fleetId: Number(fleet.fleetId),
    manifestRoot: firstRoot(fleet),
    // Honest members store no record from further ahead.
    issued: after <= now + 2 * CLOCK_SKEW_SECONDS ? Math.max(now, after + 1) : now,
    settings: encodeFleetSettings(settings),
  };
  const digest = settingsDigest(ledger.separator("fleets"), issued);
  const registrarSignature = await signAsAccount(wallet, digest);
  const body = encodeSettingsRequest({ ...issued, signature: registrarSignature });
  const signature = await gatherSwarmSignature(validators, digest, async (client, signal) => {
    const ask = () => client.request({ method: "POST", path: CA_PATH.signSettings, body, signal });
    return decodePartialAnswer((await whileTransient(ask, signal)).body);
  });
  const record = encodeSettingsRecord({
    ...issued,
    registrarSignature,
    generation: validators.trust.generation,
    signature,
  });
  const given = await deliverPatiently(ledger, validators, CA_PATH.fleetSettings, record, "settings");
  return given.flatMap(({ account, error }) => (error === undefined ? [] : account));
}
