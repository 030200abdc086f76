/** Runs the checks of an object in order, and derives the verdict. */
import { Refusal } from "../../base/encoding/refusal.js";
import type { Check, Verdict } from "./verdict.js";

export type Facts = (readonly [string, string])[];

/** Names of facts that are times in seconds. */
const TIMES = ["Valid from", "Expires", "Head issued", "Head expires", "Issued", "Next update"];

type Wording = Pick<Refusal, "message" | "advice">;

/** Runs checks in order; after the first failure the others are not run. */
export class Trial {
  readonly checks: Check[] = [];
  #failure: (Wording & Pick<Refusal, "code">) | undefined;

  /** @param wordings for refusals whose own texts do not apply to a file, by their codes */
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
