/** Where commands store their last bundle, and what they make of the files of released versions. */
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mock } from "node:test";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { TRANSITION_SECONDS } from "../../../src/base/statements/cose.js";
import { decodeBundle, encodeBundle } from "../../../src/ca/core/bundle.js";
import { writeGatewayKeys } from "../../../src/coap/folder.js";
import { takeBundle } from "../../../src/device/verifier/last-bundle.js";
import { openHeadMemory } from "../../../src/device/revocation/head-file.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { NOW, hex, meshId, seed } from "../../ca/core/fixtures.js";
import { cross, group, link, testRoot } from "../../ca/core/roots/root-world.js";
import { crossWith } from "../../ca/core/trust/forgeries.js";
import { type ServedMesh, committeeListBy, servedMesh } from "../../ca/core/trust/served-mesh.js";
import { commandsWith, deviceFolder } from "../../ca/core/trust/verifiers.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { PASSPHRASE, openTestDevice } from "../../device/device-fixture.js";
import { TestMesh, checks } from "../../device/mesh-fixture.js";
import { codeOf } from "../../errors.js";

const MEMORY = `heads-${hex(meshId.subarray(0, 8))}`;

describe("the last bundle of commands", () => {
  let mesh: ServedMesh;
  let devices: TestMesh;
  let folder: string;
  const under = (root: Uint8Array) => commandsWith(["--data", folder, "--root", hex(root)], "cert verify");

  async function recover(
    role: string,
    bundle: Uint8Array,
    fingerprint: Uint8Array,
    more: string[] = [],
  ): Promise<string> {
    const file = join(await scratchFolder(), "bundle.cbor");
    await writeFile(file, bundle);
    const words = [role, "recover", "--data", folder, "--bundle", file, "--fingerprint", hex(fingerprint)];
    const { stdout, stderr } = await swarmkeepInProcess([...words, ...more], { SWARMKEEP_PASSPHRASE: PASSPHRASE });
    return stdout + stderr;
  }

  before(async () => {
    devices = await TestMesh.create();
    mock.timers.enable({ apis: ["Date"], now: 1_000 * NOW });
  });
  beforeEach(async () => void ([mesh, folder] = [await servedMesh(), await scratchFolder()]));
  afterEach(removeScratchFolders);
  after(() => mock.timers.reset());

  it("respects the generation and the root that a released version has stored", async () => {
    const [first, second] = [await mesh.bundle(), await testRoot("second", 40)];
    await mesh.rekey();
    const rekeyed = await mesh.bundle();
    await mesh.world.replace(second);
    const verifier = await under(mesh.world.rootFingerprint);
    await writeFile(join(folder, `generation-${MEMORY}.json`), '{"highest":2}\n');
    expect(await codeOf(verifier.offer(first, group(1)))).to.equal("generation-old");
    await writeFile(join(folder, `root-${MEMORY}.json`), encodeCbor([second.key.bytes, NOW]));
    expect(await codeOf(verifier.offer(rekeyed, group(2)))).to.equal("root-old");
    await verifier.offer(await mesh.bundle(), group(2));
    expect(await readdir(folder)).to.include(`bundle-${MEMORY}.cbor`);
  });

  it("names a damaged file instead of starting afresh", async () => {
    const [verifier, bundle] = [await under(mesh.world.rootFingerprint), await mesh.bundle()];
    for (const [name, code] of [
      [`root-${MEMORY}.json`, "root-file-damaged"],
      [`generation-${MEMORY}.json`, "generation-file-damaged"],
      [`bundle-${MEMORY}.cbor`, "root-file-damaged"],
    ] as const) {
      await writeFile(join(folder, name), "{}");
      expect(await codeOf(verifier.offer(bundle, group(1))), name).to.equal(code);
    }
  });

  it("keeps its keys when --root changes to the new root", async () => {
    await (await under(mesh.world.rootFingerprint)).offer(await mesh.bundle(), group(1));
    const [second, thief] = [await testRoot("second", 40), group(1, "thief")];
    await mesh.world.replace(second);
    const verifier = await under(sha256(second.certificate));
    const crossCertificates = [await cross(second, thief)];
    const forged = encodeBundle({ root: second.certificate, crossCertificates, committeeList: undefined });
    expect(await codeOf(verifier.offer(forged, thief))).to.equal("root-old");
    await verifier.offer(await mesh.bundle(), group(1));
    expect(await codeOf(verifier.offer(forged, thief))).to.equal("wrong-mesh");
  });

  it("does not fall back to a device's retired keys when a bundle omits the old successions", async () => {
    folder = await deviceFolder(mesh, devices, "bundle");
    const [verifier, retired] = [await commandsWith(["--data", folder], "cert verify"), await mesh.bundle()];
    for (const generation of [2, 3]) {
      await mesh.rekey();
      const { crossCertificates, successions, ...rest } = decodeBundle(await mesh.bundle());
      const short = { ...rest, crossCertificates: crossCertificates.slice(-2), successions: successions?.slice(-1) };
      await verifier.offer(encodeBundle(short), group(generation));
    }
    expect(await codeOf(verifier.offer(retired, group(1)))).to.equal("generation-old");
  });

  it("drops a thief's generations with `device recover`, also on a device as delivered", async () => {
    folder = await deviceFolder(mesh, devices, "delivery");
    const verifier = await commandsWith(["--data", folder], "cert verify");
    const [second, third] = [group(2, "thief"), group(3, "thief")];
    const later = {
      successions: [link(group(1), second), link(second, third)],
      committeeList: committeeListBy(third, 9),
    };
    const stolen = encodeBundle({ ...decodeBundle(await mesh.bundle()), ...later });
    await verifier.offer(stolen, third);
    const fingerprint = await mesh.recover();
    expect(await recover("device", await mesh.bundle(), fingerprint)).to.include(
      "accepted     group keys of generation 2",
    );
    expect(await codeOf(verifier.offer(stolen, third))).to.equal("wrong-mesh");
    await verifier.offer(await mesh.bundle(), group(2));
  });

  it("refuses `cert recover` while the device in the folder still trusts the stolen keys", async () => {
    folder = await deviceFolder(mesh, devices, "bundle");
    const fingerprint = await mesh.recover();
    const bundle = await mesh.bundle();
    expect(await recover("cert", bundle, fingerprint)).to.include("swarmkeep device recover");
    await recover("device", bundle, fingerprint);
    expect(await recover("cert", bundle, fingerprint)).to.include("trusted      group keys of generation 2");
  });

  for (const role of ["cert", "device"])
    it(`forgets a thief's heads with ${role} recover, but no heads when that is repeated`, async () => {
      if (role === "device") folder = await deviceFolder(mesh, devices, "bundle");
      const pin = role === "cert" ? ["--root", hex(mesh.world.rootFingerprint)] : [];
      const verifier = await commandsWith(["--data", folder, ...pin], "drl show");
      await verifier.offer(await mesh.bundle(), group(1));
      const path = join(folder, role === "cert" ? `${MEMORY}.json` : "head.json");
      (await openHeadMemory(path)).remember({ number: 1, issued: NOW + 1e8, root: seed("list") }, seed("head"));
      const [fingerprint, bundle] = [await mesh.recover(), await mesh.bundle()];
      const confirm = (given: Uint8Array) => recover(role, bundle, given, pin);
      await confirm(seed("other"));
      expect((await openHeadMemory(path)).mark?.issued).to.equal(NOW + 1e8);
      await confirm(fingerprint);
      await verifier.offer(bundle, group(2));
      const { mark } = await openHeadMemory(path);
      expect(mark?.issued).to.be.at.most(NOW);
      expect(await confirm(fingerprint)).to.include("generation 2");
      expect((await openHeadMemory(path)).mark).to.deep.equal(mark);
    });

  it("is not rolled back by a concurrent command", async () => {
    const [first, retired] = [await mesh.bundle(), await mesh.bundle()];
    await mesh.rekey();
    const [current, pins] = [await mesh.bundle(), { rootFingerprint: mesh.world.rootFingerprint, now: NOW }];
    for (const offers of [
      [current, retired],
      [retired, current],
      [current, retired, retired, retired],
    ]) {
      const memory = join(await scratchFolder(), "heads.json");
      const take = (offered: Uint8Array) =>
        takeBundle({ offered, pins, ofDevice: undefined, memory, isNamedByOffer: false }, checks);
      await take(first);
      await Promise.allSettled(offers.map(take));
      expect(await codeOf(take(retired))).to.equal("generation-old");
    }
  });

  it("refuses another mesh under a new root that it has not seen, if --memory names its file", async () => {
    const memory = ["--data", folder, "--memory", join(folder, "heads.json")];
    const pinned = (root: Uint8Array) => commandsWith([...memory, "--root", hex(root)], "cert verify");
    await (await pinned(mesh.world.rootFingerprint)).offer(await mesh.bundle(), group(1));
    const [second, thief] = [await testRoot("second", 40), group(1, "thief")];
    const crossCertificates = [await crossWith(second, { keys: thief.keys, meshId: seed("other") })];
    const forged = encodeBundle({ root: second.certificate, crossCertificates, committeeList: undefined });
    expect(await codeOf((await pinned(sha256(second.certificate))).offer(forged, thief))).to.equal("root-old");
  });

  it("refuses another mesh under a renewal of its root that it has not seen", async () => {
    await (await under(mesh.world.rootFingerprint)).offer(await mesh.bundle(), group(1));
    await mesh.world.renew(20);
    const [{ root }, thief] = [mesh.world, group(1, "thief")];
    const crossCertificates = [await crossWith(root, { keys: thief.keys, meshId: seed("other") })];
    const forged = encodeBundle({ root: root.certificate, crossCertificates, committeeList: undefined });
    const verifier = await under(sha256(root.certificate));
    expect(await codeOf(verifier.offer(forged, thief))).to.equal("wrong-mesh");
    await verifier.offer(await mesh.bundle(), group(1));
  });

  for (const role of ["cert", "device"])
    it(`forgets a thief's heads with ${role} recover after the thief has led it to the recovered keys`, async () => {
      if (role === "device") folder = await deviceFolder(mesh, devices, "bundle");
      const pin = role === "cert" ? ["--root", hex(mesh.world.rootFingerprint)] : [];
      const verifier = await commandsWith(["--data", folder, ...pin], "drl show");
      await verifier.offer(await mesh.bundle(), group(1));
      const path = join(folder, role === "cert" ? `${MEMORY}.json` : "head.json");
      (await openHeadMemory(path)).remember({ number: 1, issued: NOW + 1e8, root: seed("list") }, seed("head"));
      const fingerprint = await mesh.recover();
      // The transition period is over at once, so the next true bundle drops the succession.
      const successions = [link(group(1), group(2), NOW - TRANSITION_SECONDS)];
      for (const changes of [{ successions }, {}]) {
        const bundle = encodeBundle({ ...decodeBundle(await mesh.bundle()), ...changes });
        if (role === "cert") await codeOf(verifier.offer(bundle, group(2)));
        else {
          const { agent } = await openTestDevice(devices, folder);
          await agent.adoptBundle(bundle).finally(() => agent.close());
        }
      }
      const bundle = await mesh.bundle();
      expect(await recover(role, bundle, fingerprint, pin)).to.include("generation 2");
      expect((await openHeadMemory(path)).mark).to.equal(undefined);
      await verifier.offer(bundle, group(2));
    });

  it("gives a gateway the recovered keys with `coap recover`, and only with their fingerprint", async () => {
    const facts = { ...mesh.delivery(), name: "hall-3", rootCertificate: mesh.world.first.certificate };
    await writeGatewayKeys(folder, PASSPHRASE, facts, { base: 256, keys: new Map() }, LIGHT_KDF);
    const fingerprint = await mesh.recover();
    expect(await recover("coap", await mesh.bundle(), seed("other"))).to.include(
      "no certificate with the confirmed fingerprint",
    );
    expect(await recover("coap", await mesh.bundle(), fingerprint)).to.include(
      "trusted      group keys of generation 2",
    );
    expect(await readdir(folder)).to.include("bundle.cbor");
  });
});
