// What files of tests need from the runner (docs/internals/writing-tests.md#what-a-scenario-needs).
import { pathOf } from "./test-promises.mjs";
import { readJson } from "./test-record.mjs";

/** Has by path the `cores` that a file needs, 1 or "all", with the reason `why`, or the shared `mesh` that it uses. */
export const NEEDS = "test/needs.json";
const SCENARIOS = "test/e2e/";

/** Tests wait for two fifths of their time, so two processes keep a core busy. */
export const SHARED_CORE = 0.5;

export const readNeeds = () => readJson(NEEDS);

/** Returns the `cores` that a file needs, and its `mesh`. A scenario needs one core unless it declares more. */
export function needsOf(name, declared) {
  return { cores: name.startsWith(SCENARIOS) ? 1 : SHARED_CORE, ...declared[pathOf(name)] };
}
