/**
 * Tracks committee rotation from contract events: candidate weights, the current rotation, and the chain of random
 * beacons. Each rotation keeps the weights that were frozen for it, so that its draw can be replayed.
 */
import { ZeroAddress } from "ethers";

import { refill } from "../base/collections/maps.js";
import type { WeightInputs } from "../base/statements/weight.js";
import type { LedgerEvent } from "./events.js";

export interface Turn {
  /** Epoch of the committee that is drawn. */
  readonly epoch: bigint;
  readonly blockNumber: bigint;
  readonly prevrandao: string;
  readonly seats: number;
  readonly candidates: number;
  /** The candidates' weights when they were frozen for the draw, by registry index. */
  readonly weights: readonly number[];
  /** The stake, quality and reputation behind each weight, by registry index. */
  readonly weighedBy: readonly (WeightInputs | undefined)[];
  /** The block in which the weights were frozen. */
  readonly frozenIn: number;
  readonly beacon: Beacon | undefined;
}

export interface Beacon {
  readonly epoch: bigint;
  readonly value: string;
  readonly previous: string;
  /** The committee's signature in EIP-2537 encoding, as eight words. */
  readonly signature: Readonly<Record<string, bigint>>;
  readonly postedIn: number;
}

export class RotationProjection {
  /** The rotations, keyed by the epoch of the drawn committee. */
  readonly turns = new Map<bigint, Turn>();
  /** The committee size for the next draw onwards. Undefined means the size set in the genesis. */
  seats: number | undefined;
  latest: Turn | undefined;
  /**
   * The value that the next beacon chains from. Undefined before a Rotation contract's first beacon, which uses the
   * mesh id.
   */
  lastBeacon: string | undefined;
  /** Block from which draws exclude candidates that lack a required attestation. It outlasts moves. */
  followsAttestationsFrom: number | undefined;
  /** The newest epoch that its committee has ended early. */
  endedEpoch: bigint | undefined;
  #weights: number[] = [];
  #weighedBy: (WeightInputs | undefined)[] = [];
  readonly #inputsOf: (rank: number, account: string) => WeightInputs;

  /**
   * @param inputsOf returns the stake, quality and reputation of the candidate at registry index `rank`, as of the
   *   event that is being applied
   */
  constructor(inputsOf: (rank: number, account: string) => WeightInputs) {
    this.#inputsOf = inputsOf;
  }

  apply(event: Extract<LedgerEvent, { contract: "rotation" }>): void {
    switch (event.name) {
      case "WeightChanged": {
        const rank = Number(event.args.rank);
        while (this.#weights.length <= rank) this.#weights.push(0);
        this.#weights[rank] = Number(event.args.weight);
        this.#weighedBy[rank] = this.#inputsOf(rank, event.args.account);
        return;
      }
      case "CommitteeResized":
        this.seats = Number(event.args.seats);
        return;
      case "HandoverRequested":
        this.endedEpoch = event.args.epoch;
        return;
      case "AttestationsFollowed":
        // A recovery restores the log from before a theft, which may be none.
        if (event.args.log === ZeroAddress) this.followsAttestationsFrom = undefined;
        else this.followsAttestationsFrom ??= event.blockNumber;
        return;
      case "Frozen": {
        const { epoch, blockNumber, prevrandao, seats, candidates } = event.args;
        const weights = this.#weights.slice(0, Number(candidates));
        const weighedBy = this.#weighedBy.slice(0, Number(candidates));
        const turn = {
          epoch,
          blockNumber,
          prevrandao,
          weights,
          weighedBy,
          frozenIn: event.blockNumber,
          beacon: undefined,
        };
        this.#set({ ...turn, seats: Number(seats), candidates: Number(candidates) });
        return;
      }
      case "BeaconPosted": {
        const { epoch, beacon, previous, signature } = event.args;
        const turn = this.turns.get(epoch);
        if (turn === undefined) return;
        const found = { epoch, value: beacon, previous, signature: { ...signature }, postedIn: event.blockNumber };
        this.#set({ ...turn, beacon: found });
        this.lastBeacon = beacon;
        return;
      }
      default:
    }
  }

  /** Called when the mesh moves. Abandons any rotation after `epoch`, which is the current committee's epoch. */
  onMove(epoch: bigint): void {
    for (const led of this.turns.keys()) if (led > epoch) this.turns.delete(led);
    this.seats = undefined;
    this.latest = undefined;
    this.lastBeacon = undefined;
    this.#weights.length = 0;
    this.#weighedBy.length = 0;
  }

  /** Keeps the newest rotation, and all rotations from the current committee's `epoch` on. */
  prune(epoch: bigint): void {
    for (const [led, turn] of this.turns) if (led < epoch && turn !== this.latest) this.turns.delete(led);
  }

  save() {
    const { turns, seats, latest, lastBeacon, followsAttestationsFrom, endedEpoch } = this;
    // Absent unless it is set, since members of all versions have to agree on the snapshots of earlier releases.
    const ended: { endedEpoch?: bigint } = endedEpoch === undefined ? {} : { endedEpoch };
    const weights = { weights: this.#weights, weighedBy: this.#weighedBy };
    return { turns, seats, latest: latest?.epoch, lastBeacon, followsAttestationsFrom, ...weights, ...ended };
  }

  restore(saved: ReturnType<RotationProjection["save"]>): void {
    refill(this.turns, saved.turns);
    this.seats = saved.seats;
    this.latest = saved.latest === undefined ? undefined : this.turns.get(saved.latest);
    this.lastBeacon = saved.lastBeacon;
    this.followsAttestationsFrom = saved.followsAttestationsFrom;
    this.endedEpoch = saved.endedEpoch;
    this.#weights = saved.weights;
    this.#weighedBy = saved.weighedBy;
  }

  /** Current weight of the candidate with this number in the registry. */
  weightOf(rank: number): number {
    return this.#weights[rank] ?? 0;
  }

  /** All beacons in the order of their epochs. */
  beacons(): readonly Beacon[] {
    return [...this.turns.values()].flatMap(({ beacon }) => (beacon === undefined ? [] : [beacon]));
  }

  #set(turn: Turn): void {
    this.turns.set(turn.epoch, turn);
    this.latest = turn;
  }
}
