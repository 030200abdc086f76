/**
 * Automatic rotation and maintenance of shards. Creates the next version before the current one ends, or immediately if
 * that was shortened or invalidated or devices joined the fleet, or the master was replaced. Answers requests for
 * device roots. Challenges holders to return sample shards, and
 * replaces one that fails twice in a row. Erases keys whose chosen retention is over, also while rotations fail.
 * A joint version needs only its renewal.
 */
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { Allowance } from "../../../ledger/spending/allowance.js";
import { type Holder, decodeHolders } from "../../core/shard-map.js";
import { type Clock, pause, seconds, systemClock } from "../../../base/runtime/clock.js";
import { type RegistrarFolder, batchesFolder } from "../../../fleet/registrar-folder.js";
import { withLedger, withSender } from "../../../committee/client/ledger.js";
import { eraseDue } from "./erasure.js";
import { isFleetLocked, withFleetLock } from "./fleet-lock.js";
import { type JointFleet, expectOwnJoint, isRenewalDue, readJointFleet, renewJoint } from "./joint/rotation.js";
import type { JointVersion } from "./joint/versions.js";
import { type Run, keptRuns } from "./shard-folder.js";
import { isOfFormerMaster } from "./carried-key.js";
import { answerRootRequests } from "./root-answers.js";
import { type Master, openMaster } from "./shard-master.js";
import { checkHolders, replaceHolders } from "./shard-keeping.js";
import { type VersionInForce, isWithoutShards, versionInForce } from "./shard-recovery.js";
import { noVersion } from "./shard-retention.js";
import type { RetentionEnding } from "./erasure-notices.js";
import { type Generator, devicesOf, generateShards } from "./shard-runs.js";
import { ROTATE_AT, type SettingsChanges, nextSettings } from "./shard-settings.js";

export type ShardEvent =
  | { readonly event: "rotated"; readonly run: Run }
  | { readonly event: "joint"; readonly fleet: JointFleet }
  | { readonly event: "joint-renewed"; readonly posted: JointVersion }
  | { readonly event: "version-recovered"; readonly run: Run }
  | { readonly event: "version-unknown"; readonly inForce: VersionInForce }
  | { readonly event: "retention-unconfirmed"; readonly inForce: VersionInForce }
  | { readonly event: "retention-ending"; readonly ending: RetentionEnding }
  | { readonly event: "holder-failed"; readonly holder: Holder; readonly problem: string }
  | { readonly event: "holders-replaced"; readonly holders: readonly Holder[] }
  | { readonly event: "failed"; readonly error: unknown };

/** Consecutive failed challenges after which a holder is replaced: a single one may be a restart. */
const FAILURES = 2;

/** Runs `work` with a generator that has the fleet's lock. @param signal ends the wait for the lock */
export type GeneratorTurn = <T>(work: (generator: Generator) => Promise<T>, signal?: AbortSignal) => Promise<T>;

/**
 * Returns a function that runs work under the fleet's lock. It reconnects to the ledger each time, since the mesh may
 * have moved to new contracts or an endpoint may have failed.
 * @param limits the daily fee limit of `shards run`; one-off commands pass none
 */
export function generatorTurns(
  registrar: RegistrarFolder,
  source: Master,
  fleetId: number,
  onProgress: NonNullable<Generator["onProgress"]> = () => undefined,
  limits?: { readonly dailyFees: bigint | undefined },
): GeneratorTurn {
  const { mesh, wallet, sealer } = registrar;
  const folder = registrar.folder.file("shards");
  const nowSeconds = (): number => seconds(systemClock);
  const own = { wallet, sealer, folder, batches: batchesFolder(registrar), source, nowSeconds, onProgress };
  const spending = registrar.folder.file("spending", String(fleetId));
  const allowance = limits && new Allowance({ ...limits, daemon: "shards run", folder: spending });
  return (work, signal) =>
    withFleetLock(
      folder,
      fleetId,
      async () => {
        await source.refresh();
        return withLedger(mesh, (ledger) =>
          withSender(ledger.endpoint, registrar, (sender) => work({ ...own, ledger, sender }), allowance),
        );
      },
      signal,
    );
}

/**
 * Opens the master and runs `eraseDue`, if the folder has versions of the fleet. It does not wait for a process that is
 * working on the fleet, which erases at the end of its step.
 * @param signal ends the wait for the lock
 */
export async function eraseDueKeys(
  registrar: RegistrarFolder,
  fleetId: number,
  warn: (ending: RetentionEnding) => void,
  signal?: AbortSignal,
): Promise<void> {
  const folder = registrar.folder.file("shards");
  if ((await keptRuns(folder, fleetId)).length === 0 || (await isFleetLocked(folder, fleetId))) return;
  const source = await openMaster(registrar);
  try {
    await generatorTurns(registrar, source, fleetId)((generator) => eraseDue(generator, fleetId, warn), signal);
  } finally {
    await source.close();
  }
}

