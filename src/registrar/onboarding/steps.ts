/** The steps of `onboard`. Each reads the state first, so a repetition continues where a call has ended. */
import { SwarmkeepError, hasCode } from "../../base/runtime/errors.js";
import { expectNewFleet } from "../../fleet/new-fleet.js";
import { profileCautions } from "../../fleet/profiles/cautions.js";
import { expectSeparateFleet } from "../../fleet/shared-scopes.js";
import { openBatch } from "../batches.js";
import { untilBatchIsFinal } from "../final-batch.js";
import type { DeviceToken, OnboardResult } from "../operations/onboard-types.js";
import { tighten } from "../operations/tighten.js";
import { keepProfile } from "../profiles/keeping.js";
import type { RegistrarSession } from "../session.js";
import { type Issuing, issueTokens, issuingFor } from "./issuing.js";
import { compareWithFleet } from "./known-devices.js";
import { type NamedFleet, namedFleet, serialsOf } from "./named-fleet.js";
import { registerNew } from "./new-devices.js";
import type { OnboardPlan } from "./plan.js";
import { previewProfile } from "./profile-check.js";
import { selectDevices } from "./selection.js";
import { scopeOf } from "./terms.js";

const TERMS = { scope: "--scope", lifetimeSeconds: "--lifetime", deviceClass: "--class" } as const;

export async function onboardPlanned(session: RegistrarSession, plan: OnboardPlan): Promise<OnboardResult> {
  const { name, update, dryRun } = plan.request;
  if (dryRun === true) return rehearse(session, plan);
  const { registered, differences } = await session.inTurn((turn) =>
    turn.connected((connection) => registerNew(turn, connection, plan)),
  );
  const { fleetId: fleet, inventory } = await namedFleet(session.folder, name);
  if (fleet === undefined) {
    throw new SwarmkeepError(`this registrar has no fleet named ${name}`, {
      kind: "usage",
      code: "unknown-fleet",
      advice: "Correct the name, or create the fleet with --inventory.",
    });
  }
  const newest = inventory.batches.find(({ facts }) => facts.base === registered.at(-1)?.base);
  if (newest !== undefined) await untilBatchIsFinal(session, newest.name);
  const { tokens, missed, warnings } = await session.inTurn((turn) =>
    turn.connected(async (connection) => handOut(await issuingFor(turn, connection, fleet), plan)),
  );
  const added = registered.reduce((sum, { count, gasUsed }) => sum + (gasUsed === null ? 0 : count), 0);
  const { changes, changedCells, changedDevices } = differences;
  const updated = update === true ? changedDevices : 0;
  return {
    fleet,
    added,
    updated,
    changes,
    changedCells,
    isChanged: added > 0 || updated > 0 || tokens.some(({ isNew }) => isNew),
    tokens,
    missed,
    warnings: [
      ...differences.warnings,
      ...registered.flatMap((one) => one.warnings),
      ...(registered.length > 0 ? cautionsOf(plan) : []),
      ...warnings,
    ],
  };
}

async function rehearse(session: RegistrarSession, plan: OnboardPlan): Promise<OnboardResult> {
  const fleet = await namedFleet(session.folder, plan.request.name);
  const { changes, changedCells, warnings } = await compareWithFleet(session.folder, fleet.fleetId, plan);
  if (fleet.fleetId === undefined) await rehearseFounding(session, plan, fleet);
  const preview = await session.connected((connection) => previewProfile(session, connection, plan, fleet));
  const nothing = { added: 0, updated: 0, isChanged: false, tokens: [], missed: [] };
  return {
    fleet: fleet.fleetId ?? 0,
    ...nothing,
    changes,
    changedCells,
    warnings: [...warnings, ...cautionsOf(plan)],
    preview,
  };
}

const cautionsOf = ({ profile }: OnboardPlan): string[] =>
  profile === undefined ? [] : profileCautions(profile, true);

/** Checks a new fleet, as its registration will. A missing grant is reported in the preview. */
function rehearseFounding(session: RegistrarSession, { request, rows }: OnboardPlan, { first }: NamedFleet) {
  return session.connected(async ({ ledger }) => {
    if (request.newFleet !== true) {
      const founding = first
        ? { first: await openBatch(session.registrar, request.name, {}) }
        : { serials: serialsOf(rows) };
      await expectNewFleet(ledger, session, founding);
    }
    const scope =
      first?.scope ??
      (await scopeOf(ledger, session.account, request, undefined).catch((error: unknown) =>
        hasCode(error, "no-grant") ? request.scope : Promise.reject(error),
      ));
    if (scope === undefined || request.allowOverlap === true) return;
    await expectSeparateFleet(ledger, session.account, [scope], first);
  });
}

async function handOut(
  issuing: Issuing,
  plan: OnboardPlan,
): Promise<Pick<OnboardResult, "tokens" | "missed" | "warnings">> {
  const { batches, warnings } = await selectDevices(issuing, plan);
  if (batches.some(({ due }) => due.length > 0)) await tighten(issuing.turn, { fleet: issuing.fleetId });
  warnings.push(...(await keepProfile(issuing.turn, issuing.connection, issuing.fleetId)).warnings);
  const [tokens, missed] = [[] as DeviceToken[], new Set<string>()];
  for (const { batch, devices, due, stored } of batches) {
    const issued = due.length === 0 ? undefined : await issueTokens(issuing, plan, batch, due);
    const fresh = new Map(issued?.tokens.map((one) => [one.index, one]));
    issued?.missed.forEach((account) => missed.add(account));
    for (const { index, serial: serialNumber = "" } of devices) {
      const own = fresh.get(index) ?? stored.get(index);
      if (own?.token)
        tokens.push({ serialNumber, index, token: own.token, expires: own.expires, isNew: fresh.has(index) });
    }
  }
  const { scope, lifetimeSeconds, deviceClass, reissue } = plan.request;
  for (const [field, value] of [
    ["scope", scope],
    ["lifetimeSeconds", lifetimeSeconds],
    ["deviceClass", deviceClass],
  ] as const) {
    const other = batches.find(({ batch }) => value !== undefined && batch.facts[field] !== value)?.batch.facts[field];
    if (other !== undefined) warnings.push(`devices that were added earlier keep ${TERMS[field]} ${other}`);
  }
  const isForSpares = batches.every(
    ({ batch, due, stored }) => due.length === 0 || (batch.facts.replaces !== undefined && stored.size === 0),
  );
  if (typeof reissue === "object" && !isForSpares)
    warnings.push(
      "a new token does not stop a device's earlier key from renewing; after a theft, use `swarmkeep fleet replace`",
    );
  return { tokens, missed: [...missed], warnings };
}
