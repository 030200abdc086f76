/**
 * Gives each property of fast-check the same inputs in every run, so that a result depends on the code alone.
 * SWARMKEEP_SEED chooses others, and the long run draws it. test/setup.ts loads this file.
 */
import * as fc from "fast-check";

fc.configureGlobal({ seed: Number(process.env["SWARMKEEP_SEED"] ?? 1) });
