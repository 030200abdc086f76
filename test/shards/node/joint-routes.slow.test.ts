/** A member gives a joint shard only to its device, and certifies one root for each turn. */
import { setImmediate as nextTurn } from "node:timers/promises";

import { expect } from "chai";

import { blstBls } from "../../../src/base/runtime/blst.js";
import { seconds } from "../../../src/base/runtime/clock.js";
import { meshAuthority, signedBySwarm } from "../../../src/ca/core/x509/x509-authority.js";
import { deviceCertificateToSign } from "../../../src/ca/core/x509/x509-leaf.js";
import { decodePartialAnswer } from "../../../src/committee/core/api.js";
import {
  type JointEntry,
  jointClaims,
  jointEntryPayload,
  jointEntryToSign,
} from "../../../src/shards/core/joint/entry.js";
import { decodeJointShard, encodeJointShardRequest, jointTermsPath } from "../../../src/shards/core/joint/messages.js";
import { type JointTurn, jointName } from "../../../src/shards/core/joint/name.js";
import { encodeJointSettings } from "../../../src/shards/core/joint/settings.js";
import { type JointTerms, decodeJointTerms, periodTimes } from "../../../src/shards/core/joint/terms.js";
import { encodeSignedShardRequest, shardRequestToSign } from "../../../src/shards/core/messages.js";
import { SHARD_PATH } from "../../../src/shards/core/paths.js";
import { encodeHolders } from "../../../src/shards/core/shard-map.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { NOW, certificateFields, ed25519Holder, externalAad, meshId, seed, signX509 } from "../../ca/core/fixtures.js";
import { expectFailure } from "../../device/device-fixture.js";
import { type Call, TestMesh, refused } from "../../device/mesh-fixture.js";
import { JointMembers } from "../joint/members.js";
import { sampleEntry } from "../joint/samples.js";

const [INDEX, OTHER, DAY, SCOPE] = [257, 258, 86_400, "geo:u33d"];
const FIRST: JointTurn = { version: 1, period: 0, turn: 0 };
const binding = seed("connection");
const holders = encodeHolders([{ tlsPin: seed("pin"), endpoint: "127.0.0.1:1" }]);

interface Device {
  readonly certificate: Uint8Array;
  readonly sign: ReturnType<typeof ed25519Holder>["sign"];
}

