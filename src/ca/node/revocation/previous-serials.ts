/**
 * Reads the serials of revoked devices from the previous committee, ahead of a slow handover
 * (docs/protocol/certificates.md, section 4.1). The handover waits for every member at each page. Here each member is
 * read at its own speed and t of them are enough, so that f slow ones cannot keep a certificate off the CRL.
 */
import { type Clock, pause } from "../../../base/runtime/clock.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { KeyedQueues } from "../../../base/runtime/work-queue.js";
import { type Ordinals, ordinalOf, reportedBy } from "../../core/crl-reports.js";
import { CRL_ROOM, CrlRoom, type FittedEntries } from "../../core/crl-room.js";
import { type SerialOf, meshSerials } from "../../core/mesh-serials.js";
import { type Entry, byDevice, deviceOf } from "../../record/entries.js";
import { type Gap, coveredBy, gapsOf, limited, unionOf } from "../../record/gaps.js";
import { GRACE_MILLISECONDS, type RecordSource } from "../../record/merging.js";
import { MAXIMUM_NAMED } from "../../record/pages.js";
import type { PreviousRecords } from "../issuing/handover.js";
import { MEMBER_SERIALS } from "../issuing/issued-store.js";
import { type HeadDevice, type ListedDevices, dropOrderOf } from "./listed-devices.js";
import { type ReadAhead, positionsOf } from "./recorded-serials.js";
import { countDoubtful, undenied } from "./selection.js";

/** Longest wait of a report, which is shorter than the timeout of its readers. The reading continues afterwards. */
const WAIT_MILLISECONDS = 20_000;

/** The serials in one previous member's record, and the gaps of that record. */
interface Answer extends FittedEntries {
  readonly gaps: readonly Gap[];
}

/** A registrar's devices that were listed after one block and up to another, whose serials did not fit into a reading. */
interface Cut {
  readonly registrar: string;
  readonly after: number;
  readonly upTo: number;
}

const isComplete = ({ crowded }: Answer): boolean => crowded.length === 0;
const ordinalsOf = (answers: readonly Answer[]): Ordinals[] => answers.map(({ ordinals }) => ordinals);

export class PreviousSerials implements ReadAhead {
  gaps: readonly Gap[] = [];
  /** The number of kept serials that at most f members have reported, and may have invented. */
  doubtful = 0;
  readonly #clock: Clock;
  readonly #serialOf: SerialOf;
  readonly #room: number;
  /** These devices count as unread, since a later list may have room for their serials. */
  readonly #cuts: Cut[] = [];
  readonly #passes = new KeyedQueues();
  /** Each device's serials as period * quota + k, since their positions change from head to head. */
  readonly #used = new Map<number, readonly number[]>();
  /** The devices that were listed up to this block have been read. */
  #block = -1;

