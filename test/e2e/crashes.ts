/** Kills validators at named places in sequence (src/base/runtime/failpoint.ts) while their mesh is founded. */
import { readFileSync, readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";

import type { ScenarioMesh } from "./harness.js";
import type { ValidatorProcess } from "./validator-process.js";

/** Places at which each of seven validators is killed in sequence, from its first start to its first heads. */
export const FOUNDING_FAILPOINTS: readonly (readonly string[])[] = [
  ["journal.before-segment", "ceremony.before-persist", "voting.after-append"],
  ["journal.after-segment", "ceremony.after-persist", "voting.before-append"],
  ["ceremony.before-send", "journal.before-write", "presence.after-write"],
  ["atomic-file.before-write", "atomic-file.after-write", "journal.before-sync"],
  ["atomic-file.before-rename", "atomic-file.after-rename", "journal.after-sync"],
  ["atomic-file.after-sync", "client.before-send", "server.before-send"],
  ["client.after-answer", "server.before-handle", "presence.before-write"],
];

/** Places at which validators are killed while a device enrols. */
export const ISSUING_FAILPOINTS = ["issued.before-append", "issued.after-append", "issuing.before-answer"] as const;

/** Places at which validators are killed during a handover (rotation-crashes.scenario.test.ts, rotations.soak.ts). */
export const ROTATION_FAILPOINTS = [
  "ceremony.before-erase",
  "ceremony.after-erase",
  "inheritance.before-write",
  "inheritance.after-write",
] as const;

/** The steps of a request to add devices, in their order. line.mesh4.test.ts kills a process at each. */
export const LINE_FAILPOINTS = [
  "idempotency.before-note",
  "idempotency.after-note",
  "line.after-provisioning",
  "line.after-transaction",
  "line.after-registration",
  "line.after-codes",
  "idempotency.before-answer",
  "idempotency.after-answer",
] as const;

/** The steps of `fleet replace`, in their order. life-cycle.mesh4.test.ts kills the command at each. */
export const REPLACEMENT_FAILPOINTS = [
  "replace.before-revocation",
  "replace.after-revocation",
  "replace.after-registration",
  "replace.after-hand-out",
] as const;

/** The steps of signing a fleet's profile, in their order. profiles.scenario.test.ts kills `fleet add` at each. */
export const PROFILE_FAILPOINTS = ["profile.before-record", "profile.after-record"] as const;

/**
 * Failpoints that a validator does not reach within a day; test/base/runtime/kill.slow.test.ts,
 * test/device/revocation/head-file.slow.test.ts, test/fleet/killed-factory.slow.test.ts, test/sealing/client/new-master.slow.test.ts
 * and the tests in test/commands/folders kill a process at each.
 */
export const NOT_IN_A_VALIDATOR = [
  // test/registrar/audit/killed.slow.test.ts
  "audit.order-stored",
  "audit.entries-stored",

  "atomic-file.before-erase",
  "atomic-file.after-erase",
  "backup.copied",
  "batch.before-rename",
  "batch.after-rename",
  "file-group.after-write",
  "file-group.after-sync",
  "file-group.before-rename",
  "file-group.after-rename",
  "head-file.before-rename",
  "head-file.after-mark",
  ...LINE_FAILPOINTS,
  "journal.before-prune",
  "journal.before-truncate",
  "master.before-commit",
  ...PROFILE_FAILPOINTS,
  ...REPLACEMENT_FAILPOINTS,
  "reseal.before-commit",
  "reseal.after-file",
  "reseal.before-erase",
  "restore.before-rename",
  "store.before-sync",
  "uses.before-append",
  "uses.after-append",
] as const;

/** Failpoints at which each validator was killed. */
export const deaths = new Map<number, string[]>();
let rounds: Promise<unknown> = Promise.resolve();

/** Resolves when every validator was killed at all its failpoints. */
export function allDied(): Promise<unknown> {
  return rounds;
}

export async function startWithCrashes(mesh: ScenarioMesh): Promise<void> {
  const all = mesh.validators.map((validator, i) => dieAt(validator, FOUNDING_FAILPOINTS[i] ?? []));
  rounds = Promise.all(all);
  rounds.catch(() => undefined);
}

/** Runs a validator that is killed at each of the places in sequence, and finally without a failpoint. */
async function dieAt(validator: ValidatorProcess, failpoints: readonly string[]): Promise<void> {
  const { number } = validator.place;
  for (const failpoint of failpoints) {
    const how = await validator.spawn({ failpoint }).ended;
    if (how !== "SIGKILL") throw new Error(`validator ${number} ended with ${how} on its way to ${failpoint}`);
    deaths.set(number, [...(deaths.get(number) ?? []), failpoint]);
  }
  await validator.start();
}

const SOURCES = fileURLToPath(new URL("../../src/", import.meta.url));

/** Returns all failpoints of the sources. */
export function failpointsInSources(): string[] {
  const files = readdirSync(SOURCES, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".ts"));
  const found = files.flatMap((file) => [
    ...readFileSync(`${SOURCES}${file}`, "utf8").matchAll(/^(?!\s*\*).*failpoint\("([^"]+)"\)/gm),
  ]);
  return [...new Set(found.map((match) => match[1] as string))];
}