describe("a member's routes for joint shards", () => {
  let mesh: TestMesh;
  let members: JointMembers;
  let terms: JointTerms;
  let device: Device;
  let other: Device;

  function certified(index: number, issue = (tbs: Uint8Array) => signedBySwarm(tbs, mesh.signByEd25519(tbs))): Device {
    const { key, sign } = ed25519Holder(`device ${index}`);
    const fields = certificateFields({ index, key, scope: SCOPE, notBefore: NOW - 100, expires: NOW + 10 * DAY });
    return { sign, certificate: issue(deviceCertificateToSign(fields, [], meshAuthority(mesh.authority))) };
  }
  const call = async (path: string, changes: Partial<Call> = {}): Promise<Uint8Array> =>
    (await mesh.validator(1).answer({ path, body: new Uint8Array(), binding, pskIdentity: undefined, ...changes }))
      .body;
  async function signedBody(request: Uint8Array, { certificate, sign } = device): Promise<Uint8Array> {
    const signature = await sign(shardRequestToSign(meshId, binding, request));
    return encodeSignedShardRequest({ request, certificate, signature });
  }
  const signed = async (path: string, request: Uint8Array, by?: Device, changes?: Partial<Call>) =>
    call(path, { body: await signedBody(request, by), ...changes });
  const askTerms = (changes?: Partial<Call>) => call(jointTermsPath(1, INDEX, SCOPE), changes).then(decodeJointTerms);
  const askMap = () => call(`${SHARD_PATH.map}/1/${INDEX + 1}`);
  const askShard = (turn: Partial<JointTurn> = {}, by?: Device, changes?: Partial<Call>) =>
    signed(SHARD_PATH.jointShard, encodeJointShardRequest({ ...FIRST, ...turn }), by, changes).then(decodeJointShard);
  const payloadOf = (fields: Partial<JointEntry> = {}): Uint8Array =>
    jointEntryPayload({ ...sampleEntry, ...jointClaims(terms, INDEX, fields.period ?? 0, 0), ...fields });
  const askEntry = (fields?: Partial<JointEntry>, by?: Device, changes?: Partial<Call>) =>
    signed(SHARD_PATH.jointEntry, payloadOf(fields), by, changes).then(decodePartialAnswer);
  const signs = ({ partial }: { partial: Uint8Array }, message: Uint8Array): boolean =>
    blstBls.verify(mesh.keys.bls.verificationKeys.get(1) as Uint8Array, message, partial);
  const setTime = (time: number): void => void (mesh.clock.milliseconds = 1000 * time);
  async function expectNoKey(code: string, ...request: Parameters<typeof askShard>): Promise<void> {
    await expectFailure(askShard(...request), code);
    await expectFailure(askEntry(...request), code);
  }
  async function expectNothing(code: string): Promise<Error> {
    await expectNoKey(code);
    return expectFailure(askTerms(), code);
  }

  beforeEach(async () => {
    mesh = await TestMesh.create();
    mesh.addBatch(seed("manifest"), 256);
    [device, other] = [certified(INDEX), certified(OTHER)];
    members = await JointMembers.start(mesh);
    members.post({ validFrom: NOW - 10 });
    terms = await askTerms();
  });
  afterEach(() => members.close());
  after(removeScratchFolders);

  it("signs the name of a device's joint key, and certifies its entry", async () => {
    expect(terms).to.include({ generation: 1, fleetId: 1, version: 1, periodSeconds: DAY, keepSeconds: 3_600 });
    expect(signs(await askShard(), jointName(meshId, INDEX, FIRST))).to.equal(true);
    expect(signs(await askEntry(), jointEntryToSign(externalAad, payloadOf()))).to.equal(true);
  });

  it("gives a device neither the joint shard nor a certification of another device", async () => {
    expect(signs(await askShard({}, other), jointName(meshId, OTHER, FIRST))).to.equal(true);
    await expectFailure(askEntry({}, other), "map-differs");
    await expectNoKey("bad-signature", {}, { ...other, certificate: device.certificate });
    await expectNoKey("bad-signature", {}, certified(INDEX, signX509));
    await expectNoKey("wrong-fleet", {}, certified(700));
    await expectFailure(call(jointTermsPath(2, INDEX, SCOPE)), "wrong-fleet");
  });

  it("refuses a request for a joint key that is replayed on another connection", async () => {
    await expectNoKey("bad-signature", {}, device, { binding: seed("another connection") });
  });

  it("gives no joint key for a certificate that a thief of the previous group keys has forged", async () => {
    await askEntry();
    await mesh.rekey();
    terms = await askTerms();
    members.expectIssued = ({ index }) => {
      if (index !== INDEX) throw refused("generation-old", "it is not in the record of certificates");
    };
    await expectNoKey("generation-old", {}, other);
    await askEntry({ oneTimeRoot: seed("root under the new keys") });
  });

  it("lets a device keep its joint key for the outage budget, if that exceeds the grace period", async () => {
    members.parameters = { headLifetimeSeconds: BigInt(7 * DAY + 1), headSeconds: 300n, phaseSeconds: 60n };
    expect((await askTerms()).keepSeconds).to.equal(7 * DAY - 900);
  });

  it("serves no joint shards over a channel key, which the registrar has too", async () => {
    await expectNoKey("wrong-channel", {}, device, { pskIdentity: "device" });
    await expectFailure(askTerms({ pskIdentity: "device" }), "wrong-channel");
  });

  it("gives a revoked or held device no joint shard and no certification", async () => {
    members.held.add(INDEX);
    expect(await expectNothing("revoked")).to.have.nested.property("details.exclusion", "held");
    mesh.revoked.add(INDEX);
    expect(await expectNothing("revoked")).to.have.nested.property("details.exclusion", "revoked");
  });

  it("gives no joint key to a device that is revoked while its request waits", async () => {
    members.onClaimed = () => void mesh.revoked.add(INDEX);
    await expectFailure(askEntry(), "revoked");
    members.prove = async () => void mesh.revoked.add(OTHER);
    await expectFailure(askShard({}, other), "revoked");
  });

  it("gives no joint key to a limited device, or one whose certified scope is limited", async () => {
    members.emit("DeviceLimited", { index: INDEX, until: NOW - 1 });
    await expectNothing("map-limited");
    await askShard({}, other);
    members.emit("ScopeLimited", { scope: "geo:u33", until: NOW - 1 });
    await expectFailure(askShard({}, other), "map-limited");
  });

  it("serves no joint shards from a stale ledger, or a map whose storage proof fails", async () => {
    members.ledgerAge = 961;
    await expectNothing("ledger-away");
    members.ledgerAge = 960;
    members.prove = () => Promise.reject(Object.assign(new Error("logs and state differ"), { code: "bad-proof" }));
    await expectNothing("bad-proof");
  });

  it("certifies one root of one-time keys for each turn, also concurrently and after a restart", async () => {
    const second = { oneTimeRoot: seed("second root") };
    const [first] = await Promise.all([askEntry(), expectFailure(askEntry(second), "turn-taken")]);
    await members.restart();
    await expectFailure(askEntry(second), "turn-taken");
    expect((await askEntry()).partial).to.deep.equal(first.partial);
    await askEntry({ ...second, turn: 1 });
  });

  it("certifies only the same root again after its version was shortened, until the grace period ends", async () => {
    await askEntry();
    members.emit("MapShortened", { version: 1, validUntil: NOW + 1, graceSeconds: 2 * DAY });
    setTime(NOW + 2 * DAY);
    terms = await askTerms();
    await askEntry({ turn: 1 });
    await expectFailure(askEntry({ oneTimeRoot: seed("second root") }), "turn-taken");
    await askEntry();
    setTime(NOW + 2 * DAY + 1);
    await expectNothing("no-shard-map");
  });

  it("refuses a joint key beyond the fleet's limit of turns", async () => {
    await Promise.all([askShard({ turn: 3 }), askEntry({ turn: 3 })]);
    await expectNoKey("turns-spent", { turn: 4 });
  });

  it("gives no joint shard of a past or future period, or of another version", async () => {
    const { from, until } = periodTimes(terms, INDEX, 1);
    for (const [served, outside] of [
      [from - 60, from - 61],
      [until + 59, until + 60],
    ] as const) {
      setTime(served);
      await askShard({ period: 1 });
      setTime(outside);
      await expectNoKey("map-differs", { period: 1 });
    }
    setTime(NOW);
    members.post({ validFrom: NOW + 5 });
    await expectNoKey("map-differs", { version: 2 });
    expect(await askTerms()).to.include({ version: 1, validUntil: NOW + 5 });
    setTime(NOW + 5);
    await expectNoKey("map-differs", { version: 1 });
  });

  it("names each claim of an entry that differs from the ledger, and spends no turn on it", async () => {
    const numbers = { generation: 2, fleetId: 2, device: OTHER, from: 1, until: 1, keepUntil: 1, oneTimeKeys: 5 };
    for (const [name, value] of Object.entries({ ...numbers, mapRoot: seed("map") })) {
      const { message } = await expectFailure(askEntry({ [name]: value, oneTimeRoot: seed(name) }), "map-differs");
      expect(message).to.match(new RegExp(`for ${name}$`));
    }
    await askEntry();
  });

  it("falls back neither from nor to a joint version after an invalidation", async () => {
    for (const versions of [
      [{}, {}],
      [{ holders }, {}],
      [{}, { holders }],
    ]) {
      members.emit("MapInvalidated", { version: versions.map((one) => members.post(one)).at(-1) });
      await expectNothing("no-shard-map");
      await expectFailure(askMap(), "no-shard-map");
    }
  });

  it("serves no joint version that ends before it begins", async () => {
    members.emit("MapShortened", { version: 1, validUntil: NOW - 10, graceSeconds: 3_600 });
    await expectNothing("no-shard-map");
  });

  it("refuses replaced joint settings, too short a period, and joint settings for a single device", async () => {
    const replaced = encodeJointSettings({ ...terms.settings, owner: seed("another owner") });
    members.emit("HoldersReplaced", { version: 1, holders: replaced });
    expect((await expectNothing("joint-settings")).message).to.include("do not match the root");
    members.post({ periodSeconds: 9 });
    expect((await expectNothing("joint-settings")).message).to.include("period is 9 s");
    members.post({ subject: INDEX + 1 });
    expect((await expectNothing("joint-settings")).message).to.include("single device");
  });

  it("refers a device to the map that its registrar has generated for it or its fleet", async () => {
    members.post({ holders, subject: OTHER + 1 });
    await expectFailure(askShard({}, other), "not-joint");
    members.post({ holders });
    await expectNothing("not-joint");
    await askMap();
  });

  it("tells an agent that asks for the map of a joint version that it is too old", async () => {
    expect((await expectFailure(askMap(), "joint-shards")).message).to.include("this agent is too old");
  });

  it("limits the waiting requests for joint keys, and the rate of each device", async () => {
    const body = await signedBody(encodeJointShardRequest({ ...FIRST, turn: 4 }));
    const repeat = () => expectFailure(call(SHARD_PATH.jointShard, { body }), "turns-spent");
    let resume = (): void => undefined;
    const stalled = new Promise<void>((resolve) => (resume = resolve));
    members.prove = () => stalled;
    const running = Array.from({ length: 8 }, repeat);
    await nextTurn();
    const waiting = Array.from({ length: 56 }, repeat);
    await expectFailure(askShard({}, other), "overloaded");
    resume();
    await Promise.all([...running, ...waiting]);

    await expectNoKey("too-many-requests");
    await askShard({}, other);
    setTime(seconds(mesh.clock) + 1);
    await askShard();
  });
});
