/** Messages of the verification worker. It is separate from the page, so that no input can block the page. */

export interface Case {
  /** The object to verify, in hex. */
  readonly bytes: string;
  /** Seconds since 1970. */
  readonly time: number;
  /** The device of a revocation proof, if known. */
  readonly index?: number;
}

/** A single check. An `open` one has not run, or had no result. */
export interface Check {
  readonly title: string;
  readonly state: "passed" | "failed" | "open";
  readonly words: string;
}

export interface Verdict {
  /** "certificate", "presentation", ...; undefined for unknown bytes. */
  readonly kind?: string;
  /** `accepted` if all checks have passed, `refused` if one has failed, and otherwise `unknown`. */
  readonly outcome: "accepted" | "refused" | "unknown";
  /** The reason for a refusal. */
  readonly code?: string;
  readonly words: string;
  readonly advice?: string;
  readonly checks: readonly Check[];
  /** Fields of the object by name. They are trustworthy only if it was accepted. */
  readonly facts: readonly (readonly [string, string])[];
  /** The device to which the object belongs. */
  readonly index?: number;
}

/** Verdict for input that is not an object which can be checked. */
export function refused(code: string, words: string): Verdict {
  return { outcome: "refused", code, words, checks: [], facts: [] };
}

/** Verdict for an object whose checks could not run. */
export function undecided(words: string): Verdict {
  return { outcome: "unknown", words, checks: [], facts: [] };
}
