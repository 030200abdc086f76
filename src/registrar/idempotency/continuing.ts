/**
 * What each writing operation notes before it acts, and how it continues from that note. Devices are noted by index,
 * since a serial number may belong to another device by the time of a repetition.
 */
import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";

import { hasCode } from "../../base/runtime/errors.js";
import { SHARD_ROOT_FILE } from "../../ca/client/provisioning/keystore.js";
import { deliveryPath, openBatchFolder } from "../../fleet/batch-folder.js";
import { grantedScopes } from "../../fleet/grants.js";
import { profileOf } from "../../fleet/profiles/choice.js";
import { revokedAlready } from "../../fleet/revocation.js";
import { describeBatch, planBatch, provisionPlanned } from "../batch-plan.js";
import { batchPath } from "../batches.js";
import { findDevices, findIndexes } from "../devices.js";
import { addOnLine } from "../line/line.js";
import { expectDeviceCount, without } from "../listing-changes.js";
import type { ChangeResult, DevicesRequest, PartRunner } from "../operations/changes.js";
import { type CodeRequest, type CodeResult, code } from "../operations/code.js";
import { hold } from "../operations/hold.js";
import { onboard } from "../operations/onboard.js";
import type { ProvisionRequest, ProvisionResult } from "../operations/provision-types.js";
import { register } from "../operations/register.js";
import { release } from "../operations/release.js";
import { replace } from "../operations/replace.js";
import { type RevokeRequest, type RevokeResult, revoke } from "../operations/revoke.js";
import { changeProfile, lastIssued } from "../profiles/change.js";
import { lineageOf } from "../replacement/lineage.js";
import type { RegistrarSession } from "../session.js";
import { rotateOnAlert } from "../shard-alert.js";
import { type HoldEvent, holdEventsAfter } from "./holds.js";
import { untilNextSecond } from "./next-second.js";
import type { WritingOperations } from "./once-types.js";
import type { Attempt } from "./request-log.js";

type Continuable<Name extends keyof WritingOperations> = (
  session: RegistrarSession,
  request: WritingOperations[Name]["request"],
  attempt: Attempt<never>,
  runHold: PartRunner | undefined,
) => Promise<WritingOperations[Name]["result"]>;

const UNLISTED = "an interrupted attempt has changed some of the devices, and its transactions are not listed";

export const CONTINUABLE: { readonly [Name in keyof WritingOperations]: Continuable<Name> } = {
  provision: provisionOnce,
  // The ledger shows whether a batch is registered, so the note only binds the key.
  register: (session, request, attempt) => noted(attempt, async () => true).then(() => register(session, request)),
  add: addOnLine,
  onboard: (session, request, attempt) => noted(attempt, async () => true).then(() => onboard(session, request)),
  code: codeOnce,
  async hold(session, request, attempt, runHold) {
    const { devices, done, report } = await untouched(session, request, attempt, "Held");
    const result =
      devices.length === 0 ? { ...NOTHING, held: [] } : await hold(session, { ...request, devices }, runHold);
    return { ...result, ...report(result), held: [...done, ...result.held] };
  },
  async release(session, request, attempt, runHold) {
    const { devices, done, report } = await untouched(session, request, attempt, "Released");
    const result =
      devices.length === 0
        ? { ...NOTHING, released: [], heldForAttestation: [] }
        : await release(session, { ...request, devices }, runHold);
    return { ...result, ...report(result), released: [...done, ...result.released] };
  },
  revoke: revokeOnce,
  async replace(session, request, attempt) {
    const warnings: string[] = [];
    const device = await noted(attempt, async () => {
      const lineage = await session.connected((connection) => lineageOf(session, connection, request));
      warnings.push(...lineage.warnings);
      return lineage.predecessor.device.index;
    });
    const result = await replace(session, { ...request, device });
    return { ...result, warnings: [...warnings, ...result.warnings] };
  },
  async setProfile(session, request, attempt) {
    // A wrong profile leaves no note.
    profileOf(request.profile);
    await noted(attempt, () => lastIssued(session, request));
    return changeProfile(session, request, attempt.earlier);
  },
  rotateShards: (session, request, attempt, run) =>
    rotateOnAlert(session, request, (newest) => noted(attempt, async () => newest), run),
};

const NOTHING: ChangeResult = { already: [], transactions: [], warnings: [] };

