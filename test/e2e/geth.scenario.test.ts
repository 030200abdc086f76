/**
 * Scenario: a mesh that `up --node geth` founds on a real Ethereum client survives kill -9, spreads to four machines as
 * docs/operate/one-machine.md says, moves to other contracts and rotates, with the same keys and devices.
 */
import { existsSync } from "node:fs";
import { readFile, readdir, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { timedBlock } from "../../src/ledger/finality.js";
import { openDataFolder } from "../../src/base/runtime/data-folder.js";
import { readMeshFile } from "../../src/base/runtime/mesh-file.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { OWN_MESH } from "../../src/terminal/contexts.js";
import { type MeshLedger, withLedger } from "../../src/committee/client/ledger.js";
import { createOperatorFolder } from "../../src/operator/mesh/operator-folder.js";
import { LOCAL_PARAMETERS, formatParameters } from "../../src/committee/client/parameters.js";
import type { Overview } from "../../src/explorer/views/overview/view.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { withConsent } from "../cli/permanent-commands.js";
import { run } from "../tools.js";
import { describeInNamespace } from "./network/own-namespace.js";
import { SlowNetwork, noSlowNetwork } from "./network/slow-network.js";
import { SSHD, openTunnels } from "./network/ssh-tunnels.js";
import { processesOf } from "./process-list.js";
import { OWN_CONTEXTS, command, daemon } from "./processes.js";
import { PASSPHRASE, eventually } from "./waiting.js";

/** The namespace has no other programs. */
const CHAIN_PORT = 8_545;
const AWAY = [2, 3, 4];
/** Those of `up`, with deadlines that busy cores can meet. */
const PARAMETERS = {
  ...LOCAL_PARAMETERS,
  committeeSize: 4,
  phaseSeconds: 120,
  headSeconds: 20,
  headLifetimeSeconds: 600,
};
const ROTATING = { ...PARAMETERS, epochSeconds: 30, probesPerEpoch: 0, probationSeconds: 600, probationHeads: 1 };
/** Epochs begin with 1, and a move counts as one. */
const MOVED_EPOCH = 2n;
const PATIENCE_SECONDS = 400;

let network: SlowNetwork;
let scratch: string;
let up: ReturnType<typeof daemon>;
let explorer: string;
let closeTunnels: (() => void) | undefined;
const daemons: ReturnType<typeof daemon>[] = [];
let revoked: number;
let groupKeys: readonly string[];
let shardRoot: unknown;

const inMesh = (...names: readonly string[]): string => join(scratch, "mesh", ...names);
const portOf = (number: number): number => CHAIN_PORT + 1 + number;
const meshFile = (): string => inMesh("operator", "mesh.json");
const folderOf = (number: number): string =>
  number === 1 ? inMesh("validators", "1") : join(scratch, `machine-${number}`);
const ledger = async <T>(read: (opened: MeshLedger) => Promise<T>): Promise<T> =>
  withLedger(await readMeshFile(meshFile()), read);
const until = <T>(what: string, look: () => Promise<T | undefined>): Promise<T> =>
  eventually(what, look, PATIENCE_SECONDS);
const page = async <T>(path: string): Promise<T> => (await (await fetch(`${explorer}/api${path}`)).json()) as T;
const keysInOffice = (): Promise<string[]> =>
  ledger(async ({ contracts }) => [await contracts.groupKeys.blsKey(), await contracts.groupKeys.edKey()].map(String));

const attempt = (...words: readonly string[]) =>
  swarmkeepInProcess([...withConsent(words), "--json"], { ...OWN_CONTEXTS, SWARMKEEP_PASSPHRASE: PASSPHRASE });

/** Runs a command on the first machine, and repeats it, since validators on busy cores can answer too late. */
function swarmkeep(line: string, ...words: readonly string[]): Promise<Record<string, unknown>> {
  return until(`swarmkeep ${line} succeeds`, async () => {
    const { code, stdout, stderr } = await attempt(...line.split(" "), ...words);
    if (code !== 0) throw new Error(stderr);
    return JSON.parse(stdout) as Record<string, unknown>;
  });
}

function start(name: string, words: readonly string[], host = network.host(1)): ReturnType<typeof daemon> {
  const started = daemon([...words, "--json"], join(scratch, `${name}.log`), {}, host);
  daemons.push(started);
  return started;
}

async function startUp(...words: readonly string[]): Promise<Record<string, unknown>> {
  up = start("up", ["up", "--data", inMesh(), ...words]);
  const ready = JSON.parse(await up.ready) as Record<string, unknown>;
  explorer = String(ready["explorer"]);
  return ready;
}

async function expectDevicesAsBefore(): Promise<void> {
  expect(await keysInOffice()).to.deep.equal(groupKeys);
  await swarmkeep("device renew --context lamp");
  await until("the gate is refused", async () => {
    const { stdout, stderr } = await attempt("device", "renew", "--context", "gate");
    return /revoked/.test(stdout + stderr) || Promise.reject(new Error(stdout + stderr));
  });
  expect(await swarmkeep("device reconstruct --context lamp")).to.include({ root: shardRoot });
}

async function noGeth(): Promise<string | undefined> {
  if ((await run("geth", ["--version"])).code !== 0) return "geth is not installed";
  return existsSync(SSHD) ? noSlowNetwork() : "sshd is not installed";
}

describeInNamespace({
  title: "a mesh on geth",
  file: import.meta.url,
  obstacle: noGeth,
  hooks() {
    before(async () => {
      network = await SlowNetwork.open(4, { roundTripMilliseconds: 0, lossPercent: 0 });
      scratch = await scratchFolder();
      // `up` takes an operator's folder that exists.
      await (await openDataFolder(inMesh(), OWN_MESH)).close();
      await writeFile(inMesh("passphrase"), PASSPHRASE, { mode: 0o600 });
      const settings = {
        rootName: "Test root CA",
        parameters: PARAMETERS,
        now: Math.floor(Date.now() / 1000),
        cost: LIGHT_KDF,
      };
      await (await createOperatorFolder(inMesh("operator"), PASSPHRASE, settings)).close();
    });
    afterEach(async function () {
      const error = this.currentTest?.err;
      if (error === undefined) return;
      for (const name of (await readdir(scratch, { recursive: true })).filter((one) =>
        /(^|logs\/)[\w-]+\.log$/.test(one),
      )) {
        error.message += `\n${name}:\n${(await readFile(join(scratch, name), "utf8")).slice(-1_500)}`;
      }
      // The result was reported before this hook.
      process.stdout.write(`${error.message}\n`);
    });
    after(async () => {
      for (const { child } of daemons) child.kill();
      await Promise.all(daemons.map(({ ended }) => ended));
      closeTunnels?.();
      await network?.close();
      await removeScratchFolders();
    });
  },
  tests: {
    "is founded by up, and certifies and revokes devices": async () => {
      await startUp("--node", "geth", "--port", String(CHAIN_PORT));
      expect(await ledger(({ endpoint }) => endpoint.send("web3_clientVersion"))).to.match(/^Geth\//);
      groupKeys = await keysInOffice();
      await swarmkeep("device new lamp");
      revoked = Number((await swarmkeep("device new gate --fleet 1"))["index"]);
      await swarmkeep(`revoke --device ${revoked} --context local`);
      expect(await ledger(({ contracts }) => contracts.revocations.isRevoked(revoked))).to.equal(true);
    },

    "stores shards, holds a key in custody, and judges evidence": async () => {
      await swarmkeep("shards generate --no-joint --fleet 1 --one-time-keys 4 --context local");
      shardRoot = (await swarmkeep("device reconstruct --context lamp"))["root"];
      expect(shardRoot).to.match(/^[0-9a-f]{64}$/);
      await swarmkeep(
        "keys create deploy --kind ed25519 --threshold 3 --custodians 5 --context local --candidates",
        inMesh("customer", "candidates"),
      );
      const [evidence, policy] = [join(scratch, "evidence"), join(scratch, "policy")];
      const source = "--evidence software --file /etc/passwd --context lamp";
      await swarmkeep(`attest evidence ${source} --out`, evidence);
      await swarmkeep("attest policy init --context lamp --from", evidence, "--out", policy);
      await swarmkeep(`attest ${source} --policy`, policy);
      await until(
        "the explorer shows the record",
        async () => (await page<{ items: unknown[] }>("/attestation/devices")).items[0],
      );
    },

    "keeps its blocks when everything is killed, and runs its chain while three validators are away": async () => {
      const newest = await ledger(async ({ endpoint }) => (await timedBlock(endpoint, "latest")).number);
      const hash = () => ledger(async ({ endpoint }) => (await endpoint.provider.getBlock(newest))?.hash);
      const before = await hash();
      // geth first, since it would be told to stop in order.
      await run("kill", ["-KILL", ...processesOf(inMesh("geth")), ...processesOf(inMesh())]);
      await until("nothing runs", async () => processesOf(inMesh()).length === 0 || undefined);

      for (const number of AWAY) await rename(inMesh("validators", String(number)), folderOf(number));
      for (const number of [1, ...AWAY]) {
        const port = portOf(number);
        const addresses = `--listen 0.0.0.0:${port} --endpoint ${network.host(number).address}:${port}`;
        await swarmkeep(`validator init ${addresses} --data`, folderOf(number));
      }
      expect((await attempt("up", "--data", inMesh(), "--node", "anvil")).stderr).to.contain("--node geth, not anvil");
      expect((await command(["up", "--data", inMesh(), "--acme"]).ended).stderr).to.contain("(validators-elsewhere)");
      expect(await startUp()).to.deep.include({ elsewhere: AWAY });
      expect(await hash()).to.equal(before);
      expect(await readdir(inMesh("validators"))).to.deep.equal(["1"]);
    },

    "continues on four machines with the same keys and devices": async () => {
      const hosts = new Map(AWAY.map((number) => [network.host(number), portOf(number)]));
      closeTunnels = await openTunnels(scratch, network.host(1), hosts, CHAIN_PORT);
      for (const number of AWAY) {
        start(
          `validator-${number}`,
          ["validator", "run", "--data", folderOf(number), "--mesh", meshFile()],
          network.host(number),
        );
      }
      await expectDevicesAsBefore();
      await swarmkeep("keys sign deploy /etc/passwd --context local");
      const renewal = ["device", "renew", "--context", "lamp"];
      await until(
        "the lamp renews from another machine",
        async () => (await command(renewal, {}, network.host(2)).ended).code === 0 || undefined,
      );
    },

    "moves to contracts with rotation, and hands its keys over": async () => {
      const [parameters, proposal] = [join(scratch, "parameters.json"), join(scratch, "successor.json")];
      await writeFile(parameters, formatParameters(ROTATING));
      const migrate = [
        "mesh",
        "migrate",
        "--context",
        "local",
        "--parameters",
        parameters,
        "--out",
        proposal,
        "--confirmations",
        "1",
      ];
      const moving = command([...migrate, "--json"]).ended;
      await until("the proposal is written", async () => existsSync(proposal) || undefined);
      for (const number of [1, ...AWAY]) {
        await swarmkeep(
          "validator approve --yes --statement",
          proposal,
          "--mesh",
          meshFile(),
          "--data",
          folderOf(number),
        );
      }
      const { code, stdout, stderr } = await moving;
      expect(code, stderr).to.equal(0);
      expect(JSON.parse(stdout)).to.deep.include({ fleets: "1", unregistered: [] });
      await until("another committee is in office", () =>
        ledger(async ({ contracts }) => (await contracts.groupKeys.epoch()) > MOVED_EPOCH || undefined),
      );
      await swarmkeep("device new meter --fleet 1");
      expect(await keysInOffice()).to.deep.equal(groupKeys);
      expect(await ledger(({ contracts }) => contracts.revocations.isRevoked(revoked))).to.equal(true);
    },

    "is shown by the explorer, and leaves no process at ^C": async () => {
      await until("the explorer agrees", async () => {
        const { totals, office, parameters } = await page<Overview>("/overview");
        expect(totals).to.include({ validators: 4, fleets: 1, devices: 3, revoked: 1 });
        expect(office?.epoch).to.be.above(Number(MOVED_EPOCH));
        expect(parameters).to.include({ epochSeconds: String(ROTATING.epochSeconds) });
        return true;
      });
      up.child.kill("SIGINT");
      expect(await up.ended).to.equal(0);
      expect(processesOf(inMesh("geth"))).to.deep.equal([]);
    },
  },
});
