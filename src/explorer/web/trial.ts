/** Runs the checks on a certificate or other signed object that the browser verifies, and derives the verdict. */
import { Refusal } from "../../base/encoding/refusal.js";
import type { Check, Verdict } from "./verdict.js";

export type Facts = (readonly [string, string])[];

/** Names of facts that are times in seconds. */
const TIMES = ["Valid from", "Expires", "Head issued", "Head expires", "Issued", "Next update"];

type Wording = Pick<Refusal, "message" | "advice">;

/**
 * Collects the results of the checks on one object. After the first failure, later checks are listed as "not checked"
 * instead of being run.
 */
export class Trial {
  readonly checks: Check[] = [];
  #failure: (Wording & Pick<Refusal, "code">) | undefined;

  /**
   * Runs one check, and records its result under `title`. `passed` is the text for a success.
   * @param wordings replacement messages by error code, where the usual text would not suit a pasted file
   */
  try(title: string, passed: string, work: () => void, wordings: Partial<Record<Refusal["code"], Wording>> = {}): void {
    if (this.#failure !== undefined) {
      this.checks.push({ title, state: "open", words: "not checked" });
      return;
    }
    try {
      work();
      this.checks.push({ title, state: "passed", words: passed });
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      const { code } = error;
      const { message, advice } = wordings[code] ?? error;
      this.#failure = { code, message, advice };
      this.checks.push({ title, state: "failed", words: message, code });
    }
  }

  open(title: string, words: string): void {
    this.checks.push({ title, state: "open", words });
  }

  verdict(kind: string, accepted: string, facts: Facts, index?: number): Verdict {
    const of = { kind, checks: this.checks, facts, times: TIMES, ...(index === undefined ? {} : { index }) };
    const failure = this.#failure;
    if (failure === undefined) return { ...of, accepted: true, words: accepted };
    return {
      ...of,
      accepted: false,
      code: failure.code,
      words: `${capital(failure.message)}.`,
      advice: failure.advice,
    };
  }
}

/** Verdict for input that could not be checked. */
export function none(code: string, words: string): Verdict {
  return { accepted: false, code, words, checks: [], facts: [], times: [] };
}

export function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
