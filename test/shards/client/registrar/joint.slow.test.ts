/** The registrar's commands and API for joint shards, on a chain in this process. */
import { cp, mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import type { Result } from "ethers";

import { systemClock } from "../../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { describeDeadline } from "../../../../src/base/statements/deadlines.js";
import { type MeshLedger, blockTime } from "../../../../src/committee/client/ledger.js";
import { readMeshState } from "../../../../src/committee/client/mesh-state.js";
import type { LocalMesh } from "../../../../src/local/local-mesh.js";
import { fleetsWithShards, renewShards } from "../../../../src/local/local-shards.js";
import { readDeadlines } from "../../../../src/operator/mesh/mesh-deadlines.js";
import { collectAudit } from "../../../../src/registrar/audit/collect.js";
import { auditEntries } from "../../../../src/registrar/audit/read.js";
import { openAuditSources } from "../../../../src/registrar/audit/sources.js";
import { TokenAllowances } from "../../../../src/registrar/http/allowances.js";
import { LIMITS } from "../../../../src/registrar/http/limits.js";
import { startApi } from "../../../../src/registrar/http/server.js";
import { createToken } from "../../../../src/registrar/http/tokens.js";
import { rotateShards } from "../../../../src/registrar/operations/rotate-shards.js";
import { type RegistrarSession, openRegistrar } from "../../../../src/registrar/session.js";
import { rotateOnAlert } from "../../../../src/registrar/shard-alert.js";
import { FIRST_JOINT_ORDER, saveOwnOrder } from "../../../../src/shards/client/registrar/joint/order.js";
import { masterFor } from "../../../../src/shards/client/registrar/joint/unneeded-master.js";
import { postJointVersion } from "../../../../src/shards/client/registrar/joint/versions.js";
import { slowPace } from "../../../../src/shards/client/registrar/pace.js";
import { type ShardEvent, generatorTurns, keepShards } from "../../../../src/shards/client/registrar/shard-service.js";
import { FIRST_SETTINGS } from "../../../../src/shards/client/registrar/shard-settings.js";
import { shardStanding } from "../../../../src/shards/client/registrar/shard-standing.js";
import { ownerKeyText } from "../../../../src/shards/keys/owner-public-key.js";
import { JOINT_DEADLINES } from "../../../../src/shards/ledger/joint-deadlines.js";
import { ShardMapState } from "../../../../src/shards/ledger/shard-map-state.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { PASSPHRASE } from "../../../cli/command-line.js";
import { swarmkeepInProcess } from "../../../cli/in-process.js";
import { codeOf } from "../../../errors.js";
import { type Json, callerOf } from "../../../registrar/http/client.js";
import { jointTerms } from "../../joint/samples.js";
import { FIRST, type ShardWorld, openShardWorld } from "./shard-world.js";

const DAY = 86_400;
const ORDER = { ...FIRST_JOINT_ORDER, fleetId: 1, owner: jointTerms.settings.owner };
const OWNER = ownerKeyText(ORDER.owner);
const JOINT = `generate --joint --owner ${OWNER}`;

describe("a registrar of joint shards", () => {
  let world: ShardWorld;
  let session: RegistrarSession;
  let snapshot: unknown;
  before(async () => void (world = await openShardWorld()));
  beforeEach(async () => {
    snapshot = await world.mesh.on.provider.request({ method: "evm_snapshot" });
    const path = join(await scratchFolder(), "registrar");
    await cp(world.path, path, { recursive: true });
    await rm(join(path, "shards"), { recursive: true });
    session = await openRegistrar(path, PASSPHRASE);
  });
  afterEach(async () => {
    await session.close();
    await world.mesh.on.provider.request({ method: "evm_revert", params: [snapshot] });
  });
  after(() => world.close().then(removeScratchFolders));

  const run = (line: string) => swarmkeepInProcess(["shards", ...line.split(" "), "--data", session.folder]);
  /** Returns the result for fleet 1, or the code of the error. */
  async function shards(line: string): Promise<Json> {
    const { code, stdout, stderr } = await run(`${line} --fleet 1 --json`);
    return code === 0 ? JSON.parse(stdout) : JSON.parse(stderr.trim().split("\n").at(-1)!).error.code;
  }
  const onLedger = <T>(work: (ledger: MeshLedger) => Promise<T>) => session.connected(({ ledger }) => work(ledger));
  const now = () => onLedger(({ endpoint }) => blockTime(endpoint));
  const post = (order: typeof ORDER, start?: number) =>
    onLedger((ledger) => session.sending({ ledger }, (sender) => postJointVersion({ ledger, sender }, order, start)));
  const alert = (): Json => rotateShards(session, { fleet: 1 }).catch((error: { code: string }) => error.code);
  const choose = async (version: number) =>
    saveOwnOrder(await session.registrar.folder.folder("shards"), { version, order: ORDER, followsOthers: false });

  it("posts a version without a master, and keeps its way and settings", async () => {
    const { stdout, stderr } = await run(`generate --owner ${OWNER} --fleet 1 --period 1h --turns 2`);
    expect(stdout, stderr).to.match(/approve-shard-master \w{72} --fleet 1\n/);
    const kept = { version: 2, joint: true, owner: OWNER, periodSeconds: 3_600, turns: 2, oneTimeKeys: 8 };
    expect(await shards("generate --one-time-keys 8")).to.include(kept);
    expect(await shards("check")).to.include(kept);
    expect(await shards("generate --shards 5")).to.equal("option-unused");
    expect(await shards("generate --no-joint")).to.equal("no-shard-master");
    await writeFile(join(session.folder, "shards", "joint-1.json"), "{}");
    expect(await shards("generate")).to.equal("folder-damaged");
  });

  it("prints the approval for each validator of a local mesh", async () => {
    await mkdir(join(session.folder, "..", "validators", "1"), { recursive: true });
    await writeFile(join(session.folder, "..", "start.json"), "{}");
    expect((await run(`${JOINT} --fleet 1`)).stdout).to.match(/approve-shard-master .* --data .*validators.1/);
  });

  it("refuses orders that no device could use", async () => {
    for (const [line, code] of [
      ["generate --joint", "owner-needed"],
      ["generate", "owner-needed"],
      ["generate --shards 5", "option-unused"],
      [`generate --no-joint --owner ${OWNER}`, "option-unused"],
      [`${JOINT} --period 9s`, "bad-duration"],
      [`${JOINT} --turns 0`, "bad-number"],
      [`${JOINT} --one-time-keys 0`, "bad-order"],
      [`${JOINT} --lifetime 367d`, "bad-order"],
    ] as const)
      expect(await shards(line), line).to.equal(code);
    expect(await alert()).to.equal("not-joint");
  });

  it("inherits no owner or setting that its folder did not choose", async () => {
    await post(ORDER);
    expect([await shards("generate"), await alert()]).to.deep.equal(["owner-needed", "owner-needed"]);
    await choose(1);
    await post({ ...ORDER, retainSeconds: 0 });
    expect(await shards("generate")).to.include({ retainSeconds: 90 * DAY });
    await post({ ...ORDER, owner: new Uint8Array(32).fill(9) });
    expect([await shards("generate"), await alert()]).to.deep.equal(["owner-needed", "owner-needed"]);
  });

  it("reports a thief's owner in `shards check` and `shards run`, and warns of a thief's other settings", async () => {
    const outcomes = async () => {
      const [stop, events] = [new AbortController(), [] as unknown[]];
      const turn = generatorTurns(session.registrar, await masterFor(session.registrar, 1, true), 1);
      const onEvent = (one: ShardEvent): void => stop.abort(events.push("error" in one ? one.error : one.event));
      await keepShards({ turn, changes: { fleetId: 1 }, clock: systemClock, intervalSeconds: 1, onEvent }, stop.signal);
      return [await shards("check"), ...events.map((one) => (one as { code?: string }).code ?? one)];
    };
    await post(ORDER);
    expect(await outcomes()).to.deep.equal(["owner-needed", "owner-needed"]);
    expect((await run("check --fleet 1")).stderr).to.contain("account may be stolen");
    await choose(1);
    await post({ ...ORDER, owner: new Uint8Array(32).fill(9) });
    expect(await outcomes()).to.deep.equal(["owner-needed", "owner-needed"]);
    await post({ ...ORDER, turns: 1 });
    expect((await run("check --fleet 1")).stderr).to.match(/^warning: version 3 .* did not choose/);
    expect((await alert()).warnings.join()).to.contain("did not choose");
  });

  it("voids the map of a single device in `shards generate`, but not on an alert", async () => {
    await shards(JOINT);
    const { terms } = await world.mesh.shards.mapOf(1, 0, 1);
    await world.mesh.shards
      .connect(world.mesh.registrar)
      .rotateDevice(FIRST, 0, (terms as unknown as Result).toObject() as typeof terms, "0x80");
    const isVoid = async () => (await world.mesh.shards.mapOf(1, 1, 1)).invalidated;
    expect(await alert()).to.include({ version: 2 });
    expect(await isVoid()).to.equal(false);
    await shards("generate");
    expect(await isVoid()).to.equal(true);
  });

  it("continues after its own last version if the ledger has lost that", async () => {
    await choose(2);
    expect(await shards("generate")).to.equal("shard-way-differs");
    expect(await shards("generate --joint")).to.include({ version: 3 });
  });

  it("goes back to its earlier settings with --no-joint", async () => {
    await run("init");
    await shards("generate --no-joint --one-time-keys 1 --shards 4");
    expect(await shards(JOINT)).to.include({ version: 2, oneTimeKeys: 1, needsApproval: true });
    expect(JSON.parse((await run("replace-master --yes --json")).stdout).fleets).to.deep.equal([]);
    expect(await shards("generate --no-joint")).to.include({ version: 3, shards: 4, needsApproval: true });
    expect(await alert()).to.equal("not-joint");
    await shards(JOINT);
    expect((await run("generate --no-joint --fleet 1")).stdout).to.contain("has had a root from this master needs");
  });

  it("warns from the measured pace that its own shards would come too late", async () => {
    await run("init");
    const clock = performance.now.bind(performance);
    world.onDelivery = () => void (performance.now = () => clock() + 300_000);
    const { stderr } = await run("generate --no-joint --fleet 1 --one-time-keys 1 --lifetime 20m --grace 1s").finally(
      () => {
        Reflect.deleteProperty(performance, "now");
        world.onDelivery = () => undefined;
      },
    );
    expect(stderr).to.match(/^warning: fleet 1 cannot be generated in time: .* but a rotation has 4 min/);
  });

  it("rotates once for a repeated alert, ends the old version without invalidating it, and records the token", async () => {
    await shards(JOINT);
    const { folder } = session.registrar;
    const token = await createToken(folder, "siem", { fleets: [1], operations: ["rotate-shards"] });
    const { rotations } = LIMITS;
    Object.assign(LIMITS, { rotations: 1 });
    const api = await startApi(session, { host: "127.0.0.1", port: 0 }, silentLogger, systemClock);
    Object.assign(LIMITS, { rotations });
    const call = (key: string) =>
      callerOf(api.url, token)("POST /v1/fleets/1/rotate-shards", {}, { "idempotency-key": key });
    const [first, again, next] = [await call("a"), await call("a"), await call("b").finally(() => api.close())];
    expect(next.outcome).to.equal("429 token-spending-limit");
    expect(first.body).to.include({ version: 2, endedVersion: 1 }).and.deep.equal(again.body);
    const { terms, invalidated } = await world.mesh.shards.mapOf(1, 0, 1);
    expect([terms.validUntil <= (await now()), terms.graceSeconds, invalidated]).to.deep.equal([true, 0n, false]);
    await world.mesh.on.provider.request({ method: "hardhat_mine", params: ["0x40"] });
    await onLedger(async (ledger) => {
      const record = () => ({ history: async function* () {}, close: () => undefined });
      await collectAudit(folder, { ...(await openAuditSources(ledger, session.registrar)), record });
    });
    const entries = [];
    for await (const entry of auditEntries(folder)) entries.push(entry);
    expect(entries.map(({ reason }) => reason)).to.deep.equal(["version 1", "version 2"]);
    expect(entries[1]).to.include({ type: "shard-rotation", fleet: 1, device: null, orderedBy: "token:siem" });
  });

  it("only ends the old version if an interrupted alert has posted the new one", async () => {
    await post(ORDER).then(() => post(ORDER));
    expect(await rotateOnAlert(session, { fleet: 1 }, async () => 1)).to.include({ version: 2 });
    expect((await world.mesh.shards.mapOf(1, 0, 1)).terms.graceSeconds).to.equal(0n);
  });

  it("keeps limited devices and scopes excluded after an alert", async () => {
    const time = await now();
    await post(ORDER, time - 100).then(() => choose(1));
    await world.mesh.shards.connect(world.mesh.registrar).limitDevice(FIRST, 0, time - 50);
    await world.mesh.shards.connect(world.mesh.registrar).limitScope(1, "grp:s1", time - 50);
    const charge = new TokenAllowances().ofRotations("siem");
    await charge({ number: 1, parts: LIMITS.holds - 2, devices: [] }, async () => undefined);
    // The three units that are left cover both limits once.
    const charged = () => rotateOnAlert(session, { fleet: 1 }, async (newest) => newest, charge);
    expect(await charged()).to.include({ version: 2 });
    expect(await codeOf(charged())).to.equal("token-spending-limit");
    const read = await onLedger((ledger) => readMeshState(ledger, { contracts: ["shards"], parts: [ShardMapState] }));
    const [maps, later] = [read.projection.stateOf(ShardMapState), await now()];
    const states = [0, 1, 2].map(
      (index) => shardStanding(maps, { fleet: 1, index, scope: `grp:s${index}` }, later)?.state,
    );
    expect(states).to.deep.equal(["excluded", "excluded", "active"]);
    expect(await shards("generate")).to.include({ liftedLimits: 2 });
  });

  it("reports a shortened or invalidated version as a deadline, and warns of voided signatures", async () => {
    const deadline = async () =>
      (await onLedger((ledger) => readDeadlines(ledger, JOINT_DEADLINES))).find(({ subject }) => subject === "shards")!;
    const left = async (): Promise<number> => Math.round(((await deadline()).ends - (await now())) / DAY);
    await post(ORDER);
    expect(await left()).to.equal(365);
    await shards("shorten --version 1 --lifetime 3d");
    expect(await left()).to.equal(3);
    expect((await run("invalidate --fleet 1 --version 1 --yes")).stderr).to.match(
      /^warning: this voids all earlier.*\n$/,
    );
    expect([await left(), await shards("check")]).to.deep.equal([0, "joint-version-unusable"]);
    expect(describeDeadline(await deadline(), await now())).to.match(/of fleet 1 was invalidated: /);
  });

  for (const [days, outcome, renewals] of [
    [2, "leaves a version alone after its first period", []],
    [300, "renews a version as a joint one before its end", ["joint-renewed"]],
  ] as const) {
    const postOld = async () => post(ORDER, (await now()) - days * DAY).then(() => choose(1));

    it(`${outcome}, in \`shards run\``, async () => {
      await postOld();
      const [stop, events] = [new AbortController(), [] as string[]];
      const turn = generatorTurns(session.registrar, await masterFor(session.registrar, 1), 1);
      const onEvent = ({ event }: { event: string }): void => stop.abort(events.push(event));
      await keepShards({ turn, changes: { fleetId: 1 }, clock: systemClock, intervalSeconds: 1, onEvent }, stop.signal);
      expect(events).to.deep.equal(["joint", ...renewals]);
    });

    it(`${outcome}, in a local mesh`, async () => {
      await postOld();
      expect(await fleetsWithShards(session.registrar)).to.deep.equal([1]);
      const running = { stop: new AbortController() };
      await onLedger((ledger) => renewShards({ ledger, running } as LocalMesh, session.registrar, 1, expect.fail));
      expect(await shards("check")).to.include({ joint: true, version: 1 + renewals.length });
    });
  }
});

describe("a token's allowance for rotations", () => {
  it("covers one rotation with any number of limits, and then waits until they are paid for", async () => {
    const charge = new TokenAllowances().ofRotations("siem");
    const rotate = (limits: number) => charge({ number: 1, parts: 1 + limits, devices: [] }, async () => 0);
    await rotate(3 * LIMITS.holds);
    const wait = await rotate(1).catch((error: { retryAfter: number }) => error.retryAfter);
    expect(wait).to.be.above(2 * LIMITS.holds * LIMITS.holdSeconds);
    await rotate(0);
  });
});

describe("the pace of a registrar's own shards", () => {
  it("reports a fleet that takes longer than the last fifth of a version and its grace", () => {
    const settings = { ...FIRST_SETTINGS, fleetId: 1 };
    expect(slowPace(settings, 125_000, 6)).to.equal(undefined);
    expect(slowPace(settings, 126_000, 6)).to.include({ neededSeconds: 21_000, availableSeconds: 20_880 });
  });
});
