/** Scenario: the demonstration, as a user runs it after cloning the project. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";
import { formatEther } from "ethers";

import { freePorts } from "../../src/base/net/free-ports.js";
import { readMeshFile } from "../../src/base/runtime/mesh-file.js";
import { withLedger } from "../../src/committee/client/ledger.js";
import { balanceOf } from "../../src/committee/client/running-costs.js";
import { startKeptChain } from "../../src/local/chain/kept-chain.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { DESK, openPage, skipWithoutBrowser, startBrowser } from "../explorer/browser.js";
import { processesOf } from "./process-list.js";
import { command, daemon } from "./processes.js";
import { eventually } from "./waiting.js";
import { IS_LONG_RUN } from "../long-run.js";

/**
 * A folder with the `output` of `npm start -- --once --persist --data FOLDER/mesh`, which ended with 0. `.ci/run` has
 * such a run, and it counts as the first one here.
 */
const STARTED = process.env["SWARMKEEP_STARTED"];

/** The chapters in their order: their steps, the path of their link, and what that page says. */
const CHAPTERS = [
  {
    title: "A swarm that is its own CA",
    steps: ["group keys", "enrol", "offline", "revoke", "candidate", "rotation"],
    path: /^\/epochs\/\d+$/,
    page: /seat \d\s+0x\w+\s+gateway/,
  },
  {
    title: "Key shards",
    steps: ["joint key", "joint sign", "rebuild", "sign once", "rotate keys", "holder lost"],
    path: /^\/shards\/1\/0$/,
    page: /Street devices[^]+any 3 of 5 shards rebuild a key/,
  },
  {
    title: "Sealing",
    steps: ["IV, seal", "no nonce", "owner opens"],
    path: /^\/shards\/2\/0\/\d+$/,
    page: /Gateways[^]+opens its sealed data[^]+Owner's public key/,
  },
  {
    title: "Custody",
    steps: ["custody", "chosen", "slowed"],
    path: /^\/keys\/0x\w{64}\/0x\w{32}$/,
    page: /3 of 5 custodians[^]+operator \d[^]+chosen[^]+\d ms\s+[\d.]+ .B\/s/,
  },
  {
    title: "Attestation",
    steps: ["policy", "attested", "changed", "repaired"],
    path: /^\/attestation\/\d+$/,
    page: /satisfies the policy[^]+does not have an approved value/,
  },
];
/** The explorer warns at 14 days of funds, and a day of these short epochs costs about 3 ether. */
const ENOUGH_ETHER = 50;
const HEADING = /^(?=\d\/5 )/m;
/** A link to the explorer with its access key, alone in its line. */
const LINK = /^ +http:\/\/127\.0\.0\.1:\d+(\/\S*)#key=\S{32}$/m;

async function demonstrate(folder: string): Promise<string> {
  const { code, stdout, stderr } = await command(["start", "--once", "--persist", "--data", folder]).ended;
  expect(code, `${stdout}\n${stderr}`).to.equal(0);
  return stdout;
}

function chaptersIn(output: string): string[] {
  return output.split(HEADING).slice(1);
}

function expectChapters(output: string): void {
  const chapters = chaptersIn(output);
  expect(chapters.map((text) => text.split("\n")[0])).to.deep.equal(
    CHAPTERS.map(({ title }, i) => `${i + 1}/5 ${title}`),
  );
  for (const [i, { steps, path }] of CHAPTERS.entries()) {
    const text = chapters[i] ?? "";
    expect(text, "one sentence follows the heading").to.match(/^.*\n {4}[A-Z][^.]+\.\n\n/);
    for (const step of steps) {
      expect(chapters.filter((other) => other.includes(`✓ ${step.padEnd(12)} `))).to.deep.equal([text], step);
    }
    expect(LINK.exec(text)?.[1]).to.match(path);
  }
}

/** Returns the rows of the table of custodians below a step. */
function custodiansAfter(step: string, output: string) {
  const lines = output.slice(output.indexOf(`✓ ${step} `)).split("\n");
  return lines.slice(2, 7).map((line) => {
    const [, name, latency, chosen] = /^ +(\S.*?) +([\d.]+) ms +0\.\d\d +[\d.]+ MB\/s( +chosen)?$/.exec(line) ?? [];
    expect(name, line).to.be.a("string");
    return { name, latency: Number(latency), isChosen: chosen !== undefined };
  });
}

