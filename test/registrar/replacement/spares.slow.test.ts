/** Replacement by a spare, the audit of a replaced device, and numbers as names in the API. */
import { generateKeyPairSync } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import {
  type RegistrarSession,
  hold,
  onboard,
  provision,
  register,
  replace,
  revoke,
} from "../../../src/api/registrar.js";
import { createLogger } from "../../../src/base/runtime/log.js";
import { DNS_NAMES } from "../../../src/ca/core/names/device-page.js";
import { rememberCompromised } from "../../../src/fleet/former-ca/compromised-keys.js";
import { readKeyCell } from "../../../src/fleet/inventory/key-cell.js";
import { storeSerials } from "../../../src/fleet/serial-file.js";
import { BLANK } from "../../../src/registrar/audit/entries.js";
import { AuditStore } from "../../../src/registrar/audit/store.js";
import { findDevices } from "../../../src/registrar/devices.js";
import { type RunningApi, startApi } from "../../../src/registrar/http/server.js";
import { OPERATIONS, createToken } from "../../../src/registrar/http/tokens.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { codeOf, errorOf } from "../../errors.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { type Caller, callerOf } from "../http/client.js";
import { openWorld } from "./world.js";

describe("a device's identity through replacements", () => {
  withoutDiskSynchronisation();
  let world: Awaited<ReturnType<typeof openWorld>>;
  let session: RegistrarSession;
  let api: RunningApi;
  let call: Caller;
  let fleet: number;
  /** The index of `S-0`. Each test uses devices of its own. */
  let base: number;

  const run = (line: string) => swarmkeepInProcess([...line.split(" "), `--data=${session.folder}`]);
  const find = async (name: string) => (await findDevices(session.registrar, [name])).devices[0]?.device;
  const swap = (device: string, serialNumber: string, mac?: string) =>
    replace(session, { device, spare: { serialNumber, mac } });
  const isBarred = (position: number) => world.mesh.revocations.isRevoked(base + position);

  before(async () => {
    world = await openWorld();
    ({ session } = world);
    const devices = [..."0123456789"].map((n) => ({
      serialNumber: `S-${n}`,
      mac: `02:00:5e:00:00:0${n}`,
      name: `pump-${n}`,
      columns: { Site: `hall ${n}` },
    }));
    const added = await onboard(session, { name: "pumps", scope: "geo:u33", devices });
    [fleet, base] = [added.fleet, added.tokens[0]!.index];
    const log = createLogger({ name: "api", destination: { write: () => undefined } });
    api = await startApi(session, { host: "127.0.0.1", port: 0 }, log);
    call = callerOf(
      api.url,
      await createToken(session.registrar.folder, "all", { fleets: "all", operations: OPERATIONS }),
    );
  });
  after(async () => {
    await api.close();
    await world.close();
  });

  it("answers 404 to an unknown serial number that equals an index, and changes no device of the request", async () => {
    const device = String(base);
    for (const operation of ["revoke", "hold", "release", "replace", "code"]) {
      const request = ["replace", "code"].includes(operation) ? { device } : { devices: ["S-0", device] };
      const { outcome, body } = await call(`POST /v1/fleets/${fleet}/${operation}`, request);
      expect(outcome, operation).to.equal("404 no-such-device");
      expect(body.error.advice).to.contain(`index:${base} or serial:${base}`);
    }
    expect((await call(`POST /v1/fleets/${fleet}/revoke`, { devices: [base] })).status).to.equal(400);
    expect(await isBarred(0)).to.equal(false);
    expect(await find(device)).to.include({ serial: "S-0" });
  });

  it("gives a spare the device's place and its join token in one command", async () => {
    const out = join(await scratchFolder(), "tokens.csv");
    const line = `fleet replace pump-1 --spare-serial N-1 --out ${out} --yes`;
    await writeFile(out, "other content");
    expect([(await run(line)).code, await isBarred(1)]).to.deep.equal([2, false]);
    await writeFile(out, "");
    const { stdout, stderr } = await run(line);
    expect(stdout, stderr).to.contain("spare        N-1").and.not.to.match(/^code/m);
    const [spare, tokens] = [await find("pump-1"), await readFile(out, "utf8")];
    expect([spare?.serial, spare?.mac, spare?.columns["Site"]]).to.deep.equal(["N-1", undefined, "hall 1"]);
    expect(tokens).to.contain("N-1");
    expect(await revoke(session, { devices: ["S-1"] })).to.deep.include({ revoked: [], already: [base + 1] });

    world.enrolled.add(spare!.index);
    expect((await run(line)).stdout).to.contain(`device ${base + 1}, by an earlier command`);
    expect(await readFile(out, "utf8")).to.equal(tokens);
    expect(await codeOf(swap("S-1", "N-other"))).to.equal("already-replaced");
    expect(await codeOf(swap("S-1", "N-1", "02:00:5e:00:01:01"))).to.equal("already-replaced");
    expect(await codeOf(replace(session, { device: "S-1" }))).to.equal("already-replaced");
  });

  it("takes a registered spare that has never enrolled, also after an interruption", async () => {
    world.unsigned.add(base + 2).add(base + 3);
    await errorOf(swap("pump-2", "N-2"));
    expect((await errorOf(find("N-2"))).advice).to.contain(`fleet replace index:${base + 2}`);
    world.unsigned.delete(base + 2);
    await errorOf(swap("pump-2", "S-3"));
    world.unsigned.clear();
    expect([await isBarred(2), await isBarred(3)]).to.deep.equal([true, false]);
    const request = { device: "pump-2", spare: { serialNumber: "serial:S-3" } };
    const { body } = await call(`POST /v1/fleets/${fleet}/replace`, request);
    expect(body.warnings.join()).to.contain(`registered as device ${base + 3}`);
    expect(await find("S-3")).to.include({ index: body.successor, name: "pump-2", mac: "02:00:5e:00:00:03" });
    expect((await errorOf(swap("S-0", "S-3"))).message).to.contain("has replaced another device");
  });

  it("refuses a spare that is in use, on hold or mistyped, before it revokes anything", async () => {
    world.enrolled.add(base + 5);
    await hold(session, { devices: ["S-6"] });
    for (const serial of ["s-5", "S-6"]) expect(await codeOf(swap("S-4", serial))).to.equal("serial-taken");
    expect(await codeOf(swap("S-4", "s-4"))).to.equal("conflicting-option");
    for (const serial of [" ", "index:7", "x".repeat(300)])
      expect(await codeOf(swap("S-4", serial))).to.equal("bad-inventory");
    expect(await codeOf(swap("S-4", "N-4", "02:00"))).to.equal("bad-inventory");
    expect([await isBarred(4), await isBarred(5)]).to.deep.equal([false, false]);
  });

  it("lets a token choose a spare's serial number only if it may add devices", async () => {
    const outcomes = [];
    for (const right of ["revoke", "add", "onboard"]) {
      const token = await createToken(session.registrar.folder, right, {
        fleets: "all",
        operations: ["replace", right],
      });
      const request = { device: "absent", spare: { serialNumber: "www" } };
      outcomes.push((await callerOf(api.url, token)(`POST /v1/fleets/${fleet}/replace`, request)).outcome);
    }
    expect(outcomes).to.deep.equal(["403 not-permitted", "404 no-such-device", "404 no-such-device"]);
  });

  it("exports the entries of all predecessors in a device's audit", async () => {
    const second = await replace(session, { device: "S-7" });
    const third = await swap("S-7", "N-7");
    const fourth = await replace(session, { device: "N-7" });
    const line = [base + 7, second.successor, third.successor, fourth.successor];
    expect([third.predecessor, fourth.predecessor]).to.deep.equal(line.slice(1, 3));
    await AuditStore.use(session.registrar.folder, async (store) => {
      await store.add(
        [...line, base + 8],
        (device) => ({ ...BLANK, type: "hold", id: "1", time: device, fleet, device }),
        0,
      );
      await store.advance({ fleet, certificates: 2 ** 33, swept: 0, block: 0, blockTime: 2 ** 33 });
      const [, last] = store.page({ devices: line }, undefined, 2);
      expect(store.page({ devices: line }, last, 9).map(({ device }) => device)).to.deep.equal(line.slice(2));
    });
    const devicesIn = (text: string) =>
      text
        .trim()
        .split("\n")
        .map((one) => JSON.parse(one).device);
    expect(devicesIn((await run("fleet audit --offline --device pump-7")).stdout)).to.deep.equal(line);
    expect((await run("fleet audit --offline --device N-7 --format csv")).stdout.match(/hold/g)).to.have.length(4);
    const { stdout, stderr } = await run("fleet audit --offline --device S-7");
    expect(devicesIn(stdout)).to.deep.equal(line.slice(0, 2));
    expect(stderr).to.contain(`has replaced this device; --device index:${third.successor}`);
  });

  it("completes a replacement that stopped after both revocations, and warns of the spare's host name", async () => {
    const rule = { issued: 1, serials: new Map(), hostPatterns: ["d{index}.example.com"] };
    await storeSerials(session.folder, fleet, rule, DNS_NAMES);
    world.unsigned.add(base + 9);
    await errorOf(swap("pump-8", "S-9"));
    world.unsigned.clear();
    await revoke(session, { devices: ["S-9"] });
    // Takes the successor's index.
    await onboard(session, { name: "pumps", devices: [{ serialNumber: "S-10" }] });
    const { successor, warnings } = await swap("pump-8", "S-9");
    expect(warnings).to.include(`the host name changes from d${base + 8}.example.com to d${successor}.example.com`);
    expect(await find("pump-8")).to.include({ index: successor, serial: "S-9", mac: "02:00:5e:00:00:09" });
  });

  describe("beside a fleet of EST clients with numeric serial numbers", () => {
    let meter: number;
    before(async () => {
      const devices = [{ serialNumber: "9000" }];
      await provision(session, { batch: "meters", scope: "geo:u33", firstBoot: "est", devices });
      ({ base: meter } = await register(session, { batch: "meters" }));
    });

    it("takes a bare index in a command that names another fleet", async () => {
      const audit = `fleet audit --offline --device ${base}`;
      expect((await run(audit)).stderr).to.contain("Say which one");
      expect((await run(`${audit} --fleet ${fleet}`)).stderr).not.to.contain("Say which one");
      const reissue = (index: number) => onboard(session, { name: "pumps", reissue: [String(index)] });
      expect((await reissue(base)).tokens[0]).to.include({ serialNumber: "S-0", isNew: true });
      expect(await codeOf(reissue(meter))).to.equal("no-such-device");
    });

    it("refuses a successor's key that a former CA has revoked as compromised", async () => {
      const key = generateKeyPairSync("ed25519").publicKey.export({ type: "spki", format: "der" }).toString("base64");
      await rememberCompromised(session.folder, [readKeyCell(key).key]);
      expect(await codeOf(replace(session, { device: meter, key }))).to.equal("compromised-key");
      expect(await world.mesh.revocations.isRevoked(meter)).to.equal(false);
    });
  });
});
