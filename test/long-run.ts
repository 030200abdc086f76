/**
 * Whether campaigns run at their full length, and without substitutes for cryptography. `.ci/run --all` sets the
 * variable. Other runs have short forms, so that they end in time on two slow cores.
 */
export const IS_LONG_RUN: boolean = process.env["SWARMKEEP_LONG_RUN"] === "1";
