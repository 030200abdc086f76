import { mkdirSync, readFileSync, readdirSync } from "node:fs";

import { expect } from "chai";

import { startSideServer } from "../../../src/base/net/side-server.js";
import { SwarmkeepError } from "../../../src/base/runtime/errors.js";
import { createLogger } from "../../../src/base/runtime/log.js";
import { forgottenRoleAdvice } from "../../../src/base/runtime/service-role.js";
import { deadlineOf, remedyOf } from "../../../src/base/statements/deadlines.js";
import { type ServiceRole, asServiceCommands } from "../../../src/base/statements/service-commands.js";
import { shellWord } from "../../../src/base/statements/shell.js";
import { PROPOSAL_KINDS } from "../../../src/operator/proposals/kinds.js";
import { contextOf, renderError } from "../../../src/terminal/command.js";
import { removeScratchFolders, scratchFolder } from "../runtime/scratch.js";

/** The role that prints a command, the command, and what root has to type. */
const COMMANDS: readonly (readonly [ServiceRole, string, string])[] = [
  ["registrar", "mesh status", "swarmkeep-as registrar mesh status"],
  ["explorer", "mesh status", "swarmkeep-as validator mesh status"],
  ["device", "doctor", "swarmkeep-as device doctor"],
  ["explorer", "doctor", "swarmkeep-as validator doctor"],
  ["validator", "mesh root renew", "swarmkeep-as operator mesh root renew"],
  ["validator", "mesh root-crl", "swarmkeep-as operator mesh root-crl"],
  ["validator", "fleet take --fleet 1", "swarmkeep-as registrar fleet take --fleet 1"],
  ["own-mesh", "fleet list", "swarmkeep-as own-mesh fleet list"],
  ["operator", "up", "swarmkeep up"],
  ["validator", "mesh grant --domain", "swarmkeep-as validator mesh grant --domain"],
  [
    "device",
    "device renew",
    "systemctl stop swarmkeep-device; swarmkeep-as device device renew; systemctl start swarmkeep-device",
  ],
  ["validator", "keys held", "swarmkeep keys held"],
  ["registrar", "shards open FILE --key owner.key", "swarmkeep shards open FILE --key owner.key"],
  ["validator", "validator run --mesh mesh.json", "systemctl enable --now swarmkeep-validator"],
  ["validator", "chain run", "systemctl enable --now swarmkeep-chain"],
  ["operator", "chain run --data FOLDER", "systemctl enable --now swarmkeep-reader@operator"],
  ["explorer", "shards run --fleet 3", "systemctl enable --now swarmkeep-shards@3"],
  ["own-mesh", "up", "systemctl enable --now swarmkeep-up"],
  ["registrar", "fleet run --api", "swarmkeep-as registrar fleet run --api"],
  ["validator", "chain run --data F --vote-from 7", "swarmkeep-as validator chain run --data F --vote-from 7"],
  [
    "validator",
    "mesh handover --restored 0x1 --mesh mesh.json",
    "swarmkeep-as validator mesh handover --restored 0x1 --out - > handover.json",
  ],
  [
    "operator",
    "validator approve --statement /var/lib/swarmkeep-operator/operator/a.json --mesh mesh.json --yes",
    "swarmkeep-as validator validator approve --statement - --yes < a.json",
  ],
  [
    "registrar",
    "mesh grant --statement /var/lib/swarmkeep-registrar/a.json",
    "swarmkeep-as registrar mesh grant --statement /var/lib/swarmkeep-registrar/a.json",
  ],
  ["registrar", "mesh grant --statement -", "swarmkeep-as registrar mesh grant --statement - < FILE"],
  ["registrar", "device join --token-file 'a b'", "swarmkeep-as device device join --token-file - < 'a b'"],
  ["own-mesh", "restore FILE --replace", "swarmkeep-as own-mesh restore - --replace < FILE"],
  ["operator", "mesh root spare --recipient age1...", "swarmkeep-as operator mesh root spare --recipient age1..."],
  [
    "registrar",
    "shards delegate --fleet 1 --out a.key --data /var/lib/swarmkeep-registrar/registrar",
    "swarmkeep-as registrar shards delegate --fleet 1 --out /var/lib/swarmkeep-registrar/a.key",
  ],
];

