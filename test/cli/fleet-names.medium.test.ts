/** Every option and argument that takes a fleet takes its name too. The registrar's ledger is in this process. */
import { cp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import type { Command, Option } from "commander";
import { expect } from "chai";

import { onboard, showProfile } from "../../src/api/registrar.js";
import { openDataFolder } from "../../src/base/runtime/data-folder.js";
import { writeMeshFile } from "../../src/base/runtime/mesh-file.js";
import { commandsFrom, wordsOf } from "../../src/cli/help/help.js";
import { wholeProgram } from "../../src/cli/program.js";
import { masterCode } from "../../src/shards/core/master-approval.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { errorOf } from "../errors.js";
import { openWorld } from "../registrar/replacement/world.js";
import { withoutDiskSynchronisation } from "../savings.js";
import { type Outcome, PASSPHRASE } from "./command-line.js";
import { swarmkeepInProcess } from "./in-process.js";

const ACCOUNT = `0x${"11".repeat(20)}`;
const CODE = masterCode(new Uint8Array(32));
const POLICY = {
  maximumAge: "24h",
  evidence: { tpm2: { measurements: { attestationKey: [`000b${"11".repeat(32)}`] } } },
};

/**
 * The words that a command needs before it looks at its fleet, besides its required options and arguments. `@name` is a
 * file of the test.
 */
const NEEDS: Readonly<Record<string, string>> = {
  "attest policy trial": "@policy.json",
  "fleet hand-over": `--registrar ${ACCOUNT}`,
  "keys create": "--custodians 3",
  "keys import": "--custodians 3",
  "keys run": "--vault 0 --custodians 3",
  "shards check-key": "@owner.key --mesh @mesh.json",
  "shards limit": "--scope grp:city",
  "shards open": "x --key @owner.key",
  "shards verify": "x --mesh @mesh.json",
};
/** Options whose description mentions a fleet, and whose number is something else. */
const OTHER_NUMBERS = ["--class", "--grant", "--from-grant", "--identity-keys", "--quota"];

function takesFleet({ long = "", flags, description }: Option): boolean {
  const value = /[<[](\w+)/.exec(flags)?.[1];
  if (value === "fleet" || (value !== undefined && long.includes("fleet"))) return true;
  return value === "number" && /\bfleets?\b/.test(description) && !OTHER_NUMBERS.includes(long);
}

/** Returns a command line for each option and argument of a command that takes a fleet. */
function linesOf(command: Command, fleet: string): string[][] {
  const words = wordsOf(command);
  const needed = NEEDS[words.join(" ")]?.split(" ") ?? [];
  const isFleet = (operand: Command["registeredArguments"][number]): boolean =>
    operand.name().includes("fleet") || /\bnumbers? of (the|a) fleet/.test(operand.description);
  const operands = command.registeredArguments
    .filter((operand) => operand.required || isFleet(operand))
    .map((operand) => (isFleet(operand) ? fleet : "x"))
    .slice(needed[0]?.startsWith("--") === false ? 1 : 0);
  const required = command.options.filter((option) => option.mandatory && !takesFleet(option));
  const line = [...words, ...operands, ...needed, ...required.map(({ long }) => `${long}=1`)];
  return [
    ...(command.registeredArguments.some(isFleet) ? [line] : []),
    ...command.options
      .filter(takesFleet)
      .map(({ long, flags }) => [...line, `${long}=${fleet}${flags.includes(":digest") ? `:${"ab".repeat(32)}` : ""}`]),
  ];
}

describe("a fleet's name on the command line", () => {
  withoutDiskSynchronisation();
  let world: Awaited<ReturnType<typeof openWorld>>;
  let files: string;
  /** The numbers of the registrar's fleets, by name. */
  const fleets = { meters: 0, lamps: 0, 1: 0 };

  const file = (name: string): string => join(files, name);
  /** Runs a command in the context `both`, which has the folders of the registrar and of a validator. */
  function run(line: string | readonly string[]): Promise<Outcome> {
    const words = (typeof line === "string" ? line.split(" ") : line).map((word) =>
      word.startsWith("@") ? file(word.slice(1)) : word,
    );
    const environment = { SWARMKEEP_CONTEXTS: file("contexts"), SWARMKEEP_CONTEXT: "both" };
    return swarmkeepInProcess(words, { SWARMKEEP_PASSPHRASE: PASSPHRASE, ...environment });
  }
  const approval = async (fleet: string, ...more: string[]): Promise<Outcome> =>
    run(["validator", "approve-shard-master", CODE, "--json", ...more, "--fleet", ...fleet.split(" ")]);
  const approved = ({ stdout, stderr }: Outcome): unknown => (stdout === "" ? stderr : JSON.parse(stdout).fleets);

  before(async () => {
    [world, files] = [await openWorld(), await scratchFolder()];
    const { session } = world;
    for (const name of ["meters", "lamps", "1"] as const) {
      const devices = [{ serialNumber: `${name}-1` }];
      fleets[name] = (await onboard(session, { name, scope: "geo:u33", grant: 1, devices })).fleet;
    }
    await cp(join(session.folder, "mesh.json"), file("mesh.json"));
    await writeMeshFile(file("other-mesh.json"), { ...session.registrar.mesh, meshId: new Uint8Array(32).fill(9) });
    await writeFile(file("policy.json"), JSON.stringify(POLICY));
    await (await openDataFolder(file("validator"), "validator")).close();
    for (const line of [
      "shards owner-key --out @owner.key --data @none",
      "context set both --mesh @mesh.json --role validator --data @validator",
      `context set both --role registrar --data ${session.folder}`,
    ])
      expect((await run(line)).code, line).to.equal(0);
  });
  after(() => world?.close());

  it("looks a name up for every option and argument of the whole program that takes a fleet", async () => {
    const lines = commandsFrom(await wholeProgram()).flatMap((command) => linesOf(command, "metres"));
    expect(lines).to.have.length.at.least(31);
    const others: string[] = [];
    for (const line of lines) {
      const { code, stderr } = await run(line);
      if (code !== 2 || !stderr.includes('no fleet named "metres", only 1, lamps, meters (unknown-fleet)'))
        others.push(`${line.join(" ")}: ${stderr}`);
    }
    expect(others).to.deep.equal([]);
  });

  it("gives a registrar's command the same fleets by name as by number, without a warning", async () => {
    expect(await run(`fleet token create line --fleet lamps ${fleets.meters} --allow show`)).to.include({ stderr: "" });
    const { tokens } = JSON.parse((await run("fleet token list --json")).stdout) as { tokens: { fleets: number[] }[] };
    expect(tokens[0]?.fleets).to.have.members([fleets.meters, fleets.lamps]);
  });

  it("proposes the same revocation by name as by number", async () => {
    const proposed = async (fleet: string): Promise<unknown> => {
      const { code, stderr } = await run(`mesh revoke --fleet ${fleet} --out @revocation.json`);
      expect(code, stderr).to.equal(0);
      return { ...JSON.parse(await readFile(file("revocation.json"), "utf8")), expiry: 0 };
    };
    const named = await proposed("lamps");
    expect(named).to.deep.equal(await proposed(String(fleets.lamps)));
    expect(named).not.to.deep.equal(await proposed("meters"));
  });

  it("warns another role that it has taken a name from this machine's registrar", async () => {
    const outcome = await approval("lamps");
    expect(approved(outcome)).to.deep.equal([fleets.lamps]);
    expect(outcome.stderr).to.contain("local-fleet-name").and.contain(`lamps was taken as fleet ${fleets.lamps}`);
  });

  it("gives no such warning if --data selects the registrar", async () => {
    const outcome = await run(`mesh revoke --fleet lamps --out @revocation.json --data ${world.session.folder}`);
    expect(outcome).to.include({ code: 0, stderr: "" });
  });

  it("refuses a name from a registrar of another mesh", async () => {
    for (const command of [
      "mesh revoke",
      "attest policy show",
      "shards check-key x",
      "shards verify x --signature x",
    ]) {
      const { stderr } = await run(`${command} --fleet lamps --mesh @other-mesh.json`);
      expect(stderr, command).to.contain("belongs to another mesh (unknown-fleet)");
    }
  });

  it("says how to get the number on a machine without the registrar's folder, where a number works", async () => {
    const { code, stderr } = await approval("lamps", "--data", "@validator");
    expect(code).to.equal(2);
    expect(stderr).to.contain("unknown-fleet").and.contain("`swarmkeep fleet list` shows at that registrar");
    expect(approved(await approval("77", "--data", "@validator"))).to.deep.equal([77]);
  });

  it("takes digits as a number, and warns if they are also the name of another fleet", async () => {
    const outcome = await approval("1");
    expect(approved(outcome)).to.deep.equal([1]);
    expect(outcome.stderr).to.contain("ambiguous-fleet").and.contain(`also the name of fleet ${fleets[1]}`);
    expect(await approval("01")).to.include({ code: 0, stderr: "" });
  });

  it("lists only the fleets within a library call's limit", async () => {
    const error = await errorOf(showProfile(world.session, { fleet: "lamps", withinFleets: [fleets.meters] }));
    expect(error.message).to.equal('this registrar has no fleet named "lamps", only meters');
  });

  it("refuses a text that is neither a number nor a name", async () => {
    expect((await approval("../meters")).stderr).to.contain("bad-number");
  });
});
