import { cp, mkdir, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mock } from "node:test";

import { x25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { hmac } from "../../../../src/base/runtime/kdf.js";
import { KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { refused } from "../../../../src/base/statements/errors.js";
import { MAXIMUM_FORMER } from "../../../../src/device/shards/former-owners.js";
import { approvalToSign, masterCode, ownerFingerprint } from "../../../../src/shards/core/master-approval.js";
import { decodeShardRequest, encodeShardAnswer } from "../../../../src/shards/core/messages.js";
import { SHARD_PATH } from "../../../../src/shards/core/paths.js";
import { encodeHolders, shardMapToSign } from "../../../../src/shards/core/shard-map.js";
import { type KeySource, deviceRoot, nextChain } from "../../../../src/shards/keys/derivation.js";
import { inMemory } from "../../../../src/shards/keys/deterministic-aead.js";
import { EntryTree, encodePlacedEntry, entryLeaf } from "../../../../src/shards/keys/entry.js";
import { generateDevice } from "../../../../src/shards/keys/generate.js";
import { OneTimeTree } from "../../../../src/shards/keys/one-time-keys.js";
import { rootSignatureId, signRoot, signingMaster } from "../../../../src/shards/keys/root-signature.js";
import { sealRoot, sealedRootId } from "../../../../src/shards/keys/sealed-root.js";
import { toHex0x } from "../../../../src/base/encoding/hex.js";
import { scratchFolder } from "../../../base/runtime/scratch.js";
import { externalAad, meshId } from "../../../ca/core/fixtures.js";
import { swarmkeep } from "../../../cli/command-line.js";
import { jointTerms } from "../../../shards/joint/samples.js";
import { PASSPHRASE, expectFailure } from "../../device-fixture.js";
import { DIGEST, INDEX, JointWorld, OFFLINE } from "./world.js";

const sourceOf = (byte: number): KeySource => ({
  mac: (message) => hmac(new Uint8Array(32).fill(byte), message),
  close: () => undefined,
});
const [source, successor] = [sourceOf(5), sourceOf(6)];
const codeOfMaster = async (master: KeySource): Promise<string> => masterCode((await signingMaster(master)).publicKey);
const [first, second] = [jointTerms.settings.owner, x25519.getPublicKey(new Uint8Array(32).fill(7))];
const codeOf = (owner: Uint8Array): string => masterCode(ownerFingerprint(owner));

describe("the owner of a device's joint shards", () => {
  const world = new JointWorld();
  const rows = new Map<string, Uint8Array>();
  /** The code that the first `by` members approve. */
  let approved: { code: string; by: number } | undefined;
  /** Called when a member is asked about an approval. */
  let atQuestion: () => void;
  const ownerInUse = (): Promise<string | undefined> => world.shards.withSeed((_, { joint }) => joint?.owner);

  beforeEach(() => {
    approved = undefined;
    atQuestion = () => undefined;
    for (const validator of world.mesh.validators) {
      const map = validator.holder as NonNullable<typeof validator.holder>;
      validator.holder = (call) => {
        const { path, body } = call;
        if (path.startsWith(SHARD_PATH.mapSign)) return validator.partOf(shardMapToSign(externalAad, body));
        if (path === SHARD_PATH.shards) {
          return encodeShardAnswer({
            count: 0,
            bytes: 0,
            shards: decodeShardRequest(body).map((id) => rows.get(id.join()) ?? null),
          });
        }
        if (!path.startsWith(SHARD_PATH.master)) return map(call);
        atQuestion();
        if (approved?.code === masterCode(body.subarray(0, 32)) && validator.seat <= approved.by)
          return validator.partOf(approvalToSign(meshId, 1, body));
        throw refused("master-not-approved", "it is not approved", "None.");
      };
    }
  });
  afterEach(() => mock.restoreAll());

  const inJoint = (...names: string[]): string => join(world.path, "joint", ...names);
  const approve = (code: string): void => void (approved = { code, by: 4 });
  const expectRefusal = async (use: Promise<unknown>, reason = "has left"): Promise<void> =>
    void expect((await expectFailure(use, "master-not-approved")).message).to.contain(reason);

  /** Posts a version that the registrar has generated. @param signer signs the root in place of its master */
  async function generate(version: number, master = source, signer = master): Promise<void> {
    const context = { meshId, device: INDEX, version };
    const sharing = { scheme: 2, threshold: 2, shards: 2 } as const;
    const chain = await nextChain(master, meshId, 1);
    const made = await generateDevice(context, {
      source: master,
      chain,
      sharing,
      oneTime: { count: 4, type: KEY_TYPE.ed25519 },
    });
    const tree = new EntryTree(entryLeaf(made.entry));
    for (const { id, bytes } of made.shards) rows.set(id.join(), bytes);
    rows.set(made.entryId.join(), encodePlacedEntry({ entry: made.entry, position: 0, count: 1, path: tree.path(0) }));
    rows.set(
      rootSignatureId(context).join(),
      await signRoot({ ...(await signingMaster(signer)), source: master }, context),
    );
    rows.set(sealedRootId(context).join(), await sealRoot(master, world.agent.provisioning.enrolment.key, context));
    const times = {
      validFrom: world.agent.now(),
      validUntil: world.agent.now() + 600,
      graceSeconds: 0,
      rotationSeconds: 1,
    };
    const holders = encodeHolders(world.mesh.validators.map(({ pin, endpoint }) => ({ tlsPin: pin, endpoint })));
    world.members.emit("MapRotated", {
      terms: { version, ...sharing, ...times, replicas: 1, root: toHex0x(tree.root()) },
      holders,
    });
  }

  /** Backs up the device, and returns the function that puts the backup in place of its folder. */
  async function backUp(): Promise<() => Promise<void>> {
    const backup = join(await scratchFolder(), "device.backup");
    const run = async (...words: string[]): Promise<void> => {
      await world.stop();
      const { code, stderr } = await swarmkeep([...words, "--data", world.path], { SWARMKEEP_PASSPHRASE: PASSPHRASE });
      expect(code, stderr).to.equal(0);
      await world.restart();
    };
    await run("backup", "--out", backup);
    return () => run("restore", backup, "--replace");
  }

  /** Removes the records that version 0.6.0 did not write. */
  async function asOfEarlierSoftware(): Promise<void> {
    for (const path of [inJoint("former"), join(world.path, "shard-master.txt")])
      await rm(path, { recursive: true, force: true });
    await world.restart();
  }

  /** Posts a version for an owner or master, which operators approve. */
  async function offer(version: number, key: Uint8Array | KeySource): Promise<void> {
    if (key instanceof Uint8Array) world.post({ owner: key, version });
    else await generate(version, key);
    approve(key instanceof Uint8Array ? codeOf(key) : await codeOfMaster(key));
  }

  it("seals for another owner only if more than f members or its own user confirm it, and still opens earlier data", async () => {
    await world.bring();
    const sealed = await world.seal("first");
    world.post({ owner: second });
    approved = { code: codeOf(second), by: 1 };
    await expectFailure(world.seal("stolen"), "master-not-approved");
    approved.by = 2;
    expect(await ownerInUse()).to.equal(codeOf(second));
    world.post({ owner: first });
    await expectFailure(ownerInUse(), "master-not-approved");
    await expectFailure(world.shards.pinOwner(toHex0x(first)), "bad-owner-code");
    await world.shards.pinOwner(codeOf(first));
    await expectFailure(world.seal("for the second", OFFLINE), "no-shard-map");
    expect([await ownerInUse(), await world.open(sealed)]).to.deep.equal([codeOf(first), "first"]);
  });

  it("returns to service after a thief's versions, even if the thief chose its first owner and the highest number", async () => {
    await world.bring({ owner: second, version: 2 ** 31, turns: 1, oneTimeKeys: 1 });
    await world.sign();
    world.post();
    approved = { code: codeOf(first), by: 2 };
    const sealed = await world.seal("before");
    approved = undefined;
    for (const steal of [async () => world.post({ owner: second }), () => generate(2 ** 31 + 4)]) {
      await steal();
      await expectFailure(world.sign(), "master-not-approved");
      world.post();
      expect([await world.sign(), await ownerInUse()]).to.deep.equal(["0/0/0", codeOf(first)]);
    }
    expect(await world.open(sealed)).to.equal("before");
  });

  it("takes neither another first owner nor a first root once an owner is pinned", async () => {
    await world.bring();
    await world.shards.pinOwner(codeOf(second));
    const { message } = await expectFailure(world.sign(), "master-not-approved");
    expect(message).to.contain(`has pinned the owner ${codeOf(second).slice(0, 16)}`);
    expect(message).not.to.contain(codeOf(first).slice(0, 16));
    const mistyped = codeOf(first).replace(/^./, (digit) => (digit === "0" ? "1" : "0"));
    expect((await expectFailure(world.shards.pinOwner(mistyped), "bad-owner-code")).message).to.match(
      /checksum .* fails/,
    );
    await generate(2);
    await expectFailure(world.sign(), "master-not-approved");
  });

  it("refuses an owner's key of small order, and does not pin it", async () => {
    await world.bring({ owner: new Uint8Array(32) });
    await expectFailure(world.seal("for anybody"), "bad-owner-key");
    world.post();
    expect(await ownerInUse()).to.equal(codeOf(first));
  });

  it("changes between a registrar's shards and joint ones only with an approval, and opens the data of both", async () => {
    await world.bring({}, { shardRoot: await deviceRoot(source, meshId, INDEX) });
    await generate(2);
    const sealed = [await world.seal("registrar")];
    await world.sign();
    await expectFailure(world.sign({}, await (await world.openAgent(true)).shards()), "folder-locked");
    await world.restart();
    const derive = mock.method(OneTimeTree, "derive").mock;
    for (const index of [1, 2]) expect((await world.shards.signOnce(DIGEST, OFFLINE)).signature).to.include({ index });
    expect(derive.callCount()).to.equal(0);
    world.pass(600);
    await expectFailure(world.sign(OFFLINE), "map-ended");

    world.post();
    await expectFailure(world.sign(), "master-not-approved");
    approved = { code: codeOf(first), by: 2 };
    sealed.push(await world.seal("joint"));
    expect(await world.sign(OFFLINE)).to.equal("0/0/0");
    expect(await readdir(world.path)).to.not.include("shards.cbor");
    const openAll = (): Promise<string[]> => Promise.all(sealed.map((one) => world.open(one)));
    expect(await openAll()).to.deep.equal(["registrar", "joint"]);

    await generate(4);
    await expectFailure(world.sign(), "master-not-approved");
    expect(await world.sign(OFFLINE)).to.equal("0/0/1");
    await generate(5, successor);
    await expectFailure(world.sign(), "master-not-approved");
    approved = { code: await codeOfMaster(successor), by: 2 };
    expect(await ownerInUse()).to.equal(undefined);
    expect(await world.shards.map(OFFLINE)).to.include({ version: 5 });
    expect(await openAll()).to.deep.equal(["registrar", "joint"]);
    expect(world.warnings).to.deep.equal(["owner-changed", "owner-changed"]);
  });

  it("returns to an owner that it has left only by a pin, whatever operators approve", async () => {
    await world.bring();
    const sealed = await world.seal("first");
    world.post({ owner: second });
    approve(codeOf(second));
    expect(await world.shards.seal(inMemory(sealed), async () => undefined)).to.include({ owner: codeOf(second) });
    world.post({ owner: first });
    approve(codeOf(first));
    await world.restart();
    const reseal = () =>
      world.shards.reseal(
        () => [sealed],
        async () => expect.fail("resealed"),
      );
    for (const use of [() => world.seal("a"), () => world.sign(), reseal]) await expectRefusal(use());
    await world.agent.checkStanding();
    expect(await world.shards.withSeed((_, { joint }) => joint?.owner, OFFLINE)).to.equal(codeOf(second));
    await world.shards.pinOwner(codeOf(first));
    expect(await ownerInUse()).to.equal(codeOf(first));
    expect(world.warnings).to.deep.equal(["owner-changed", "master-not-approved", "owner-changed"]);
    world.post({ owner: second });
    approve(codeOf(second));
    await expectRefusal(ownerInUse());
  });

  it("takes no key for an approved owner between a pin and the first key for that pin", async () => {
    await world.bring();
    approve(codeOf(first));
    await world.shards.pinOwner(codeOf(second));
    await world.restart();
    await expectRefusal(ownerInUse(), "has pinned");
    world.post({ owner: second });
    await world.sign();
    world.post();
    await expectRefusal(ownerInUse());

    // An owner that was only posted meanwhile does not count as left.
    const third = x25519.getPublicKey(new Uint8Array(32).fill(8));
    world.post({ owner: third });
    await world.shards.pinOwner(codeOf(second));
    await expectRefusal(ownerInUse(), "has pinned");
    await world.sign(OFFLINE);
    approve(codeOf(third));
    expect(await ownerInUse()).to.equal(codeOf(third));
  });

  it("returns to a master that it has left only by a pin, even if that master signs another root", async () => {
    await world.bring();
    await generate(2);
    await world.sign();
    await generate(3, successor);
    approve(await codeOfMaster(successor));
    await world.sign();
    approve(await codeOfMaster(source));
    await generate(4, sourceOf(7), source);
    await expectRefusal(world.seal("a"));
    await generate(5);
    await expectRefusal(world.seal("a"));
    approved = undefined;
    await world.shards.pinOwner(await codeOfMaster(source));
    expect(await world.shards.signOnce(DIGEST)).to.include({ version: 5 });
    expect(await world.shards.signOnce(DIGEST, OFFLINE)).to.include({ version: 5 });
  });

  it("uses no shards of its registrar after the pin of an owner, and returns to neither across the two ways", async () => {
    await world.bring();
    await generate(2);
    await world.sign();
    approve(await codeOfMaster(source));
    await world.shards.pinOwner(codeOf(first));
    for (const options of [OFFLINE, {}]) await expectRefusal(world.sign(options), "has pinned");
    world.post();
    await world.sign();
    await generate(4);
    await expectRefusal(world.sign());
    await world.shards.pinOwner(await codeOfMaster(source));
    expect(await ownerInUse()).to.equal(undefined);
    world.post();
    approve(codeOf(first));
    await expectRefusal(world.sign());
  });

  it("finds the former owner and roots in a folder without their record, as version 0.6.0 has left it", async () => {
    await world.bring();
    await generate(2);
    await world.sign();
    await generate(3, successor);
    approve(await codeOfMaster(successor));
    await world.sign();
    world.post();
    approve(codeOf(first));
    await world.sign();
    await rm(inJoint("former"), { recursive: true });
    await writeFile(inJoint("owner.txt"), codeOf(second));
    await world.restart();
    await expectRefusal(world.sign());
    for (const [i, master] of [source, successor].entries()) {
      await generate(5 + i, master);
      approve(await codeOfMaster(master));
      await expectRefusal(world.sign());
    }
  });

  it("forgets no former owner to make room, and remembers none that was merely posted", async () => {
    await world.bring();
    await world.sign();
    world.post({ owner: second });
    await expectRefusal(world.sign(), "fewer than 2 members");
    expect(await readdir(inJoint())).not.to.include("former");
    await mkdir(inJoint("former"));
    for (let i = 0; i < MAXIMUM_FORMER; i++) await writeFile(inJoint("former", String(i)), "");
    approve(codeOf(second));
    await expectRefusal(world.sign(), "its limit of 1024");
    await world.shards.pinOwner(codeOf(second));
    expect(await ownerInUse()).to.equal(codeOf(second));
  });

  it("keeps a change of owner when an earlier backup replaces its folder", async () => {
    await world.bring();
    await world.sign();
    const restore = await backUp();
    await world.shards.pinOwner(codeOf(second));
    await restore();
    approve(codeOf(first));
    await expectRefusal(world.sign(), "has pinned");
    world.post({ owner: second });
    expect(await ownerInUse()).to.equal(codeOf(second));
    world.post();
    await expectRefusal(world.sign());
  });

  for (const [change, earlier, later] of [
    ["owner", first, second],
    ["master", source, successor],
    ["way to joint shards", source, second],
    ["way to a registrar's shards", first, successor],
  ] as const) {
    it(`keeps a change of ${change} by version 0.6.0 when an earlier backup replaces its folder`, async () => {
      await world.bring();
      await offer(2, earlier);
      await world.seal("earlier");
      await asOfEarlierSoftware();
      const restore = await backUp();
      await offer(3, later);
      await world.seal("later");
      await asOfEarlierSoftware();
      await restore();
      await expectFailure(world.seal("a", OFFLINE), change === "master" ? "too-few-shards" : "no-shard-map");
      await offer(4, earlier);
      await expectRefusal(world.seal("a"));
      await offer(5, later);
      await world.seal("a");
      expect((await readdir(world.path)).includes("shards.cbor")).to.equal(later === successor);
    });
  }

  for (const isPinned of [false, true]) {
    it(`keeps its master when a backup ${isPinned ? "with an earlier pin" : "without a root"} replaces its folder`, async () => {
      await world.bring();
      if (isPinned) await world.shards.pinOwner(await codeOfMaster(source));
      const restore = await backUp();
      for (const [i, master] of [source, successor].entries()) {
        await offer(2 + i, master);
        await world.seal("a");
      }
      await restore();
      await offer(4, source);
      await expectRefusal(world.seal("a"));
      await generate(5, successor);
      await world.seal("a");
    });
  }

  it("trusts no first owner or root once it has left one", async () => {
    await world.bring();
    await mkdir(inJoint("former"), { recursive: true });
    await writeFile(inJoint("former", codeOf(second)), "");
    await expectRefusal(world.seal("a"), "fewer than 2 members");
    await generate(2);
    await expectRefusal(world.seal("a"), "fewer than 2 members");
  });

  it("keeps a return by a pin after a restore, and prefers a backup that is newer than its folder", async () => {
    await world.bring();
    await world.seal("a");
    const older = await scratchFolder();
    await world.stop();
    await cp(world.path, older, { recursive: true });
    await world.restart();
    await offer(2, second);
    await world.seal("a");
    const restore = await backUp();
    await offer(3, first);
    await world.shards.pinOwner(codeOf(first));
    await world.seal("a");
    await restore();
    expect(await ownerInUse()).to.equal(codeOf(first));

    await world.stop();
    await rm(world.path, { recursive: true });
    await cp(older, world.path, { recursive: true });
    await restore();
    await expectRefusal(ownerInUse());
  });

  it("does not count a pinned master as left, and keeps sealing offline after a pin of its present one", async () => {
    await world.bring();
    await generate(2);
    await world.seal("a");
    const restore = await backUp();
    await generate(3, successor);
    const code = await codeOfMaster(successor);
    await world.shards.pinOwner(code);
    await world.seal("a");
    expect(await readdir(inJoint("former"))).not.to.include(code);
    await restore();
    await world.seal("a");
    await world.shards.pinOwner(code);
    await world.seal("a", OFFLINE);
    await offer(4, sourceOf(7));
    await world.seal("a");
    await offer(5, successor);
    await expectRefusal(world.seal("a"));
  });

  it("follows no approval after a pin of its present master, until it has had a key for that pin", async () => {
    await world.bring();
    await generate(2);
    await world.seal("a");
    await offer(3, successor);
    await world.shards.pinOwner(await codeOfMaster(source));
    await expectRefusal(world.seal("a"), "has pinned");
    await generate(4);
    await world.seal("a");
    await offer(5, sourceOf(7));
    await world.seal("a");
  });

  it("keeps sealing after a restore if its keystore cannot hold joint keys", async () => {
    await world.bring();
    await generate(2);
    await world.seal("a");
    await (
      await backUp()
    )();
    await world.restart(({ keystore }) => ({
      keystore: Object.assign(keystore, { jointSecrets: undefined, keepJointSecrets: undefined }),
    }));
    await world.seal("a", OFFLINE);
  });

  it("learns the master of shards that version 0.6.0 has stored, and seals while holders withhold it", async () => {
    await world.bring();
    await generate(2);
    await world.seal("a");
    await asOfEarlierSoftware();
    const withheld = mock.method(rows, "get", () => expect.fail("the holder is away"));
    await world.seal("a");
    withheld.mock.restore();
    await world.restart();
    await world.seal("a");
    await offer(3, successor);
    await world.seal("a");
    await generate(4, sourceOf(7), source);
    approve(await codeOfMaster(source));
    await expectRefusal(world.seal("a"));
  });

  it("raises no alarm while a new committee that approves the owner has not published its list", async () => {
    await world.bring();
    await world.sign();
    world.post({ owner: second });
    approved = { code: codeOf(second), by: 2 };
    world.mesh.rotate();
    const list = world.mesh.bundles.pop() as Uint8Array;
    expect([await ownerInUse(), world.warnings]).to.deep.equal([codeOf(first), ["key-kept"]]);
    world.mesh.bundles.push(list);
    expect(await ownerInUse()).to.equal(codeOf(second));
  });

  for (const way of ["owner", "master"] as const) {
    it(`follows an approved ${way} after a handover, and raises no alarm while members are away`, async () => {
      await world.bring();
      if (way === "master") await generate(2);
      await world.sign();
      if (way === "master") await generate(3, successor);
      else world.post({ owner: second });
      approve(way === "master" ? await codeOfMaster(successor) : codeOf(second));
      atQuestion = () => expect.fail("the member is away");
      if (way === "master") await expectFailure(world.sign(), "too-few-validators");
      else expect([await ownerInUse(), world.warnings]).to.deep.equal([codeOf(first), ["key-kept"]]);
      atQuestion = () => {
        atQuestion = () => undefined;
        world.mesh.rotate();
      };
      expect(await world.shards.signOnce(DIGEST)).to.include({ version: way === "master" ? 3 : 2 });
    });
  }
});
