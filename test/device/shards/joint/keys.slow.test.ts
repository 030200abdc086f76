import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mock } from "node:test";

import { expect } from "chai";

import { refused } from "../../../../src/base/statements/errors.js";
import { KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { generateDeviceKey } from "../../../../src/ca/client/provisioning/identity.js";
import { encodeJointTerms } from "../../../../src/shards/core/joint/terms.js";
import { SHARD_PATH } from "../../../../src/shards/core/paths.js";
import { seal } from "../../../../src/shards/keys/deterministic-aead.js";
import { OneTimeTree } from "../../../../src/shards/keys/one-time-keys.js";
import { jointTerms } from "../../../shards/joint/samples.js";
import { expectFailure } from "../../device-fixture.js";
import { GRACE, INDEX, JointWorld, OFFLINE, PERIOD } from "./world.js";

describe("a device with joint shards", () => {
  const world = new JointWorld();
  const version = (): Promise<number> => world.shards.withSeed((_, { terms }) => terms.version);
  afterEach(() => mock.restoreAll());

  it("takes a new joint key by usage, by time and after an alert, and opens the data of all", async () => {
    await world.bring({ turns: 2 });
    const sealed = [await world.seal("a")];
    const context = { domain: "file", associatedData: new Uint8Array() };
    sealed.push(
      Buffer.from(
        await world.shards.withMessageKeys((keys, epoch, budget) =>
          seal(keys, { ...context, epoch }, Buffer.from("b"), budget),
        ),
      ),
    );
    expect([await world.sign(), await world.sign(OFFLINE)]).to.deep.equal(["0/0/0", "0/0/1"]);
    await expectFailure(world.sign(OFFLINE), "budget-spent");
    expect(await Promise.all([world.sign(), world.sign()])).to.have.members(["0/1/0", "0/1/1"]);
    await expectFailure(world.sign(), "budget-spent");
    sealed.push(await world.seal("c"));
    world.pass(PERIOD);
    expect(await world.sign()).to.equal("1/0/0");
    world.post();
    expect(await version()).to.equal(2);
    expect(await world.shards.map(OFFLINE)).to.include({
      version: 2,
      threshold: 3,
      shards: 4,
      rotationSeconds: PERIOD,
    });
    expect(await Promise.all(sealed.map((one) => world.open(one)))).to.deep.equal(["a", "b", "c"]);
    expect(world.warnings).to.deep.equal([]);
  });

  it("signs with P-256 keys that TLS cannot use, and derives its one-time keys again only if their file is damaged", async () => {
    await world.bring(
      { oneTimeKeys: 4, oneTimeType: KEY_TYPE.p256 },
      { secret: { kind: "key", privateKey: generateDeviceKey(KEY_TYPE.p256) } },
    );
    await world.restart(({ keystore: { privateKey: _key, recipientKey: _recipient, ...keystore } }) => ({ keystore }));
    await world.sign();
    const derive = mock.method(OneTimeTree, "derive").mock;
    await world.restart();
    expect([await world.sign(OFFLINE), derive.callCount()]).to.deep.equal(["0/0/1", 0]);
    await writeFile(join(world.path, "joint", "one-time.keys"), Buffer.alloc(4 * 33));
    await world.restart();
    expect([await world.sign(OFFLINE), derive.callCount()]).to.deep.equal(["0/0/2", 1]);
    await world.restart(({ keystore: { jointSecrets: _secrets, ...keystore } }) => ({ keystore }));
    await expectFailure(world.sign(), "keystore-incomplete");
  });

  it("gets a joint key without its pre-shared key, and whatever one member answers", async () => {
    await world.bring({}, { secret: { kind: "pre-shared-key", preSharedKey: new Uint8Array(32).fill(3) } });
    const liar = world.mesh.validator(1);
    liar.misbehaviour = "wrong-partial";
    expect(await world.sign()).to.equal("0/0/0");
    const lies = ["not-joint", "not-found", "revoked"].map(
      (code) => () => Promise.reject(refused(code, "a lie", "None.", { exclusion: code })),
    );
    for (const [i, lie] of [...lies, async () => encodeJointTerms(jointTerms)].entries()) {
      liar.joint = lie;
      world.pass(PERIOD);
      expect(await world.sign()).to.equal(`${i + 1}/0/0`);
    }
  });

  it("gives up at most one turn of a period on the word of a member that it needs", async () => {
    await world.bring();
    world.mesh.validator(1).onCall = ({ path }) => {
      if (path.startsWith(SHARD_PATH.jointEntry)) throw refused("turn-taken", "a lie", "None.");
    };
    world.mesh.validator(2).misbehaviour = "dead";
    for (let i = 0; i < 2; i++) await expectFailure(world.sign(), "too-few-validators");
    world.mesh.validator(2).misbehaviour = undefined;
    expect(await world.sign()).to.equal("0/1/0");
  });

  it("keeps its last joint key while members are away, stale or too old or its certificate has expired, but not for ever", async () => {
    await world.bring({ oneTimeKeys: 8 });
    const sealed = await world.seal("kept");
    const { validators } = world.mesh;
    world.pass(PERIOD);
    for (const one of validators) one.misbehaviour = "dead";
    expect(await world.sign()).to.equal("0/0/0");
    for (const one of validators) one.misbehaviour = undefined;
    world.members.ledgerAge = 100_000;
    expect(await world.sign()).to.equal("0/0/1");
    world.members.ledgerAge = 0;
    for (const one of validators.slice(2)) one.joint = undefined;
    expect(await world.sign()).to.equal("0/0/2");
    await world.members.restart();
    world.pass(GRACE / 2);
    expect(await world.sign()).to.equal("0/0/3");
    expect(world.warnings).to.deep.equal(Array(4).fill("key-kept"));
    world.pass(GRACE / 2);
    await expectFailure(world.sign(), "map-ended");
    await expectFailure(world.sign(OFFLINE), "map-ended");
    expect(await world.open(sealed, {})).to.equal("kept");
  });

  it("names the step after a recovery when it keeps its key for lack of the new group keys", async () => {
    await world.bring({ oneTimeKeys: 4 });
    await world.sign();
    await world.mesh.recover();
    const warnings: string[] = [];
    await world.restart(() => ({ onWarning: ({ code, advice }) => void warnings.push(`${code}: ${advice}`) }));
    await world.sign();
    for (const one of world.mesh.validators) one.misbehaviour = "dead";
    await world.sign();
    expect(warnings.filter((one) => /^key-kept: .*a new token/.test(one))).to.have.length(2);
  });

  it("stops while it is held or its version is invalid, and erases its joint keys once it is revoked", async () => {
    await world.bring();
    await world.sign();
    world.members.held.add(INDEX);
    for (const options of [{}, OFFLINE]) await expectFailure(world.sign(options), "revoked");
    world.members.held.clear();
    expect(await world.sign()).to.equal("0/0/1");
    world.members.emit("MapInvalidated", { version: 1 });
    await expectFailure(world.seal("a"), "no-shard-map");
    world.mesh.revoked.add(INDEX);
    await expectFailure(world.agent.drlProof(), "revoked");
    for (const name of ["secrets.sealed", "retained-keys.sealed"])
      await expectFailure(rm(join(world.path, "joint", name)), "ENOENT");
    await expectFailure(world.seal("a", OFFLINE), "revoked");
  });

  it("stops using a key offline and in an outage once it has learnt that its version is invalid", async () => {
    await world.bring();
    await world.sign();
    world.members.emit("MapInvalidated", { version: 1 });
    await expectFailure(world.sign(), "no-shard-map");
    await world.restart();
    await expectFailure(world.sign(OFFLINE), "no-shard-map");
    for (const one of world.mesh.validators) one.misbehaviour = "dead";
    await expectFailure(world.seal("a"), "too-few-validators");
    for (const one of world.mesh.validators) one.misbehaviour = undefined;
    world.post();
    expect([await world.sign(), await world.sign(OFFLINE), await version()]).to.deep.equal(["0/0/0", "0/0/1", 2]);
  });

  it("keeps its key if a period's turns are taken, but not if those of a new version are", async () => {
    await world.bring();
    await world.sign();
    for (const one of world.mesh.validators) {
      one.onCall = ({ path }) => {
        if (path.startsWith(SHARD_PATH.jointEntry)) throw refused("turn-taken", "another key is certified", "None.");
      };
    }
    world.pass(PERIOD);
    expect(await world.open(await world.seal("kept"))).to.equal("kept");
    world.post();
    await expectFailure(world.seal("a"), "budget-spent");
    await expectFailure(world.sign(OFFLINE), "no-shard-map");
  });

  it("takes the key of the members' period whatever its clock shows", async () => {
    await world.bring();
    await world.sign();
    for (const [i, error] of [-PERIOD, 2 * PERIOD, 30 * 86_400, -365 * 86_400].entries()) {
      world.pass(PERIOD);
      const { clock } = world.mesh;
      await world.restart(() => ({ clock: { now: () => clock.now() + 1_000 * error, sleep: async () => undefined } }));
      if (i === 3) await expectFailure(world.sign(OFFLINE), "map-pending");
      expect(await world.sign(), `${error} s`).to.equal(`${i + 1}/0/0`);
    }
  });

  it("refuses a lower version, unless it begins later as after a move", async () => {
    await world.bring();
    world.post();
    const { validFrom } = await world.shards.withSeed((_, { terms }) => terms);
    for (const one of world.mesh.validators)
      one.joint = async () => encodeJointTerms({ ...jointTerms, version: 1, validFrom });
    expect(await world.shards.map()).to.include({ version: 2 });
    for (const one of world.mesh.validators)
      one.joint = async () => encodeJointTerms({ ...jointTerms, version: 1, validFrom: validFrom + 1 });
    expect(await world.shards.map()).to.include({ version: 1 });
  });

  for (const event of ["rekey", "recover"] as const) {
    it(`takes a new joint key after a ${event === "rekey" ? "re-key" : "recovery"}, and opens its earlier data`, async () => {
      await world.bring();
      const sealed = await world.seal("before");
      await world.sign();
      const fingerprint = await world.mesh[event]();
      if (fingerprint) {
        await world.agent.adoptBundle(world.mesh.bundle, fingerprint);
        await expectFailure(world.sign(OFFLINE), "no-shard-map");
        await world.agent.enrol();
      }
      expect(await world.sign()).to.equal("0/0/0");
      expect(await world.open(sealed)).to.equal("before");
    });
  }
});
