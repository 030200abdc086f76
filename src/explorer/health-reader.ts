/**
 * Reads what the ledger does not have from `/health` of the validators whose addresses the operator gives: whether they
 * run and sign, and the state of the P-256 issuer and of the roots' CRLs.
 */
import { pause } from "../base/runtime/clock.js";
import { DEADLINE_NAMES, type RootDeadline } from "../ca/core/issuer/root-deadlines.js";
import { shownText } from "./decoding.js";
import { fetched } from "./requests/fetched.js";

export interface IssuerState {
  /** For each subject the latest end that a validator knows: the others have not received that document yet. */
  readonly deadlines: readonly RootDeadline[];
  /** Warnings about keys, such as after a failed handover, each once. */
  readonly warnings: readonly string[];
}

/** The newest result for one address. */
export interface Report {
  /** Origin of the address. */
  readonly address: string;
  /** In lower case; undefined if the address has never answered with one. */
  readonly account?: string | undefined;
  /** Time of the first of the requests that failed in a row, seconds since 1970; undefined if it answers. */
  readonly awaySince?: number;
  /** Its own reason for not signing. */
  readonly refusal?: string | undefined;
  /** The committee of which it knows, if it has no share of that one's keys. */
  readonly withoutShare?: { readonly generation: unknown; readonly epoch: unknown } | undefined;
}

type Fields = Readonly<Record<string, unknown>>;

const MAXIMUM_BYTES = 65_536;
const MAXIMUM_WARNINGS = 4;
const MAXIMUM_WARNING_LENGTH = 400;
const NONE: IssuerState = { deadlines: [], warnings: [] };

const isSentence = (value: unknown): value is string =>
  typeof value === "string" && value.length <= MAXIMUM_WARNING_LENGTH;

function isDeadline(value: unknown): value is RootDeadline {
  const { subject, ends, warnsFrom, warning } = (value ?? {}) as Record<string, unknown>;
  const isKnown = typeof subject === "string" && Object.hasOwn(DEADLINE_NAMES, subject);
  return isKnown && [ends, warnsFrom].every(Number.isSafeInteger) && (warning === undefined || isSentence(warning));
}

/** Returns the valid parts of the field `issuer`. */
function stateIn(health: Fields): IssuerState {
  const { issuer } = health as { issuer?: { deadlines?: unknown; warnings?: unknown } };
  const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);
  const deadlines = listOf(issuer?.deadlines).filter(isDeadline);
  const warnings = listOf(issuer?.warnings).filter(isSentence);
  return { deadlines, warnings: warnings.filter((text) => !deadlines.some(({ warning }) => warning === text)) };
}

function reportIn(address: string, { ok, account, silence, seat, generation, epoch }: Fields): Report {
  return {
    address,
    account: typeof account === "string" && /^0x[0-9a-f]{40}$/i.test(account) ? account.toLowerCase() : undefined,
    refusal: ok !== false ? undefined : isSentence(silence) ? shownText(silence) : "it gives no reason",
    withoutShare: seat === null ? { generation, epoch } : undefined,
  };
}

export class HealthReader {
  readonly #addresses: readonly string[];
  readonly #now: () => number;
  readonly #stop = new AbortController();
  readonly #reports = new Map<string, Report>();
  #issuer = NONE;

  /** @param urls addresses of validators' metrics @param now seconds since 1970 */
  constructor(urls: readonly string[], now: () => number = () => Date.now() / 1000) {
    this.#addresses = [...new Set(urls.map((url) => new URL(url).origin))];
    this.#now = now;
  }

  /** Returns the last state that was read. */
  issuer(): IssuerState {
    return this.#issuer;
  }

  /** Returns one report for each address that was asked. */
  reports(): readonly Report[] {
    return this.#addresses.flatMap((address) => this.#reports.get(address) ?? []);
  }

  /** Runs until `close`. */
  async run(everyMs: number): Promise<void> {
    const { signal } = this.#stop;
    while (this.#addresses.length > 0 && !signal.aborted) {
      await this.read();
      await pause(everyMs, signal);
    }
  }

  close(): void {
    this.#stop.abort();
  }

  /** Asks all validators once. Without an answer the state of the issuer stays. */
  async read(): Promise<void> {
    const states = (await Promise.all(this.#addresses.map((address) => this.#ask(address)))).flat();
    if (states.length === 0) return;
    const ascending = states.flatMap(({ deadlines }) => deadlines).toSorted((a, b) => a.ends - b.ends);
    this.#issuer = {
      deadlines: [...new Map(ascending.map((deadline) => [deadline.subject, deadline])).values()],
      warnings: [...new Set(states.flatMap(({ warnings }) => warnings))].slice(0, MAXIMUM_WARNINGS),
    };
  }

  async #ask(address: string): Promise<IssuerState[]> {
    try {
      // A validator that may not sign gives its reason with status 503.
      const body = await fetched(`${address}/health`, MAXIMUM_BYTES, this.#stop.signal, [503]);
      const health = JSON.parse(body.toString("utf8")) as Fields;
      this.#reports.set(address, reportIn(address, health));
      return [stateIn(health)];
    } catch {
      const { account, awaySince = this.#now() } = this.#reports.get(address) ?? {};
      this.#reports.set(address, { address, account, awaySince });
      return [];
    }
  }
}
