/**
 * The state of a mesh for commands, up to the newest block. This is the only place where a command reads events from the
 * mesh's first block, since nodes drop history.
 */
import type { ContractRunner } from "ethers";

import { BlockRanges } from "../../ledger/block-ranges.js";
import { INTERFACES } from "../../ledger/contracts.js";
import type { LedgerEvent } from "../../ledger/events.js";
import { type LogReader, logsOfPlaces, placesDecoder } from "../../ledger/mesh-history.js";
import { MeshRecords } from "../../ledger/mesh-records.js";
import { type Batch, type Grant, type PartState, Projection } from "../../ledger/projection.js";
import { historyMissing, isHistoryMissing } from "../../ledger/pruning.js";
import { timedBlock } from "../../ledger/finality.js";
import { logsOf, type LedgerLog } from "../../ledger/source.js";
import { transferTimes } from "../../ledger/transfer-times.js";
import type { MeshLedger } from "./ledger.js";
import type { Places } from "../../ledger/places.js";
import { RECENT_BLOCKS, expectLogsServed } from "../../ledger/node-history.js";
import { LedgerError } from "../../ledger/errors.js";
import { restoreSnapshot } from "../../ledger/snapshot-making.js";
import { type SnapshotOptions, newestSnapshot } from "./mesh-snapshot.js";

export type StateLedger = Pick<MeshLedger, "endpoint" | "places" | "mesh"> & Pick<SnapshotOptions, "servers">;
type Contract = LedgerEvent["contract"];

export interface StateOptions {
  /** Contracts whose state is needed besides that of the trust anchor and the fleet registry. */
  readonly contracts?: readonly Contract[];
  /** States of optional parts, for `projection.stateOf`. */
  readonly parts?: readonly (new () => PartState)[];
  /** Dates the transfers among events. Without it, `projection.registrarSince` is incomplete. */
  readonly timesOf?: (events: readonly LedgerEvent[]) => Promise<ReadonlyMap<LedgerEvent, number>>;
}

export interface MeshState {
  readonly projection: Projection;
  readonly records: MeshRecords;
  /** Block of the snapshot from which the state was built, if any. A snapshot contains only recent epochs. */
  readonly snapshotBlock: number | undefined;
  /** The events that were read from the node, which excludes events covered by the snapshot. */
  readonly events: readonly LedgerEvent[];
}

/** Events that are not fetched: they make up nearly all of a mesh's history, and no command needs them. */
const LEFT_OUT: ReadonlySet<string> = new Set<LedgerEvent["name"]>([
  "HeadPosted",
  "CheckpointPosted",
  "RecordsAppended",
]);

/**
 * Reads the mesh's state. A short history is replayed from the node's events; a long history starts from the
 * committee's snapshot. Each method is the fallback for the other, so commands work while no validator runs.
 * @throws LedgerError `history-missing` with the reasons why both methods failed; connection errors
 */
export async function readMeshState(ledger: StateLedger, options: StateOptions = {}): Promise<MeshState> {
  const { endpoint, mesh } = ledger;
  const newest = Number(await endpoint.send("eth_blockNumber"));
  const source = { ...eventSourceOf(ledger), newest: () => Promise.resolve(newest) };
  const failures: Error[] = [];
  const failed = (error: Error): undefined => void failures.push(error);
  const ofSwarm = () => fromSnapshot(ledger, options).catch(failed);
  const ofNode = () =>
    replay(source, mesh.deployedBlock, options).catch((error: Error) =>
      isHistoryMissing(error) ? failed(error) : Promise.reject(error),
    );
  const [first, second] = newest - mesh.deployedBlock <= RECENT_BLOCKS ? [ofNode, ofSwarm] : [ofSwarm, ofNode];
  const state = (await first()) ?? (await second());
  if (state !== undefined) return state;
  const lack = failures.findLast(isHistoryMissing);
  throw new LedgerError("history-missing", failures.map(({ message }) => message).join("; "), lack?.details, lack);
}

async function fromSnapshot(ledger: StateLedger, options: StateOptions): Promise<MeshState> {
  const snapshot = await newestSnapshot(ledger);
  const log = ledger.mesh.attestationLog?.toLowerCase();
  if (options.contracts?.includes("attestations") === true && log && log !== snapshot.scope.attestationLog) {
    throw new RangeError(`the committee's snapshot does not follow the attestation log ${log}`);
  }
  const projection = newProjection(options);
  restoreSnapshot(projection, snapshot);
  return stateAfter(
    projection,
    snapshot.block.number,
    await eventsSince(eventSourceOf(ledger), snapshot.block.number + 1, options),
    options,
  );
}

/**
 * Replays all events since the deployment, for commands that show the past.
 * @throws LedgerError `history-missing`; connection errors
 */
export async function readWholeHistory(ledger: StateLedger, options: StateOptions): Promise<MeshState> {
  return replay(eventSourceOf(ledger), ledger.mesh.deployedBlock, options).catch((error: unknown) => {
    if (!isHistoryMissing(error)) throw error;
    const advice =
      "This command needs the mesh's full event history: list a node that keeps its history in `rpc` of the mesh file.";
    throw new LedgerError(error.code, error.message, error.details, error, advice);
  });
}

/** Returns the events from a block on, for a reader that has the earlier ones. @throws LedgerError `history-missing` */
export function readEventsSince(
  ledger: StateLedger,
  from: number,
  options: StateOptions,
): Promise<readonly LedgerEvent[]> {
  return eventsSince(eventSourceOf(ledger), from, options);
}

/**
 * Replays all events since block `from` with a program's own provider.
 * @throws LedgerError `history-missing`; errors of the provider
 */
