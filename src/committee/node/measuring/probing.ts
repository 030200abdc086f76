/**
 * Probes the candidates (docs/protocol/committee.md, section 3.1) while this member is in office. All candidates of
 * the sample are probed at the same moment, so that one machine that answers for many is slow for all of them. The
 * times are random and only in memory, so that nobody can predict them; a member that restarts draws new ones for the
 * remaining time.
 */
import { randomBytes, randomInt } from "node:crypto";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { fromHex0x } from "../../../base/encoding/hex.js";
import type { Member } from "../../../ledger/members.js";
import type { Projection } from "../../../ledger/projection.js";
import { type Client, type ClientAnswer, createClient } from "../../../base/net/client.js";
import { parseEndpoint } from "../../../base/net/endpoint.js";
import { tlsKeyVerifier } from "../../../base/net/tls-identity.js";
import { PATH } from "../../core/api.js";
import { type Sample, ranksOf } from "../../core/measurement-round.js";
import {
  type ProbeAnswer,
  type ProbeSubject,
  decodeEcho,
  decodeProbeAnswer,
  encodeProbe,
  verifySteps,
} from "../../core/probe.js";
import type { Measures } from "../../core/quality.js";
import type { Clock } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { Counter, Histogram, Metrics } from "../../../base/runtime/metrics.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { PROBE } from "../../../base/statements/probe.js";
import type { MeshContext } from "../mesh-context.js";
import type { MemberChannel } from "../network/peers.js";
import { probeWork } from "./probe-work.js";

/** Timeout of a response. */
const TIMEOUT_MILLISECONDS = 5_000;
/** Maximum time in milliseconds without probes at the beginning of an epoch. */
const MOST_SETTLING = 10_000;
/** Maximum delay of one timer, which cannot be set for more than some weeks. */
const LONGEST_SLEEP = 86_400_000;

/** Outcome of a candidate's last response, for metrics. */
type Outcome = "answered" | "unanswered" | "wrong";

export interface ProbeMetrics {
  readonly probes: Counter<"outcome">;
  readonly latency: Histogram;
  readonly work: Histogram;
}

export function probeMetrics(metrics: Metrics): ProbeMetrics {
  return {
    probes: metrics.counter("swarmkeep_probes_total", "Probes of candidates, by outcome", ["outcome"]),
    latency: metrics.histogram("swarmkeep_probe_latency_seconds", "Round trips to candidates"),
    work: metrics.histogram("swarmkeep_probe_work_seconds", "Time that candidates took for the work of a probe"),
  };
}

export interface ProbingOptions {
  readonly context: MeshContext;
  readonly projection: Projection;
  /** Epoch in which this member is in office. */
  readonly epoch: number;
  /** This member, which does not probe itself. */
  readonly account: string;
  readonly sample: () => Sample;
  readonly channel: MemberChannel;
  readonly metrics: ProbeMetrics;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called for each candidate with whether it responded. */
  readonly onProbed: (account: string, isAnswered: boolean) => void;
}

/** A candidate during a probe. */
interface Probed {
  readonly rank: number;
  readonly member: Member;
  client?: Client;
  latency?: number;
  work?: number;
  shown?: { readonly subject: ProbeSubject; readonly answer: ProbeAnswer; readonly serverKey: Uint8Array | undefined };
}

export class Probing {
  readonly #options: ProbingOptions;
  readonly #stop = new AbortController();
  /** For each sample passed to `hurry`, whether its probe has finished. The key is the sample's `first`. */
  readonly #hurried = new Map<number, boolean>();
  readonly #measures = new Map<number, { asked: number; answered: number; latencies: number[]; works: number[] }>();

  constructor(options: ProbingOptions) {
    this.#options = options;
  }

  /** Measurements so far, by the candidates' numbers. */
  get measures(): ReadonlyMap<number, Measures> {
    return this.#measures;
  }

  /** Probes `count` times at random until `until`, milliseconds since 1970. Returns immediately. */
  start(count: number, until: number): void {
    const begun = this.#options.clock.now();
    // Delay the first probe: candidates that are a few blocks behind do not know the new committee yet.
    const now = begun + Math.min(MOST_SETTLING, (until - begun) / 8);
    const span = Math.floor(until - now);
    if (span <= 0) return;
    const times = Array.from({ length: count }, () => now + randomInt(Math.min(span, 2 ** 47)));
    this.#begin(times.sort((a, b) => a - b));
  }

  /** Returns whether any candidate in the sample was probed, or an attempt found no candidate to probe. */
  hasProbed(sample: Sample): boolean {
    return ranksOf(sample).some((rank) => this.#measures.has(rank)) || this.#hurried.get(sample.first) === true;
  }

  /** Probes immediately, for a member that has to report on a sample without any probe. Returns immediately. */
  hurry({ first }: Sample): void {
    if (this.#hurried.has(first)) return;
    this.#hurried.set(first, false);
    this.probe().then(
      () => this.#hurried.set(first, true),
      (error: unknown) => this.#failed(error),
    );
  }

  close(): void {
    this.#stop.abort(new Error("the epoch is over, or the validator stops"));
  }

  #begin(times: readonly number[]): void {
    this.#probeAt(times).catch((error: unknown) => this.#failed(error));
  }

  #failed(error: unknown): void {
    if (!this.#stop.signal.aborted) this.#options.log.warn({ error }, "probing has stopped");
  }

  async #probeAt(times: readonly number[]): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#stop;
    for (const time of times) {
      for (let left = time - clock.now(); left > 0; left = time - clock.now()) {
        await clock.sleep(Math.min(left, LONGEST_SLEEP), signal);
      }
      await this.probe();
    }
  }

