/** One-time signatures, verified against a real ledger by the library and by the command. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { getBytes } from "ethers";

import { type SignerOptions, verifyDeviceSignature } from "../../../src/api/contracts.js";
import { DeadlineTable } from "../../../src/attestation/core/attestation-deadlines.js";
import { formatMeshFile } from "../../../src/base/runtime/mesh-file.js";
import {
  type OneTimeSignature,
  decodeOneTimeSignature,
  encodeOneTimeSignature,
} from "../../../src/shards/keys/one-time-keys.js";
import { expectSentence, swarmkeep } from "../../cli/command-line.js";
import { deployLog, enforce, logDeadlines } from "../../contracts/attestation-log-fixture.js";
import { type Mesh, SCOPES, connection, word } from "../../contracts/mesh.js";
import { move, prepare, register, revoke } from "../../contracts/move-fixture.js";
import { BATCH, HOLDERS, POLICY, mapOf, withFleet } from "../../contracts/shard-map-fixture.js";
import { codeOf } from "../../errors.js";
import { expectFailure } from "../../device/device-fixture.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { DEVICE, DIGEST, MESSAGE, postSigningDevice } from "./signing-device.js";
import { serve } from "../../ledger/support/serve.js";

const BIT = [1n << BigInt(DEVICE)];
const { time, loadFixture } = connection.networkHelpers;

async function signed(): Promise<{ mesh: Mesh; first: OneTimeSignature }> {
  const mesh = await withFleet(connection);
  return { mesh, first: await postSigningDevice(mesh, { version: 1 }) };
}

describe("a one-time signature against the mesh", () => {
  let mesh: Mesh;
  let first: OneTimeSignature;
  beforeEach(async () => {
    ({ mesh, first } = await loadFixture(signed));
  });
  after(removeScratchFolders);

  const shards = () => mesh.shards.connect(mesh.registrar);
  const verify = async (signature: OneTimeSignature, options: SignerOptions = {}, digest = DIGEST) => {
    const on = { anchor: await mesh.anchor.getAddress(), provider: connection.ethers.provider };
    const decoded = decodeOneTimeSignature(encodeOneTimeSignature(signature));
    return verifyDeviceSignature(decoded, digest, on, { now: await time.latest(), device: DEVICE, ...options });
  };

  it("names its device, fleet and version, and the state of that version", async () => {
    expect(await verify(first)).to.include({ device: DEVICE, fleetId: 1, version: 1, status: "active" });
    await expectFailure(verify(first, { now: 1 }), "map-pending");
    const second = await postSigningDevice(mesh, { version: 2 });
    expect(await verify(second, { device: DEVICE, fleetId: 1 })).to.include({ version: 2, status: "active" });
    expect(await verify(first)).to.include({ status: "grace" });
    const receivedAt = await time.latest();
    await time.increase(600);
    await expectFailure(verify(first), "key-ended");
    expect(await verify(first, { receivedAt })).to.include({ status: "grace" });
    await expectFailure(verify(first, { receivedAt: 1 }), "map-pending");
    expect(await verify(await postSigningDevice(mesh, { version: 1, isOwn: true }))).to.include({ status: "active" });
  });

  it("is refused for another message or signer, a second time, and without its entry", async () => {
    await expectFailure(verify(first, {}, new Uint8Array(64)), "bad-signature");
    const used = new Set<number>();
    await expectFailure(verify(first, { device: DEVICE + 1, used }), "wrong-signer");
    await expectFailure(verify(first, { fleetId: 2 }), "wrong-signer");
    await verify(first, { used });
    await expectFailure(verify(first, { used }), "key-used");
    const { entry: _, ...bare } = first;
    await expectFailure(verify(bare), "no-entry");
    await expectFailure(verify({ ...first, entry: Uint8Array.of(0) }), "malformed");
  });

  it("a verifier with the ledger accepts no signature for want of a signer, a time or an answer", async () => {
    await expectFailure(verify(first, { device: undefined }), "expectation-missing");
    await expectFailure(verify(first, { device: Number.NaN }), "wrong-signer");
    for (const name of ["now", "receivedAt"]) await expectFailure(verify(first, { [name]: Number.NaN }), "bad-time");
    const anchor = await mesh.anchor.getAddress();
    const { attempt, calls } = countingCalls(anchor);
    expect(await attempt(-1)).to.equal("done");
    // `isRevoked` and `statusAt` are the last two.
    for (const failing of [calls() - 1, calls() - 2, calls() - 3])
      expect(await attempt(failing), `call ${failing}`).to.equal("down");
  });

  /** Verifies `first` through a provider whose call with the given number fails. */
  function countingCalls(anchor: string) {
    const { provider } = connection.ethers;
    let [count, whole] = [0, 0];
    const attempt = async (failing: number): Promise<string> => {
      count = 0;
      const call: typeof provider.call = (request) =>
        count++ === failing
          ? Promise.reject(Object.assign(new Error("down"), { code: "down" }))
          : provider.call(request);
      const code = await codeOf(
        verifyDeviceSignature(first, DIGEST, { anchor, provider: { provider, call } }, { fleetId: 1 }),
      );
      whole = Math.max(whole, count);
      return code;
    };
    return { attempt, calls: () => whole };
  }

  it("is refused if its keys are only in the map of another fleet", async () => {
    await mesh.fleets.connect(mesh.registrar).registerFleet(1, SCOPES, POLICY, word(2), 512, 1);
    await expectFailure(verify(await postSigningDevice(mesh, { version: 1, fleetId: 2 })), "map-mismatch");
  });

  it("is refused while its device is held, and for good once that is revoked", async () => {
    const revocations = mesh.revocations.connect(mesh.registrar);
    await revocations.hold(BATCH, [0], BIT);
    expect(await expectFailure(verify(first), "revoked")).to.have.nested.property("details.exclusion", "held");
    await revocations.release(BATCH, [0], BIT);
    await verify(first);
    await revoke(mesh, [0], BIT);
    expect(await expectFailure(verify(first), "revoked")).to.have.nested.property("details.exclusion", "revoked");
  });

  it("is refused while its device is held because of its attestation", async () => {
    const log = await deployLog(mesh);
    await log.connect(mesh.registrar).changePolicy(1, "0x821901");
    const now = await time.latest();
    const failed = new DeadlineTable().after([{ index: DEVICE, fleetId: 1, term: 1, issued: now, deadline: now }]);
    await logDeadlines(mesh, log, failed);
    await enforce(mesh, log, failed);
    const [anchor, attestationLog] = [await mesh.anchor.getAddress(), await log.getAddress()];
    const on = { anchor, attestationLog, provider: connection.ethers.provider };
    await expectFailure(verifyDeviceSignature(first, DIGEST, on, { fleetId: 1 }), "on-hold");
    const served = await serve(mesh.on.provider);
    const place = { chainId: mesh.chainId, meshId: getBytes(mesh.meshId), anchor, attestationLog };
    const file = { ...TEST_MESH, ...place, deployedBlock: 0, rpc: [served.url], ownNode: true };
    const byFile = verifyDeviceSignature(first, DIGEST, { anchor, provider: on.provider, file }, { fleetId: 1 });
    await expectFailure(byFile, "on-hold").finally(() => served.close());
  });

  it("is refused under the versions from which its device is excluded, also after a later limit", async () => {
    await shards().limitDevice(BATCH, DEVICE, (await time.latest()) + 100);
    await verify(first);
    await time.increase(200);
    await expectFailure(verify(first), "map-limited");
    const second = await postSigningDevice(mesh, { version: 2 });
    await shards().limitDevice(BATCH, DEVICE, (await time.latest()) + 100);
    await verify(second);
    await expectFailure(verify(first), "map-limited");
  });

  it("needs the device's scope while a part of its fleet is limited", async () => {
    const limit = async (scope: string) => shards().limitScope(1, scope, await time.latest());
    await limit("geo:v");
    await verify(first);
    await limit("geo:u33d");
    await expectFailure(verify(first), "scope-needed");
    await expectFailure(verify(first, { scope: "geo:zz" }), "scope-needed");
    await expectFailure(verify(first, { scope: "geo:u33db" }), "map-limited");
    await verify(first, { scope: "geo:u33e" });
    for (const scope of SCOPES) await limit(scope);
    await expectFailure(verify(first), "map-limited");
  });

  it("is refused under an invalidated version", async () => {
    await shards().invalidate(1, 0, 1);
    await expectFailure(verify(first), "map-invalid");
  });

  it("keeps its verdict after a move, also under versions that were not copied", async () => {
    await shards().limitDevice(BATCH, DEVICE, await time.latest());
    const later = [];
    const posted = [];
    for (const version of [2, 3, 4, 5]) {
      later.push(await postSigningDevice(mesh, { version }));
      posted.push(await time.latest());
    }
    const [invalidated, left, , copied] = later as [OneTimeSignature, OneTimeSignature, unknown, OneTimeSignature];
    await shards().invalidate(1, 0, 2);
    for (let i = 0; i < 6; i++) await register(mesh, i);
    await move(mesh);
    await expectFailure(verify(first), "map-limited");
    await expectFailure(verify(invalidated), "map-invalid");
    await expectFailure(verify(left), "key-ended");
    expect(await verify(left, { receivedAt: posted[1] })).to.include({ version: 3 });
    expect(await verify(left, { receivedAt: posted[3] })).to.include({ version: 3, status: "grace" });
    expect(await verify(copied)).to.include({ version: 5, status: "active" });
  });

  it("ignores what a registrar sends to the former contracts after a move", async () => {
    const [later, receivedAt] = [[] as OneTimeSignature[], await time.latest()];
    for (const version of [2, 3]) later.push(await postSigningDevice(mesh, { version }));
    for (let i = 0; i < 6; i++) await register(mesh, i);
    await move(mesh);
    for (const version of [1, 3]) await shards().invalidate(1, 0, version);
    expect(await verify(first, { receivedAt })).to.include({ version: 1 });
    expect(await verify(later[1] as OneTimeSignature)).to.include({ version: 3, status: "active" });
    await expectFailure(verify(await postSigningDevice(mesh, { version: 4 })), "map-mismatch");
  });

  it("judges a version whose number was used again by the former contracts' state at the move", async () => {
    for (let i = 0; i < 6; i++) await register(mesh, i);
    const next = await prepare(mesh);
    const cutOff = await postSigningDevice(mesh, { version: 2 });
    const receivedAt = await time.latest();
    const invalidated = await postSigningDevice(mesh, { version: 3 });
    await shards().invalidate(1, 0, 3);
    await next.groupKeys.takeOver();
    const validFrom = await time.latest();
    const terms = mapOf({ version: 2, validFrom, validUntil: validFrom + 86_400 });
    await next.shards.connect(next.registrar).rotate(1, terms, HOLDERS);
    await shards().invalidate(1, 0, 2);
    await expectFailure(verify(cutOff), "key-ended");
    expect(await verify(cutOff, { receivedAt })).to.include({ version: 2 });
    await expectFailure(verify(invalidated), "map-invalid");
  });

  it("by the command: is good until the device is revoked, which a bare root does not show and says so", async () => {
    const served = await serve(mesh.on.provider);
    const folder = await scratchFolder();
    const place = { chainId: mesh.chainId, meshId: getBytes(mesh.meshId), anchor: await mesh.anchor.getAddress() };
    const file = { ...TEST_MESH, ...place, deployedBlock: 0, rpc: [served.url], ownNode: true };
    await writeFile(join(folder, "mesh.json"), formatMeshFile(file));
    await writeFile(join(folder, "firmware"), MESSAGE);
    await writeFile(join(folder, "signature"), encodeOneTimeSignature(first));
    const run = (...words: string[]) =>
      swarmkeep(["shards", "verify", join(folder, "firmware"), "--signature", join(folder, "signature"), ...words]);
    const onMesh = ["--mesh", join(folder, "mesh.json")];
    try {
      const good = JSON.parse((await run(...onMesh, "--fleet", "1", "--json")).stdout) as { root: string };
      expect(good).to.include({ verified: true, isSignerChecked: true, device: DEVICE, fleetId: 1, version: 1 });
      await revoke(mesh, [0], BIT);
      expectSentence(await run(...onMesh, "--fleet", "1"), "refused", "revoked");
      expect((await run("--one-time-root", good.root)).stdout).to.match(/^good.*\nnot proven .*revoked/);
      expectSentence(await run("--one-time-root", good.root, "--device", "7"), "usage", "option-conflict");
    } finally {
      await served.close();
    }
  });
});
