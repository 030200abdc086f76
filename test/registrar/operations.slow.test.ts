/** The registrar's operations and their commands on a ledger in this process. No validator answers. */
import { generateKeyPairSync } from "node:crypto";
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import {
  type DeviceRow,
  type ProvisionRequest,
  type RegisterResult,
  type RegistrarSession,
  type SwarmkeepError,
  code,
  hold,
  list,
  once,
  openRegistrar,
  provision,
  register,
  release,
  revoke,
  show,
  tighten,
} from "../../src/api/registrar.js";
import { observeDelays } from "../../src/base/runtime/activity.js";
import { takeLock } from "../../src/base/runtime/lock.js";
import { createLogger } from "../../src/base/runtime/log.js";
import { checkTightenedFleets } from "../../src/commands/doctor/tightened-fleets.js";
import { FACTS_FILE } from "../../src/fleet/batch-folder.js";
import { MAXIMUM_ROWS } from "../../src/fleet/inventory/given-rows.js";
import { LIMITS } from "../../src/registrar/http/limits.js";
import { startApi } from "../../src/registrar/http/server.js";
import { createToken } from "../../src/registrar/http/tokens.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { PASSPHRASE, expectSentence } from "../cli/command-line.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { revoke as revokeOnLedger } from "../contracts/move-fixture.js";
import { withFullDisk } from "../device/full-disk.js";
import { codeOf, errorOf } from "../errors.js";
import { type ShardWorld, openShardWorld } from "../shards/client/registrar/shard-world.js";
import { callerOf } from "./http/client.js";

const scope = "geo:u33";
const publicKey = (): string =>
  generateKeyPairSync("ed25519").publicKey.export({ format: "pem", type: "spki" }) as string;

