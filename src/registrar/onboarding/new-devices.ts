/** Brings a named fleet up to date with a list. The devices that it lacks become one batch. */
import { SwarmkeepError, hasCode } from "../../base/runtime/errors.js";
import { retry } from "../../base/runtime/retry.js";
import { PROFILES, isSameProfile } from "../../ca/core/profiles/profile.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { discardBatch } from "../../fleet/batch-folder.js";
import type { Differences } from "../../fleet/inventory/comparison.js";
import { NOBODY } from "../../fleet/inventory/label-holders.js";
import { cleanCell } from "../../fleet/inventory/list-source.js";
import { placeOf } from "../../fleet/registrar.js";
import { planBatch, provisionPlanned } from "../batch-plan.js";
import { openBatch } from "../batches.js";
import type { Connection } from "../connections.js";
import { withNewestBatch } from "../line/appending.js";
import type { OnboardRequest } from "../operations/onboard-types.js";
import { putOnLedger } from "../operations/register.js";
import type { RegisterResult } from "../operations/register-types.js";
import type { RegistrarSession } from "../session.js";
import { compareWithFleet, updateFleet } from "./known-devices.js";
import { type NamedFleet, namedFleet } from "./named-fleet.js";
import type { OnboardPlan } from "./plan.js";
import { checkProfile } from "./profile-check.js";
import { lifetimeOf, scopeOf } from "./terms.js";
import { hasTokens } from "./token-store.js";

/** How often a batch is renumbered because another registrar has taken its indexes. */
const BASE_ATTEMPTS = 10;

export interface ListOutcome {
  /** A result for each batch that was registered. */
  readonly registered: readonly RegisterResult[];
  readonly differences: Differences;
}

/** Completes the batches of interrupted calls first. */
export async function registerNew(
  turn: RegistrarSession,
  connection: Connection,
  plan: OnboardPlan,
): Promise<ListOutcome> {
  const [{ request, rows }, { ledger }] = [plan, connection];
  const registered: RegisterResult[] = [];
  const begun = await namedFleet(turn.folder, request.name);
  await checkProfile(turn, connection, plan, begun);
  for (const { name, facts } of begun.inventory.batches) {
    // A registration also sends the devices' names, so only tokens show that it is complete.
    if (facts.fleetName === request.name && !hasTokens(await openBatch(turn.registrar, name, {})))
      registered.push(await registerBatch(turn, ledger, name, request, begun.fleetId));
  }
  const fleet = await namedFleet(turn.folder, request.name);
  const { fleetId, inventory } = fleet;
  const comparison = await compareWithFleet(turn.folder, fleetId, plan);
  const hasNew = comparison.devices.includes(NOBODY);
  if (hasNew && fleetId !== undefined) {
    const { batches } = await ledger.contracts.fleets.fleetOf(fleetId);
    // A batch that turns out to be registered may have some of the devices.
    if ((await withNewestBatch(turn, ledger, inventory, { fleetId, batch: Number(batches) - 1 })) !== inventory)
      return registerNew(turn, connection, plan);
  }
  // Before the new devices, which may need an address that the update frees.
  const isUpdate = request.update === true && fleetId !== undefined;
  const unsent = isUpdate ? await updateFleet(turn, connection, fleetId, plan, comparison) : [];
  if (hasNew) {
    const isNew = (serial = ""): boolean =>
      comparison.devices[rows.withLabel("serial", cleanCell(serial)) ?? -1] === NOBODY;
    const batch = await provisionNew(turn, ledger, plan, fleet, isNew);
    registered.push(await registerBatch(turn, ledger, batch, request, fleetId));
  }
  return { registered, differences: { ...comparison, warnings: [...comparison.warnings, ...unsent] } };
}

async function provisionNew(
  turn: RegistrarSession,
  ledger: MeshLedger,
  { request, rows, profile }: OnboardPlan,
  { first, inventory: { batches } }: NamedFleet,
  isNew: (serial: string | undefined) => boolean,
): Promise<string> {
  const { name, inventory, columns, sheet, encoding } = request;
  const taken = new Set(batches.map((one) => one.name));
  let batch = name;
  for (let number = 2; taken.has(batch); number++) batch = `${name}.${number}`;
  const planned = await planBatch(
    {
      batch,
      ...(inventory && { inventory, columns, sheet, encoding }),
      devices: request.devices?.filter(({ serialNumber }) => isNew(serialNumber)),
      firstBoot: rows.hasKeys ? undefined : "agent",
      scope: await scopeOf(ledger, turn.account, request, first),
      lifetimeSeconds: await lifetimeOf(ledger, request, first),
      deviceClass: request.deviceClass ?? first?.deviceClass,
      lastingNames: request.lastingNames ?? first?.lastingNames,
    },
    undefined,
    { admits: ({ row }) => isNew(row[0]), passesRounded: true },
  );
  // The batch and the choice are written at once, so no interruption leaves a fleet whose profile is unknown.
  const chosen = first === undefined && profile && !isSameProfile(profile, PROFILES.peer) && { profile };
  await provisionPlanned(turn, { ...planned, order: { ...planned.order, ...chosen, fleetName: name, deliveries: 0 } });
  return batch;
}

/** A refused batch is removed, so that it does not block the corrected request. Nobody has seen its files. */
async function registerBatch(
  turn: RegistrarSession,
  ledger: MeshLedger,
  batch: string,
  { name, grant, quota, allowOverlap, newFleet }: OnboardRequest,
  fleet: number | undefined,
): Promise<RegisterResult> {
  const terms = { csr: false, grant, quota, allowOverlap, newFleet };
  const place = batch === name ? { terms } : { fleet };
  // Renumber only once the indexes are taken. Until then, the transaction of a killed call may still be mined.
  let rebase = false;
  try {
    return await retry(() => putOnLedger(turn, { batch, ...place, rebase }), {
      attempts: BASE_ATTEMPTS,
      delayAfter(error) {
        rebase = hasCode(error, "base-moved");
        return rebase ? 0 : undefined;
      },
    });
  } catch (error) {
    if (!(error instanceof SwarmkeepError) || !["usage", "refused"].includes(error.kind)) throw error;
    const folder = await openBatch(turn.registrar, batch, {});
    if ((folder.facts.registered ?? (await placeOf(ledger, folder))) === undefined) await discardBatch(folder);
    throw error;
  }
}
