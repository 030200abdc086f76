/** The steps of the operation `register`. */
import { SwarmkeepError } from "../base/runtime/errors.js";
import { LIFETIMES, checkedScope, unusedOption } from "../base/runtime/option-values.js";
import { JOIN_METHOD_BITS } from "../ca/client/provisioning/provisioning.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import type { BatchFolder } from "../fleet/batch-folder.js";
import { giveBatchScopes, hasNarrowerScope } from "../fleet/batch-scope.js";
import { keyedPositions } from "../fleet/channel-keys/keyed-batch.js";
import { checkDeviceSettings, updateDeviceSettings } from "../fleet/device-settings.js";
import { giveFactoryKeys, keysOfManifest } from "../fleet/factory-keys.js";
import {
  expectBatchFits,
  expectX509,
  expectX509BeforeRegistration,
  needsCsr,
  permitsCsr,
  policyOf,
} from "../fleet/fleet-policy.js";
import { expectNewFleet } from "../fleet/new-fleet.js";
import {
  type FleetPolicy,
  type Registered,
  appendBatch,
  registerFleet,
  uploadChannelKeys,
} from "../fleet/registrar.js";
import { expectSeparateFleet } from "../fleet/shared-scopes.js";
import type { Connection } from "./connections.js";
import type { FleetTerms, KeyUpload, RegisterResult } from "./operations/register-types.js";
import { keepProfile } from "./profiles/keeping.js";
import { expectLifetime, expectWhole } from "./requests.js";
import type { RegistrarSession } from "./session.js";
import { settingWarnings, settingsContext } from "./settings.js";
import { DEFAULT_QUOTA, shortfallOf } from "../ca/core/outage-budget.js";
import { survivedSeconds } from "../base/statements/mesh-times.js";

/** The largest batch whose factory keys are sent automatically. Larger batches take minutes, and much validator memory. */
const LARGEST_UNASKED = 50_000;

export interface RegistrationStep {
  readonly turn: RegistrarSession;
  readonly connection: Connection;
  readonly name: string;
  readonly batch: BatchFolder;
  /** The batch's place, if it is on the ledger already. */
  readonly known: Registered | undefined;
}

interface Outcome {
  readonly registered: Registered;
  readonly warnings: readonly string[];
}

/** Returns the terms if their values are valid. @throws SwarmkeepError `bad-number`, `bad-scope` */
export function termsOf(terms: FleetTerms): FleetTerms {
  const { grant, scopes, maximumLifetimeSeconds, quota, graceSeconds } = terms;
  if (grant !== undefined) expectWhole(grant, "grant", 0xffff_ffff);
  scopes?.forEach(checkedScope);
  if (maximumLifetimeSeconds !== undefined) expectLifetime(maximumLifetimeSeconds, "maximumLifetimeSeconds");
  if (quota !== undefined) expectWhole(quota, "quota", 0xffff);
  if (graceSeconds !== undefined) expectWhole(graceSeconds, "graceSeconds", LIFETIMES.maximum, 1);
  return terms;
}

export async function foundFleet(step: RegistrationStep, terms: FleetTerms): Promise<Outcome> {
  const { turn, connection, name, batch, known } = step;
  const { ledger } = connection;
  const { scope, lifetimeSeconds } = batch.facts;
  const csr = terms.csr ?? (await needsCsr(batch));
  const policy: FleetPolicy = {
    quota: terms.quota ?? DEFAULT_QUOTA,
    joinMethods: Object.values(JOIN_METHOD_BITS)
      .filter((bit) => csr || bit !== JOIN_METHOD_BITS.csr)
      .reduce((all, bit) => all | bit, 0),
    // The longest that the contracts allow: a device without a manifest key cannot enrol again by itself.
    graceSeconds: terms.graceSeconds ?? LIFETIMES.maximum,
    maximumLifetime: terms.maximumLifetimeSeconds ?? lifetimeSeconds,
    scopes: terms.scopes ?? [scope],
  };
  await expectBatchFits(batch, policy);
  if (known !== undefined) {
    const registered = await policyOf(ledger, known.fleetId);
    if (terms.csr === !permitsCsr(registered)) {
      throw new SwarmkeepError(
        `the batch ${name} is already in fleet ${known.fleetId}, which ${csr ? "forbids" : "permits"} the join method csr`,
        {
          kind: "usage",
          code: "option-conflict",
          advice: "A fleet's policy cannot be changed. Give that option when you register a new batch.",
        },
      );
    }
    expectSamePolicy(terms, policy, registered);
    return withSettings(step, known);
  }
  if (terms.newFleet !== true) await expectNewFleet(ledger, turn, { first: batch });
  if (terms.allowOverlap !== true) await expectSeparateFleet(ledger, turn.account, policy.scopes, batch.facts);
  if (terms.compactOnly !== true) await expectX509BeforeRegistration(ledger, policy);
  const grantId = terms.grant === undefined ? undefined : BigInt(terms.grant);
  const registered = await turn.sending(connection, (sender) =>
    registerFleet(ledger, sender, batch, { grantId, policy }),
  );
  return withSettings(step, registered);
}

async function outageWarnings({ connection, name, batch }: RegistrationStep): Promise<string[]> {
  const outage = survivedSeconds(await connection.ledger.contracts.anchor.parameters());
  const shortfall = shortfallOf(batch.facts.lifetimeSeconds, outage);
  return shortfall === undefined ? [] : [`certificates of ${name} ${shortfall}`];
}

