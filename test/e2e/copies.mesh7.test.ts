/** Scenario: a validator's folder is copied or restored from a backup, and its clock is wrong. */
import { cp, readFile, readdir, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { LeaseStore } from "../../src/committee/node/signing/lease-store.js";
import { SETTINGS_FILE } from "../../src/daemon/settings.js";
import { type Device, type Fleet, askOne, makeFleet, openFrom, provisioningOf } from "./devices.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { clockAhead } from "./mesh-clock.js";
import { type Health, ValidatorProcess } from "./validator-process.js";
import { eventually } from "./waiting.js";
import { codeOf } from "../errors.js";

describe("an additional or old process of a validator", () => {
  let mesh: ScenarioMesh;
  let original: ValidatorProcess;
  let fleet: Fleet;
  let device: Device;
  tellLogsOnFailure(() => mesh);

  before(async () => {
    mesh = await sharedMesh();
    original = mesh.validator(5);
    await original.inOffice();
    // Created while all members sign, so that its devices are in the next head.
    fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 1 }]);
    device = await openFrom(fleet, 0);
  });
  after(() => device?.agent.close());

  /** Copies the folder like a backup, with or without a running process. */
  async function backUp(name: string): Promise<string> {
    const { folder } = original.place;
    const target = join(mesh.folder, name);
    await cp(folder, target, { recursive: true, filter: (path) => !/lock\.\d+$|\.live$|\.tmp$/.test(path) });
    return target;
  }

  /** Starts a second process from a copy, on other ports of the same host. */
  async function copied(name: string): Promise<ValidatorProcess> {
    const folder = await backUp(name);
    const [port = 0, sidePort = 0, estPort = 0] = await freePorts(3);
    await rewrite(folder, { listen: `127.0.0.1:${port}`, sidePort, estListen: `127.0.0.1:${estPort}` });
    return new ValidatorProcess({ ...original.place, number: 50, folder, port, sidePort, estPort });
  }

  /** Changes settings, except for the endpoint, which is in the registry. */
  async function rewrite(folder: string, changes: object): Promise<void> {
    const path = join(folder, SETTINGS_FILE);
    const settings = JSON.parse(await readFile(path, "utf8")) as object;
    await writeFile(path, JSON.stringify({ ...settings, ...changes }));
  }

  function untilSilent(validator: ValidatorProcess, why: RegExp): Promise<Health> {
    return eventually(`validator ${validator.place.number} is silent because of ${why}`, async () => {
      const health = await validator.health();
      return why.test(health.silence ?? "") ? health : undefined;
    });
  }

  /** The validator's response to a device that requests a certificate. */
  async function answerToDevice(): Promise<string> {
    const { trust } = await mesh.clients();
    const member = await mesh.memberOf(original);
    const provisioning = await provisioningOf(fleet, 0);
    const order = { provisioning, identity: device.keystore.identity, notBefore: Math.floor(Date.now() / 1000) };
    return codeOf(askOne(member, order, trust));
  }

  it("a copy beside the original exits before it signs or registers anything, and reports the address of the original", async () => {
    const contact = (await mesh.ledger.contracts.registry.validator(original.place.account)).toString();
    const copy = await copied("beside");
    await rewrite(copy.place.folder, { endpoint: `127.0.0.1:${copy.place.port}` });
    const running = copy.spawn();
    expect(await running.ended).to.equal(3);
    expect(await copy.lastLines()).to.match(
      new RegExp(`another process of this validator is running at 127.0.0.1:${original.place.port}`),
    );
    expect((await original.health()).ok).to.equal(true);
    expect((await mesh.ledger.contracts.registry.validator(original.place.account)).toString()).to.equal(contact);
  });

  it("a copy that cannot reach the original replaces it, and the original stops signing, also after a restart", async () => {
    await original.signal("SIGSTOP");
    const copy = await copied("elsewhere");
    try {
      await copy.start();
      await copy.inOffice();
    } finally {
      await original.signal("SIGCONT");
    }
    await untilSilent(original, /another process has signed for this validator/);
    expect(await answerToDevice()).to.equal("place-in-doubt");
    expect((await copy.health()).ok, "one of them signs").to.equal(true);

    await copy.kill();
    await original.kill();
    await original.start();
    await untilSilent(original, /another process has signed for this validator/);

    // The process with the newest folder is the one that signs.
    await original.kill();
    await replace(copy.place.folder);
    await original.start();
    await original.inOffice();
  });

  it("an old folder that is restored is detected, and signs nothing; the newest one continues", async () => {
    const old = await backUp("old");
    const before = await numberOf(original.place.folder);
    await eventually("a newer number was told", async () =>
      (await numberOf(original.place.folder)) >= before + 2 ? true : undefined,
    );
    await original.kill();
    const newest = await backUp("newest");
    await replace(old);
    await original.start();
    await untilSilent(original, /its data folder is old/);
    expect(await answerToDevice()).to.equal("place-in-doubt");
    await original.kill();
    await replace(newest);
    await original.start();
    await original.inOffice();
  });

  it("a clock that is off by less than a minute is tolerated, and a larger difference is reported", async () => {
    const withSkew = (seconds: number): object => ({
      environment: clockAhead(seconds),
    });
    for (const seconds of [50, -50]) {
      await original.restart(withSkew(seconds));
      await mesh.untilNewHead(original);
      expect((await original.health()).ok, `${seconds} s`).to.equal(true);
    }
    for (const [seconds, why] of [
      [390, /3[89]\d s old according to this machine's clock: the clock is fast/],
      [-90, /this machine's clock is [89]\d s behind/],
    ] as const) {
      await original.kill();
      await original.start(withSkew(seconds));
      await untilSilent(original, why);
    }
    await original.restart();
  });

  it("settings with too few daily fees stop its transactions, and its health names the remedy", async () => {
    const { folder } = original.place;
    const settings = await readFile(join(folder, SETTINGS_FILE));
    await rewrite(folder, { scope: "geo:9", dailyFeesWei: "1" });
    try {
      await original.restart();
      const refusal = /change the validator's entry is not sent.*validator init --daily-fees/;
      await eventually(
        "it reports the refusal",
        async () => refusal.exec((await original.health()).spendingWarning ?? "") ?? undefined,
      );
    } finally {
      await writeFile(join(folder, SETTINGS_FILE), settings);
      await original.restart();
    }
  });

  /** Replaces the validator's folder, with its own settings. */
  async function replace(folder: string): Promise<void> {
    const { place } = original;
    await rm(place.folder, { recursive: true });
    await rename(folder, place.folder);
    const listen = `127.0.0.1:${place.port}`;
    await rewrite(place.folder, {
      listen,
      endpoint: listen,
      sidePort: place.sidePort,
      estListen: `127.0.0.1:${place.estPort}`,
    });
    const locks = (await readdir(place.folder)).filter((name) => name.startsWith("lock."));
    await Promise.all(locks.map((name) => rm(join(place.folder, name))));
  }
});

/** Returns the number that a folder has for its next process. */
async function numberOf(folder: string): Promise<number> {
  return (await LeaseStore.open(join(folder, "presence.cbor"))).number;
}
