/** Scenario: a user starts a mesh, runs the printed commands, and continues with the same mesh the next day. */
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { cp, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { join } from "node:path";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import { readMeshFile } from "../../src/base/runtime/mesh-file.js";
import type { Page } from "../../src/explorer/lines.js";
import type { KeyLine, KnownStandings } from "../../src/explorer/views/keys/view.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { swarmkeep } from "../cli/command-line.js";
import { processesOf } from "./process-list.js";
import { type Command, OWN_CONTEXTS, command, pasted, succeed } from "./processes.js";
import { stopEveryUp, up } from "./up-process.js";
import { eventually } from "./waiting.js";

/** Kills the command and all its children at once. */
async function killAll({ child, ended }: Command, folder: string): Promise<void> {
  child.kill("SIGSTOP");
  const children = await readFile(`/proc/${child.pid}/task/${child.pid}/children`, "utf8");
  // An anvil that was being replaced may have ended.
  spawnSync("sh", ["-c", `kill -9 ${children}`]);
  child.kill("SIGKILL");
  await ended;
  await eventually("nothing of it runs any more", async () => (processesOf(folder).length === 0 ? true : undefined));
}

/** Revokes the device that `enrol` enrols; then all processes are killed twice, and the chain is replaced by an older copy. */
async function loseNoRevocation(folder: string, enrol: string): Promise<void> {
  const [chain, older] = [join(folder, "chain"), join(await scratchFolder(), "chain")];
  await cp(chain, older, { recursive: true });
  const passphrase = (await readFile(join(folder, "passphrase"), "utf8")).trim();
  const run = (role: string, ...words: string[]): Promise<string> =>
    succeed([...words, "--data", join(folder, role)], { SWARMKEEP_PASSPHRASE: passphrase });
  const refusal = (): Promise<string> => pasted(`${enrol.replace("enroll", "renew")} 2>&1 || true`);
  const start = async (...words: string[]): ReturnType<typeof up> => up(["--data", folder, ...words]);

  const revoking = await start();
  await run("registrar", "revoke", "--device", "0", "--yes");
  await killAll(revoking, folder);
  const [settings, damaged] = [
    join(folder, "validators", "3", "validator.json"),
    join(folder, "validators", "3", "issued"),
  ];
  const intact = await readFile(settings);
  await writeFile(settings, "{");
  await rm(damaged, { recursive: true });
  await rm(join(folder, "validators", "3", "ceremonies"), { recursive: true });
  const again = await start();
  expect(again.printed).to.contain("Continuing without validator 3");
  await writeFile(settings, intact);
  const explorer = /^explorer +(http:\S+)$/m.exec(again.printed)?.[1];
  await eventually("the repaired validator is started, rebuilds its database, gets its share, and signs", async () => {
    const { seats } = (await (await fetch(`${explorer}/api/health`)).json()) as {
      seats: { condition?: { state: string } }[];
    };
    return seats.filter(({ condition }) => condition?.state === "signs").length === 4 || undefined;
  });
  expect(await (await fetch(`${explorer}/api/labels`)).text()).to.contain("operator 3");
  expect(await refusal()).to.contain("(revoked)");
  expect(again.printed).not.to.contain("lost blocks");
  await killAll(again, folder);

  await rm(chain, { recursive: true });
  await cp(older, chain, { recursive: true });
  const refused = await command(["up", "--data", folder]).ended;
  expect(refused.stderr).to.contain("(reorganised)").and.to.contain("--accept-lost-blocks");
  const mended = await start("--accept-lost-blocks");
  expect(mended.printed).to.match(/✓ lost blocks +revoked again: devices 0\b/);
  expect(mended.printed).not.to.contain("Only the validators are custodians");
  expect(await refusal()).to.contain("(revoked)");
}

/** Dissolves the running mesh, which then has to start again, so that its stakes can be withdrawn. */
async function dissolve(folder: string): Promise<void> {
  const passphrase = (await readFile(join(folder, "passphrase"), "utf8")).trim();
  const run = (role: string, ...words: string[]): Promise<string> =>
    succeed([...words, "--data", join(folder, role)], { SWARMKEEP_PASSPHRASE: passphrase });
  const proposal = join(await scratchFolder(), "dissolution.json");
  await run("operator", "mesh", "dissolve", "--beneficiary", `0x${"11".repeat(20)}`, "--out", proposal);
  for (const n of [1, 2, 3, 4]) await run(`validators/${n}`, "validator", "approve", "--statement", proposal, "--yes");
  expect(await run("operator", "mesh", "dissolve", "--statement", proposal, "--yes")).to.contain(
    "The mesh is dissolved.",
  );
  await stopEveryUp();

  expect((await up(["--data", folder])).printed).to.contain("warning: the mesh was dissolved");
  const mesh = join(folder, "operator", "mesh.json");
  expect(await run("validators/1", "validator", "exit", "--mesh", mesh, "--yes")).to.contain("can be withdrawn from");
  expect(await run("operator", "mesh", "status"))
    .to.match(/ seat \d +exiting /)
    .and.not.to.contain("FAULTY");
}

/** Checks that the explorer has the customer's measurements of the first key's custodians. */
async function showKey(explorer: string, accessKey: string): Promise<void> {
  const get = async <T>(path: string): Promise<T> =>
    (await (await fetch(`${explorer}/api${path}`, { headers: { authorization: `Bearer ${accessKey}` } })).json()) as T;
  const key = await eventually("the explorer lists the key", async () => (await get<Page<KeyLine>>("/keys")).items[0]);
  const { name, custodians } = await get<KnownStandings>(`/key-standings/${key.customer}/${key.keyId}`);
  expect(name).to.equal("deploy");
  expect(custodians.map(({ isChosen }) => isChosen)).to.deep.equal([true, true, false]);
  for (const { bandwidth } of custodians) expect(bandwidth).to.be.above(0);
}

/** Runs commands without a context, and again with the one that their errors advise. */
async function followAdvice(): Promise<void> {
  const HOME = await scratchFolder();
  const list = join(HOME, "devices.csv");
  await writeFile(list, "Serial number\nSN-1\n");
  const add = ["fleet", "add", "meters", "--inventory", list, "--out", `${list}.tokens`];
  for (const words of [add, ["mesh", "status"], ["keys", "list"]]) {
    const { stderr } = await swarmkeep(words, { HOME, ...OWN_CONTEXTS });
    const [, name = ""] = /Add --context ([\w-]+)/.exec(stderr) ?? [];
    const advised = await swarmkeep([...words, "--context", name], { HOME, ...OWN_CONTEXTS });
    expect(advised.code, stderr + advised.stderr).to.equal(0);
  }
}

describe("swarmkeep up", () => {
  after(async () => {
    await stopEveryUp();
    await removeScratchFolders();
  });

  it("runs a mesh whose printed commands certify a device and create a key, stops at ^C, continues the same mesh, and leaves no process when it is killed", async () => {
    const folder = join(await scratchFolder(), "our mesh");
    const [port = 0] = await freePorts(6);
    const first = await up(["--data", folder, "--validators", "4", "--port", String(port), "--rotate", "1d"]);
    expect(first.printed).to.contain(`http://127.0.0.1:${port},`);
    const { anchor } = await readMeshFile(join(folder, "operator", "mesh.json"));
    expect(first.printed).to.match(new RegExp(`^anchor +${anchor} `, "m"));
    const explorer = /^explorer +(http:\S+)$/m.exec(first.printed)?.[1];
    // The explorer reads the chain and the validators at intervals, and may still show the time of the founding.
    await eventually("the explorer finds the mesh healthy", async () => {
      const health = (await (await fetch(`${explorer}/api/health`)).json()) as { level: string; words: string };
      expect(health.level, health.words).to.be.oneOf(["good", "note"]);
      return true;
    });
    const steps = first.printed.split("\n").filter((line) => /^ {2}node /.test(line));
    expect(steps).to.have.length(6);
    const said: string[] = [];
    for (const step of steps) said.push(await pasted(step));
    expect(said.at(-1))
      .to.match(/^accepted$/m)
      .and.to.match(/^ *scope +grp:local\/device-1$/m);
    const [enrol = ""] = steps.filter((step) => step.includes("device enroll"));
    const discover = `${enrol.replace("device enroll", "device discover 127.0.0.1")} --json`;
    await eventually("all validators answer on loopback", async () => {
      const { servers } = JSON.parse(await pasted(discover)) as { readonly servers: readonly { epoch?: number }[] };
      return servers.filter(({ epoch }) => epoch !== undefined).length === 4 || undefined;
    });
    const settings = JSON.parse(await readFile(join(folder, "validators", "1", "validator.json"), "utf8")) as object;
    expect(settings, "and on no other interface").to.have.deep.property("announce", ["127.0.0.1"]);
    const attest = (words: string, within = "/etc"): Promise<string> =>
      pasted(`cd ${within} && ${enrol.replace("device enroll", `attest ${words}`)}`);
    const [evidence, policy] = [join(await scratchFolder(), "evidence"), join(await scratchFolder(), "policy")];
    await attest(`evidence --evidence software --file passwd --out ${evidence}`);
    await attest(`policy init --from ${evidence} --out ${policy}`);
    expect(await attest(`--evidence software --file passwd --policy ${policy}`)).to.contain("satisfies the policy");
    expect(await attest("", "/"), "from another folder").to.contain("satisfies the policy");
    await eventually("the explorer shows the record", async () => {
      const { items } = (await (await fetch(`${explorer}/api/attestation/devices`)).json()) as { items: unknown[] };
      return items.length === 1 || undefined;
    });
    const [, short = ""] = /^A first device: +(.*)$/m.exec(first.printed) ?? [];
    const [, show = ""] = /is enrolled; next: (.*)$/m.exec(await pasted(short)) ?? [];
    expect(await pasted(show)).to.contain("grp:local");
    expect(JSON.parse(await pasted(`${short} --json`)), "repeated").to.include({ context: "lamp", fleet: 2 });
    const [firstKey = ""] = /^ {2}export .*\n.*$/m.exec(first.printed) ?? [];
    expect(firstKey).to.match(/ keys create deploy --kind ed25519 --threshold 2 --custodians 3$/);
    expect(JSON.parse(await pasted(`${firstKey} --json`))).to.include({ name: "deploy", threshold: 2, shares: 3 });
    const [, key] = /^inventory +http:\S+#key=(\S+)/m.exec(first.printed) ?? [];
    expect(key, "the explorer has the registrar's inventory").to.be.a("string");
    await showKey(String(explorer), String(key));
    await followAdvice();
    first.child.kill("SIGINT");
    expect(await first.ended).to.include({ code: 0, stderr: "" });
    const mesh = await readFile(join(folder, "operator", "mesh.json"), "utf8");

    // As in the folder of an earlier version, where a user has named another customer.
    const [settingsFile, stranger] = [join(folder, "validators", "1", "validator.json"), "ab".repeat(32)];
    await writeFile(settingsFile, JSON.stringify({ ...settings, customers: [stranger] }));
    const names = ["--domain", "example.test", "--subject", "O=Süd 1", "--uri", "urn:a:*", "--usage", "codeSigning"];
    const second = await up(["--data", folder, "--json", "--acme", ...names]);
    const shown = await succeed(["mesh", "names", "show", "--mesh", join(folder, "operator", "mesh.json")]);
    expect(shown).to.match(/ "O=süd 1" for .*\n.* URI=urn:a:\* for .*\n.* usage=codeSigning for /);
    const lines = second.printed.split("\n").map((line) => JSON.parse(line) as Record<string, unknown>);
    expect(lines.at(-1)).to.include({ ready: true, rpc: `http://127.0.0.1:${port}`, anchor });
    expect(await readFile(join(folder, "operator", "mesh.json"), "utf8")).to.equal(mesh);
    const { est, acme } = lines.at(-1) as { est: string[]; acme: { names: string[]; next: [string, string] } };
    expect(first.printed, "the same ports").to.contain(`EST          ${est.join(", ")}`);
    expect(acme.names).to.have.members(["example.test", "localhost"]);
    expect(await pasted(acme.next[1])).to.match(/^HMAC key /m);
    if (process.getuid?.() === 0 && spawnSync("certbot", ["--version"]).error === undefined) {
      const own = await scratchFolder();
      const folders = ["config", "work", "logs"].map((name) => `--${name}-dir=${own}`).join(" ");
      const quietly = `-n --agree-tos --register-unsafely-without-email --http-01-address 127.0.0.1 ${folders}`;
      expect(await pasted(`${acme.next[0]} ${quietly}`)).to.contain(
        join(own, "live", "www.localhost", "fullchain.pem"),
      );
    }
    // The device of the first start, with its certificate.
    expect(await pasted(enrol.replace("enroll", "renew"))).to.contain("is certified for grp:local");
    const { next } = (lines.at(-1) as { custody: { next: string[] } }).custody;
    expect(next[1]).to.contain("keys create deploy-2 ");
    const keys = (words: string): Promise<string> =>
      pasted(next.join(" && ").replace(/keys create .*/, `keys ${words}`));
    expect(await keys("sign deploy /etc/passwd"), "the key of the first start").to.match(/^0x[0-9a-f]{128}$/m);
    expect((await keys("custodians")).match(/ available$/gm)).to.have.length(5);
    expect(await readFile(settingsFile, "utf8")).to.contain(stranger);
    second.child.kill("SIGKILL");
    await second.ended;
    await eventually("nothing of it runs any more", async () => (processesOf(folder).length === 0 ? true : undefined));

    // The folder is no longer locked.
    const other = await command(["up", "--data", folder, "--validators", "5"]).ended;
    expect(other.stderr).to.contain("(mesh-differs)").and.to.contain("--validators 4, not 5");
    const hourly = await command(["up", "--data", folder, "--rotate", "1h"]).ended;
    expect(hourly.stderr).to.contain("(mesh-differs)").and.to.contain("--rotate 86400s, not 3600s");

    await loseNoRevocation(folder, enrol);
    await dissolve(folder);
  });

  it("reports a port in use before it creates anything", async () => {
    const folder = join(await scratchFolder(), "mesh");
    const [port = 0] = await freePorts(6);
    const taken = createServer().listen(port + 3, "127.0.0.1");
    await once(taken, "listening");
    try {
      const { code, stderr } = await command(["up", "--data", folder, "--port", String(port)]).ended;
      expect(stderr).to.contain("(port-taken)").and.to.contain(String(port));
      expect(code).to.equal(3);
    } finally {
      taken.close();
    }
  });
});
