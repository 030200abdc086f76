/**
 * The process of a campaign, which launch.ts starts in its own namespaces. It records the history, and prints each
 * violation when its round is over. Its argument is the folder for results, which has the rounds in plan.json.
 */
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { pause } from "../../../src/base/runtime/clock.js";
import { withLedger } from "../../../src/committee/client/ledger.js";
import { openValidators } from "../../../src/ca/client/swarm-signature.js";
import { eventually } from "../waiting.js";
import { Auditor } from "./auditor.js";
import { LIMIT_SECONDS, recoveriesOf, violationsOf } from "./checker.js";
import { foundConsortium } from "./consortium.js";
import { inject } from "./faults.js";
import { createFleet } from "./fleet.js";
import { Recorder, eventsOf, now } from "./history.js";
import { Observer } from "./observer.js";
import { type Round, describeFault } from "./plan.js";
import type { Site } from "./site.js";
import { Workload } from "./workload.js";

const ROUNDS_PER_AUDIT = 10;

const recorder = new Recorder(process.argv[2] as string);
const { history } = recorder;
const rounds = JSON.parse(readFileSync(join(recorder.folder, "plan.json"), "utf8")) as Round[];
const timeOf = (at: number): string => new Date(1_000 * at).toISOString().slice(11, 19);
const say = (text: unknown): void => console.log(`${timeOf(now())} ${String(text)}`);
const printed = new Set<string>();

function printViolations(): void {
  for (const { check, at, problem } of violationsOf(history)) {
    const line = `VIOLATION of check ${check} at ${timeOf(at)}: ${problem}`;
    if (!printed.has(line)) say(line);
    printed.add(line);
  }
}

/** Resolves when a site has served a device, reports that it signs, and has voted on a new block. */
async function untilWorking(site: Site): Promise<void> {
  const since = now();
  const height = Math.max(...(await Promise.all(sites.map((one) => one.votedHeight()))));
  const look = async (): Promise<true> => {
    for (const type of ["health", "probe"] as const) {
      const sample = eventsOf(history, type).findLast((one) => one.site === site.number && one.at > since);
      if (sample?.ok !== true) throw new Error(`${type}: ${sample?.detail}`);
    }
    if ((await site.votedHeight()) <= height) throw new Error("its node does not vote");
    return true;
  };
  await eventually(`site ${site.number} works`, look, LIMIT_SECONDS.site + 1);
}

async function recover(site: Site): Promise<void> {
  recorder.add("healed", { site: site.number });
  await untilWorking(site).then(() => recorder.add("recovered", { site: site.number }), say);
}

async function play({ faults, seconds, down }: Round): Promise<void> {
  const dead = sites.find(({ number }) => number === down);
  if (dead !== undefined) {
    recorder.add("fault", { kind: "kill", variant: "bridge", site: dead.number });
    await dead.node.kill();
  }
  const heals = [];
  for (const fault of faults) {
    recorder.add("fault", fault);
    heals.push(await inject(consortium, fault));
  }
  await pause(1_000 * seconds);
  for (const heal of heals) await heal();
  if (dead !== undefined) {
    await Promise.all(sites.filter(({ number }) => faults.some(({ site }) => site === number)).map(recover));
    dead.node.start();
  }
  // The other sites have to work too, since a fault may have harmed them.
  await Promise.all(sites.map(recover));
}

say("founding the consortium");
const hasMoves = rounds.some(({ faults }) => faults.some(({ kind }) => kind === "new address"));
const consortium = await foundConsortium(tmpdir(), recorder, { hasNames: hasMoves });
const { sites, registrar } = consortium;
say("registering devices");
// A CRL has each possible serial of a revoked device, so the devices that get revoked have a small quota.
const brief = await createFleet(consortium, "brief", 40 + 7 * rounds.length, 8);
const lasting = await createFleet(consortium, "lasting", 20 + 2 * rounds.length, 48);
const { trust } = await eventually("the committee is listed", () => withLedger(registrar.mesh, openValidators));

const [observing, working] = [new AbortController(), new AbortController()];
void new Observer(consortium, trust, recorder, observing.signal).run(lasting);
await Promise.all(sites.map(untilWorking));
const workload = new Workload(consortium, recorder, working.signal);
const requests = Promise.all([
  workload.run(brief, "revoke"),
  workload.run(brief, "revoke itself"),
  workload.run(lasting),
]);
const auditor = new Auditor(consortium, recorder);

for (const [i, round] of rounds.entries()) {
  const down = round.down === undefined ? "" : `, while the node of site ${round.down} is down`;
  say(
    `round ${i + 1} of ${rounds.length}, for ${round.seconds} s: ${round.faults.map(describeFault).join(", ")}${down}`,
  );
  await play(round);
  await auditor.readLedger().catch(say);
  if ((i + 1) % ROUNDS_PER_AUDIT === 0) await auditor.audit().catch(say);
  printViolations();
}

const isComplete = async (): Promise<true | undefined> => {
  await pause(1_000);
  await auditor.readLedger();
  const isServing = recoveriesOf([...history, { type: "end", at: now() }]).every((one) => one.ofService < Infinity);
  return (isServing && eventsOf(history, "rotated").length > 0) || undefined;
};
await eventually("the mesh serves and has rotated", isComplete, LIMIT_SECONDS.service).catch(say);
working.abort();
await requests;
const audit = () =>
  auditor
    .readLedger()
    .then(() => auditor.audit())
    .then(() => true);
await eventually("the records are read", audit).catch(say);
observing.abort();
recorder.add("end", {});
printViolations();
// The kernel ends all other processes of the namespace.
process.exit();
