/** Devices whose manifest has no key that can decrypt their root, and parties that request a root in their name. */
import { expect } from "chai";

import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { generateDeviceKey } from "../../../src/ca/client/provisioning/identity.js";
import { derOfPem } from "../../../src/device/certificates/x509-files.js";
import { answerRootRequests } from "../../../src/shards/client/registrar/root-answers.js";
import type { Run } from "../../../src/shards/client/registrar/shard-folder.js";
import { contentHash, encodeShardAnswer } from "../../../src/shards/core/messages.js";
import { SHARD_PATH } from "../../../src/shards/core/paths.js";
import { type RootRequest, encodeRootRequest, rootRequestToSign } from "../../../src/shards/core/root-request.js";
import { verifyOnce } from "../../../src/shards/keys/one-time-keys.js";
import { RootRequests } from "../../../src/shards/node/root-requests.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { meshId, p256Holder } from "../../ca/core/fixtures.js";
import { type TestDevice, expectFailure } from "../../device/device-fixture.js";
import { INDEX, type OwnerWorld, openOwnerWorld } from "./owner-world.js";

const certificateOf = async ({ store }: TestDevice) =>
  derOfPem((await store.pemFile("certificate")) as Uint8Array) as Uint8Array;

/** @param later changes after the signature */
async function requestOf(
  { store, keystore }: TestDevice,
  changes: Partial<RootRequest> = {},
  later: Partial<RootRequest> = {},
) {
  const { enrolment } = store.provisioning;
  const fields = { device: INDEX, version: 1, recipient: p256Holder().key, enrolment, certificate: null, ...changes };
  return encodeRootRequest({
    ...fields,
    signature: await keystore.identity.sign(rootRequestToSign(meshId, fields)),
    ...later,
  });
}

describe("requests for a device root", () => {
  let world: OwnerWorld;
  afterEach(() => world.close());
  after(removeScratchFolders);

  /** Returns the number of devices that the registrar answers if the holders show it these requests. */
  function answered(run: Run, ...requests: Uint8Array[]): Promise<number> {
    world.instead.set(SHARD_PATH.rootRequests, () =>
      encodeShardAnswer({ shards: requests.splice(0), count: 0, bytes: 0 }),
    );
    return world.owner.turn((generator) => answerRootRequests(generator, run)).finally(() => world.instead.clear());
  }

  for (const [name, kind] of [
    ["in a token", { isInToken: true }],
    ["from its first boot", { isFirstBoot: true }],
    ["from its first boot in a token", { isFirstBoot: true, isInToken: true }],
  ] as const) {
    it(`gives shards and sealing to a device with a key ${name}, also under a new master`, async () => {
      const { owner, device } = (world = await openOwnerWorld(kind));
      await owner.generate();
      expect((await expectFailure(device.seal("early"), "no-shard-root")).message).to.contain("has requested it");
      expect(await owner.step()).to.deep.equal([]);
      const before = await device.seal("before");
      const digest = new Uint8Array(64);
      const { signature, root } = await device.shards.signOnce(digest);
      expect(verifyOnce(signature, root, digest, new Set())).to.equal(true);
      await owner.replace();
      await owner.approve();
      await owner.generate();
      const after = await device.seal("after");
      for (const { open } of [owner, device])
        expect([await open(before), await open(after)]).to.deep.equal(["before", "after"]);
    });
  }

  it("seals no root for a request that the manifest key has not signed, even with the device's certificate", async () => {
    const { owner, device } = (world = await openOwnerWorld({ isInToken: true }));
    const run = await owner.generate();
    const impostor = await world.newDevice(generateDeviceKey(KEY_TYPE.p256));
    const forged = [
      await requestOf(impostor),
      await requestOf(impostor, { enrolment: device.store.provisioning.enrolment }),
      await requestOf(impostor, { certificate: await certificateOf(impostor) }),
      await requestOf(device, {}, { recipient: p256Holder("holder").key }),
      await requestOf(device, { device: INDEX + 1 }),
      await requestOf(device, { device: 999 }),
      Uint8Array.of(1, 2, 3),
    ];
    const held = new RootRequests(world.calling);
    for (const body of forged)
      expect(() => held.add(body))
        .to.throw()
        .with.property("code");
    const noPoint = { type: KEY_TYPE.p256, bytes: Uint8Array.of(2, ...new Uint8Array(32).fill(0xff)) };
    const [valid, later] = [await requestOf(device), await requestOf(device, { version: 2 })];
    expect(await answered(run, ...forged, later, await requestOf(device, { recipient: noPoint }))).to.equal(0);
    expect(await answered({ ...run, version: 3 }, valid), "an old request").to.equal(0);
    expect([await answered(run, valid), await answered(run, valid)]).to.deep.equal([1, 0]);

    for (const body of [valid, later, valid]) held.add(body);
    expect(held.collect({ ...run, fleetId: 2, ids: [contentHash(later)] })).to.deep.equal([]);
    expect(held.collect({ ...run, ids: [] }).map(contentHash)).to.deep.equal([contentHash(later)]);
    expect(held.collect({ ...run, ids: [contentHash(later)] })).to.deep.equal([]);
  });

  it("seals a first-boot device's root only to its first certified key, until the registrar allows another", async () => {
    const { owner, device } = (world = await openOwnerWorld({ isFirstBoot: true }));
    const run = await owner.generate();
    const second = await world.newDevice(generateDeviceKey(KEY_TYPE.p256));
    const certificate = await certificateOf(device);
    const unsigned = Uint8Array.from(certificate).fill(1, -8, -1);
    const forged = [
      await requestOf(second, { certificate }),
      await requestOf(device, { certificate: unsigned }),
      await requestOf(device, { certificate, device: INDEX + 1 }),
      await requestOf(device),
    ];
    expect(await answered(run, ...forged)).to.equal(0);

    // The device sleeps through the version that answers it.
    await expectFailure(device.seal("early"), "no-shard-root");
    await owner.generate();
    await owner.generate();
    const data = await device.seal("data");
    await expectFailure(second.seal("early"), "no-shard-root");
    await owner.step();
    await expectFailure(second.seal("refused"), "no-shard-root");
    const { content } = await owner.withMaster((master) => master.keysOfDevice(1, INDEX, { anotherKey: true }));
    await owner.generate();
    await second.shards.restoreKeys(content);
    expect(await second.open(data)).to.equal("data");
  });
});