describe("a registrar's operations", () => {
  let world: ShardWorld;
  let session: RegistrarSession;
  /** Two fleets with the devices and B-0 to B-4. The first of each has the name `pump`. */
  let a: RegisterResult, b: RegisterResult;

  const nonce = (): Promise<number> => world.mesh.registrar.getNonce();
  const command = (words: string) => swarmkeepInProcess(["--data", world.path, ...words.split(" ")]);
  const add = (batch: string, devices: readonly DeviceRow[], fleet?: number) =>
    session.inTurn(async (turn) => {
      await provision(turn, { batch, scope, devices, firstBoot: "agent" });
      return register(turn, { batch, fleet });
    });
  const rowsOf = (letter: string): DeviceRow[] =>
    [0, 1, 2, 3, 4].map((i) => ({ serialNumber: `${letter}-${i}`, ...(i === 0 && { name: "pump" }) }));

  /** Returns the result of `work`, which must not send a transaction. */
  async function unpaid<T>(work: () => Promise<T>): Promise<T> {
    const before = await nonce();
    const result = await work();
    expect(await nonce(), "transactions").to.equal(before);
    return result;
  }

  before(async () => {
    world = await openShardWorld();
    // The folder lacks these fleets, which would stop every founding.
    await revokeOnLedger(world.mesh, [0, 1], [0b111n, 0b111n]);
    session = await openRegistrar(world.path, PASSPHRASE);
    [a, b] = await Promise.all([add("a", rowsOf("A")), add("b", rowsOf("B"))]);
    await revokeOnLedger(world.mesh, [a.base / 256], [1n << 4n]);
  });
  after(async () => {
    await session.close();
    await world.close();
    await removeScratchFolders();
  });

  it("gives simultaneous registrations their own indexes, and pays nothing for a repeated one", async () => {
    expect([a, b].map(({ fleet, base }) => [fleet, base])).to.deep.equal([
      [3, 512],
      [4, 768],
    ]);
    expect(await unpaid(() => register(session, { batch: "a" }))).to.include({ fleet: 3, base: 512, gasUsed: null });
  });

  it("tightens only a fleet of its own", async () => {
    const requests = [{ fleet: 0 }, { fleet: 99 }, { fleet: a.fleet, withinFleets: [b.fleet] }, { fleet: a.fleet }];
    const codes = await Promise.all(requests.map((request) => codeOf(tighten(session, request))));
    expect(codes).to.deep.equal(["bad-number", "no-such-fleet", "no-such-fleet", "no-committee"]);
  });

  it("a registration warns that its fleet is not tightened while no validator answers, and doctor asks for nothing", async () => {
    // The whole of `doctor` needs the contract for recoveries, which this ledger lacks.
    const findings = await session.connected(({ ledger }) =>
      checkTightenedFleets(ledger, world.mesh.registrar.address, world.path),
    );
    const message = `too few validators answer to show whether fleet ${a.fleet} is tightened`;
    expect(findings).to.deep.include({ check: "fleets", level: "ok", message });
    expect(findings.map((one) => one.message).join("\n")).to.match(
      /only for \d+ s after its expiry.*cannot be changed/,
    );
    expect((await command("fleet register a")).stderr).to.include(`fleet ${a.fleet} is not tightened yet`);
  });

  it("keeps one connection for many operations", async () => {
    const ledgerOf = () => session.connected(async ({ ledger }) => ledger);
    const [first, second, third] = [await ledgerOf(), await ledgerOf(), await ledgerOf()];
    // A connection may reach its age limit between two of the calls.
    expect(first === second || second === third).to.equal(true);
  });

  it("stores rows as they are given, also those that a list's reader would take for comments or totals", async () => {
    const devices = [
      { serialNumber: "# 1", mac: "0200.5E00.0001", name: "Total", key: publicKey(), columns: { site: '=1+1,"x"' } },
      { serialNumber: "1.23E+12", key: publicKey(), columns: Object.fromEntries([["__proto__", "kept"]]) },
    ];
    await provision(session, { batch: "rows", scope, devices });
    await register(session, { batch: "rows", terms: { csr: false } });
    const { devices: listed } = await list(session, { batch: "rows" });
    expect(
      listed.map(({ serialNumber, mac, name, columns }) => [serialNumber, mac, name, JSON.stringify(columns)]),
    ).to.deep.equal([
      ["# 1", "02:00:5e:00:00:01", "Total", JSON.stringify({ site: '=1+1,"x"', ["__proto__"]: "" })],
      ["1.23E+12", null, null, JSON.stringify({ site: "", ["__proto__"]: "kept" })],
    ]);
  });

  it("refuses a wrong row by its position, and stores nothing", async () => {
    const key = publicKey();
    const secret = generateKeyPairSync("ed25519").privateKey.export({ format: "pem", type: "pkcs8" }) as string;
    const cases: [RegExp, DeviceRow, DeviceRow][] = [
      [/same serial number as devices\[0\]/, { serialNumber: "x 1" }, { serialNumber: "X  1" }],
      [/same MAC address/, { mac: "02:00:5e:00:00:01" }, { mac: "02005E000001" }],
      [/same key/, { key }, { key }],
      [/having a key/, { key }, {}],
      [/no key in/, { key }, { key: "?" }],
      [/not a MAC address/, {}, { mac: "02:00" }],
      [/private key/, {}, { columns: { note: secret } }],
      [/secret in "password"/, {}, { columns: { password: "x" } }],
      [/a heading has 1 to 100/, {}, { columns: { "": "x" } }],
      [/needs a text/, {}, { serialNumber: 7 as unknown as string }],
      [/more than 65536 characters/, {}, { name: "x".repeat(40_000), serialNumber: "x".repeat(40_000) }],
      [/limit of 1000/, {}, { columns: Object.fromEntries(Array.from({ length: 1_001 }, (_, i) => [`c${i}`, ""])) }],
    ];
    for (const [reason, ...devices] of cases) {
      const error = await errorOf(provision(session, { batch: "wrong", scope, devices }));
      expect(error, String(reason)).to.deep.include({ code: "bad-inventory", details: { row: 1 } });
      expect(error.message).to.match(reason);
    }
    expect(await codeOf(register(session, { batch: "wrong" }))).to.equal("no-batch");
  });

  it("refuses each wrong value of a request", async () => {
    const batchWith = (fields: Partial<ProvisionRequest>) => () =>
      provision(session, { batch: "wrong", scope, devices: [{}], ...fields });
    const cases: [string, () => Promise<unknown>][] = [
      ["bad-name", batchWith({ batch: "../a" })],
      ["bad-scope", batchWith({ scope: "city" })],
      ["bad-number", batchWith({ deviceClass: 256 })],
      ["bad-number", batchWith({ lifetimeSeconds: 59 })],
      ["bad-choice", batchWith({ keyType: "rsa" as "p256" })],
      ["bad-batch-size", batchWith({ devices: [] })],
      ["bad-inventory", batchWith({ devices: Array.from({ length: MAXIMUM_ROWS + 1 }, () => ({})) })],
      ["conflicting-option", batchWith({ identityKeys: 1 })],
      ["conflicting-option", batchWith({ join: "csr", firstBoot: "est" })],
      ["conflicting-option", () => register(session, { batch: "a", fleet: a.fleet, terms: {} })],
      ["bad-number", () => register(session, { batch: "a", terms: { quota: 0.5 } })],
      ["option-unused", () => register(session, { batch: "a", fleet: b.fleet })],
      ["option-missing", () => code(session, {})],
      ["conflicting-option", () => code(session, { batch: "a", key: publicKey() })],
      ["bad-public-key", () => code(session, { device: "A-1", key: "?" })],
      ["bad-number", () => list(session, { limit: 1_001 })],
      ["bad-cursor", () => list(session, { cursor: "-1" })],
      ["bad-choice", () => list(session, { states: ["lost" as "held"] })],
      ["bad-number", () => show(session, { device: -1 })],
      ["bad-number", () => hold(session, { devices: [] })],
      ["no-such-device", () => release(session, { devices: [99_999] })],
      ["bad-reason", () => revoke(session, { devices: ["A-1"], reason: "stolen" })],
    ];
    for (const [expected, work] of cases) expect(await codeOf(work), String(work)).to.equal(expected);
  });

  it("lists each device once in pages, also if a batch is registered between them", async () => {
    const first = await list(session, { fleet: b.fleet, limit: 3 });
    await add("later", [{ serialNumber: "B-5" }], b.fleet);
    const second = await list(session, { fleet: b.fleet, limit: 3, cursor: first.next as string });
    expect([first, second].map(({ devices }) => devices.map(({ serialNumber }) => serialNumber).join())).to.deep.equal([
      "B-0,B-1,B-2",
      "B-3,B-4,B-5",
    ]);
    expect(second.next).to.equal(null);
  });

  it("treats fleets outside withinFleets, with their batches and devices, as if they did not exist", async () => {
    const withinFleets = [a.fleet];
    async function expectAlike<T>(work: (name: T) => Promise<unknown>, foreign: T, absent: T): Promise<void> {
      const answerTo = async (name: T): Promise<string> => {
        const { code: errorCode, message, advice, details } = await errorOf(work(name));
        return JSON.stringify([errorCode, message, advice, details]).replaceAll(String(name), "NAME");
      };
      expect(await unpaid(() => answerTo(foreign))).to.equal(await answerTo(absent));
    }
    for (const operation of [hold, release, revoke]) {
      await expectAlike((one) => operation(session, { devices: ["A-1", one], withinFleets }), "B-1", "C-1");
      await expectAlike((one) => operation(session, { devices: [one], withinFleets }), b.base, 99_999);
    }
    for (const operation of [show, code]) {
      await expectAlike((device) => operation(session, { device, withinFleets }), "B-1", "C-1");
      await expectAlike((device) => operation(session, { device, withinFleets }), b.base, 99_999);
      for (const device of ["B-1", b.base]) {
        const { message } = await errorOf(operation(session, { device, withinFleets }));
        expect(message).to.contain(`no device of fleet ${a.fleet} is known as`);
      }
    }
    await expectAlike((batch) => code(session, { batch, withinFleets }), "rows", "none");
    await expectAlike((batch) => list(session, { batch, withinFleets }), "rows", "none");
    await expectAlike((batch) => register(session, { batch, fleet: a.fleet, withinFleets }), "rows", "none");
    await provision(session, { batch: "waiting", scope, devices: [{ serialNumber: "W-0" }], firstBoot: "agent" });
    await expectAlike((batch) => register(session, { batch, fleet: a.fleet, withinFleets }), "waiting", "none");
    await expectAlike((batch) => code(session, { batch, withinFleets }), "waiting", "none");
    await expectAlike((device) => code(session, { device, withinFleets }), "W-0", "C-1");
    await rm(join(world.path, "batches", "waiting"), { recursive: true });
    expect(await register(session, { batch: "a", fleet: a.fleet, withinFleets })).to.include({ gasUsed: null });
    await expectAlike((fleet) => register(session, { batch: "a", fleet, withinFleets }), b.fleet, 77);
    await expectAlike((fleet) => list(session, { fleet, withinFleets }), b.fleet, 77);
    expect(await codeOf(register(session, { batch: "a", withinFleets }))).to.equal("unknown-fleet");

    expect(await codeOf(show(session, { device: "pump" }))).to.equal("ambiguous-device");
    expect((await show(session, { device: "pump", withinFleets })).device.index).to.equal(a.base);
    const { devices, warnings } = await list(session, { withinFleets });
    expect(devices.map(({ fleet }) => fleet)).to.deep.equal([3, 3, 3, 3, 3]);
    expect(warnings.filter((one) => /batch|fleet [^3]/.test(one))).to.deep.equal([]);
    expect((await list(session, { withinFleets: [] })).devices).to.deep.equal([]);
  });

  it("names a damaged batch in no warning of a request that is limited to some fleets", async () => {
    const damaged = join(world.path, "batches", "of-another");
    await mkdir(damaged);
    try {
      await mkdir(join(damaged, FACTS_FILE));
      const warningsOf = async (withinFleets?: number[]) =>
        (await release(session, { devices: [`index:${a.base}`], withinFleets })).warnings;
      expect((await warningsOf()).join()).to.contain("of-another");
      expect(await warningsOf([a.fleet])).to.deep.equal(["a batch in the registrar's folder cannot be read"]);
      expect(await codeOf(hold(session, { devices: [b.base], withinFleets: [a.fleet] }))).to.equal("no-such-device");
    } finally {
      await rm(damaged, { recursive: true });
    }
  });

  it("lets one change at a time wait for the lock, and another author's pass a backlog", async () => {
    await mkdir(join(world.path, "locks", "revocations"), { recursive: true });
    const lock = await takeLock(join(world.path, "locks", "revocations"));
    const waits: SwarmkeepError[] = [];
    const warned = new Promise((resolve) => observeDelays((warning) => resolve(waits.push(warning))));
    const ended: string[] = [];
    const changes = ["a 1", "a 2", "a 3", "a 4", "b 1"].map((name) =>
      release(session, { devices: [a.base], orderedBy: name[0] }).then(() => ended.push(name)),
    );
    await warned.finally(() => lock.release());
    await Promise.all(changes).finally(() => observeDelays(undefined));
    expect(ended).to.deep.equal(["a 1", "b 1", "a 2", "a 3", "a 4"]);
    expect(waits).to.have.length(1);
  });

  it("holds and releases only the devices whose state changes, also in simultaneous calls", async () => {
    const [first, second] = [a.base + 1, a.base + 2];
    const both = await Promise.all([1, 2].map(() => hold(session, { devices: ["A-1", first] })));
    expect(both.map(({ held, already, transactions }) => [held, already, transactions.length])).to.have.deep.members([
      [[first], [], 1],
      [[], [first], 0],
    ]);
    expect(await release(session, { devices: [first, second] })).to.deep.include({
      released: [first],
      already: [second],
    });
    expect(await world.mesh.revocations.isRevoked(first)).to.equal(false);
  });

  it("holds a device while another process has the folder's turn", async () => {
    const { held } = await session.inTurn(() => hold(session, { devices: ["B-3"] }));
    expect(held).to.deep.equal([b.base + 3]);
  });

  it("a registrar holds devices on a full disk, also with an idempotency key, but releases none", async () => {
    const { base } = await add("full", rowsOf("F"));
    await withFullDisk(world.path, async () => {
      const { code: exit, stderr } = await command("revoke --device F-1 --hold");
      expect(exit, stderr).to.equal(0);
      expect(stderr).to.contain("will name `registrar` as the author");
      const { held, warnings } = await once(session, { caller: "full", key: "k" }, "hold", { devices: [base + 2] });
      expect([held, warnings.length]).to.deep.equal([[base + 2], 2]);
      expect(await codeOf(unpaid(() => release(session, { devices: ["F-1"] })))).to.equal("disk-full");
    });
    expect((await release(session, { devices: ["F-1", "F-2"] })).released).to.deep.equal([base + 1, base + 2]);
  });

  it("says that it waits for another change of holds, and then reads the state anew", async () => {
    const lock = await takeLock(join(world.path, "locks", "revocations"));
    const warned = new Promise<SwarmkeepError>((resolve) => observeDelays(resolve));
    const waiting = hold(session, { devices: ["B-4"] });
    expect((await warned.finally(() => observeDelays(undefined))).code).to.equal("waiting-for-turn");
    await revokeOnLedger(world.mesh, [b.base / 256], [1n << 4n]);
    await lock.release();
    expect(await codeOf(waiting)).to.equal("revoked");
  });

  it("refuses to hold or release a list with a revoked device, and changes none of it", async () => {
    for (const option of ["--hold", "--release"]) {
      const outcome = await unpaid(() => command(`revoke ${option} --device A-3 B-3 A-4`));
      expectSentence(outcome, "refused", "revoked");
      expect(outcome.stderr).to.contain(`device ${a.base + 4} is revoked`);
    }
  });

  it("reports a hold, release or revocation that changes nothing, and pays nothing for it", async () => {
    const said = async (words: string): Promise<string> => (await unpaid(() => command(words))).stdout;
    await hold(session, { devices: ["B-1"] });
    expect(await said("revoke --hold --device B-1")).to.equal("unchanged, already held: device 769 (B-1)\n");
    expect(await said("revoke --release --device B-2")).to.equal("unchanged, not held by you: device 770 (B-2)\n");
    expect(JSON.parse(await said("revoke --release --device B-2 --json"))).to.deep.include({
      released: [],
      already: [770],
    });
    expect(JSON.parse(await said("revoke --device A-4 A-4 --json --yes"))).to.deep.equal({
      revoked: [],
      already: [516],
    });
  });

  it("sends the other commands of a registrar only if they change something", async () => {
    const offer = `shards offer --device index:515 --pin ${"ab".repeat(32)} --endpoint 127.0.0.1:1`;
    await world.generate({ fleetId: 1, oneTimeKeys: 1, replicas: 2 });
    for (const [words, unchanged] of [
      [
        `fleet hand-over --fleet 1 --registrar ${world.mesh.stranger.address} --yes`,
        "unchanged    fleet 1: already offered",
      ],
      ["fleet hand-over --fleet 1 --none", "unchanged    fleet 1: not offered"],
      ["shards invalidate --fleet 1 --version 1 --yes", "was already invalidated"],
      [offer, "unchanged: device 515 will keep"],
      ["shards withdraw --device index:515", "unchanged: device 515 is not a holder"],
    ] as const) {
      const before = await nonce();
      expect((await command(words)).stdout).not.to.contain(unchanged);
      expect(await nonce(), words).to.equal(before + 1);
      expect((await unpaid(() => command(words))).stdout).to.contain(unchanged);
    }
    expectSentence(await command(offer.replace("index:515", "A-4")), "refused", "revoked");
    expectSentence(await command("fleet allow-renewal A-4"), "refused", "revoked");
    for (const words of ["fleet keys a", "fleet keys a --withhold"])
      expect((await command(words)).stdout).to.equal(
        "unchanged    the batch a has no pre-shared keys, and so no channel keys\n",
      );
  });

  it("limits the holds and releases that one token has the account pay for, and nothing else", async () => {
    const { fleet } = await add("c", rowsOf("C"));
    await add("d", rowsOf("D"), fleet);
    const { holds } = LIMITS;
    Object.assign(LIMITS, { holds: 3 });
    const log = createLogger({ name: "api", level: "silent" });
    const api = await startApi(session, { host: "127.0.0.1", port: 0 }, log).finally(() =>
      Object.assign(LIMITS, { holds }),
    );
    async function holderOf(name: string) {
      const rights = { fleets: [fleet], operations: ["hold", "release", "revoke"] };
      const call = callerOf(api.url, await createToken(session.registrar.folder, name, rights));
      return (operation: string, devices: string[], key?: string) =>
        call(`POST /v1/fleets/${fleet}/${operation}`, { devices }, key ? { "idempotency-key": key } : {});
    }
    try {
      const [thief, other] = [await holderOf("thief"), await holderOf("other")];
      const before = await nonce();
      const first = await thief("hold", ["C-1", "C-2", "D-1"], "first");
      expect(first.body.transactions).to.have.length(2);
      // The limit is reached between the two transactions of this request.
      const refused = await thief("release", ["C-1", "D-1"], "second");
      expect(refused.outcome).to.equal("429 token-spending-limit");
      expect(Number(refused.headers["retry-after"])).to.be.within(1, LIMITS.holdSeconds);
      expect((await thief("hold", ["C-3"])).outcome).to.equal("429 token-spending-limit");
      expect(await nonce()).to.equal(before + 3);

      expect((await thief("hold", ["C-1", "C-2", "D-1"], "first")).body).to.deep.equal(first.body);
      expect((await thief("hold", ["C-2"])).body.already).to.have.length(1);
      expect((await other("release", ["C-1", "D-1"])).body.released).to.have.length(1);
      // The revocation gets as far as the validators, of which none answers.
      expect((await thief("revoke", ["C-3"])).status).to.equal(503);
    } finally {
      await api.close();
    }
  });
});
