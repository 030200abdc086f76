import { chmod, mkdir, readFile, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { network } from "hardhat";

import { SqliteStore } from "../../../src/base/runtime/sqlite-store.js";
import { deadlineOf } from "../../../src/base/statements/deadlines.js";
import { checkCandidates } from "../../../src/commands/doctor/candidate-check.js";
import { conditionFinding } from "../../../src/commands/doctor/condition-finding.js";
import { withoutDuplicates } from "../../../src/commands/doctor/doctor.js";
import { type Finding, expiry, failure } from "../../../src/commands/doctor/finding.js";
import { diskFinding } from "../../../src/commands/doctor/folder-checks.js";
import { budgetFinding } from "../../../src/commands/doctor/grant-budgets.js";
import { freePorts } from "../../../src/base/net/free-ports.js";
import { ageFinding, standingOf } from "../../../src/commands/doctor/ledger-checks.js";
import { healthFindings } from "../../../src/commands/doctor/role-checks.js";
import { clockFinding } from "../../../src/commands/doctor/swarm-checks.js";
import { contractsFinding, profileFinding } from "../../../src/commands/doctor/upgrade-checks.js";
import { meshDissolved } from "../../../src/committee/core/disabled-keys.js";
import { createKey } from "../../../src/custody/client/custody-keys.js";
import { openMesh } from "../../contracts/mesh.js";
import { use } from "../../contracts/move-fixture.js";
import { type TestChain, startChain } from "../../ledger/support/chain.js";
import { closedLater, removeScratchFolders, scratchFolder, scratchJournal } from "../../base/runtime/scratch.js";
import { keysClient, newKey, startCustodians } from "../../custody/client/custodian-servers.js";
import { expectSentence } from "../../cli/command-line.js";
import { ROLES, filesOf, json, passphraseFile } from "../folders/roles.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";

/** Returns the findings except those of this machine's disk, and checks the form of the result. */
async function doctor(folder: string, ...words: string[]): Promise<Finding[]> {
  const { code, stdout, stderr } = await swarmkeepInProcess(["doctor", "--json", "--data", folder, ...words], {});
  const { findings, ok } = JSON.parse(stdout) as { findings: Finding[]; ok: boolean };
  const hasProblem = findings.some(({ level }) => level === "problem");
  expect([code, ok], stderr).to.deep.equal(hasProblem ? [3, false] : [0, true]);
  for (const { level, remedy, message } of findings) expect(Boolean(remedy), message).to.equal(level !== "ok");
  return findings.filter(({ check }) => check !== "disk");
}

const told = (findings: readonly Finding[], check: Finding["check"]): string =>
  findings
    .flatMap((one) => (one.check === check ? `${one.level}: ${one.message} (${one.code ?? one.remedy})` : []))
    .join("\n");

describe("the upgrades that swarmkeep doctor advises", () => {
  it("advises the move from contracts with known weaknesses", () => {
    for (const release of [1, 2, 3, 4] as const) {
      expect(told([contractsFinding(release)], "upgrade")).to.match(
        new RegExp(
          `^warning: .* release ${release}, which have known weaknesses .see docs/security/advisories.md.*swarmkeep mesh migrate`,
        ),
      );
      expect(contractsFinding(release).message.includes("cannot renew or replace the root")).to.equal(release < 4);
    }
  });

  it("warns only of an old X.509 profile", () => {
    expect(told([profileFinding(false)], "upgrade")).to.match(/^warning: .*swarmkeep mesh update-profile/);
    expect(profileFinding(true).level).to.equal("ok");
  });
});

describe("the findings of swarmkeep doctor about a whole mesh", () => {
  it("report a dissolution once", () => {
    const ofValidator = conditionFinding({ state: "silent", cause: "dissolved" } as never);
    const ofLedger = failure("signing", meshDissolved());
    const all = [...[1, 2, 3, 4].map((n) => ({ ...ofValidator, folder: `validators/${n}` })), ofLedger];
    expect(withoutDuplicates(all)).to.deep.equal([ofLedger]);
  });

  it("warn that no handover begins while a seat has no eligible candidate", async () => {
    const mesh = await use(await openMesh(await network.create()));
    const members = mesh.members.map(({ address }) => ({ account: address, state: "active" }));
    const check = () => checkCandidates({ contracts: mesh } as never, { members, office: {}, parameters: {} } as never);
    for (const i of [0, 1]) await mesh.registry.connect(mesh.members[i]).exit();
    expect(await check()).to.deep.equal([]);
    await mesh.registry.connect(mesh.members[2]).exit();
    expect(told(await check(), "registration")).to.match(/^warning: only 3 candidates are eligible for 4 seats/);
  });
});

describe("swarmkeep doctor", () => {
  after(removeScratchFolders);

  async function made(role: string): Promise<string> {
    const folder = join(await scratchFolder(), role);
    await ROLES[role]?.make(folder);
    return folder;
  }

  it("finds no problem in a new folder, changes nothing, and says what it did not check", async () => {
    for (const role of ["operator", "validator", "holder", "keys"]) {
      const folder = await made(role);
      const before = await filesOf(folder);
      const findings = await doctor(folder);
      expect(
        findings.filter(({ level }) => level === "problem"),
        role,
      ).to.deep.equal([]);
      expect(await filesOf(folder)).to.deep.equal(before);
      if (role !== "validator") continue;
      expect(told(findings, "node")).to.match(/^warning: .* not checked .*--mesh/);
      const strict = await swarmkeepInProcess(["doctor", "--strict", "--data", folder], {});
      expect(strict.code).to.equal(3);
      expect(strict.stdout).to.match(
        /WARNING +process +no process uses the folder\n +Start it: swarmkeep validator run/,
      );
    }
    expectSentence(await swarmkeepInProcess(["doctor", "--data", await scratchFolder()]), "usage", "no-data-folder");
  });

  it("names each damaged or missing file, open permissions and a wrong passphrase", async () => {
    const folder = await made("validator");
    const journal = await scratchJournal(join(folder, "votes"));
    for (const value of [1, 2]) await journal.append(new Uint8Array(8).fill(value));
    await mkdir(join(folder, "issued"));
    const store = closedLater(await SqliteStore.open(join(folder, "issued", "issued.sqlite"), "CREATE TABLE a (b)"));
    expect(told(await doctor(folder), "files"), "while they are open").to.match(/^ok/);
    await store.close();
    const segment = join(folder, "votes", (await readdir(join(folder, "votes")))[0] ?? "");
    await writeFile(segment, (await readFile(segment)).fill(7, 40, 44));
    await writeFile(
      join(folder, "issued", "issued.sqlite"),
      (await readFile(join(folder, "issued", "issued.sqlite"))).fill(7, 4_096),
    );
    await writeFile(join(folder, "tls.sealed"), "");
    await writeFile(join(folder, "member.json"), "{");
    await writeFile(join(folder, "token.json"), JSON.stringify({ module: join(folder, "gone.so") }));
    await rm(join(folder, "identity.json"));
    await chmod(folder, 0o755);
    const findings = await doctor(folder, "--passphrase-file", await passphraseFile(`${folder}.pass`, "wrong"));
    for (const text of [
      "identity.json is missing",
      "issued.sqlite is damaged",
      "issued.sqlite.suspect",
      "member.json cannot",
      "sealed-file-damaged",
      "gone.so",
      "journal-damaged",
    ]) {
      expect(told(findings, "files")).to.contain(text);
    }
    expect(told(findings, "permissions")).to.contain("chmod 700");
    expect(told(findings, "passphrase")).to.contain("wrong-passphrase");
    await writeFile(join(folder, "folder.json"), "");
    expect(told(await doctor(folder), "folder")).to.contain("folder-damaged");
  });

  it("counts the custodians of a key that can be reached", async () => {
    const top = await scratchFolder();
    const client = await keysClient(join(top, "client"));
    const servers = await startCustodians(top, 3, [client.pin]);
    const levels: string[] = [];
    try {
      await createKey(client, "deploy", newKey(servers, 2, client.folder.identity.pin));
      levels.push(told(await doctor(join(top, "client")), "reachability"));
    } finally {
      client.close();
      for (const server of servers) await server.stop();
    }
    levels.push(told(await doctor(join(top, "client")), "reachability"));
    expect(levels.join("\n")).to.match(
      /^ok: all custodians of the key deploy.*\nproblem: the key deploy needs 2 shares/,
    );
  });

  it("judges disks, clocks, ends and a validator's own reports by their limits", () => {
    const disk = (role: string, megabytes: number, ffree = 9_999, blocks = 2_000): string =>
      diskFinding(role, { bavail: megabytes, blocks, bsize: 1 << 20, files: 10_000, ffree }).level;
    const disks = [
      disk("validator", 63),
      disk("validator", 64),
      disk("validator", 1_024),
      disk("device", 8),
      disk("device", 8, 5),
      disk("device", 7),
      disk("device", 2, 9_999, 4),
    ];
    expect(disks).to.deep.equal(["problem", "warning", "ok", "ok", "problem", "warning", "ok"]);
    const clocks = [[0, 900, 1], [-40, -41, 0], [61], []].map((ahead) => clockFinding(ahead)?.level);
    expect(clocks).to.deep.equal(["ok", "warning", "problem", undefined]);
    const ages = [-61, 120, 121].map((age) => `${ageFinding("n", age).check} ${ageFinding("n", age).level}`);
    expect(ages).to.deep.equal(["clock problem", "node ok", "node problem"]);
    expect([0, 29, 31].map((days) => expiry(deadlineOf("root-crl", days * 86_400), 0).level)).to.deep.equal([
      "problem",
      "warning",
      "ok",
    ]);
    const budget = (remaining: number, batches = 1) =>
      budgetFinding(1n, { indexes: 100_000, remaining, batches }).level;
    expect([budget(10_001), budget(10_000), budget(0)]).to.deep.equal(["ok", "warning", "ok"]);
    expect([budget(50_000, 15_000), budget(99_000, 15_000)]).to.deep.equal(["warning", "ok"]);
    const health = healthFindings({ silence: "no quorum", copyWarning: "a copy", reachWarning: null });
    expect(health.map(({ level, check }) => `${level} ${check}`)).to.deep.equal(["problem signing", "warning process"]);
    expect(told(healthFindings({ crlWarning: "a CRL is overdue" }), "signing")).to.match(/^warning: a CRL is overdue/);
    const member = { state: "active", seat: 2, endpoint: "a:1", answers: false, problem: "refused" };
    expect(told(standingOf(member as Parameters<typeof standingOf>[0]), "reachability")).to.match(
      /^problem: .* a:1: refused/,
    );
  });

  describe("with a ledger", () => {
    let chain: TestChain | undefined;
    let [top, account, mesh] = ["", "", ""];
    let deployed: Record<string, unknown> = {};
    before(async () => {
      [chain, top] = [await startChain(), await scratchFolder()];
      mesh = join(top, "operator", "mesh.json");
      const init = (name: string, ...words: string[]): Promise<{ account: string }> =>
        json([...words, "--fast-keystore", "--data", join(top, name)]);
      for (const i of [4, 3, 2, 1]) {
        ({ account } = await init(
          `v${i}`,
          "validator",
          "init",
          "--operator",
          `o${i}`,
          "--listen",
          `127.0.0.1:${i}`,
          "--scope",
          "grp:a",
        ));
      }
      const operator = await init("operator", "mesh", "init", "--name", "Root", "--chain", "local");
      const parameters = join(top, "operator", "mesh-parameters.json");
      await writeFile(
        parameters,
        (await readFile(parameters, "utf8")).replace(/("committeeSize": *)\d+/, (_, name) => `${name}4`),
      );
      await setBalance(operator.account, 10n ** 21n);
      const members = [1, 2, 3, 4].map((i) => join(top, `v${i}`, "member.json"));
      const ledger = ["--rpc", chain.url, "--chain-id", "31337", "--own-node", "--data", join(top, "operator")];
      deployed = await json(["mesh", "deploy", ...ledger, "--member", ...members]);
    });
    after(() => chain?.close());

    async function setBalance(of: string, wei: bigint): Promise<void> {
      await chain?.rpc("hardhat_setBalance", of, `0x${wei.toString(16)}`);
      for (let i = 0; i < 2; i++) await chain?.rpc("evm_mine");
    }

    it("gives the days of a validator's balance; `mesh deploy` and `mesh status` know the costs too", async () => {
      expect(deployed["costOfDay"]).to.include({ gas: 8_640 * 435_000 });
      const balance = async (wei: bigint): Promise<string> => {
        await setBalance(account, wei);
        return told(await doctor(join(top, "v1"), "--mesh", mesh), "balance");
      };
      expect(await balance(10n ** 24n)).to.match(/^ok: .* for about \d+ days/);
      const { weiOfMember } = deployed["costOfDay"] as { weiOfMember: string };
      expect(await balance(3n * BigInt(weiOfMember))).to.match(/^warning: .* lasts about [\d.]+ days/);
      expect(await balance(0n)).to.match(/^problem: .* 0 days .*Send ether/);
      const { members } = await json<{ members: object[] }>(["mesh", "status", "--mesh", mesh]);
      expect(members[0]).to.include({ account, balance: "0", fundsDaysLeft: 0 });
    });

    it("advises no upgrade for a new mesh whose group keys are not certified yet", async () => {
      expect(told(await doctor(join(top, "operator")), "upgrade")).to.match(
        /^ok: .* release \d+, the newest .*\nok: the mesh's lists outlast .*$/,
      );
    });

    it("checks for upgrades only in the founder's folder", async () => {
      const findings = await doctor(join(top, "v1"), "--mesh", mesh);
      expect(findings.map(({ check }) => check))
        .to.include("signing")
        .and.not.include("upgrade");
    });

    it("checks each node, and that the chain has the folder's last final block", async () => {
      await writeFile(join(top, "v2", "finalised.json"), JSON.stringify({ number: 1, hash: `0x${"11".repeat(32)}` }));
      const findings = await doctor(join(top, "v2"), "--mesh", mesh);
      expect(told(findings, "history")).to.contain("(reorganised)").and.to.contain("has all blocks of the mesh");
      expect(told(findings, "signing")).to.contain("no group keys yet");
      const withNodes = async (...rpc: string[]): Promise<string> => {
        const file = { ...(JSON.parse(await readFile(mesh, "utf8")) as object), rpc, ownNode: rpc.length === 1 };
        await writeFile(join(top, "other.json"), JSON.stringify(file));
        return told(await doctor(join(top, "v3"), "--mesh", join(top, "other.json")), "node");
      };
      for (const others of [[], [chain?.url ?? ""]]) {
        expect(await withNodes(...others, "http://127.0.0.1:9")).to.match(/problem: .*127\.0\.0\.1:9/);
      }
      const [live, dead] = [chain?.url ?? "", `http://127.0.0.1:${(await freePorts(1))[0]}`];
      expect(await withNodes(live, live))
        .to.contain("repeats an endpoint")
        .and.not.contain("problem: ");
      expect(await withNodes(dead, live, live)).to.contain("problem: ");
      expect(await withNodes(dead, live, `${live}/?second`, `${live}/?third`))
        .to.contain("warning: ")
        .and.contain(dead)
        .and.not.contain("problem: ");
    });
  });
});
