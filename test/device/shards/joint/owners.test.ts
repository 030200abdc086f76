import { readdir } from "node:fs/promises";
import { mock } from "node:test";

import { x25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { hmac } from "../../../../src/base/runtime/kdf.js";
import { KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { refused } from "../../../../src/base/statements/errors.js";
import { approvalToSign, masterCode, ownerFingerprint } from "../../../../src/shards/core/master-approval.js";
import { decodeShardRequest, encodeShardAnswer } from "../../../../src/shards/core/messages.js";
import { SHARD_PATH } from "../../../../src/shards/core/paths.js";
import { encodeHolders, shardMapToSign } from "../../../../src/shards/core/shard-map.js";
import { type KeySource, deviceRoot, nextChain } from "../../../../src/shards/keys/derivation.js";
import { EntryTree, encodePlacedEntry, entryLeaf } from "../../../../src/shards/keys/entry.js";
import { generateDevice } from "../../../../src/shards/keys/generate.js";
import { OneTimeTree } from "../../../../src/shards/keys/one-time-keys.js";
import { rootSignatureId, signRoot, signingMaster } from "../../../../src/shards/keys/root-signature.js";
import { sealRoot, sealedRootId } from "../../../../src/shards/keys/sealed-root.js";
import { toHex0x } from "../../../../src/base/encoding/hex.js";
import { externalAad, meshId } from "../../../ca/core/fixtures.js";
import { jointTerms } from "../../../shards/joint/samples.js";
import { expectFailure } from "../../device-fixture.js";
import { DIGEST, INDEX, JointWorld, OFFLINE } from "./world.js";

const source: KeySource = { mac: (message) => hmac(new Uint8Array(32).fill(5), message), close: () => undefined };
const [first, second] = [jointTerms.settings.owner, x25519.getPublicKey(new Uint8Array(32).fill(7))];
const codeOf = (owner: Uint8Array): string => masterCode(ownerFingerprint(owner));

describe("the owner of a device's joint shards", () => {
  const world = new JointWorld();
  const rows = new Map<string, Uint8Array>();
  /** The code that the first `by` members approve. */
  let approved: { code: string; by: number } | undefined;
  const ownerInUse = (): Promise<string | undefined> => world.shards.withSeed((_, { joint }) => joint?.owner);

  beforeEach(() => {
    approved = undefined;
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
        if (approved?.code === masterCode(body.subarray(0, 32)) && validator.seat <= approved.by)
          return validator.partOf(approvalToSign(meshId, 1, body));
        throw refused("master-not-approved", "it is not approved", "None.");
      };
    }
  });
  afterEach(() => mock.restoreAll());

  /** Posts a version that the registrar has generated. */
  async function generate(version: number): Promise<void> {
    const context = { meshId, device: INDEX, version };
    const sharing = { scheme: 2, threshold: 2, shards: 2 } as const;
    const chain = await nextChain(source, meshId, 1);
    const made = await generateDevice(context, {
      source,
      chain,
      sharing,
      oneTime: { count: 4, type: KEY_TYPE.ed25519 },
    });
    const tree = new EntryTree(entryLeaf(made.entry));
    for (const { id, bytes } of made.shards) rows.set(id.join(), bytes);
    rows.set(made.entryId.join(), encodePlacedEntry({ entry: made.entry, position: 0, count: 1, path: tree.path(0) }));
    rows.set(rootSignatureId(context).join(), await signRoot(await signingMaster(source), context));
    rows.set(sealedRootId(context).join(), await sealRoot(source, world.agent.provisioning.enrolment.key, context));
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
    approved = { code: masterCode((await signingMaster(source)).publicKey), by: 2 };
    expect(await ownerInUse()).to.equal(undefined);
    expect(await world.shards.map(OFFLINE)).to.include({ version: 4 });
    expect(await openAll()).to.deep.equal(["registrar", "joint"]);
  });
});
