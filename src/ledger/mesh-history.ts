/**
 * Merges the events of all contract sets ("places") that a mesh has used into one history. Each set contributes its
 * events up to the move that replaced it. Events that the new contracts emitted earlier, while records were copied to
 * them, are assigned to the block of the move. `places` is updated, so callers follow a move without a restart.
 */
import { toHex0x } from "../base/encoding/hex.js";
import { BlockRanges } from "./block-ranges.js";
import { INTERFACES, type MeshAddresses } from "./contracts.js";
import { LedgerError } from "./errors.js";
import { type LedgerEvent, eventDecoder } from "./events.js";
import type { MoveEvidence, Place, Places } from "./places.js";
import { provenPlaces } from "./proven-places.js";
import type { LedgerLog, LedgerSource } from "./source.js";

/** Reads the logs of contracts in a range of blocks, both inclusive. */
export type LogReader = (addresses: readonly string[], from: number, to: number) => Promise<readonly LedgerLog[]>;

const SUCCESSOR_NAMED = INTERFACES.anchor.getEvent("SuccessorNamed")?.topicHash;
const GENESIS_ACCEPTED = INTERFACES.anchor.getEvent("GenesisAccepted")?.topicHash;
/** Topic of an event that the new contracts emit in every move. */
export const ADOPTION_CLOSED = INTERFACES.fleets.getEvent("AdoptionClosed")?.topicHash;

const isGenesis = ({ topics }: LedgerLog): boolean => topics[0] === GENESIS_ACCEPTED;

/**
 * Returns the logs of a mesh in a range of blocks, in the order in which they apply.
 * @param companions addresses of contracts that outlast moves
 */
export async function logsOfPlaces(
  places: readonly Place[],
  read: LogReader,
  from: number,
  to: number,
  companions: readonly string[] = [],
): Promise<readonly LedgerLog[]> {
  // Any candidate can emit more logs than `push(...logs)` can take as arguments.
  let logs: LedgerLog[] = [];
  for (const [i, { addresses, move }] of places.entries()) {
    const contracts = Object.values(addresses);
    if (move !== undefined && from <= move.blockNumber && move.blockNumber <= to) {
      const former = new Set(Object.values(places[i - 1]?.addresses ?? {}).map((address) => address.toLowerCase()));
      let before: LedgerLog[] = [];
      const ask = (first: number, last: number) => read(contracts, first, last);
      for await (const part of new BlockRanges().read(move.deployedIn, move.blockNumber, ask))
        before = before.concat(part);
      // The old contracts stay writable, also in the rest of the move's block.
      const { logIndex = Infinity } = before.find(({ topics }) => topics[0] === ADOPTION_CLOSED) ?? {};
      const isLate = (log: LedgerLog): boolean =>
        log.blockNumber === move.blockNumber && log.logIndex > logIndex && former.has(log.address);
      logs = logs.filter((log) => !isLate(log));
      // The new contracts may copy the old ones' data before their genesis is submitted. Put the genesis event first
      // all the same, because the projection clears the old data when it sees that event.
      const [genesis, copied] = [before.filter(isGenesis), before.filter((log) => !isGenesis(log))];
      logs = logs.concat([...genesis, ...copied].map((log) => ({ ...log, blockNumber: move.blockNumber })));
    }
    const first = Math.max(from, move === undefined ? from : move.blockNumber + 1);
    const last = Math.min(to, places[i + 1]?.move?.blockNumber ?? to);
    if (first <= last) logs = logs.concat(await read([...contracts, ...companions], first, last));
  }
  return logs;
}

/**
 * Creates a decoder for the logs of all places.
 * @param attestations address of the log of attestation records, if the mesh has one
 * @returns a function that throws LedgerError `bad-log`
 */
export function placesDecoder(places: Pick<Places, "all">, attestations?: string): (log: LedgerLog) => LedgerEvent {
  const decoders = new Map<MeshAddresses, { readonly own: ReadonlySet<string>; decode(log: LedgerLog): LedgerEvent }>();
  const decoderOf = (addresses: MeshAddresses) => {
    const followed = attestations === undefined ? addresses : { ...addresses, attestations };
    const known = decoders.get(addresses) ?? {
      own: new Set(Object.values(followed).map((address) => address.toLowerCase())),
      decode: eventDecoder(followed),
    };
    decoders.set(addresses, known);
    return known;
  };
  return (log) => {
    const all = places.all.map(({ addresses }) => decoderOf(addresses));
    // For a log of an unknown address the decoder throws `bad-log`.
    return (all.find(({ own }) => own.has(log.address)) ?? all.at(-1) ?? decoderOf(places.all[0].addresses)).decode(
      log,
    );
  };
}

export interface MeshHistoryOptions {
  readonly source: LedgerSource;
  /** The contract sets known at startup. The history appends a set after each move. */
  readonly places: Places;
  readonly mesh: MoveEvidence & {
    readonly meshId: Uint8Array;
    readonly chainId: bigint;
    readonly attestationLog?: string;
  };
}

/** Reads the mesh's history for a committee member, and verifies each move with state proofs. */
export class MeshHistory {
  readonly places: Places;
  readonly decode: (log: LedgerLog) => LedgerEvent;
  readonly #options: MeshHistoryOptions;
  readonly #read: LogReader;

  constructor(options: MeshHistoryOptions, read: LogReader = (...range) => options.source.logs(...range)) {
    this.#read = read;
    this.#options = options;
    this.places = options.places;
    this.decode = placesDecoder(options.places, options.mesh.attestationLog);
  }

  /** Final logs, in the order in which they apply. */
  async logs(from: number, to: number): Promise<readonly LedgerLog[]> {
    const { mesh } = this.#options;
    const { places } = this;
    const companions = mesh.attestationLog === undefined ? [] : [mesh.attestationLog];
    const read = this.#read;
    const logs = await logsOfPlaces(places.all, read, from, to, companions);
    // The old contracts emit no event for the move itself, so check for a move whenever a successor is named.
    const mayMove = places.next !== undefined || logs.some(({ topics }) => topics[0] === SUCCESSOR_NAMED);
    return mayMove && (await this.followMoves(from)) ? logsOfPlaces(places.all, read, from, to, companions) : logs;
  }

  /**
   * Checks for a move at the finalised block.
   * @param from the first block that has not been read
   * @returns whether the mesh has moved
   */
  async followMoves(from: number): Promise<boolean> {
    const { source, mesh } = this.#options;
    const known = this.places.all.length;
    const { chainId, confirmedAnchors, unmovedAnchor } = mesh;
    const name = { meshId: toHex0x(mesh.meshId), chainId, confirmedAnchors, unmovedAnchor, judged: this.places.next };
    const found = await provenPlaces(this.places.all, name, source, await source.finalised());
    for (const place of found.all.slice(known)) this.places.add(place);
    this.places.next = found.next;
    const block = found.all[known]?.move?.blockNumber ?? from;
    if (block < from) {
      const message = `the mesh moved in block ${block}, which was read before the node showed that move`;
      throw new LedgerError("history-missing", message, { block }, undefined, "Start the program again.");
    }
    return found.all.length > known;
  }
}
