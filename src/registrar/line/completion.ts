/**
 * The second half of a round: waits until a batch is final, sends its names and codes, and builds the answers. It runs
 * beside the next round, whose transaction makes the next block on a chain that mines on demand.
 */
import { pause } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { failpoint } from "../../base/runtime/failpoint.js";
import { encodeProvisioning } from "../../ca/client/provisioning/provisioning.js";
import { giveBatchScopes, hasNarrowerScope } from "../../fleet/batch-scope.js";
import { updateDeviceSettings } from "../../fleet/device-settings.js";
import { type CheckedCodeRequest, type GivenCode, sendCodes } from "../../fleet/enrolment-code.js";
import { provisionings, writeProvisioning } from "../../fleet/factory.js";
import { hasDeviceSettings } from "../../fleet/settings-plan.js";
import { finalNumber } from "../../ledger/nonce-use.js";
import { noteCodes } from "../audit/orders.js";
import { ANY_KEY_WARNING } from "../batch-plan.js";
import type { Connection } from "../connections.js";
import { untilNextSecond } from "../idempotency/next-second.js";
import type { AddResult } from "../operations/add-types.js";
import type { RegistrarSession } from "../session.js";
import { isOnLedger } from "./appending.js";
import { finalityBlocksOf, provisioningOf, settingsContextOf } from "./mesh-facts.js";
import type { Order } from "./order.js";
import type { Mined } from "./round.js";

/** Twice the time that Ethereum takes at most while it finalises. */
export const FINALITY_MINUTES = 40;
/** The pause between two looks at the ledger is a tenth of the time waited, within these limits. */
const LOOK_MILLISECONDS = { least: 100, most: 5_000 } as const;

/**
 * Resolves once the batch is in a final block.
 * @param nextBlock returns a signal that is aborted when the line has mined its next batch
 * @throws SwarmkeepError `batch-reorganised`, `batch-not-final`
 */
export async function untilFinal(
  session: RegistrarSession,
  connection: Connection,
  { batch, block, name }: Pick<Mined, "batch" | "block" | "name">,
  nextBlock: () => AbortSignal,
): Promise<void> {
  const { ledger } = connection;
  const [depth, began] = [await finalityBlocksOf(connection), performance.now()];
  for (let waited = 0; waited < 60_000 * FINALITY_MINUTES; waited = performance.now() - began) {
    const signal = nextBlock();
    const final = depth === 0 ? await finalNumber(ledger.endpoint) : (await ledger.endpoint.newestBlock()) - depth;
    if (final >= block) {
      if (await isOnLedger(ledger, batch.facts, final)) return;
      if (!(await isOnLedger(ledger, batch.facts))) {
        await session.inTurn(() => batch.save({ ...batch.facts, registered: undefined }));
        throw unfinished("batch-reorganised", `a reorganisation of the ledger has dropped the batch ${name}`);
      }
    }
    await pause(Math.min(LOOK_MILLISECONDS.most, Math.max(LOOK_MILLISECONDS.least, waited / 10)), signal);
  }
  throw unfinished("batch-not-final", `the batch ${name} is not final after ${FINALITY_MINUTES} minutes`);
}

function unfinished(code: string, message: string): SwarmkeepError {
  return new SwarmkeepError(message, {
    kind: "network",
    code,
    advice: "Repeat the request, with the same idempotency key if it has one.",
  });
}

