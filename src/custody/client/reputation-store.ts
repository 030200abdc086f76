/**
 * Stores the inputs of custodians' trust scores in `trust.cbor`: the client's own observations, those that custodians
 * publish, and the weights of staked or attested parties. Several processes share the file, so each buffers its updates
 * and merges them in when saving. A lost update only makes the ranking of custodians less accurate.
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../base/encoding/reader.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import { observationsValue, readObservations } from "../core/beacon.js";
import type { Standing } from "../core/selection.js";
import { type Observation, type Outcome, type Trust, type TrustInputs, observe, trustIn } from "../core/trust.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { type Clock, seconds, systemClock } from "../../base/runtime/clock.js";

const MAXIMUM_BYTES = 1 << 24;
/** Number of custodians to remember. The least recently seen are dropped. */
const MAXIMUM_CUSTODIANS = 1_024;
/** A latency measurement expires after a day. The custodian is then preferred once, so that it is measured again. */
const LATENCY_SECONDS = 86_400;
/** Lifetime of cached scores, which change over hours but can take milliseconds to compute. */
const SCORES_MILLISECONDS = 10_000;
const SAVE_MILLISECONDS = 30_000;

/** Trust inputs that come from custodians and the ledger. */
export interface Network {
  /** Published observations, by the observer's pin. */
  readonly reports: ReadonlyMap<string, readonly Observation[]>;
  /** Initial trust weights of staked or attested parties, by pin (see `TrustInputs`). */
  readonly seeds: ReadonlyMap<string, number>;
}

interface Known extends Network {
  readonly own: ReadonlyMap<string, Observation>;
  /** Bytes a second. */
  readonly bandwidths: ReadonlyMap<string, number>;
}

const NOTHING: Known = { own: new Map(), bandwidths: new Map(), reports: new Map(), seeds: new Map() };

type Change = { readonly of: string; readonly time: number } & (
  { readonly outcome: Outcome } | { readonly bandwidth: number }
);

export class ReputationStore {
  readonly #path: string;
  readonly #self: string;
  readonly #clock: Clock;
  #known: Promise<Known> | undefined;
  #changes: Change[] = [];
  readonly #saving = new WorkQueue();
  #savedAt: number;
  #scores = new Map<string, Trust>();
  #scoredAt = 0;

  /** @param self pin of the client */
  constructor(path: string, self: Uint8Array, clock: Clock = systemClock) {
    this.#path = path;
    this.#self = bytesToHex(self);
    this.#clock = clock;
    this.#savedAt = clock.now();
  }

  /** Records the outcome of a request to a custodian. */
  note(custodian: Uint8Array, outcome: Outcome): void {
    if (outcome.kind === "wrong") this.#scoredAt = 0;
    this.#change({ of: bytesToHex(custodian), time: seconds(this.#clock), outcome });
  }

  /** @param bandwidth in bytes a second */
  noteBandwidth(custodian: Uint8Array, bandwidth: number): void {
    this.#change({ of: bytesToHex(custodian), time: seconds(this.#clock), bandwidth: Math.round(bandwidth) });
  }

  #change(change: Change): void {
    this.#changes.push(change);
    this.#known = this.#read().then((known) => changed(known, change, this.#self));
    if (this.#clock.now() > this.#savedAt + SAVE_MILLISECONDS) void this.save();
  }