export async function readThroughProvider(
  { provider }: ContractRunner,
  places: Places,
  from: number,
  options: StateOptions,
): Promise<MeshState> {
  if (provider === null) throw new TypeError("events cannot be read with a signer that has no provider");
  const logs: EventSource["logs"] = async (addresses, fromBlock, toBlock, topics) =>
    (await provider.getLogs({ address: [...addresses], fromBlock, toBlock, topics: [topics] })).map(
      ({ address, topics: own, data, blockNumber, blockHash, transactionHash, index: logIndex }) => {
        return { address: address.toLowerCase(), topics: own, data, blockNumber, blockHash, transactionHash, logIndex };
      },
    );
  const newest = (): Promise<number> => provider.getBlockNumber();
  return replay({ label: "of the provider", places, newest, logs }, from, options);
}

interface EventSource {
  readonly label: string;
  readonly places: Places;
  readonly attestationLog?: string | undefined;
  newest(): Promise<number>;
  /** Spot-checks that the node has not silently pruned the logs of these blocks. */
  expectServed?(from: number, to: number): Promise<void>;
  logs(addresses: readonly string[], from: number, to: number, topics: string[]): Promise<readonly LedgerLog[]>;
}

function eventSourceOf({ endpoint, places, mesh }: StateLedger): EventSource {
  return {
    label: endpoint.label,
    places,
    attestationLog: mesh.attestationLog,
    newest: async () => Number(await endpoint.send("eth_blockNumber")),
    expectServed: (from, to) => expectLogsServed(endpoint, from, to),
    logs: (addresses, from, to, topics) => logsOf(endpoint, addresses, from, to, topics),
  };
}

async function replay(source: EventSource, from: number, options: StateOptions): Promise<MeshState> {
  const events = await eventsSince(source, from, options);
  // Every trust anchor of the mesh has emitted a genesis event. A node that silently prunes logs loses that event
  // first.
  if (events.filter(({ name }) => name === "GenesisAccepted").length < source.places.all.length) {
    throw historyMissing(source, from, "it returns no event of the mesh's genesis, and no error");
  }
  return stateAfter(newProjection(options), undefined, events, options);
}

/** Returns the batches of a fleet in order; none if there is no such fleet. @throws LedgerError as `readMeshState` */
export async function batchesOfFleet(ledger: StateLedger, fleetId: number | bigint): Promise<readonly Batch[]> {
  return (await readMeshState(ledger)).projection.fleets.get(BigInt(fleetId))?.batches ?? [];
}

/**
 * Returns the time of a fleet's last change of registrar, as members have it; undefined if the ledger dates none.
 * @throws LedgerError as `readMeshState`
 */
export async function registrarSince(ledger: StateLedger, fleetId: number): Promise<number | undefined> {
  const { endpoint, places } = ledger;
  const source = { endpoint, knownBlock: (number: number) => timedBlock(endpoint, number) };
  const isNeeded = (event: LedgerEvent): boolean =>
    event.name !== "FleetTransferred" || event.args.fleetId === BigInt(fleetId);
  const timesOf: StateOptions["timesOf"] = (events) => transferTimes({ source, places }, events.filter(isNeeded));
  return (await readMeshState(ledger, { timesOf })).projection.registrarSince.get(BigInt(fleetId));
}

/** Returns the grants of an account, the earliest first. @throws LedgerError as `readMeshState` */
export async function grantsOf(ledger: StateLedger, registrar: string): Promise<readonly Grant[]> {
  const { grants } = (await readMeshState(ledger)).projection;
  return [...grants.values()].filter((grant) => grant.registrar.toLowerCase() === registrar.toLowerCase());
}

function newProjection({ parts = [] }: StateOptions): Projection {
  const projection = new Projection();
  for (const part of [MeshRecords, ...parts]) projection.register(part);
  return projection;
}

async function stateAfter(
  projection: Projection,
  snapshotBlock: number | undefined,
  events: readonly LedgerEvent[],
  { timesOf }: StateOptions,
): Promise<MeshState> {
  const times = await timesOf?.(events);
  for (const event of events) {
    const time = times?.get(event);
    if (time !== undefined && event.name === "FleetTransferred") projection.dateTransfer(event.args, time);
    projection.apply(event);
  }
  return { projection, records: projection.stateOf(MeshRecords), snapshotBlock, events };
}

async function eventsSince(
  source: EventSource,
  from: number,
  { contracts = [] }: StateOptions,
): Promise<readonly LedgerEvent[]> {
  const { places, attestationLog } = source;
  const topics = topicsOf(contracts);
  const read: LogReader = (addresses, first, last) => source.logs(addresses, first, last, topics);
  const log = contracts.includes("attestations") ? attestationLog : undefined;
  const decode = placesDecoder(places, log);
  const newest = await source.newest();
  if (newest - from > RECENT_BLOCKS) await source.expectServed?.(from, newest);
  const events: LedgerEvent[] = [];
  const ask = (first: number, last: number) => logsOfPlaces(places.all, read, first, last, log ? [log] : []);
  // These events are rare, so one request suffices if the endpoint allows it.
  for await (const logs of new BlockRanges(newest + 1).read(from, newest, ask)) {
    for (const one of logs) events.push(decode(one));
  }
  return events;
}

/** Returns the first topics of the events that a state needs. */
function topicsOf(contracts: readonly Contract[]): string[] {
  const topics = new Set<string>();
  for (const contract of ["anchor", "fleets", ...contracts] as const) {
    INTERFACES[contract].forEachEvent(({ name, topicHash }) => void (LEFT_OUT.has(name) || topics.add(topicHash)));
  }
  return [...topics];
}
