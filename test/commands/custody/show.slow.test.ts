/** Repairs of a key whose custodians run on devices, as `keys show` and `keys custodians` report them. */
import { join } from "node:path";

import { expect } from "chai";

import { storedRecord } from "../../../src/custody/client/custody-keys.js";
import { custodianText } from "../../../src/custody/core/mandate.js";
import { STEP } from "../../../src/custody/core/message.js";
import { encodePlan } from "../../../src/custody/core/plan.js";
import { encodeRunRequest } from "../../../src/custody/core/requests.js";
import { mandatedPlan } from "../../../src/custody/core/succession.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { PASSPHRASE, expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import {
  type CustodianServer,
  codeOf,
  excludedDevices,
  openKeysClient,
  startCustodians,
} from "../../custody/client/custodian-servers.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { KEEPER } from "../../custody/client/keeper.js";

describe("swarmkeep keys show", () => {
  withoutDiskSynchronisation();
  let data: string;
  let servers: CustodianServer[];

  const keys = (...words: readonly string[]) => swarmkeepInProcess(["keys", ...words, "--data", data]);
  const json = async (...words: readonly string[]) => {
    const { code, stdout, stderr } = await keys(...words, "--json");
    expect(code, stderr).to.equal(0);
    return JSON.parse(stdout) as { version: number; custodians: Record<string, unknown>[] } & Record<string, unknown>;
  };
  const server = (i: number): CustodianServer => servers[i] as CustodianServer;
  /** Custodian i runs on device i. */
  const target = (device: number) => ({ pin: server(device).identity.pin, endpoint: server(device).endpoint, device });
  const named = (i: number): string => custodianText(target(i));
  const holders = async () => (await json("show", "deploy")).custodians.map(({ device }) => device);

  beforeEach(async () => {
    const folder = await scratchFolder();
    data = join(folder, "client");
    const { pin } = await json("init", "--fast-keystore", "--recovery-recipient", KEEPER);
    servers = await startCustodians(folder, 6, [String(pin).slice(2)]);
    await json("create", "deploy", "--custodian", ...[0, 1, 2].map(named), "--standby", ...[3, 4, 5].map(named));
  });
  afterEach(async () => {
    excludedDevices.clear();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("shows the version that a repair has made, and goes on naming the replaced custodian", async () => {
    excludedDevices.set(1, "revoked");
    await server(0).caretaker?.look();
    const replaced = [{ custodian: named(1), by: named(3), version: 2 }];
    const shown = await json("show", "deploy");
    expect(shown).to.deep.include({ version: 2, replaced });
    expect(shown.custodians.map(({ device, state }) => `${device} ${state}`)).to.deep.equal([
      "0 current",
      "3 current",
      "2 current",
    ]);
    // The client has stored the repair by now, and this version replaces nobody.
    await json("rotate", "deploy");
    expect(await json("show", "deploy")).to.deep.include({ version: 3, replaced });
    expect((await keys("show", "deploy")).stdout).to.contain(
      `replaced\n  ${named(1)}\n    by ${named(3)}, in version 2\n`,
    );
  });

  it("gives a failed custodian's share to no standby that is on hold", async () => {
    excludedDevices.set(1, "unattested").set(3, "unattested").set(4, "held");
    await server(0).caretaker?.look();
    expect(await holders()).to.deep.equal([0, 5, 2]);
    expect([3, 4].map((i) => server(i).vault?.known.size)).to.deep.equal([0, 0]);
  });

  it("refuses a coordinator's repair that would give a share to a held standby", async () => {
    excludedDevices.set(1, "unattested").set(3, "unattested");
    const client = await openKeysClient(data, PASSPHRASE);
    const record = await storedRecord(client.folder, "deploy").finally(() => client.close());
    const joining = async (standby: number) => {
      const plan = mandatedPlan(record, new Map([[1, target(standby)]]), new Uint8Array(16));
      const body = encodeRunRequest({ plan: encodePlan(plan), step: STEP.join, messages: [] });
      return server(0).custodian?.run(body, server(2).identity.pin);
    };
    expect(await codeOf(joining(3))).to.equal("custody-mandate");
    expect(await codeOf(joining(4))).to.equal("it worked");
  });

  it("replaces no custodian for a registrar's hold, and none while every standby is held", async () => {
    excludedDevices.set(1, "held");
    await server(0).caretaker?.look();
    expect(await holders()).to.deep.equal([0, 1, 2]);
    for (const device of [1, 3, 4, 5]) excludedDevices.set(device, "unattested");
    await server(0).caretaker?.look();
    expect(await json("rotate", "deploy"), "no repair can be waited for").to.include({ version: 2 });
    expect(await holders()).to.deep.equal([0, 1, 2]);
  });

  it("shows trust, latency, bandwidth and attestation in both lists of a key's custodians", async () => {
    for (const command of ["show", "custodians"]) {
      const [first] = (await json(command, "deploy")).custodians;
      expect(first).to.deep.include({ attestation: { state: "none" } });
      for (const field of ["trust", "milliseconds", "bandwidth"]) expect(first?.[field], field).to.be.a("number");
    }
    const [header, row] = (await keys("custodians", "deploy")).stdout.split("\n");
    expect(header).to.match(/^custodian +shares +trust +latency +bandwidth +attestation +state$/);
    expect(row).to.match(/#0 +1 +0\.\d\d +\d+ ms +[\d.]+ [kM]B\/s +none +current$/);
  });

  it("names the wrong part of a requirement of attested machines", async () => {
    const creating = (value: string) => keys("create", "other", "--custodians", "3", "--only-attested", value);
    expectSentence(await creating("3"), "usage", "bad-requirement");
    expectSentence(await creating("3:abc"), "usage", "bad-hex");
    expectSentence(await creating(`vault:${"ab".repeat(32)}`), "usage", "unknown-fleet");
  });
});
