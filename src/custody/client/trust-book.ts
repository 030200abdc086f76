/**
 * What a client knows of custodians, in the file `trust.cbor` of its folder: its own observations, those that custodians publish, and the
 * parties with a stake or an attestation. Commands and an agent use it at the same time: each keeps its new outcomes, and adds
 * them to the file's content when it saves. Losing some costs nothing but a less exact order of requests.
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
/** Custodians that a client remembers, those that it saw last. */
const MAXIMUM_CUSTODIANS = 1_024;
/** A latency counts for a day: then the custodian is asked early once, and measured again. */
const LATENCY_SECONDS = 86_400;
/** Scores change over hours, and take milliseconds with many observations. */
const SCORES_MILLISECONDS = 10_000;
const SAVE_MILLISECONDS = 30_000;

/** Learnt from custodians and the ledger. */
export interface Network {
  /** What each party observed. */
  readonly reports: ReadonlyMap<string, readonly Observation[]>;
  /** By pin, as in `TrustInputs`. */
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

export class TrustBook {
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

  /** Notes what a custodian did with a request. */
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

  /** Its own, those of custodians that it saw last at the end. */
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

  /** Trust in custodians, in their order. */
  async trustIn(custodians: readonly Uint8Array[]): Promise<readonly Trust[]> {
    const pins = custodians.map(bytesToHex);
    if (this.#clock.now() > this.#scoredAt + SCORES_MILLISECONDS || pins.some((pin) => !this.#scores.has(pin))) {
      this.#scoredAt = this.#clock.now();
      this.#scores = new Map(trustIn(await this.inputs(), [...new Set([...pins, ...this.#scores.keys()])]));
    }
    return pins.map((pin) => this.#scores.get(pin) as Trust);
  }

  /** What is known of custodians, in their order. */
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

  /** Adds what custodians have said. @param news with the seeds if they were read: then they replace the earlier ones */
  async learn(news: Pick<Network, "reports"> & Partial<Network>): Promise<void> {
    this.#known = this.#read().then((known) => withNews(known, news));
    this.#scoredAt = 0;
    await this.save(news);
  }

  /** Adds what is new to the file. A failure is ignored: operations work without it, also on a read-only disk. */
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
  // The newest last.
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
