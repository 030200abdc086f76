/** Scenario: a registrar's key is stolen, the operators give its fleet to a new account, and that one manages it. */
import { mkdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { readAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { openBatchFolder } from "../../src/fleet/batch-folder.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { withConsent } from "../cli/permanent-commands.js";
import { mapOf } from "../contracts/shard-map-fixture.js";
import { codeOf } from "../errors.js";
import { type Device, SCOPE, openFrom, untilRead } from "./devices.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { PASSPHRASE, eventually } from "./waiting.js";

type Result = Readonly<Record<string, unknown>>;

describe("a stolen registrar key", () => {
  let mesh: ScenarioMesh;
  let [fleet, base, stolenGrant, newGrant] = ["", 0, "", ""];
  const accounts = { stolen: "", heir: "" };
  const devices: Device[] = [];
  tellLogsOnFailure(() => mesh);
  after(() => Promise.all(devices.map(({ agent }) => agent.close())));

  const file = (name: string): string => join(mesh.folder, "theft", name);
  const start = (folder: string, words: readonly string[]) =>
    swarmkeepInProcess([...withConsent(words), "--json", `--data=${folder}`], { SWARMKEEP_PASSPHRASE: PASSPHRASE });
  const read = async (): Promise<void> => untilRead(mesh, await mesh.ledger.endpoint.newestBlock());

  async function run(folder: string, ...words: string[]): Promise<Result> {
    const { code, stdout, stderr } = await start(folder, words);
    expect(code, `${words.join(" ")}: ${stderr}`).to.equal(0);
    return JSON.parse(stdout) as Result;
  }
  const thief = (...words: string[]): Promise<Result> => run(file("stolen"), ...words);
  const heir = (...words: string[]): Promise<Result> => run(file("heir"), ...words);

  async function decide(command: string, ...words: string[]): Promise<Result> {
    const [operator, statement] = [join(mesh.folder, "operator"), `--statement=${file("proposal.json")}`];
    await run(operator, "mesh", command, ...words, `--out=${file("proposal.json")}`);
    for (const { place } of mesh.validators) await run(place.folder, "validator", "approve", statement, "--yes");
    const result = await eventually(`the swarm signs for ${command}`, () => run(operator, "mesh", command, statement));
    await read();
    return result;
  }

  /** Creates a registrar with a grant of 200 devices. @returns the grant */
  async function found(name: keyof typeof accounts, ...words: string[]): Promise<string> {
    const { account } = await run(file(name), "fleet", "init", `--mesh=${mesh.meshFile}`, "--fast-keystore", ...words);
    accounts[name] = String(account);
    await mesh.fund([accounts[name]]);
    return String((await decide("grant", `--registrar=${account}`, `--scope=${SCOPE}`, "--indexes=200"))["grantId"]);
  }

  const provision = (name: string, ...lots: string[]): string[] => [
    "fleet",
    "provision",
    name,
    ...lots,
    `--scope=${SCOPE}`,
  ];

  async function open(position: number): Promise<Device> {
    const batch = await openBatchFolder(join(file("stolen"), "batches", "lamps"));
    const device = await openFrom({ mesh, batch, fleetId: Number(fleet), receipt: undefined, keysGiven: 0 }, position);
    devices.push(device);
    return device;
  }
  const agentOf = (position: number): Device["agent"] => (devices[position] as Device).agent;

  before("a registrar has a fleet with shards", async () => {
    mesh = await sharedMesh("four");
    await mkdir(file(""));
    stolenGrant = await found("stolen");
    await thief("shards", "init");
    await thief(...provision("lamps", "--identity-keys=2", "--pre-shared-keys=1"));
    const registered = await thief("fleet", "register", "lamps", "--allow-overlap");
    [fleet, base] = [String(registered["fleet"]), Number(registered["base"])];
    expect(registered["left"]).to.equal(197);
    await read();
    await thief("fleet", "keys", "lamps");
    for (const position of [0, 1, 2]) await open(position);
    for (const position of [0, 1]) await eventually("it enrols", () => agentOf(position).enrol());
  });

  before("the thief holds a device, adds its own, and posts a shard map that nobody can read", async () => {
    await thief("revoke", "--hold", `--device=index:${base + 1}`);
    await thief(...provision("fakes", "--identity-keys=2"));
    await thief("fleet", "append", "fakes", `--fleet=${fleet}`);
    const { privateKey } = await readAccountKeystore(join(file("stolen"), "account.json"), PASSPHRASE);
    const validFrom = BigInt(Math.floor(Date.now() / 1000));
    const map = mapOf({ version: 1n, validFrom, validUntil: validFrom + 86_400n });
    const data = mesh.ledger.contracts.shards.interface.encodeFunctionData("rotate", [fleet, map, "0xff"]);
    const call = { to: mesh.ledger.addresses.shards, data, action: "rotate" };
    await withSender(mesh.ledger.endpoint, privateKey, (sender) => sender.send(call));
  });

  before("the operators cancel the grant, and give the fleet to a copy of the folder", async () => {
    await decide("cancel-grant", `--registrar=${accounts.stolen}`);
    const held = await start(file("stolen"), ["revoke", "--hold", `--device=index:${base}`]);
    expect(held.stderr).to.contain("was cancelled by the operators");
    newGrant = await found("heir", `--copy-of=${file("stolen")}`);
    await eventually("a device without a registrar renews", () => agentOf(0).renew());
    await decide("transfer", `--from-grant=${stolenGrant}`, `--grant=${newGrant}`);
  });

  it("leaves the thief no command", async () => {
    await thief(...provision("more", "--identity-keys=1"));
    for (const [reason, ...words] of [
      ["reverted", "revoke", `--device=index:${base}`],
      ["reverted", "revoke", "--hold", `--device=index:${base}`],
      ["reverted", "fleet", "append", "more", `--fleet=${fleet}`],
      ["reverted", "fleet", "hand-over", `--fleet=${fleet}`, `--registrar=${accounts.stolen}`],
      ["no-grant", "fleet", "register", "more", "--allow-overlap"],
      ["are not signed by its registrar", "fleet", "code", "lamps", `--device=index:${base}`],
    ]) {
      expect((await start(file("stolen"), words)).stderr, words.join(" ")).to.contain(reason);
    }
    expect(await thief("fleet", "grants")).to.deep.include({ grants: [] });
  });

  it("lets the new registrar see the devices, and end the thief's hold", async () => {
    const shown = await eventually("the validators return their record", async () => {
      const report = await heir("fleet", "show", `index:${base}`);
      return report["state"] === "unknown" ? undefined : report;
    });
    expect(shown).to.include({ state: "active", batch: "lamps" });
    expect(await codeOf(agentOf(1).renew())).to.equal("revoked");
    expect(await run((devices[1] as Device).path, "device", "show", "--offline")).to.include({
      state: "revoked or held",
    });
    await heir("revoke", "--release", `--device=index:${base + 1}`);
    await read();
    await eventually("it renews", () => agentOf(1).renew());
    expect(await run((devices[1] as Device).path, "device", "show", "--offline")).to.include({ state: "certified" });
  });

  it("accepts channel keys and codes only from the new registrar", async () => {
    expect(await codeOf(agentOf(2).enrol({ attempts: 1 }))).not.to.equal("done");
    await heir("fleet", "keys", "lamps");
    await eventually("it enrols", () => agentOf(2).enrol());
    await eventually("validators have the code", () => heir("fleet", "code", "lamps", `--device=index:${base}`));
  });

  it("lets the new registrar replace the thief's shard map", async () => {
    const generate = ["shards", "generate", "--no-joint", `--fleet=${fleet}`, "--one-time-keys=1", "--lifetime=2h"];
    await eventually("a version is placed", () => heir(...generate), 60);
    await read();
    const { version } = await eventually("the device has its map", async () => (await agentOf(0).shards()).map());
    expect(version).to.be.at.least(2);
  });

  it("lets the operators revoke the fleet, which a device then shows", async () => {
    const { notes } = await decide("revoke", `--fleet=${fleet}`, "--reason=keyCompromise");
    expect(notes).to.include(`Fleet ${fleet} has 5 of them, and 0 other devices that are not revoked.`);
    await eventually("a head lists the device", async () => {
      const { state } = await run((devices[0] as Device).path, "device", "show");
      return state === "revoked or held" ? true : undefined;
    });
    expect(await codeOf(agentOf(0).renew())).to.equal("revoked");
  });
});
