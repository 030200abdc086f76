/** Signatures of joint shards, verified against a real ledger. */
import { randomBytes } from "node:crypto";

import { expect } from "chai";
import { getBytes } from "ethers";

import { blstBls } from "../../../src/base/runtime/blst.js";
import { type SignerOptions, verifyDeviceSignature } from "../../../src/shards/client/one-time-verifier.js";
import {
  type JointEntry,
  encodeJointEntry,
  jointEntryPayload,
  jointEntryToSign,
} from "../../../src/shards/core/joint/entry.js";
import { encodeJointSettings } from "../../../src/shards/core/joint/settings.js";
import { type OneTimeSignature, OneTimeTree } from "../../../src/shards/keys/one-time-keys.js";
import { GROUP_SECRET, type Mesh, connection, officeOf, secretOf } from "../../contracts/mesh.js";
import { install, prepare, register, revoke } from "../../contracts/move-fixture.js";
import { BATCH, mapOf, withFleet } from "../../contracts/shard-map-fixture.js";
import { expectFailure } from "../../device/device-fixture.js";
import { jointTerms, sampleEntry } from "./samples.js";

const { time, loadFixture, setBalance } = connection.networkHelpers;
const DIGEST = new Uint8Array(64).fill(1);

async function post({ shards, registrar }: Mesh, version: number): Promise<void> {
  const validFrom = (await time.latest()) + 1;
  const terms = mapOf({ version, validFrom, validUntil: validFrom + 86_400, root: sampleEntry.mapRoot });
  await shards.connect(registrar).rotate(1, terms, encodeJointSettings(jointTerms.settings));
}

async function withJointMap(): Promise<Mesh> {
  const mesh = await withFleet(connection);
  await post(mesh, 1);
  return mesh;
}

describe("a joint signature against the mesh", () => {
  let mesh: Mesh;
  let first: OneTimeSignature;
  beforeEach(async () => {
    mesh = await loadFixture(withJointMap);
    first = await signed();
  });

  async function signed(changes: Partial<JointEntry> = {}, secret = GROUP_SECRET): Promise<OneTimeSignature> {
    const [seed, from] = [randomBytes(32), await time.latest()];
    const tree = await OneTimeTree.derive(seed, sampleEntry.oneTimeKeys, sampleEntry.oneTimeType);
    const own = { version: 1, from, until: from + 3_000, keepUntil: from + 4_000, oneTimeRoot: tree.root };
    const payload = jointEntryPayload({ ...sampleEntry, ...own, ...changes });
    const signature = blstBls.sign(secret, jointEntryToSign(getBytes(await mesh.anchor.domainSeparator()), payload));
    return tree.sign(seed, 0, DIGEST, encodeJointEntry(payload, signature));
  }
  const shards = () => mesh.shards.connect(mesh.registrar);
  const verify = async (signature: OneTimeSignature, options: SignerOptions = {}) => {
    const on = { anchor: await mesh.anchor.getAddress(), provider: connection.ethers.provider };
    return verifyDeviceSignature(signature, DIGEST, on, { now: await time.latest(), device: 7, ...options });
  };

  it("names a joint signer, whose key ends with its period or its version", async () => {
    expect(await verify(first)).to.include({ device: 7, fleetId: 1, period: 3, status: "active", origin: "proven" });
    expect(await verify(first, { now: (await time.latest()) + 3_000 })).to.include({ status: "grace" });
    await post(mesh, 2);
    await expectFailure(verify(first, { now: (await time.latest()) + 600 }), "key-ended");
  });

  it("refuses a key whose period or version had ended at the receipt, and does not count it as used", async () => {
    const [now, used] = [await time.latest(), new Set<number>()];
    await expectFailure(verify(first, { used, now: now + 4_000 }), "key-ended");
    expect(await verify(first, { now: now + 3_000 })).to.include({ status: "grace" });
    await time.increase(100);
    await shards().shorten(1, 0, 1, now + 100, 0);
    await expectFailure(verify(first, { used }), "key-ended");
    await expectFailure(verify(first, { used, receivedAt: now + 100 }), "key-ended");
    expect(await verify(first, { used, receivedAt: now + 99, now: now + 4_000 })).to.include({ status: "active" });
  });

  it("records used joint keys for each root", async () => {
    const sets: Record<string, Set<number>> = {};
    const used = (root: Uint8Array) => (sets[root.join()] ??= new Set());
    for (const one of [first, await signed({ turn: 1 })]) await verify(one, { used });
    await expectFailure(verify(first, { used }), "key-used");
  });

  it("refuses a joint entry by other keys, or with another fleet or settings than the ledger has", async () => {
    await expectFailure(verify(await signed({}, secretOf(8n))), "bad-signature");
    await expectFailure(verify(await signed({ fleetId: 2 })), "map-mismatch");
    await expectFailure(verify(await signed({ mapRoot: randomBytes(32) })), "map-mismatch");
  });

  it("refuses a joint signature after a limit, a revocation or an invalidation", async () => {
    await shards().limitDevice(BATCH, 7, (await time.latest()) + 1);
    await time.increase(2);
    await expectFailure(verify(first), "map-limited");
    await revoke(mesh, [0], [1n << 7n]);
    await expectFailure(verify(first), "revoked");
    await shards().invalidate(1, 0, 1);
    await expectFailure(verify(first), "map-invalid");
  });

  it("refuses joint signatures under disabled group keys, also after the recovery", async () => {
    const anchor = await mesh.anchor.getAddress();
    await setBalance(anchor, 10n ** 20n);
    await mesh.groupKeys.connect(await connection.ethers.getImpersonatedSigner(anchor)).disableKeys();
    await expectFailure(verify(first), "generation-old");
    await install(mesh, officeOf(mesh, 2n, 2n, secretOf(8n)));
    await expectFailure(verify(first, { retiredKeys: true }), "generation-old");
    expect(await verify(await signed({ generation: 2 }, secretOf(8n)))).to.include({ origin: "proven" });
  });

  it("keeps a joint version invalid after a move has reused its number and settings", async () => {
    for (let i = 0; i < 6; i++) await register(mesh, i);
    const next = await prepare(mesh);
    await post(mesh, 2);
    const invalidated = await signed({ version: 2 });
    await shards().invalidate(1, 0, 2);
    await next.groupKeys.takeOver();
    await post(next, 2);
    await expectFailure(verify(invalidated), "map-invalid");
    expect(await verify(await signed({ version: 2 }))).to.include({ status: "active" });
  });
});
