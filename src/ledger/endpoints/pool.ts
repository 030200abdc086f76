/**
 * Queries several ledger endpoints, and accepts an answer on which a quorum of them agrees (docs/operate/chains.md, "Several
 * endpoints"). An endpoint that is down, slow, lagging or outvoted is "set aside": no request waits for it while the
 * others suffice. It is still asked for its block height from time to time, which shows when it has recovered.
 */
import { type Clock, pause, systemClock } from "../../base/runtime/clock.js";
import type { Endpoint } from "../endpoint.js";
import { LedgerError, isTransientLedgerError } from "../errors.js";
import { LAG_BLOCKS, isHistoryMissing } from "../pruning.js";
import { type Ask, Round, SLOW_MS } from "./round.js";
import { type EndpointLog, type EndpointState, type HeightKind, EndpointHealth, faultOf } from "./health.js";

export interface PoolOptions {
  /** The number of endpoints that have to agree. */
  readonly quorum: number;
  /** Whether the first endpoint suffices while all others are set aside. */
  readonly isFirstOwn?: boolean;
  /** Whether any endpoint suffices while no other answers. */
  readonly isAnyEnough?: boolean;
  readonly log?: EndpointLog | undefined;
  readonly clock?: Clock | undefined;
}

export interface Question<T> {
  /** The subject, for messages: "the hash of block 7". */
  readonly what: string;
  readonly ask: Ask<T>;
  /** Answers agree if their keys are equal. An undefined key means "not found", which contradicts no other answer. */
  readonly key: (answer: T) => string | undefined;
  /** Only endpoints that have this block may answer. */
  readonly block?: number | undefined;
}

export interface Height<T> {
  /** The highest block that a quorum has reached. */
  readonly number: number;
  /** The responses from the endpoints that are not lagging. */
  readonly answers: ReadonlyMap<Endpoint, T>;
}

/** How long a numeric query waits after reaching a quorum, because the remaining endpoints may be further ahead. */
const GRACE_MS = 250;
/** How many times, `GRACE_MS` apart, an endpoint is polled for a block that it has not received yet. */
const ARRIVAL_ATTEMPTS = 4;

export class EndpointPool {
  readonly endpoints: readonly Endpoint[];
  readonly quorum: number;
  readonly #all: readonly EndpointHealth[];
  readonly #own: EndpointHealth | undefined;
  readonly #isAnyEnough: boolean;
  #isClosed = false;

