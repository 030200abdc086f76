/** Messages of the verification worker. It is separate from the page, so that no input can block the page. */
import type { Trust } from "../views/certificates/view.js";

export interface Case {
  /** The object to verify, in hex. */
  readonly bytes: string;
  readonly trust: Trust;
  /** Seconds since 1970. */
  readonly time: number;
  /** The device of a revocation proof, if known. */
  readonly index?: number;
}

/** A single check. */
export interface Check {
  readonly title: string;
  readonly state: "passed" | "failed" | "open";
  readonly words: string;
  readonly code?: string;
}

export interface Verdict {
  /** "certificate", "presentation", ...; undefined for unknown bytes. */
  readonly kind?: string;
  readonly accepted: boolean;
  readonly code?: string;
  readonly words: string;
  readonly advice?: string;
  readonly checks: readonly Check[];
  /** Fields of the object by name. They are trustworthy only if it was accepted. */
  readonly facts: readonly (readonly [string, string])[];
  /** The device to which the object belongs. */
  readonly index?: number;
  /** Names of facts that are times in seconds. */
  readonly times: readonly string[];
}
