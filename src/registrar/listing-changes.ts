/** The steps that `revoke`, `hold` and `release` share. */
import { delayObserver } from "../base/runtime/activity.js";
import { SwarmkeepError, isUnwritable } from "../base/runtime/errors.js";
import { lockHolder, lockIfPossible } from "../base/runtime/lock.js";
import { FairQueue } from "../base/runtime/work-queue.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import type { RegistrarFolder } from "../fleet/registrar-folder.js";
import { batchesOfDevices, expectRegistrar } from "../fleet/registrar.js";
import { expectNotRevoked, heldAlready, holdDevices, partsToHold } from "../fleet/revocation.js";
import type { Receipt } from "../ledger/sender.js";
import { authorOf, noteOrder } from "./audit/orders.js";
import type { Connection } from "./connections.js";
import { findIndexes } from "./devices.js";
import type { ChangeResult, DevicesRequest, PartRunner, SentTransaction } from "./operations/changes.js";
import { expectWhole } from "./requests.js";
import type { RegistrarSession } from "./session.js";
import { waitingFor } from "./folder-turns.js";

const MAXIMUM_DEVICES = 1_000_000;
/** Time after which a change goes ahead without the lock, so that a hung process cannot block a revocation. */
const PATIENCE_MILLISECONDS = 60_000;

const queues = new WeakMap<RegistrarFolder, FairQueue>();

type ChangeKind = "revocation" | "hold" | "release";

interface Change<Kind> {
  readonly kind: Kind;
  readonly author: Author;
  readonly runPart: PartRunner | undefined;
}

/** Who orders a change, for the audit record. */
interface Author {
  readonly name: string;
  /** Set if the disk has refused a note with the name. */
  isUnnoted: boolean;
}

const UNNOTED =
  "the registrar's disk is full or read-only, so the audit record will name `registrar` as the author of this change";

/** @throws SwarmkeepError `bad-number` */
export function expectDeviceCount({ devices }: DevicesRequest): void {
  expectWhole(devices.length, "the number of devices", MAXIMUM_DEVICES, 1);
}

/**
 * Finds the devices, and runs `work` while no other revocation or hold of this folder is under way, so that the states
 * which it reads stay true. It does not wait for the folder turn: a revocation must not queue behind a large batch.
 */
export function changeListing<T extends object>(
  outer: RegistrarSession,
  kind: ChangeKind,
  request: DevicesRequest,
  work: (connection: Connection, indexes: readonly number[], author: Author) => Promise<T>,
): Promise<T & Pick<ChangeResult, "warnings">> {
  return outer.inSteps(async (session) => {
    expectDeviceCount(request);
    const { registrar } = session;
    const author = { name: authorOf(request), isUnnoted: false };
    const { indexes, warnings } = await findIndexes(session, request.devices, request);
    const result = await queueOf(registrar).run(`${kind} ${author.name}`, () =>
      withLock(registrar, () => session.connected((connection) => work(connection, indexes, author))),
    );
    return { ...result, warnings: author.isUnnoted ? [...warnings, UNNOTED] : warnings };
  });
}

/**
 * Lets one change of a session at a time wait for the lock. Otherwise all changes of a long backlog would go ahead
 * together, and choose the same nonce. Authors take turns, so that none can delay another's revocation by a backlog.
 */
function queueOf(registrar: RegistrarFolder): FairQueue {
  const whenFull = (): SwarmkeepError =>
    new SwarmkeepError("too many revocations, holds and releases wait for their turn", {
      kind: "environment",
      code: "folder-locked",
      advice: "Nothing was changed. Name many devices in one request, or try again later.",
    });
  const queue = queues.get(registrar) ?? new FairQueue(1, whenFull, undefined, PATIENCE_MILLISECONDS);
  queues.set(registrar, queue);
  return queue;
}

async function withLock<T>(registrar: RegistrarFolder, work: () => Promise<T>): Promise<T> {
  const folder = registrar.folder.file("locks", "revocations");
  const warn = delayObserver();
  const holder = warn && (await lockHolder(folder).catch(() => undefined));
  if (holder !== undefined)
    warn?.(
      waitingFor(
        `${holder.description} revokes, holds or releases devices`,
        `or in ${PATIENCE_MILLISECONDS / 1_000} s at the latest`,
      ),
    );
  const lock = await lockIfPossible(folder, PATIENCE_MILLISECONDS);
  try {
    return await work();
  } finally {
    await lock?.release();
  }
}

/**
 * Processes groups of devices in sequence, one transaction each. Completed groups stay valid if a later one fails, and
 * are skipped when the request is repeated.
 */
export async function inParts<T>(
  { account, registrar }: RegistrarSession,
  ledger: MeshLedger,
  { kind, author, parts, runPart }: Change<ChangeKind> & { readonly parts: readonly (readonly number[])[] },
  work: (part: readonly number[]) => Promise<T>,
): Promise<T[]> {
  // A single transaction fails as a whole. With several, a foreign device has to be found before the first.
  if (parts.length > 1) await expectRegistrar(ledger, parts.flat(), account);
  const done: T[] = [];
  for (const [i, devices] of parts.entries()) {
    const send = async (): Promise<T> => {
      await noteOrder(registrar.folder, author.name, kind, devices, ledger).catch((error: unknown) => {
        // Shutting a device out cannot wait for space. Admitting it again can.
        if (kind === "release" || !isUnwritable(error)) throw error;
        author.isUnnoted = true;
      });
      return work(devices);
    };
    done.push(await (runPart?.({ number: i + 1, parts: parts.length, devices }, send) ?? send()));
  }
  return done;
}

/** Holds or releases those devices whose state it changes. @throws SwarmkeepError `revoked`, `no-such-device` */
export async function changeHolds(
  session: RegistrarSession,
  { ledger }: Connection,
  { kind, author, indexes, runPart }: Change<"hold" | "release"> & { readonly indexes: readonly number[] },
): Promise<Omit<ChangeResult, "warnings"> & { readonly changed: readonly number[] }> {
  const [held] = await Promise.all([
    heldAlready(ledger, indexes),
    batchesOfDevices(ledger, indexes),
    expectNotRevoked(ledger, indexes, kind === "hold" ? "be held" : "be released"),
  ]);
  const [changed, already] = kind === "hold" ? [without(indexes, held), held] : [held, without(indexes, held)];
  if (changed.length === 0) return { changed, already, transactions: [] };
  const parts = await partsToHold(ledger, changed);
  const receipts = await session.sending({ ledger }, (sender) =>
    inParts(session, ledger, { kind, author, parts, runPart }, (part) => holdDevices(ledger, sender, kind, part)),
  );
  return { changed, already, transactions: receipts.map(transactionOf) };
}

export function without(indexes: readonly number[], others: readonly number[]): number[] {
  const left = new Set(others);
  return indexes.filter((index) => !left.has(index));
}

export function transactionOf({ transactionHash, blockNumber, gasUsed }: Receipt): SentTransaction {
  return { hash: transactionHash, block: blockNumber, gasUsed: Number(gasUsed) };
}
