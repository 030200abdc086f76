/**
 * The life of a consortium, by the commands of docs/options/join-and-leave.md: `npm run soak -- --consortium`.
 * Runs in namespaces of its own. Its argument is the folder for logs.
 */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";

import { CHAIN_PARAMETERS } from "../../../src/committee/client/chains.js";
import { type MeshParameters, formatParameters } from "../../../src/committee/client/parameters.js";
import { now } from "../campaign/history.js";
import { SCOPE } from "../devices.js";
import { SlowNetwork } from "../network/slow-network.js";
import { eventually } from "../waiting.js";
import { Devices } from "./devices.js";
import { Organisation } from "./organisation.js";

const [logs = ""] = process.argv.slice(2);
/** The preset with shorter times, so that a list would expire within a step, and handovers can follow each other. */
const PARAMETERS: MeshParameters = {
  ...CHAIN_PARAMETERS.consortium,
  headSeconds: 15,
  headLifetimeSeconds: 90,
  finalityBlocks: 1,
  phaseSeconds: 45,
  probationSeconds: 100,
  probationHeads: 1,
};
const WAIT_SECONDS = 600;
const PAUSED = /no ledger endpoint answers|your node does not run/;
const MESH = "--mesh ~/mesh.json";

interface MeshStatus {
  readonly members: readonly {
    operatorName?: string;
    seat?: number;
    state: string;
    answers?: boolean;
    problem?: string;
  }[];
}
interface ChainStatus {
  readonly nodes: readonly { name: string; state: string }[];
}

const network = await SlowNetwork.open(6, { roundTripMilliseconds: 0, lossPercent: 0 });
const organisation = (name: string, host: number) =>
  new Organisation(name, network.host(host), { homes: tmpdir(), logs });
const [north, east] = [organisation("north", 2), organisation("east", 3)];
const [south, west] = [organisation("south", 4), organisation("west", 5)];
const harbour = organisation("harbour", 6);
const founders = [north, east, south, west];
const lasting = [east, south, west, harbour];

