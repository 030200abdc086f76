/** Checks and delivers the channel keys of all batches in a registrar's folder. */
import { basename } from "node:path";

import { pause, seconds, systemClock } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { MeshFile } from "../../base/runtime/mesh-file.js";
import type { Quorum } from "../../base/statements/quorum.js";
import { type MeshLedger, withLedger } from "../../committee/client/ledger.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import { openValidators } from "../../ca/client/swarm-signature.js";
import { type RegistrarFolder, batchesFolder } from "../registrar-folder.js";
import type { KeyedBatch } from "./keyed-batch.js";
import { type KeyMember, keyMembers } from "./members.js";
import { OwnBatches } from "./own-batches.js";
import { type Shortage, shortagesOf } from "./report.js";
import { type Attempts, type Delivered, deliverKeys } from "./round.js";
import { surveyKeys } from "./survey.js";

export const ROUND_SECONDS = 30;
/** Time after which an unchanged report is repeated. */
const REMINDER_SECONDS = 3_600;

export interface KeyFolder {
  readonly mesh: MeshFile;
  /** The registrar's account. */
  readonly address: string;
  /** The folder that contains the registrar's batches. */
  readonly batches: string;
  /** Restricts the work to one fleet; by default all fleets are included. */
  readonly fleetId?: number | undefined;
}

export interface KeyState {
  readonly holdings: readonly Delivered[];
  readonly shortages: readonly Shortage[];
  /** An error for each batch that could not be read. */
  readonly unread: readonly unknown[];
}

export const keyFolderOf = (registrar: RegistrarFolder): KeyFolder => ({
  ...registrar,
  batches: batchesFolder(registrar),
});

/** Reports missing keys without sending any. @throws LedgerError; SwarmkeepError `no-committee` */
export function checkKeys(folder: KeyFolder): Promise<KeyState> {
  return visit(folder, new OwnBatches(), (found) => surveyKeys({ ...found, registrar: folder.address }));
}

export type KeyEvent = { readonly message: string } & (
  | { readonly event: "keys-sent"; readonly batch: string; readonly member: string }
  | ({ readonly event: "keys-missing" } & Shortage)
  | { readonly event: "keys-unchecked"; readonly remedy: string }
  | { readonly event: "keys-complete" }
);

export const textOf = (one: KeyEvent | Shortage): string =>
  "remedy" in one ? `${one.message}. ${one.remedy}` : one.message;

export interface KeepingOptions extends Pick<KeyFolder, "fleetId"> {
  /** Passphrases that may open the deliveries. */
  readonly passphrases: readonly string[];
  readonly intervalSeconds?: number;
  readonly onEvent: (event: KeyEvent) => void;
}

/**
 * Delivers keys until `signal` is aborted. It holds no lock, and reads the batches and the committee in each round.
 * @throws SwarmkeepError `passphrase-changed`
 */
export async function keepKeys(
  registrar: RegistrarFolder,
  options: KeepingOptions,
  signal: AbortSignal,
): Promise<void> {
  const { fleetId, passphrases, intervalSeconds = ROUND_SECONDS, onEvent } = options;
  const { wallet, sealer, mesh } = registrar;
  const nowSeconds = (): number => seconds(systemClock);
  const own = { wallet, sealer, meshId: mesh.meshId, passphrases, nowSeconds, signal, attempts: new Map() as Attempts };
  const known = new OwnBatches();
  /** Time of the last report, by message. */
  const reported = new Map<string, number>();
  while (!signal.aborted) {
    // Detect a changed passphrase now. Otherwise sealing would fail only later, when a member needs keys.
    sealer.seal("trial", new Uint8Array());
    const { holdings, shortages, unread } = await visit(
      { ...keyFolderOf(registrar), fleetId },
      known,
      ({ ledger, quorum, ...found }) =>
        deliverKeys({ ...own, ...found, f: quorum.f, separator: ledger.separator("fleets") }),
    ).catch((error: unknown): KeyState => ({ holdings: [], shortages: [], unread: [error] }));
    if (signal.aborted) return;
    for (const one of holdings) if (one.isSent) onEvent(sentEvent(one));
    const problems = [
      ...shortages.map((one): KeyEvent => ({ event: "keys-missing", ...one })),
      ...unread.map(uncheckedEvent),
    ];
    if (problems.length === 0 && reported.size > 0)
      onEvent({ event: "keys-complete", message: "no member lacks channel keys" });
    const current = new Set(problems.map(({ message }) => message));
    for (const [message, time] of reported)
      if (!current.has(message) || nowSeconds() >= time + REMINDER_SECONDS) reported.delete(message);
    for (const problem of problems.filter(({ message }) => !reported.has(message))) {
      reported.set(problem.message, nowSeconds());
      onEvent(problem);
    }
    await pause(1_000 * intervalSeconds, signal);
  }
}

function sentEvent({ keyed, member: { account }, held }: Delivered): KeyEvent {
  const batch = basename(keyed.batch.path);
  return {
    event: "keys-sent",
    batch,
    member: account,
    message: `sent ${held} channel keys of batch ${batch} to ${account}`,
  };
}

export function uncheckedEvent(error: unknown): KeyEvent {
  return {
    event: "keys-unchecked",
    message: `channel keys were not checked: ${error instanceof Error ? error.message : String(error)}`,
    remedy: error instanceof SwarmkeepError ? error.advice : "Run `swarmkeep doctor`.",
  };
}

interface Found {
  readonly ledger: MeshLedger;
  readonly quorum: Quorum;
  readonly batches: readonly KeyedBatch[];
  readonly members: readonly KeyMember[];
}

/** Runs `work` on the registered batches with pre-shared keys. Makes no network request if no batch has such keys. */
async function visit(
  folder: KeyFolder,
  known: OwnBatches,
  work: (found: Found) => Promise<Delivered[]>,
): Promise<KeyState> {
  const unread: unknown[] = [];
  const all = await known.stored(folder.batches, unread);
  const nothing = { holdings: [], shortages: [], unread };
  if (all.length === 0) return nothing;
  return withLedger(folder.mesh, async (ledger) => {
    const projection = async () => (await readMeshState(ledger)).projection;
    const own = await known.registered({ fleets: ledger.contracts.fleets, projection }, folder.address, all, unread);
    const batches = own.filter(({ fleetId }) => fleetId === (folder.fleetId ?? fleetId));
    if (batches.length === 0) return nothing;
    const validators = await openValidators(ledger);
    try {
      const { quorum } = validators;
      const holdings = await work({ ledger, quorum, batches, members: await keyMembers(ledger, validators) });
      return { holdings, shortages: shortagesOf(holdings, quorum.t), unread };
    } finally {
      validators.close();
    }
  });
}