export interface ServiceOptions {
  readonly turn: GeneratorTurn;
  /** Settings of new versions that differ from those of the version in force. */
  readonly changes: SettingsChanges;
  readonly clock: Clock;
  readonly intervalSeconds: number;
  readonly onEvent: (event: ShardEvent) => void;
}

/** Monitoring state for the current version. */
interface Watch {
  version: number;
  isReported: boolean;
  /** Consecutive failures by the holder's pin. */
  readonly failures: Map<string, number>;
}

/**
 * Runs until `signal` is aborted, and holds no lock between its steps. A failed step is repeated at the next interval.
 */
export async function keepShards(options: ServiceOptions, signal: AbortSignal): Promise<void> {
  const watch: Watch = { version: 0, isReported: false, failures: new Map() };
  const warn = (ending: RetentionEnding): void => options.onEvent({ event: "retention-ending", ending });
  const step = (generator: Generator): Promise<void> =>
    look(generator, options, watch, warn).finally(() => eraseDue(generator, options.changes.fleetId, warn));
  while (!signal.aborted) {
    try {
      await options.turn(step, signal);
    } catch (error) {
      if (!signal.aborted) options.onEvent({ event: "failed", error });
    }
    await pause(1_000 * options.intervalSeconds, signal, options.clock);
  }
}

async function look(
  generator: Generator,
  { changes, clock, onEvent }: ServiceOptions,
  watch: Watch,
  warn: (ending: RetentionEnding) => void,
): Promise<void> {
  const { fleetId } = changes;
  const { failures } = watch;
  const fleet = await readJointFleet(generator, fleetId);
  if (fleet !== undefined) {
    const newest = expectOwnJoint(fleet);
    if (newest.version !== watch.version) onEvent({ event: "joint", fleet });
    watch.version = newest.version;
    if (!isRenewalDue(newest, seconds(clock))) return;
    const posted = await renewJoint(generator, fleet);
    watch.version = posted.version;
    return onEvent({ event: "joint-renewed", posted });
  }
  // Only `shards generate` chooses a fleet's way.
  if (await isWithoutShards(generator, fleetId)) throw noVersion(fleetId);
  const inForce = await versionInForce(generator, fleetId);
  if (inForce !== undefined) report(inForce, watch, onEvent);
  if (
    inForce === undefined ||
    (await isDue(generator, fleetId, seconds(clock))) ||
    (await hasGrown(generator, inForce))
  ) {
    return onEvent({
      event: "rotated",
      run: await generateShards(generator, nextSettings(inForce?.order, changes), warn),
    });
  }
  const { run } = inForce;
  // A replaced master's version cannot be repaired. It stays until it is due, so that operators can approve the new one.
  if (run === undefined || (await isOfFormerMaster(generator, run))) return;
  await answerRootRequests(generator, run);
  const gone: Holder[] = [];
  for (const { holder, isGood, problem } of await checkHolders(generator, run)) {
    const name = toHex0x(holder.tlsPin);
    const count = isGood ? 0 : (failures.get(name) ?? 0) + 1;
    failures.set(name, count);
    if (!isGood) onEvent({ event: "holder-failed", holder, problem: problem ?? "" });
    if (count >= FAILURES) gone.push(holder);
  }
  if (gone.length === 0) return;
  const { holders } = await replaceHolders(generator, run, gone);
  onEvent({ event: "holders-replaced", holders: decodeHolders(fromHex0x(holders)) });
}

/**
 * Reports, once per version, that the ledger's newest version is missing from this folder or had to be recovered from
 * the holders, and that its retention is not inherited.
 */
function report(inForce: VersionInForce, watch: Watch, onEvent: ServiceOptions["onEvent"]): void {
  const { version, run, isRecovered } = inForce;
  if (version !== watch.version) {
    Object.assign(watch, { version, isReported: false });
    watch.failures.clear();
  }
  if (run !== undefined && isRecovered) onEvent({ event: "version-recovered", run });
  if (run === undefined && !watch.isReported) onEvent({ event: "version-unknown", inForce });
  if (inForce.unconfirmedSeconds !== undefined && run !== undefined && (isRecovered || !watch.isReported))
    onEvent({ event: "retention-unconfirmed", inForce });
  watch.isReported = true;
}

/** Returns whether devices joined the fleet after its newest version: they have no shards until the next one. */
async function hasGrown({ ledger }: Generator, { order, devices }: VersionInForce): Promise<boolean> {
  const registered = await devicesOf(ledger, order.fleetId);
  return registered.reduce((sum, [, count]) => sum + count, 0) > devices;
}

/** Returns whether the next version is due, from the state of the newest one on the ledger. */
export async function isDue({ ledger }: Pick<Generator, "ledger">, fleetId: number, now: number): Promise<boolean> {
  const { shards } = ledger.contracts;
  const version = await shards.latestVersion(fleetId, 0);
  if (version === 0n) return true;
  const { terms, invalidated } = await shards.mapOf(fleetId, 0, version);
  if (invalidated) return true;
  const [from, until] = [Number(terms.validFrom), Number(terms.validUntil)];
  return now >= Math.min(from + Number(terms.rotationSeconds), from + Math.floor(ROTATE_AT * (until - from)));
}