const say = (text: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${text}`);
const each = (some: readonly Organisation[], work: (one: Organisation, i: number) => Promise<unknown>) =>
  Promise.all(some.map(work));
const until = (what: string, holds: () => Promise<boolean>) =>
  eventually(what, async () => (await holds()) || undefined, WAIT_SECONDS);

function initialise(one: Organisation): Promise<string> {
  const addresses = `--listen 0.0.0.0:7401 --endpoint ${one.host.address}:7401 --chain-listen 0.0.0.0:7410`;
  return one.run(`validator init --operator ${one.name} --scope geo:u33 ${addresses} --fast-keystore`);
}

/** Resolves when exactly these organisations have voting nodes and validators without a problem, as `asking` sees it. */
async function untilWorking(all: readonly Organisation[], asking = east): Promise<void> {
  const names = all.map(({ name }) => name).toSorted();
  const look = async (): Promise<true> => {
    const { nodes } = await asking.json<ChainStatus>("chain status");
    assert.deepEqual(
      nodes.map(({ name, state }) => `${name} ${state}`).toSorted(),
      names.map((name) => `${name} voting`),
    );
    const { members } = await asking.json<MeshStatus>(`mesh status --check ${MESH}`);
    const active = members.filter(({ state }) => state === "active");
    assert.deepEqual(
      active.flatMap(({ problem }) => problem ?? []),
      [],
    );
    assert.deepEqual(active.map(({ operatorName }) => operatorName).toSorted(), names);
    return true;
  };
  await eventually(`${names.join(", ")} work`, look, WAIT_SECONDS);
}

/** Sends a proposal to the operators, who each have to see `shown`, and then approve it. */
async function approve(operators: readonly Organisation[], path: string, shown: RegExp): Promise<void> {
  const lines = await each(operators, async (one) => {
    const line = `validator approve --statement ${await one.receive(path)} ${MESH}`;
    assert.match(await one.run(line), shown);
    return line;
  });
  await each(operators, async (one, i) => assert.match(await despitePause(one, `${lines[i]} --yes`), /^Approved\.$/m));
}

/** Repeats a command that finds its node restarting, as all nodes do after a change of the roster. */
async function despitePause(one: Organisation, line: string): Promise<string> {
  const attempt = () => one.run(line).catch((error: Error) => (PAUSED.test(error.message) ? undefined : error));
  const outcome = await eventually(`the node of ${one.name} answers`, attempt);
  if (outcome instanceof Error) throw outcome;
  return outcome;
}

/** @param restored a member whose share is repaired before the proposal is submitted */
async function requestHandover(
  proposer: Organisation,
  operators: readonly Organisation[],
  restored?: Organisation,
): Promise<void> {
  const member = restored && (await readFile(restored.data("validator", "member.json"), "utf8"));
  const release = member === undefined ? "" : ` --restored ${(JSON.parse(member) as { account: string }).account}`;
  const repairsBefore = await restored?.countRepairs();
  await proposer.run(`mesh handover ${MESH}${release} --out ~/handover.json`);
  await approve(operators, proposer.file("handover.json"), /ends early/);
  if (restored !== undefined)
    await until("the share is repaired", async () => (await restored.countRepairs()) !== repairsBefore);
  await proposer.run(`mesh handover --statement ~/handover.json ${MESH}`);
}

async function found(): Promise<void> {
  await north.run("mesh init --chain consortium --fast-keystore");
  await writeFile(north.data("operator", "mesh-parameters.json"), formatParameters(PARAMETERS));
  await each(founders, initialise);
  await south.run(`fleet init --scope ${SCOPE} --indexes 10000 --fast-keystore`);
  const members = await each(founders, (one) =>
    north.receive(one.data("validator", "member.json"), `${one.name}.json`),
  );
  const grant = await north.receive(south.data("registrar", "initial-grant.json"));
  const founding = north.run(`mesh found --member ${members.join(" ")} --initial-grant ${grant} --wait 10m --yes`);
  for (const [file, daemon] of [
    ["chain.json", "node"],
    ["mesh.json", "validator"],
  ] as const) {
    const path = north.data("operator", file);
    await Promise.race([founding, until(`${file} exists`, async () => existsSync(path))]);
    await each(founders, (one) => one.receive(path).then(() => one[daemon].start()));
  }
  await founding;
  await south.receive(south.file("mesh.json"), ".swarmkeep/registrar/mesh.json");
  await each(founders, (one) => one.run("backup --role validator --out ~/validator.backup"));
  await untilWorking(founders);
}

async function join(): Promise<void> {
  await harbour.receive(west.file("mesh.json"));
  await harbour.receive(west.data("validator", "chain", "chain.json"));
  await initialise(harbour);
  harbour.node.start();
  const member = await west.receive(harbour.data("validator", "member.json"));
  await west.run(`mesh admit --member ${member} ${MESH} --out ~/admission.json`);
  await approve(founders, west.file("admission.json"), /operator "harbour"[^]*votes +"harbour"[^]*new coin/);
  await until("the new node votes", async () => /^voting .*"harbour"/m.test(await west.run("chain status")));
  // A registrar can submit too.
  await despitePause(south, `mesh admit --statement ~/admission.json --data ${south.data("registrar")}`);
  harbour.validator.start();
  await untilWorking([north, ...lasting], harbour);
}

async function handRootOn(): Promise<void> {
  await north.run("backup --role founder --out ~/founder.backup");
  await east.run(`restore ${await east.receive(north.file("founder.backup"))} --role founder`);
  await east.run("mesh root adopt --yes");
  await east.run("mesh root replace --overlap 1h --out ~/root-replacement.json");
  await approve([north, ...lasting], east.file("root-replacement.json"), /SHA-256/);
  await east.run("mesh root replace --statement ~/root-replacement.json --yes");
  assert.equal((await west.json<{ number: number }>(`mesh root status ${MESH}`)).number, 1);
  await assert.rejects(north.run("mesh root renew"), /root-not-in-force/);
}

async function leave(): Promise<void> {
  await north.run(`validator exit ${MESH} --yes`);
  await requestHandover(south, lasting);
  await until("the founder has no seat", async () => {
    const { members } = await east.json<MeshStatus>(`mesh status ${MESH}`);
    return members.every(({ state, seat }) => seat === undefined || state === "active");
  });
  await harbour.run(`mesh remove --operator north ${MESH} --out ~/removal.json`);
  await approve(lasting, harbour.file("removal.json"), /operator is "north"[^]*leaves +"north"/);
  await until("the node has left", async () => !(await harbour.run("chain status")).includes('"north"'));
  await despitePause(harbour, `mesh remove --statement ~/removal.json ${MESH} --yes`);
  await north.stop();
  await rm(north.home, { recursive: true });
  await untilWorking(lasting);
}

async function loseDisk(): Promise<void> {
  await Promise.all([west.validator.kill(), west.node.kill()]);
  await rm(west.data("validator"), { recursive: true, maxRetries: 5 });
  await west.run("restore ~/validator.backup --role validator");
  await west.receive(east.data("validator", "chain", "chain.json"));
  west.node.start();
  west.validator.start();
  await until("the restored validator answers", async () => {
    const { members } = await east.json<MeshStatus>(`mesh status ${MESH}`);
    return members.some(({ operatorName, answers }) => operatorName === "west" && answers === true);
  });
  await requestHandover(east, [east, south, harbour], west);
  await untilWorking(lasting);
}

async function restart(all: readonly Organisation[]): Promise<void> {
  for (const one of all) {
    await one.stop();
    one.node.start();
    one.validator.start();
    await untilWorking(all, one);
  }
}

let devices: Devices | undefined;

async function step(name: string, work: () => Promise<void>): Promise<void> {
  const began = now();
  say(`${name} ...`);
  await work();
  const took = Math.round(now() - began);
  devices ??= await Devices.start(south);
  const { renewal, revocation } = await devices.check();
  const figures = `renewal ${renewal.toFixed(1)} s, revocation in a CRL ${revocation.toFixed(1)} s`;
  say(`${name}: ${took} s; ${figures}; no CRL had less than ${devices.leastSecondsLeft} s left`);
}

await step("four organisations found a mesh", found);
await step("a fifth joins", join);
await step("the founder hands the root on", handRootOn);
await step("the founder leaves", leave);
await step("a disk is lost", loseDisk);
await step("all restart one by one, as for an upgrade", () => restart(lasting));
// The kernel ends all other processes of the namespace.
process.exit();
