/**
 * Reads the state of the P-256 issuer and of the roots' CRLs, which the ledger does not have, from `/health` of the
 * validators whose addresses the operator gives.
 */
import { pause } from "../base/runtime/clock.js";
import { DEADLINE_NAMES, type RootDeadline } from "../ca/core/issuer/root-deadlines.js";
import { fetched } from "./requests/fetched.js";

export interface IssuerState {
  /** For each subject the latest end that a validator knows: the others have not received that document yet. */
  readonly deadlines: readonly RootDeadline[];
  /** Warnings about keys, such as after a failed handover, each once. */
  readonly warnings: readonly string[];
}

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
function stateIn(health: string): IssuerState {
  const { issuer } = JSON.parse(health) as { issuer?: { deadlines?: unknown; warnings?: unknown } };
  const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);
  const deadlines = listOf(issuer?.deadlines).filter(isDeadline);
  const warnings = listOf(issuer?.warnings).filter(isSentence);
  return { deadlines, warnings: warnings.filter((text) => !deadlines.some(({ warning }) => warning === text)) };
}

export class IssuerReader {
  readonly #urls: readonly string[];
  readonly #stop = new AbortController();
  #state = NONE;

  /** @param urls addresses of validators' metrics */
  constructor(urls: readonly string[]) {
    this.#urls = urls;
  }

  /** Returns the last state that was read. */
  state(): IssuerState {
    return this.#state;
  }

  /** Runs until `close`. */
  async run(everyMs: number): Promise<void> {
    const { signal } = this.#stop;
    while (this.#urls.length > 0 && !signal.aborted) {
      await this.read();
      await pause(everyMs, signal);
    }
  }

  close(): void {
    this.#stop.abort();
  }

  /** Asks all validators once. Without an answer the state stays: the findings about members report that. */
  async read(): Promise<void> {
    const answers = await Promise.allSettled(
      this.#urls.map(async (url) => {
        const body = await fetched(new URL("/health", url).href, MAXIMUM_BYTES, this.#stop.signal);
        return stateIn(body.toString("utf8"));
      }),
    );
    const states = answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
    if (states.length === 0) return;
    const ascending = states.flatMap(({ deadlines }) => deadlines).toSorted((a, b) => a.ends - b.ends);
    this.#state = {
      deadlines: [...new Map(ascending.map((deadline) => [deadline.subject, deadline])).values()],
      warnings: [...new Set(states.flatMap(({ warnings }) => warnings))].slice(0, MAXIMUM_WARNINGS),
    };
  }
}