/** Completes a final batch. @returns the answer of each of its orders @throws SwarmkeepError `too-few-validators` */
export async function answersOf(
  session: RegistrarSession,
  connection: Connection,
  mined: Mined,
): Promise<Map<Order, AddResult>> {
  const { batch, name, placements } = mined;
  const { base, firstBoot, registered } = batch.facts;
  const fleet = registered?.fleetId as number;
  const [records, context] = await Promise.all([batch.records(), provisioningOf(connection)]);
  // Names come first, since a device that has its code may enrol at once.
  const settings = await sendSettings(session, connection, fleet, mined);
  const ofScope = await sendScope(session, connection, fleet, mined);
  const [codes] = await Promise.all([
    codesOf(session, connection, mined),
    writeProvisioning(batch.file, records, batch.facts, context, []),
  ]);
  failpoint("line.after-codes");
  const provisioningAt = provisionings(records, batch.facts, context);
  const textAt = (position: number): string => encodeProvisioning(provisioningAt(position));
  const shared = firstBoot === "agent" ? textAt(0) : null;
  const answers = new Map<Order, AddResult>();
  for (const [order, { positions, refused }] of placements) {
    const devices = positions.map(([inRequest, inBatch]) => ({
      serialNumber: order.request.devices[inRequest]?.serialNumber as string,
      index: base + inBatch,
      code: codes.get(base + inBatch)?.code ?? null,
      provisioning: firstBoot === undefined ? textAt(inBatch) : shared,
    }));
    const given = devices.flatMap(({ index }) => codes.get(index) ?? []);
    const failed = given.flatMap(({ validators }) => validators.filter(({ error }) => error !== undefined));
    const problems = settings.problems.filter(({ device }) => devices.some(({ index }) => index === device));
    answers.set(order, {
      fleet,
      batch: name,
      devices,
      refused,
      expires: given[0]?.expiry ?? null,
      missed: [...new Set([...settings.missed, ...failed.map(({ account }) => account)])],
      warnings: [
        ...problems.map(({ message }) => message),
        ...ofScope,
        ...(firstBoot === "est" ? [ANY_KEY_WARNING] : []),
      ],
    });
  }
  return answers;
}

async function sendSettings(session: RegistrarSession, connection: Connection, fleetId: number, mined: Mined) {
  const { name: batch, isContinued } = mined;
  if (!(await hasDeviceSettings(session.folder, fleetId))) return { problems: [], missed: [] };
  const context = { ...settingsContextOf(session, connection), validators: connection.validators };
  const report = await session.inTurn(() => updateDeviceSettings(context, { fleetId, batch, isNew: !isContinued }));
  const unsent = report.problems.find(({ device }) => device === null);
  if (unsent !== undefined) throw unfinished(unsent.code, unsent.message);
  return report;
}

async function sendScope(
  session: RegistrarSession,
  { ledger, validators }: Connection,
  fleetId: number,
  { batch, fleet }: Mined,
): Promise<string[]> {
  const scoped = { batches: [batch.facts], fleetId, fleetScopes: fleet.policy.scopes };
  if (!hasNarrowerScope(scoped)) return [];
  return session.inTurn(({ registrar }) => giveBatchScopes(ledger, validators, registrar, scoped));
}

/** Sends one list for each lifetime of codes. @returns the codes by index */
async function codesOf(
  { registrar }: RegistrarSession,
  { ledger, validators }: Connection,
  { batch, fleet, placements, isContinued }: Mined,
): Promise<Map<number, GivenCode>> {
  const { base, scope, registered } = batch.facts;
  const codes = new Map<number, GivenCode>();
  for (const [lifetimeSeconds, own] of Map.groupBy([...placements], ([order]) => order.codeSeconds)) {
    if (lifetimeSeconds === undefined) continue;
    if (isContinued) await untilNextSecond();
    const authors = new Map(
      own.flatMap(([{ author }, { positions }]) => positions.map(([, at]) => [base + at, author] as const)),
    );
    const order: CheckedCodeRequest = {
      fleetId: registered?.fleetId as number,
      scope,
      since: fleet.since,
      lifetimeSeconds,
      indexes: [...authors.keys()].sort((one, other) => one - other),
      async note(hashes) {
        const byAuthor = [...Map.groupBy(hashes, ({ index }) => authors.get(index) as string)];
        await Promise.all(byAuthor.map(([author, some]) => noteCodes(registrar.folder, author, "code", some)));
      },
    };
    for (const one of await sendCodes(ledger, await validators(), registrar.wallet, batch, order))
      codes.set(one.index, one);
  }
  return codes;
}
