/** Selects the tests of the gate (docs/internals/gate.md). The result follows from the commit and its change alone. */
import { hash } from "node:crypto";

import type { Change } from "./change.js";
import { classOf, isScenario } from "./files.js";

export interface Selection {
  /** The files that run whole. */
  readonly whole: readonly string[];
  /** The slow files of which only the tests of promises run. */
  readonly promised: readonly string[];
  readonly hasSolidity: boolean;
}

/** The demonstration's output, and a stored mesh of each release. */
const EVERY_GATE = /^test\/e2e\/(start|stored-first|stored-up)\.alone\./;
/** These cross the most parts for their time, and stand in for the slow files of a wide change. */
const WIDE_CHANGE = [
  "acme/node/acme.slow",
  "commands/doctor/doctor.slow",
  "custody/client/custody-keys.slow",
  "device/commands.slow",
  "e2e/hardhat-swarm.scenario",
  "e2e/upgrade.scenario",
  "embedded/device.slow",
  "est/node/est.slow",
  "explorer/pages.slow",
  "registrar/operations.slow",
].map((name) => `test/${name}.test.ts`);
/** Files on which the tests of all parts depend. */
const UNDER_ALL = /^src\/base\/|^package-lock|^test\/(setup|e2e\/harness)\.ts/;
/** A scenario takes about as long as this many slow files. */
const SCENARIO_WEIGHT = 8;
/** The weight above which a change is wide. It admits the largest single part. */
const MOST_WEIGHT = 48;
/** The numbers of further files. They are fixed, so that new slow files do not lengthen the gate. */
const SHARE = { slow: 12, scenarios: 2 };
/** The compiler's inputs and committed outputs. */
const SOLIDITY =
  /\.sol$|^hardhat\.config|^package-lock|^scripts\/tooling\/compiler-|^deploy\/compiled|^test\/contracts\/fixtures|\/(code-prints|error-notices)\./;

/** Returns the folder below `src` or `test`, or else the top folder: `contracts` has its tests in `test/contracts`. */
const partOf = (path: string): string | undefined => path.replace(/^(src|test)\//, "").split("/")[0];

/** Returns those of the slow files that a change asks for. */
function filesOfChange(slow: readonly string[], { paths }: Change): readonly string[] {
  // The scenarios in test/e2e belong to no part.
  const parts = new Set(paths.map(partOf)).difference(new Set(["e2e"]));
  const own = slow.filter((path) => parts.has(partOf(path)) || paths.includes(path));
  const weight = own.reduce((sum, path) => sum + (isScenario(path) ? SCENARIO_WEIGHT : 1), 0);
  return weight > MOST_WEIGHT || paths.some((path) => UNDER_ALL.test(path)) ? WIDE_CHANGE : own;
}

/** Draws by the base of the change, so that the commit which mends a failure gets the same files. */
function drawn(files: readonly string[], count: number, base: string): string[] {
  const rank = (path: string): string => hash("sha256", base + path);
  return files.toSorted((one, other) => rank(one).localeCompare(rank(other))).slice(0, count);
}

/**
 * Returns what the gate runs after `npm test`.
 * @param cited the files that have a test of a promise
 */
export function gateOf(files: readonly string[], cited: ReadonlySet<string>, change: Change): Selection {
  const absent = WIDE_CHANGE.find((path) => !files.includes(path));
  if (absent !== undefined) throw new Error(`${absent} does not exist: replace it in ${import.meta.filename}`);
  // The tests of a scenario are steps, which cannot run apart.
  const isFixed = (path: string): boolean =>
    classOf(path) === "medium" || EVERY_GATE.test(path) || (isScenario(path) && cited.has(path));
  const beyondQuick = files.filter((path) => classOf(path) !== "quick");
  const slow = beyondQuick.filter((path) => !isFixed(path));
  const changed = filesOfChange(slow, change);
  const { true: scenarios = [], false: others = [] } = Object.groupBy(
    slow.filter((path) => !changed.includes(path)),
    (path) => `${isScenario(path)}` as const,
  );
  const whole = [
    ...beyondQuick.filter(isFixed),
    ...changed,
    ...drawn(others, SHARE.slow, change.base),
    ...drawn(scenarios, SHARE.scenarios, change.base),
  ];
  return {
    whole: whole.toSorted(),
    promised: slow.filter((path) => cited.has(path) && !whole.includes(path)),
    hasSolidity: change.paths.some((path) => SOLIDITY.test(path)),
  };
}