/** Sends the settings of a registered batch's devices. A new fleet has only the names from a former CA. */
async function withSettings(step: RegistrationStep, registered: Registered): Promise<Outcome> {
  const { turn, connection, name } = step;
  const settings = { ...settingsContext(connection.ledger, turn.registrar), validators: connection.validators };
  const report = await updateDeviceSettings(settings, {
    fleetId: registered.fleetId,
    batch: name,
    isNew: registered.receipt !== undefined,
  });
  const { fleetId, batch } = registered;
  const scoped = { batches: [batch.facts], fleetId, fleetScopes: (await policyOf(connection.ledger, fleetId)).scopes };
  const ofScope = hasNarrowerScope(scoped)
    ? await giveBatchScopes(connection.ledger, connection.validators, turn.registrar, scoped)
    : [];
  return { registered, warnings: [...settingWarnings(report), ...ofScope, ...(await outageWarnings(step))] };
}

/** A repeated registration only completes the first one. @throws SwarmkeepError `option-unused` */
function expectSamePolicy(terms: FleetTerms, wanted: FleetPolicy, registered: FleetPolicy): void {
  const given = [
    ["--scope", "scopes", terms.scopes],
    ["--maximum-lifetime", "maximumLifetime", terms.maximumLifetimeSeconds],
    ["--quota", "quota", terms.quota],
    ["--grace", "graceSeconds", terms.graceSeconds],
  ] as const;
  for (const [flag, field, value] of given) {
    if (value === undefined || String(wanted[field]) === String(registered[field])) continue;
    throw unusedOption(flag, `on a registered batch, whose fleet keeps the value ${String(registered[field])}`);
  }
}

/** Checks the names and other settings that the fleet gives to the batch's devices, appends the batch, and sends them. */
export async function appendToFleet(step: RegistrationStep, fleetId: number): Promise<Outcome> {
  const { turn, connection, name, batch, known } = step;
  const { ledger } = connection;
  if (known === undefined) await expectBatchFits(batch, await policyOf(ledger, fleetId));
  else if (known.fleetId !== fleetId) throw unusedOption("--fleet", `on a batch that is in fleet ${known.fleetId}`);
  const kept = await keepProfile(turn, connection, fleetId);
  if (known === undefined) await checkDeviceSettings(settingsContext(ledger, turn.registrar), { fleetId, batch: name });
  const registered = await turn.sending(connection, (sender) => appendBatch(ledger, sender, batch, fleetId));
  return { registered, warnings: [...kept.warnings, ...(await withSettings(step, registered)).warnings] };
}

/** Sends the keys of a registered batch to the validators, and describes the registration. */
export async function completeRegistration(
  { turn, connection }: Pick<RegistrationStep, "turn" | "connection">,
  registered: Registered,
): Promise<Omit<RegisterResult, "warnings">> {
  const { ledger } = connection;
  const { batch, fleetId, receipt } = registered;
  const uploads = await sendChannelKeys(turn, connection, registered, [turn.passphrase]);
  const policy = await policyOf(ledger, fleetId);
  const x509Problem = await x509ProblemOf(ledger, policy);
  // A replacement sends its key itself, with the options of its predecessor.
  const isListed = batch.facts.hasFactoryKeys === true && batch.facts.replaces === undefined;
  const hasFactoryKeys = x509Problem === null && isListed && permitsCsr(policy);
  const factoryKeys = hasFactoryKeys ? await sendFactoryKeys(turn, connection, registered) : null;
  const { grantId } = await ledger.contracts.fleets.fleetOf(fleetId);
  const { remaining } = await ledger.contracts.fleets.grantOf(grantId);
  return {
    fleet: fleetId,
    batchNumber: batch.facts.registered?.batch as number,
    base: batch.facts.base,
    count: batch.facts.count,
    grant: Number(grantId),
    left: Number(remaining),
    gasUsed: receipt === undefined ? null : Number(receipt.gasUsed),
    x509Problem,
    uploads,
    factoryKeys,
  };
}

async function x509ProblemOf(ledger: MeshLedger, policy: FleetPolicy): Promise<string | null> {
  try {
    await expectX509(ledger, policy);
    return null;
  } catch (error) {
    if (!(error instanceof SwarmkeepError) || error.code !== "x509-not-offered") throw error;
    return error.message;
  }
}

/** @param passphrases that may open the deliveries, from which the keys of a new validator are derived */
export async function sendChannelKeys(
  { registrar }: RegistrarSession,
  { ledger, validators }: Connection,
  registered: Registered,
  passphrases: readonly string[],
): Promise<KeyUpload[]> {
  if ((await keyedPositions(registered.batch)).length === 0) return [];
  const uploads = await uploadChannelKeys(ledger, await validators(), { ...registrar, passphrases }, registered);
  return uploads.map(({ account, keys, error }) => ({
    account,
    keys,
    problem: error === undefined ? undefined : error instanceof Error ? error.message : String(error),
  }));
}

/** A failure does not fail the registration. */
async function sendFactoryKeys(
  turn: RegistrarSession,
  connection: Connection,
  { batch, fleetId, receipt }: Registered,
): Promise<RegisterResult["factoryKeys"]> {
  const [{ registrar }, { ledger, validators }] = [turn, connection];
  // Without a receipt, the batch was registered earlier. Sending its keys again could undo options that the user has
  // set with `fleet factory-keys` since.
  if (receipt === undefined || batch.facts.count > LARGEST_UNASKED) return { keys: null, problem: null };
  const order = { batch, fleetId, keyOf: await keysOfManifest(batch) };
  try {
    // Only an interrupted `onboard` leaves such a batch, and `appendToFleet` covers all later ones.
    if (batch.facts.profile !== undefined) await keepProfile(turn, connection, fleetId);
    return { keys: await giveFactoryKeys(ledger, await validators(), registrar.wallet, order), problem: null };
  } catch (error) {
    if (!(error instanceof SwarmkeepError)) throw error;
    return { keys: null, problem: error.message };
  }
}