  /** Probes each candidate of the sample once. */
  async probe(): Promise<void> {
    const { log } = this.#options;
    const candidates = this.#candidates();
    const outcomes: Record<Outcome, number> = { answered: 0, unanswered: 0, wrong: 0 };
    try {
      // Run each step for all candidates at once, so that a machine that poses as several must do their work
      // concurrently.
      let there = await this.#each(candidates, (one) => this.#reach(one));
      there = await this.#each(there, async (one) => {
        one.latency = await this.#echo(one);
      });
      there = await this.#each(there, (one) => this.#work(one));
      this.#stop.signal.throwIfAborted();
      for (const one of candidates) {
        const outcome = !there.includes(one)
          ? "unanswered"
          : (await isRight(this.#options.context, one))
            ? "answered"
            : "wrong";
        outcomes[outcome]++;
        this.#take(one, outcome);
      }
    } finally {
      for (const { client } of candidates) client?.close();
    }
    log.info({ epoch: this.#options.epoch, ...outcomes }, "candidates probed");
  }

  /** Returns the candidates that can be probed: registered and active, without this member. */
  #candidates(): Probed[] {
    const { projection, account, sample } = this.#options;
    const members = projection.members();
    return ranksOf(sample()).flatMap((rank) => {
      const member = members[rank];
      if (member?.contact === undefined || member.state !== "active") return [];
      if (member.account.toLowerCase() === account.toLowerCase()) return [];
      return [{ rank, member }];
    });
  }

  /** Executes `work` for all candidates at once. @returns those for which it succeeded */
  async #each(all: readonly Probed[], work: (one: Probed) => Promise<unknown>): Promise<Probed[]> {
    const { log } = this.#options;
    const good = await Promise.all(
      all.map((one) =>
        work(one).then(
          () => true,
          (error: unknown) => {
            if (!this.#stop.signal.aborted)
              log.debug({ account: one.member.account, error }, "a probe was not answered");
            return false;
          },
        ),
      ),
    );
    return all.filter((_, i) => good[i]);
  }

  /** Opens the connection with the registered key, so that this does not count as response time. */
  async #reach(one: Probed): Promise<void> {
    const { credentials, servers } = this.#options.channel;
    const { account, contact } = one.member;
    if (contact === undefined) return;
    one.client = createClient({
      isDirect: true,
      endpoint: parseEndpoint(contact.endpoint),
      trust: { kind: "pin", pin: fromHex0x(contact.tlsPin), judge: servers.judgeOf(fromHex0x(account)) },
      credentials,
      timeoutMilliseconds: TIMEOUT_MILLISECONDS,
    });
    await this.#echo(one);
  }

  /**
   * Sends a random challenge that the candidate has to return.
   * @returns the round trip in milliseconds
   */
  async #echo(one: Probed): Promise<number> {
    const challenge = Uint8Array.from(randomBytes(PROBE.challenge));
    const { answer, milliseconds } = await this.#ask(one, PATH.probeEcho, challenge);
    if (equalBytes(decodeEcho(answer.body), challenge)) return milliseconds;
    throw new SwarmkeepError("the response contains another challenge", {
      kind: "network",
      code: "bad-answer",
      advice: "Report this to the mesh's operators: a correct validator never does this.",
    });
  }

  async #work(one: Probed): Promise<void> {
    const challenge = Uint8Array.from(randomBytes(PROBE.challenge));
    const { answer, milliseconds } = await this.#ask(one, PATH.probeWork, challenge);
    // The round trip is not subtracted: a candidate could delay its echo on purpose to make its computation look
    // faster.
    one.work = milliseconds;
    const { channelBinding: channel, serverKey } = answer;
    const subject = { account: fromHex0x(one.member.account), challenge, channel };
    one.shown = { subject, answer: decodeProbeAnswer(answer.body), serverKey };
  }

  async #ask(
    { client }: Probed,
    path: string,
    challenge: Uint8Array,
  ): Promise<{ readonly answer: ClientAnswer; readonly milliseconds: number }> {
    if (client === undefined) throw new RangeError("the candidate was not connected");
    const body = encodeProbe({ epoch: this.#options.epoch, challenge });
    const begun = performance.now();
    const answer = await client.request({ method: "POST", path, body, signal: this.#stop.signal });
    return { answer, milliseconds: performance.now() - begun };
  }

  #take({ rank, member, latency = 0, work = 0 }: Probed, outcome: Outcome): void {
    const { metrics, log, onProbed } = this.#options;
    const measures = this.#measures.get(rank) ?? { asked: 0, answered: 0, latencies: [], works: [] };
    this.#measures.set(rank, measures);
    measures.asked++;
    metrics.probes.inc({ outcome });
    onProbed(member.account, outcome === "answered");
    if (outcome === "wrong") log.warn({ account: member.account }, "a candidate returned invalid work for a probe");
    if (outcome !== "answered") return;
    measures.answered++;
    measures.latencies.push(latency);
    measures.works.push(work);
    metrics.latency.observe(latency / 1000);
    metrics.work.observe(work / 1000);
  }
}

/**
 * Returns whether the work is correct and signed by the registered key on this connection. Costs as much as the work.
 */
async function isRight({ separators }: MeshContext, { shown }: Probed): Promise<boolean> {
  if (shown?.serverKey === undefined) return false;
  const { subject, answer, serverKey } = shown;
  if (!equalBytes(await probeWork(subject), answer.work)) return false;
  return verifySteps(separators.anchor, subject, answer, tlsKeyVerifier(serverKey));
}