  /** @throws LedgerError `too-few-endpoints` */
  constructor(endpoints: readonly Endpoint[], { quorum, isFirstOwn, isAnyEnough = false, log, clock }: PoolOptions) {
    if (endpoints.length < quorum) {
      const needed = quorum > 2 ? `${quorum} endpoints` : "your own node, or two or more endpoints";
      const message = `reading the ledger needs ${needed} that agree; ${endpoints.length} given`;
      throw new LedgerError("too-few-endpoints", message);
    }
    [this.endpoints, this.quorum, this.#isAnyEnough] = [endpoints, quorum, isAnyEnough];
    const whileOpen: EndpointLog = {
      warn: (state, message) => void (this.#isClosed || log?.warn(state, message)),
      info: (state, message) => log?.info?.(state, message),
    };
    const monotonic = clock ?? { ...systemClock, now: () => performance.now() };
    this.#all = endpoints.map((endpoint) => new EndpointHealth(endpoint, monotonic, whileOpen));
    this.#own = isFirstOwn === true ? this.#all[0] : undefined;
  }

  states(): EndpointState[] {
    return this.#all.map(({ state }) => state);
  }

  /**
   * Returns the answer of a quorum.
   * @throws LedgerError `endpoints-disagree`; the errors of `ask` if too few endpoints answer
   */
  async agreed<T>({ what, ask, key, block }: Question<T>): Promise<T> {
    const round = new Round(async (one) => {
      await this.#expectBlock(one, block);
      const value = await ask(one.endpoint);
      return { value, key: key(value) };
    });
    const answers = () => [...round.answers.values()];
    const winner = () =>
      answers().find(
        (one) => one.key !== undefined && answers().filter((other) => other.key === one.key).length >= this.quorum,
      );
    // Treat an item as not yet existing if fewer than a quorum of endpoints found it.
    const absent = () =>
      round.answers.size >= this.quorum ? answers().find((one) => one.key === undefined) : undefined;
    await this.#gather(
      round,
      () => winner() !== undefined,
      () => absent() !== undefined,
    );
    const agreed = winner() ?? absent() ?? (this.#isAlone(round) ? answers()[0] : undefined);
    if (agreed === undefined) {
      if (new Set(answers().map((one) => one.key)).size < 2) throw this.#failure(round);
      const labels = this.#all.filter((one) => round.answers.has(one)).map(({ endpoint }) => endpoint.label);
      const message = `the endpoints ${labels.join(" and ")} disagree on ${what}`;
      throw new LedgerError("endpoints-disagree", message, { endpoints: labels, what });
    }
    const judge = (one: EndpointHealth, answer: typeof agreed): void => {
      if (agreed.key === undefined || answer.key === undefined || answer.key === agreed.key) return;
      one.setAside("wrong", `it contradicts the others on ${what}`);
    };
    for (const [one, answer] of round.answers) judge(one, answer);
    round.leave(judge);
    return agreed.value;
  }

  /**
   * Finds the highest block that a quorum has reached, and tries the endpoints that are set aside again.
   * @throws LedgerError `behind` if the answers are far apart, and too few to tell which is right; the errors of `ask`
   */
  async height<T extends { readonly number: number }>(kind: HeightKind, ask: Ask<T>): Promise<Height<T>> {
    const round = new Round((one) =>
      ask(one.endpoint).catch((error: unknown) => {
        if (faultOf(error) === undefined) one.setAside("lagging", (error as Error).message, kind);
        throw error;
      }),
    );
    const sorted = () => [...round.answers.values()].map(({ number }) => number).sort((a, b) => b - a);
    const spread = () => (sorted()[0] ?? 0) - (sorted()[this.quorum - 1] ?? -Infinity);
    round.ask(this.#all.filter(({ isDue }) => isDue));
    await this.#gather(
      round,
      () => this.#isBracketed(round) || spread() === 0,
      () => spread() <= LAG_BLOCKS,
      true,
    );
    await round.until(() => [...round.pending].every(({ fault, isLate }) => isLate || fault !== undefined), GRACE_MS);
    for (const one of this.#all) one.isLate = round.pending.has(one);

    const isBracketed = this.#isBracketed(round);
    const ofQuorum = isBracketed || spread() <= LAG_BLOCKS ? sorted()[this.quorum - 1] : undefined;
    const own = this.#own !== undefined && !isBracketed ? round.answers.get(this.#own) : undefined;
    const reference = own?.number ?? ofQuorum ?? (this.#isAlone(round) ? sorted()[0] : undefined);
    if (reference === undefined) {
      if (round.answers.size < this.quorum) throw this.#failure(round);
      const found = [...round.answers].map(([{ endpoint }, { number }]) => `${number} at ${endpoint.label}`);
      throw new LedgerError("behind", `the ${kind} block is ${found.join(", but ")}`);
    }
    const current = [...round.answers].filter(([one, { number }]) => one.compare(kind, number, reference));
    round.leave((one, { number }) => one.compare(kind, number, reference));
    return {
      number: current.length >= this.quorum ? (ofQuorum ?? reference) : reference,
      answers: new Map(current.map(([{ endpoint }, answer]) => [endpoint, answer])),
    };
  }

  /**
   * Returns responses from at least a quorum, for values on which honest endpoints differ.
   * @param isEnough whether to stop waiting for further responses, once there is a quorum
   */
  async several<T>(ask: Ask<T>, isEnough: (answers: readonly T[]) => boolean, block?: number): Promise<T[]> {
    const round = new Round((one) => this.#expectBlock(one, block).then(() => ask(one.endpoint)));
    const hasQuorum = (): boolean => round.answers.size >= this.quorum;
    await this.#gather(round, () => hasQuorum() && isEnough([...round.answers.values()]), hasQuorum);
    if (!hasQuorum() && !this.#isAlone(round)) throw this.#failure(round);
    round.leave();
    return [...round.answers.values()];
  }

  /**
   * Returns the first answer, for data that `ask` verifies. The next endpoint is asked if one fails or is slow.
   * @param block endpoints that are known to have it are asked first
   */
  async any<T>(ask: Ask<T>, block = -1): Promise<T> {
    const round = new Round(({ endpoint }) => ask(endpoint));
    const rank = ({ fault, isLate, reached }: EndpointHealth): number =>
      fault === undefined ? Number(isLate || reached < block) : 2;
    for (const one of this.#all.toSorted((a, b) => rank(a) - rank(b))) {
      round.ask([one]);
      await round.until(() => round.answers.size > 0 || round.errors.has(one), SLOW_MS);
      if (round.answers.size > 0) break;
    }
    await round.until(() => round.answers.size > 0 || (!round.isOpen && this.#inUse().length > 0));
    if (round.answers.size === 0) throw this.#failure(round);
    round.leave();
    return [...round.answers.values()][0] as T;
  }

  /** Sets aside an endpoint whose answer another answer has disproved. */
  blame(endpoint: Endpoint, cause: string): void {
    this.#all.find((one) => one.endpoint === endpoint)?.setAside("wrong", cause);
  }

  close(): void {
    this.#isClosed = true;
    for (const endpoint of this.endpoints) endpoint.close();
  }

  #inUse(): EndpointHealth[] {
    return this.#all.filter(({ fault }) => fault === undefined);
  }

  /**
   * Queries the healthy endpoints, and then the endpoints that were set aside if necessary.
   * @param isDecided whether further responses are unnecessary
   * @param isUsable whether the responses so far are acceptable once the wait for healthy endpoints is over
   * @param isCheap whether every honest node responds immediately. For an expensive query, a fast false response must
   *   not get the other endpoints marked as slow
   */
  async #gather<T>(round: Round<T>, isDecided: () => boolean, isUsable: () => boolean, isCheap = false): Promise<void> {
    const willDo = (): boolean => isDecided() || isUsable() || this.#isAlone(round);
    round.ask(this.#inUse());
    await round.until(() => isDecided() || !round.isOpen, SLOW_MS);
    if (isDecided()) return;
    const hasTrusted = this.#isAnyEnough ? round.answers.size > 0 : this.#hasOwn(round);
    if (isUsable() || (isCheap && hasTrusted)) round.blameSlow();
    if (willDo()) return;
    round.ask(this.#all);
    await round.until(willDo, SLOW_MS);
    // If a quorum has already rejected the request, do not wait for a dead endpoint to time out.
    await round.until(() => willDo() || (!round.isOpen && this.#inUse().length >= this.quorum));
  }

  /**
   * Whether so many endpoints responded that the agreed height lies between two honest answers, provided that fewer
   * than a quorum lie.
   */
  #isBracketed<T>({ answers }: Round<T>): boolean {
    return answers.size >= 2 * this.quorum - 1;
  }

  #hasOwn<T>({ answers }: Round<T>): boolean {
    return this.#own !== undefined && answers.has(this.#own);
  }

  /** Whether exactly one endpoint responded, and may be trusted alone because all others are set aside. */
  #isAlone<T>(round: Round<T>): boolean {
    if (round.answers.size !== 1 || [...round.answers.keys()].some(({ fault }) => fault === "wrong")) return false;
    const faults = this.#all.filter((one) => !round.answers.has(one)).map(({ fault }) => fault);
    if (this.#hasOwn(round)) return !faults.includes(undefined);
    return this.#isAnyEnough && faults.every((fault) => fault === "unreachable" || fault === "slow");
  }

  /**
   * Waits briefly for an endpoint to reach `block`. A node that is behind might return older state or empty logs.
   * @throws LedgerError `behind`
   */
  async #expectBlock(one: EndpointHealth, block: number | undefined): Promise<void> {
    if (block === undefined || this.#all.length === 1) return;
    for (let attempt = 0; one.reached < block; attempt++) {
      if (attempt >= (one.fault === undefined ? ARRIVAL_ATTEMPTS : 1)) {
        throw new LedgerError("behind", `${one.endpoint.label} does not have block ${block} yet`, { block });
      }
      if (attempt > 0) await pause(GRACE_MS);
      one.reached = Number(await one.endpoint.send("eth_blockNumber"));
    }
  }

  /**
   * Chooses the error for a request that got no quorum of answers. It passes on an endpoint's error only if a quorum
   * reports the same code, if it is transient, or if too many nodes have pruned the data. A minority of endpoints thus
   * cannot cause a fatal error.
   */
  #failure<T>(round: Round<T>): unknown {
    const errors = this.#all.filter((one) => round.errors.has(one)).map((one) => round.errors.get(one));
    const codeOf = (error: unknown): unknown => (error as { code?: unknown } | undefined)?.code;
    const shared = errors.find((one) => errors.filter((other) => codeOf(other) === codeOf(one)).length >= this.quorum);
    const pruned = errors.filter(isHistoryMissing);
    const known =
      this.#all.length - pruned.length < this.quorum ? pruned[0] : (shared ?? errors.find(isTransientLedgerError));
    if (known !== undefined) return known;
    const reason = errors[0] instanceof Error ? errors[0].message : "the others did not answer in time";
    const message = `${round.answers.size} of ${this.#all.length} ledger endpoints gave a valid answer, and ${this.quorum} have to agree: ${reason}`;
    return new LedgerError("endpoints-disagree", message, {}, errors[0]);
  }
}
