/**
 * Whether campaigns run at their full length. CI runs short forms, so that it ends in time on two slow cores.
 * `npm run soak -- --long` sets the variable, and runs every file of tests that imports this one or is in long-run.txt.
 */
export const IS_LONG_RUN: boolean = process.env["SWARMKEEP_LONG_RUN"] === "1";