  /** Returns this client's own observations, with the most recently seen custodian last. */
  async observations(): Promise<readonly Observation[]> {
    return [...(await this.#read()).own.values()];
  }

  /** Everything that scores depend on. */
  async inputs(): Promise<TrustInputs> {
    const { own, reports, seeds } = await this.#read();
    return {
      self: this.#self,
      time: seconds(this.#clock),
      observations: [...own.values(), ...[...reports.values()].flat()],
      seeds,
    };
  }

  /** Returns the trust score of each given custodian, in the same order. */
  async trustIn(custodians: readonly Uint8Array[]): Promise<readonly Trust[]> {
    const pins = custodians.map(bytesToHex);
    if (this.#clock.now() > this.#scoredAt + SCORES_MILLISECONDS || pins.some((pin) => !this.#scores.has(pin))) {
      this.#scoredAt = this.#clock.now();
      this.#scores = new Map(trustIn(await this.inputs(), [...new Set([...pins, ...this.#scores.keys()])]));
    }
    return pins.map((pin) => this.#scores.get(pin) as Trust);
  }

  /** Returns the trust score, latency and bandwidth of each given custodian, in the same order. */
  async standings(custodians: readonly Uint8Array[]): Promise<readonly Standing[]> {
    const trust = await this.trustIn(custodians);
    const { own, bandwidths } = await this.#read();
    return custodians.map((custodian, i) => {
      const pin = bytesToHex(custodian);
      const seen = own.get(pin);
      const isRecent = seen !== undefined && seen.time + LATENCY_SECONDS > seconds(this.#clock);
      return {
        trust: (trust[i] as Trust).score,
        latency: isRecent ? seen.latency : undefined,
        deviation: isRecent ? seen.deviation : undefined,
        bandwidth: bandwidths.get(pin),
      };
    });
  }

  /** Merges and saves custodians' reports. If `news` includes seeds, they replace the stored seeds. */
  async learn(news: Pick<Network, "reports"> & Partial<Network>): Promise<void> {
    this.#known = this.#read().then((known) => withNews(known, news));
    this.#scoredAt = 0;
    await this.save(news);
  }

  /** Merges buffered updates into the file. Errors are ignored, so that operations also work on a read-only disk. */
  save(news?: Pick<Network, "reports"> & Partial<Network>): Promise<void> {
    this.#savedAt = this.#clock.now();
    return this.#saving.run(async () => {
      const changes = this.#changes;
      if (changes.length === 0 && news === undefined) return;
      this.#changes = [];
      try {
        const stored = withNews(await readKnown(this.#path, this.#self), news);
        const known = changes.reduce((before, change) => changed(before, change, this.#self), stored);
        await writeAtomically(this.#path, encodeKnown(known));
      } catch {
        this.#changes = [...changes, ...this.#changes].slice(-MAXIMUM_CUSTODIANS);
      }
    });
  }

  #read(): Promise<Known> {
    return (this.#known ??= readKnown(this.#path, this.#self));
  }
}

function withNews(known: Known, news: Partial<Network> = {}): Known {
  const { reports = [], seeds = known.seeds } = news;
  const all = new Map([...known.reports, ...reports]);
  return { ...known, seeds, reports: new Map([...all].slice(-MAXIMUM_CUSTODIANS)) };
}

function changed(known: Known, change: Change, self: string): Known {
  const { of, time } = change;
  if ("bandwidth" in change) return { ...known, bandwidths: new Map(known.bandwidths).set(of, change.bandwidth) };
  const own = new Map(known.own);
  const before = own.get(of);
  // Delete and reinsert, to keep the map ordered by recency.
  own.delete(of);
  own.set(of, observe({ by: self, of }, before, change.outcome, time));
  return { ...known, own };
}

const readFile = (self: string) =>
  tuple({
    own: readObservations(self, MAXIMUM_CUSTODIANS),
    bandwidths: list(tuple({ of: bytes(32), bandwidth: uint() }), 0, MAXIMUM_CUSTODIANS),
    reports: list(tuple({ by: bytes(32), rows: bytes(1, 1 << 16) }), 0, MAXIMUM_CUSTODIANS),
    seeds: list(tuple({ pin: bytes(32), weight: uint() }), 0, MAXIMUM_CUSTODIANS),
  });

/** A file that cannot be read counts as empty: it only has statistics. */
async function readKnown(path: string, self: string): Promise<Known> {
  const content = await readIfPresent(path, MAXIMUM_BYTES).catch(() => undefined);
  if (content === undefined) return NOTHING;
  try {
    const limits = { maximumLength: MAXIMUM_BYTES, maximumDepth: 4 };
    const { own, bandwidths, reports, seeds } = readFile(self)(decodeCbor(content, "trust", limits), "trust");
    return {
      own: new Map(own.map((one) => [one.of, one])),
      bandwidths: new Map(bandwidths.map(({ of, bandwidth }) => [bytesToHex(of), bandwidth])),
      reports: new Map(
        reports.map(({ by, rows }) => {
          const pin = bytesToHex(by);
          return [pin, readObservations(pin)(decodeCbor(rows, "report", limits), "report")];
        }),
      ),
      seeds: new Map(seeds.map(({ pin, weight }) => [bytesToHex(pin), weight])),
    };
  } catch {
    return NOTHING;
  }
}

function encodeKnown({ own, bandwidths, reports, seeds }: Known): Uint8Array {
  return encodeCbor([
    observationsValue([...own.values()].slice(-MAXIMUM_CUSTODIANS)),
    [...bandwidths].slice(-MAXIMUM_CUSTODIANS).map(([of, bandwidth]) => [hexToBytes(of), bandwidth]),
    [...reports].map(([by, rows]) => [hexToBytes(by), encodeCbor(observationsValue(rows))]),
    [...seeds].map(([pin, weight]) => [hexToBytes(pin), weight]),
  ]);
}
