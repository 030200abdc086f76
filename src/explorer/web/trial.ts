/** Runs the checks on a certificate or other signed object that the browser verifies, and derives the verdict. */
import { Refusal } from "../../base/encoding/refusal.js";
import type { Standing } from "../views/certificates/view.js";
import { capital } from "../wording.js";
import { type Answered, Unanswered } from "./judge-evidence.js";
import type { Check, Verdict } from "./verdict.js";

export type Facts = (readonly [string, string])[];

/** Refusals that may only mean that the explorer's keys are outdated. */
const OF_KEYS: ReadonlySet<string> = new Set(["generation-unknown", "bad-signature", "wrong-mesh", "root-forged"]);

interface Failure {
  readonly code: string;
  readonly message: string;
  readonly advice?: string;
}

/**
 * Collects the results of the checks on one object, the first of which is that the ledger is known as it is now. After
 * the first failure, later checks are listed as "not checked" instead of being run.
 */
export class Trial {
  readonly #checks: Check[] = [];
  readonly #standing: Answered<Standing>;
  #failure: Failure | undefined;

  /** @param needsGroupKeys false for an object that stays valid if the group keys are stolen */
  constructor(standing: Answered<Standing>, needsGroupKeys = true) {
    this.#standing = standing;
    const title = "Ledger";
    if (standing instanceof Unanswered) this.open(title, `the ledger's present state is unknown: ${standing.message}`);
    else if (standing.keys === "dissolved")
      this.fail(title, { code: "mesh-dissolved", message: "the mesh is dissolved" });
    else if (standing.keys === "stolen" && needsGroupKeys)
      this.fail(title, { code: "keys-disabled", message: "the group keys are declared stolen" });
    else this.pass(title, `read up to the node's newest block, ${standing.block}`);
  }

  /** Runs one check, and records its result under `title`. `passed` is the text for a success. */
  try(title: string, passed: string, work: () => void): void {
    if (this.#failure !== undefined) return this.open(title, "");
    try {
      work();
      this.pass(title, passed);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      if (this.#standing instanceof Unanswered && OF_KEYS.has(error.code))
        this.open(title, `fails under the last known keys: ${error.message}`);
      else this.fail(title, error);
    }
  }

  /** Runs a check that needs the ledger's present state. `work` records its result. */
  onLedger(title: string, work: (standing: Standing) => void): void {
    if (this.#standing instanceof Unanswered) this.open(title, "not checked without the ledger");
    else work(this.#standing);
  }

  pass(title: string, words: string): void {
    this.#add({ title, state: "passed", words });
  }

  open(title: string, words: string): void {
    this.#add({ title, state: "open", words });
  }

  fail(title: string, failure: Failure): void {
    this.#add({ title, state: "failed", words: failure.message });
    this.#failure ??= failure;
  }

  #add(check: Check): void {
    this.#checks.push(this.#failure === undefined ? check : { ...check, state: "open", words: "not checked" });
  }

  /** @param accepted the verdict's words if all checks have passed */
  verdict(kind: string, accepted: string, facts: Facts, index?: number): Verdict {
    const of = { kind, checks: this.#checks, facts, ...(index === undefined ? {} : { index }) };
    if (this.#failure !== undefined) {
      const { code, message, advice } = this.#failure;
      return { ...of, outcome: "refused", code, words: `${capital(message)}.`, ...(advice && { advice }) };
    }
    const open = this.#checks.find(({ state }) => state !== "passed");
    if (open === undefined) return { ...of, outcome: "accepted", words: accepted };
    return { ...of, outcome: "unknown", words: `The check "${open.title}" is open. ${capital(open.words)}.` };
  }
}
