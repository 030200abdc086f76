/** How long a grant lasts. */
import { when } from "./time.js";

/**
 * The expiry of a grant that lasts as long as the root: the last second of the year 9999. The ledger needs a date, and
 * that of the present root would end the grant although the root has been renewed or replaced. No certificate outlasts
 * the root in any case.
 */
export const LASTING_EXPIRY = 253_402_300_799;

export const isLasting = (expiry: bigint | number): boolean => expiry >= LASTING_EXPIRY;

/** Describes a grant's expiry, to follow the word "until". */
export const grantEndText = (expiry: bigint | number): string =>
  isLasting(expiry) ? "the root ends" : when(Number(expiry));