describe("commands in the messages of a service's role", () => {
  it("name the role or the unit, and files that the role can reach, also when they are rewritten twice", () => {
    for (const [role, command, typed] of COMMANDS) {
      for (const around of [(one: string) => `Run \`${one}\`.`, (one: string) => `then: ${one}\nDone.`]) {
        expect(asServiceCommands(around(`swarmkeep ${command}`), role)).to.equal(around(typed));
        expect(asServiceCommands(around(typed), role)).to.equal(around(typed));
      }
    }
  });

  it("send the reader to a validator for the operators' doctor, and keep the rest of a sentence", () => {
    expect(asServiceCommands("Ask the operators to run `swarmkeep doctor`.", "device")).to.contain(
      "-as validator doctor",
    );
    expect(asServiceCommands("Complete swarmkeep mesh recover first.", "explorer")).to.equal(
      "Complete swarmkeep-as operator mesh recover first.",
    );
  });

  it("name only the unit of a daemon that is merely mentioned, and a site's node to the founder", () => {
    expect(asServiceCommands("`swarmkeep fleet run` sends them.", "registrar")).to.equal(
      "`swarmkeep-registrar.service` sends them.",
    );
    expect(asServiceCommands("for the nodes of north (swarmkeep chain run)", "operator")).to.contain(
      "(systemctl enable --now swarmkeep-chain)",
    );
  });

  it("leave a user's text within its quotes", () => {
    for (const text of [
      "M-1 --member $(reboot) x",
      "M-1 --inventory a.csv x",
      "bob's --out >x y",
      "a --mesh mesh.json b",
      "a --out ../x bob's",
      "<file>",
    ]) {
      const serial = `--reissue serial:${shellWord(text)}`;
      expect(asServiceCommands(`Run \`swarmkeep fleet add plant ${serial} --out t.csv\`.`, "device")).to.equal(
        `Run \`swarmkeep-as registrar fleet add plant ${serial} --out /var/lib/swarmkeep-registrar/t.csv\`.`,
      );
    }
    const inner = shellWord("`swarmkeep restore $(reboot)");
    expect(asServiceCommands(`${inner} --out 'a b'\``, "validator")).to.contain("restore $(reboot)'");
  });

  it("redirect the file of every kind of proposal", () => {
    for (const { command } of PROPOSAL_KINDS)
      expect(asServiceCommands(`\`swarmkeep mesh ${command.name}\``, "validator")).to.match(/ --out - > \S+\.json`$/);
  });

  it("start only units that exist", () => {
    const units = readdirSync("deploy/systemd");
    for (const command of ["validator", "chain", "fleet", "shards", "holder", "device"]) {
      const unit = /swarmkeep-[a-z]+@?/.exec(asServiceCommands(`swarmkeep ${command} run`, "explorer"))?.[0];
      expect(units).to.include(`${unit}.service`);
    }
  });

  it("renew a grant with its approvals and its submission", () => {
    const commands = ["mesh grant --registrar 0x1 --scope grp:a --indexes 5", "fleet take --fleet 1"];
    expect(
      asServiceCommands(remedyOf(deadlineOf("grant", 0, { commands })), "validator").match(/(?<=`)swarm[^`]+/g),
    ).to.deep.equal([
      "swarmkeep-as validator mesh grant --registrar 0x1 --scope grp:a --indexes 5 --out - > grant.json",
      "swarmkeep-as validator validator approve --statement - --yes < grant.json",
      "swarmkeep-as validator mesh grant --statement - < grant.json",
      "swarmkeep-as registrar fleet take --fleet 1",
    ]);
  });

  it("are already in that form in the alert rules", () => {
    const rules = readFileSync("deploy/monitoring/alerts.yml", "utf8").replaceAll(/^ *#.*/gm, "");
    expect(rules.match(/`swarmkeep [^`]*`/g)).to.equal(null);
  });
});

describe("the output of a role's user", () => {
  const advice = "Run `swarmkeep doctor`.";
  const error = new SwarmkeepError("it failed", { kind: "usage", code: "no-grant", advice });
  const before = process.env["USER"];
  after(() => (before === undefined ? delete process.env["USER"] : (process.env["USER"] = before)));

  /** Returns an error, a result, a message and a field of a log, and /health. */
  async function outputs(user: string, json: boolean): Promise<string[]> {
    process.env["USER"] = user;
    const texts = [renderError(error, json)];
    const stream = { write: (text: string) => texts.push(text) };
    contextOf({ json }, stream as unknown as NodeJS.WriteStream).print({ advice }, advice);
    if (json) return texts;
    const log = createLogger({ name: "test", level: "info", destination: stream });
    log.info(advice);
    log.info({ error }, "failed");
    const metrics = { type: "text/plain", text: async () => "" };
    const server = await startSideServer({ port: 0, metrics, health: () => ({ ok: true, reason: advice }) });
    const answer = await fetch(`http://127.0.0.1:${server.port}/health`);
    return [...texts, await answer.text().finally(() => server.close())];
  }

  it("names swarmkeep-as in errors, results, logs and /health", async () => {
    const texts = await outputs("swarmkeep-registrar", false);
    expect(texts).to.have.length(5);
    for (const text of texts) expect(text).to.contain("`swarmkeep-as registrar doctor`");
  });

  it("is what root is sent to, if the machine has a role's folder", async () => {
    const top = await scratchFolder();
    process.env["USER"] = "root";
    expect(forgottenRoleAdvice(top)).to.equal(undefined);
    mkdirSync(`${top}/swarmkeep-registrar/registrar`, { recursive: true });
    expect(forgottenRoleAdvice(top)).to.contain("with `swarmkeep-as registrar`.");
    process.env["USER"] = "anna";
    expect(forgottenRoleAdvice(top)).to.equal(undefined);
    await removeScratchFolders();
  });

  it("stays as it is with --json, and for other users", async () => {
    const texts = [...(await outputs("swarmkeep-registrar", true)), ...(await outputs("swarmkeep", false))];
    for (const text of texts) expect(text).to.contain(advice);
  });
});