  constructor(meshId: Uint8Array, clock: Clock, room = CRL_ROOM) {
    [this.#serialOf, this.#clock, this.#room] = [meshSerials(meshId, nativeSha256), clock, room];
  }

  hasRead({ listedIn, registrar }: HeadDevice): boolean {
    const isIn = (cut: Cut): boolean => cut.registrar === registrar && listedIn > cut.after && listedIn <= cut.upTo;
    return listedIn <= this.#block && !this.#cuts.some(isIn);
  }

  /** Returns whether all devices that are listed at this head have been read. */
  covers({ blockNumber }: ListedDevices["head"]): boolean {
    return blockNumber <= this.#block;
  }

  positionsOf({ index, periods, quota }: HeadDevice): number[] {
    return (this.#used.get(index) ?? [])
      .map((serial) => periods.indexOf(Math.floor(serial / quota)) * quota + (serial % quota))
      .filter((position) => position >= 0);
  }

  /** Reads the devices that were listed since the last call. Resolves after `WAIT_MILLISECONDS` or `limit`, if that is less. */
  async read(listed: ListedDevices, records: PreviousRecords, limit = Infinity): Promise<void> {
    const over = new AbortController();
    const pass = this.#passes.run("", () => this.#pass(listed, records));
    await Promise.race([pass, pause(Math.min(WAIT_MILLISECONDS, limit), over.signal, this.#clock)]).finally(() =>
      over.abort(),
    );
  }

  async #pass(listed: ListedDevices, records: PreviousRecords): Promise<void> {
    const { quorum, signal } = records;
    if (signal.aborted || this.covers(listed.head)) return;
    const answers = await this.#askAll(listed, records);
    if (answers.length < quorum.t) return;
    // A cut answer cannot deny a serial: either t complete ones decide, or the devices that it affects stay unread.
    const complete = answers.filter(isComplete);
    const counted = complete.length >= quorum.t ? complete : answers;
    const ordinals = undenied(ordinalsOf(counted), quorum);
    this.doubtful += countDoubtful(ordinalsOf(counted), quorum);
    await this.#keep(listed, ordinals);
    // Adopt a gap that more than f members have.
    this.gaps = unionOf(
      this.gaps,
      coveredBy(
        quorum.f + 1,
        answers.map(({ gaps }) => gaps),
      ),
    );
    for (const registrar of new Set(counted.flatMap(({ crowded }) => crowded))) {
      this.#cuts.push({ registrar, after: this.#block, upTo: listed.head.blockNumber });
    }
    this.#block = listed.head.blockNumber;
  }

  async #keep(listed: ListedDevices, ordinals: Ordinals): Promise<void> {
    for await (const { devices } of listed.selected(ordinals)) {
      for (const { index, positions = [], periods, quota } of devices) {
        const serials = positions.map((at) => (periods[Math.floor(at / quota)] as number) * quota + (at % quota));
        this.#used.set(index, [...new Set([...(this.#used.get(index) ?? []), ...serials])]);
      }
    }
  }

  /** If the first t answers are cut or leave a serial in doubt, the other members get as much time again, and a grace. */
  async #askAll(listed: ListedDevices, records: PreviousRecords): Promise<Answer[]> {
    const [{ sources, quorum }, clock] = [records, this.#clock];
    const [over, started, answers] = [new AbortController(), clock.now(), [] as Answer[]];
    const signal = AbortSignal.any([records.signal, over.signal]);
    const ended = new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
    const asked = sources.map(async (source) => {
      const answer = await this.#ask(source, listed, { ...records, signal });
      if (answer === undefined) return;
      answers.push(answer);
      const all = ordinalsOf(answers);
      // Fewer than t members cannot deny a serial, but those that more than f report stay in a full list.
      if (all.length < quorum.t) return this.#keep(listed, reportedBy(quorum.f + 1, all));
      const complete = ordinalsOf(answers.filter(isComplete));
      if (complete.length >= quorum.t && countDoubtful(complete, quorum) === 0) return over.abort();
      // Not awaited, so that the reading ends once every member has answered or failed.
      void pause(clock.now() - started + GRACE_MILLISECONDS, signal, clock).then(() => over.abort());
    });
    await Promise.race([ended, Promise.allSettled(asked)]);
    over.abort();
    return [...answers];
  }

  /** @returns undefined if the member has not completed its own handover, and so cannot deny a serial */
  async #ask(
    source: RecordSource,
    listed: ListedDevices,
    { terms, signal }: PreviousRecords,
  ): Promise<Answer | undefined> {
    const room = new CrlRoom(this.#room);
    let [entries, end, gaps] = [new Map<number, readonly Entry[]>(), 0, [] as readonly Gap[]];
    /** The number of devices that the last ordinary page covered. */
    let span = Infinity;
    for await (const devices of this.#unread(listed)) {
      // Where listed devices are dense, one page of all devices covers many groups. Elsewhere they are named.
      let isSparse = (devices.at(-1)?.index ?? 0) - (devices[0]?.index ?? 0) >= Math.max(span, MAXIMUM_NAMED);
      for (const [i, device] of devices.entries()) {
        signal.throwIfAborted();
        const { index, registrar } = device;
        if (index >= end) {
          const only = isSparse ? [...new Set(devices.slice(i).map((one) => one.index))] : undefined;
          const to = only === undefined ? MEMBER_SERIALS : (only.at(-1) as number) + 1;
          const page = await source.read({ from: index, to, only }, signal);
          if (page.begins === null || page.known === null || !terms.includes(page.known)) return undefined;
          if (only === undefined) span = page.end - index;
          // An ordinary page reaches further among devices without certificates.
          else if (page.entries.length < only.length) span = Infinity;
          entries = new Map(byDevice(page.entries).map((own) => [deviceOf(own[0] as Entry), own]));
          const own = gapsOf({ begins: page.begins, gaps: page.coverage?.gaps ?? [] });
          [end, gaps, isSparse] = [page.end, limited(unionOf(gaps, own)), true];
        }
        for (const position of positionsOf(entries.get(index) ?? [], device, listed, this.#serialOf)) {
          room.add(registrar, dropOrderOf(device, "recorded"), ordinalOf(index, position));
        }
      }
    }
    return { ...room.fit(), gaps };
  }

  /** Yields the devices that were listed since the last reading, ascending, in groups that one request can name. */
  async *#unread(listed: ListedDevices): AsyncGenerator<readonly HeadDevice[]> {
    const waiting: HeadDevice[] = [];
    for await (const { devices } of listed.selected()) {
      waiting.push(...devices.filter(({ listedIn }) => listedIn > this.#block).sort((a, b) => a.index - b.index));
      while (waiting.length >= MAXIMUM_NAMED) yield waiting.splice(0, MAXIMUM_NAMED);
    }
    yield waiting;
  }
}