/** Returns the earlier note, or else makes and stores one. */
async function noted<Note>(attempt: Attempt<Note>, make: () => Promise<Note>): Promise<Note> {
  if (attempt.earlier !== undefined) return attempt.earlier;
  const note = await make();
  await attempt.note(note);
  return note;
}

/** The note is a mark that the batch gets too, which tells it from another request's batch of the same name. */
async function provisionOnce(
  session: RegistrarSession,
  request: ProvisionRequest,
  attempt: Attempt<string>,
): Promise<ProvisionResult> {
  const plan = await planBatch(request, session.folder);
  const mark = await noted(attempt, async () => randomUUID());
  try {
    return await provisionPlanned(session, { ...plan, order: { ...plan.order, mark } }, request.devicePassphrase);
  } catch (error) {
    if (!hasCode(error, "batch-exists")) throw error;
    const batch = await openBatchFolder(batchPath(session.registrar, plan.name));
    if (batch.facts.mark !== mark) throw error;
    const granted = await session.connected(({ ledger }) => grantedScopes(ledger, session.account));
    return describeBatch(plan, batch, granted, existsSync(batch.file(...deliveryPath(0), SHARD_ROOT_FILE)));
  }
}

/** Codes of an interrupted attempt have never left its memory, so new ones take their place. */
async function codeOnce(
  session: RegistrarSession,
  request: CodeRequest,
  attempt: Attempt<{ readonly device: number | undefined; readonly warnings: readonly string[] }>,
): Promise<CodeResult> {
  const { device, warnings } = await noted(attempt, async () => {
    const found = await findDevices(session.registrar, request.device === undefined ? [] : [request.device], request);
    return { device: found.devices[0]?.index, warnings: found.warnings };
  });
  if (attempt.earlier !== undefined) await untilNextSecond();
  const result = await code(session, { ...request, device });
  return { ...result, warnings: [...warnings, ...result.warnings] };
}

type Found = Awaited<ReturnType<typeof findIndexes>>;

async function revokeOnce(
  session: RegistrarSession,
  request: RevokeRequest,
  attempt: Attempt<Found & { readonly before: readonly number[] }>,
): Promise<RevokeResult> {
  const { indexes, warnings, before } = await noted(attempt, async () => {
    expectDeviceCount(request);
    const found = await findIndexes(session, request.devices, request);
    return { ...found, before: await session.connected(({ ledger }) => revokedAlready(ledger, found.indexes)) };
  });
  const result = await revoke(session, { ...request, devices: indexes });
  const done = attempt.earlier === undefined ? [] : without(result.already, before);
  return {
    ...result,
    revoked: [...done, ...result.revoked],
    already: without(result.already, done),
    warnings: [...warnings, ...result.warnings, ...(done.length > 0 ? [UNLISTED] : [])],
  };
}

/**
 * Returns the devices that a hold or release still has to change. It leaves out every device that was held or released
 * after its note: either that was its own transaction, or it would undo a later order.
 */
async function untouched(
  session: RegistrarSession,
  request: DevicesRequest,
  attempt: Attempt<Found & { readonly block: number }>,
  own: HoldEvent,
) {
  const { indexes, warnings, block } = await noted(attempt, async () => {
    expectDeviceCount(request);
    const found = await findIndexes(session, request.devices, request);
    return { ...found, block: await session.connected(({ ledger }) => ledger.endpoint.newestBlock()) };
  });
  const events =
    attempt.earlier === undefined
      ? new Map<number, HoldEvent[]>()
      : await session.connected(({ ledger }) => holdEventsAfter(ledger, block, indexes));
  const done = indexes.filter((index) => events.get(index)?.[0] === own);
  const overruled = [...events].filter(([, all]) => all.at(-1) !== own).length;
  const later = `${overruled} of the devices were ${own === "Held" ? "released" : "held"} after this request began, and stay so`;
  const report = (result: ChangeResult): Pick<ChangeResult, "already" | "warnings"> => ({
    already: [...without([...events.keys()], done), ...result.already],
    warnings: [
      ...warnings,
      ...result.warnings,
      ...(done.length > 0 ? [UNLISTED] : []),
      ...(overruled > 0 ? [later] : []),
    ],
  });
  return { devices: indexes.filter((index) => !events.has(index)), done, report };
}