describe("swarmkeep start", () => {
  let folder: string;
  let output: string;

  after(removeScratchFolders);

  before(async function () {
    if (spawnSync("ls", ["/proc/self/cmdline"]).status !== 0) this.skip();
    folder = join(STARTED ?? (await scratchFolder()), "mesh");
    output = STARTED === undefined ? await demonstrate(folder) : readFileSync(join(STARTED, "output"), "utf8");
  });

  // In a short run, stored-mesh.alone.test.ts shows that the demonstration continues a mesh.
  const starts = IS_LONG_RUN ? 2 : 1;
  it(`completes the demonstration ${IS_LONG_RUN ? "twice on one mesh" : "once"}, and leaves no process`, async () => {
    const meshes: string[] = [];
    for (let i = 0; i < starts; i++) {
      const stdout = i === 0 ? output : await demonstrate(folder);
      expect(processesOf(folder)).to.deep.equal([]);
      meshes.push(readFileSync(join(folder, "operator", "mesh.json"), "utf8"));
      expectChapters(stdout);
      expect(stdout).to.match(/✓ EST +curl|✓ EST +Node/);
      expect(stdout).to.match(/✓ mutual TLS +the (gate|meter) connects to the lamp in TLSv1.3/);
      expect(stdout).to.match(/✓ mutual TLS +the gate is refused with the next revocation list/);
      expect(stdout).to.match(/✓ candidate +the gateway runs a validator/);
      expect(stdout).to.match(/✓ joint key .*5 of 7[^]+✓ owner opens .*"23.5 degrees".*origin proven/);
      expect(stdout).to.match(/✓ rotation +epoch \d+: .*; gateway in seat \d/);
      expect(stdout).to.match(
        /✓ attested +the kiosk gets certificate and shards[^]+✓ repaired +it boots the approved one/,
      );
      if (i === 0) expect(stdout).to.match(/✓ mbed TLS +version \S+ accepts the gate's P-256 twin/);
      if (i === 1) expect(stdout).to.match(/✓ P-256 issuer +experimental; as before/);
      if (i === 1) expect(stdout).to.contain("Continuing the mesh of the last start");
    }
    for (const later of meshes.slice(1)) expect(later).to.equal(meshes[0]);
  });

  it("ends with a mesh whose health the explorer reports as good", () => {
    const last = /.*(?=\n\nDone in)/.exec(output)?.[0];
    expect(last, last).to.match(/✓ health +epoch \d+ has begun, and the explorer reports good: /);
  });

  it("chooses three of five custodians, and another one in place of the one that slows down", () => {
    const slowed = /✓ slowed +(operator \d) is throttled/.exec(output)?.[1];
    const tables = [custodiansAfter("chosen", output), custodiansAfter("slowed", output)];
    for (const rows of tables)
      expect(rows.map(({ isChosen }) => isChosen)).to.deep.equal([true, true, true, false, false]);
    const [before, after] = tables.map((rows) => rows.find(({ name }) => name === slowed));
    expect([before?.isChosen, after?.isChosen]).to.deep.equal([true, false]);
    expect(after?.latency).to.be.above(before?.latency ?? Infinity);
  });

  it("links to pages that show each part, names its devices, and leaves no validator short of funds", async function () {
    skipWithoutBrowser(this);
    const file = (...names: string[]): string => join(folder, ...names);
    const { chainPort } = JSON.parse(readFileSync(file("start.json"), "utf8")) as { chainPort: number };
    // The chain and the explorer's index suffice for these pages, without validators.
    const node = await startKeptChain({ folder, port: chainPort });
    const options = {
      "--mesh": file("operator", "mesh.json"),
      "--data": file("explorer"),
      "--labels": file("labels.json"),
      "--registrar-data": file("registrar"),
      "--customer-data": file("customer"),
      "--listen": `127.0.0.1:${(await freePorts(1))[0]}`,
    };
    const explorer = daemon(["explorer", "--json", ...Object.entries(options).flat()], file("logs", "test.log"), {
      SWARMKEEP_PASSPHRASE: readFileSync(file("passphrase"), "utf8").trim(),
    });
    const browser = await startBrowser();
    try {
      const { origin, hash } = new URL((JSON.parse(await explorer.ready) as { inventoryUrl: string }).inventoryUrl);
      const { page } = await openPage(await browser.newContext({ viewport: DESK }), origin);
      for (const [i, text] of chaptersIn(output).entries()) {
        await page.goto(`${origin}${LINK.exec(text)?.[1]}${hash}`);
        await eventually(`the page of chapter ${i + 1} shows its part`, async () => {
          const shown = await page.innerText("main");
          return expect(shown, shown).to.match(CHAPTERS[i]?.page as RegExp);
        });
      }
      const headers = { authorization: `Bearer ${hash.slice("#key=".length)}` };
      const answer = async (path: string): Promise<string> => (await fetch(`${origin}/api${path}`, { headers })).text();
      for (const name of ["lamp", "meter", "gate", "gateway", "sensor-255"]) {
        expect(await answer(`/search?q=${name}`)).to.match(new RegExp(`"Device \\d+: ${name}"`));
      }
      expect(await answer("/inventory/devices?q=kiosk")).to.contain('"name":"kiosk"');
      expect(await answer("/labels")).to.contain('"fleet 3":"Kiosks');
      // The demonstration's explorer reads balances once a minute, so its verdict may not include the gateway's.
      await withLedger(await readMeshFile(options["--mesh"]), async ({ contracts, endpoint }) => {
        for (const account of await contracts.registry.candidates()) {
          expect(Number(formatEther(await balanceOf(endpoint, account))), account).to.be.above(ENOUGH_ETHER);
        }
      });
    } finally {
      await browser.close();
      explorer.child.kill("SIGTERM");
      await explorer.ended;
      await node.stop();
    }
  });

  it("stops in order at ^C, and leaves no process", async () => {
    const folder = await scratchFolder();
    const { child, ended } = command(["start", "--once", "--data", folder]);
    await eventually(
      "a validator runs",
      async () => (processesOf(join(folder, "validators")).length > 0 ? true : undefined),
      120,
    );
    // Suspended, like a validator that is not ready when the mesh has to stop.
    for (const pid of processesOf(join(folder, "validators"))) process.kill(Number(pid), "SIGSTOP");
    child.kill("SIGINT");
    const { code, stdout, stderr } = await ended;
    expect(stdout).to.contain("stopped").and.not.to.contain("failed");
    expect(stderr).to.contain("(interrupted)");
    expect(code).to.equal(3);
    expect(processesOf(folder)).to.deep.equal([]);
  });
});
