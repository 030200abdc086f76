/** Devices, verifiers, gateways and validators follow the root's successors, and nothing else. */
import { spawnSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { toHex0x } from "../../../../src/base/encoding/hex.js";
import { decodeX509Certificate, distinguishedName } from "../../../../src/base/encoding/x509/x509.js";
import { meshDomain } from "../../../../src/base/encoding/x509/x509-names.js";
import { decodeText } from "../../../../src/base/statements/text.js";
import { rootsPem } from "../../../../src/ca/client/roots/device-roots.js";
import { GatewayRoots } from "../../../../src/coap/gateway-roots.js";
import { takeBundle } from "../../../../src/device/verifier/last-bundle.js";
import { decodeBundle, encodeBundle, verifyBundle } from "../../../../src/ca/core/bundle.js";
import { CHAIN_FILE_PATH, CHAIN_PATH } from "../../../../src/ca/core/roots/document-paths.js";
import { createRootCrl } from "../../../../src/ca/core/roots/root-crl.js";
import { type KnownRoots, crossFor, trustedRoots } from "../../../../src/ca/core/roots/root-history.js";
import { signedBySwarm } from "../../../../src/ca/core/x509/x509-authority.js";
import { PROFILES } from "../../../../src/ca/core/profiles/profile.js";
import { leafToSign } from "../../../../src/ca/core/x509/x509-leaf-frame.js";
import { openRootDocuments } from "../../../../src/ca/node/roots/root-documents.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { type TestDevice, makeDevice, openTestDevice } from "../../../device/device-fixture.js";
import { TestMesh, checks } from "../../../device/mesh-fixture.js";
import { codeOf, codeOfCall } from "../../../errors.js";
import { NOW, ed25519Holder, seed } from "../fixtures.js";
import { type TestRoot, YEAR, cross, group, link, rootWorld, step, testRoot } from "./root-world.js";
import { knownAuthority, neededAuthority } from "../../../../src/ca/node/issuing/authority.js";

describe("the root's successors", () => {
  let world: Awaited<ReturnType<typeof rootWorld>>;
  let [second, thief] = [] as unknown as [TestRoot, TestRoot];
  let mesh: TestMesh;
  let device: TestDevice;
  const verify = (bundle: Uint8Array, rootFingerprint = world.rootFingerprint, now = NOW) =>
    verifyBundle(bundle, { rootFingerprint, now }, checks);
  const offer = (bundle: Uint8Array) => device.agent.adoptBundle(bundle);

  before(async () => {
    [mesh, second, thief] = [await TestMesh.create(), await testRoot("second", 40), await testRoot("thief", 40)];
  });
  beforeEach(async () => {
    mesh.clock.milliseconds = 1_000 * NOW;
    world = await rootWorld();
    device = await makeDevice(mesh, { changes: { rootFingerprint: world.rootFingerprint } });
    await offer(await world.bundle());
  });
  afterEach(() => device.agent.close());
  after(removeScratchFolders);

  it("are followed after 25 years on a shelf, through renewals, replacements and new group keys", async () => {
    for (let years = 11; years <= 20; years++) await world.renew(years);
    await world.rekey();
    await world.replace(await testRoot("short-lived", 22));
    await world.rekey();
    const bundle = await world.replace(second);
    mesh.clock.milliseconds += 25_000 * YEAR;
    expect(await offer(bundle)).to.equal(true);
    expect(device.agent.trust?.generation).to.equal(3);
    expect(decodeText((await device.store.pemFile("root")) as Uint8Array)).to.equal(rootsPem([second.certificate]));
    expect(codeOfCall(() => verify(bundle, world.rootFingerprint, NOW + 41 * YEAR))).to.equal("expired");
  });

  it("are never left for an earlier root, also after a restart", async () => {
    const [original, renewed, replaced] = [await world.bundle(), await world.renew(20), await world.replace(second)];
    const fork = await world.forge([step(world.first, thief)], thief);
    const path = join(world.folder, "mark");
    const restarted = async (bundle: Uint8Array): Promise<unknown> => {
      await device.agent.close();
      device = await openTestDevice(mesh, device.path);
      return offer(bundle);
    };
    const gateway = async (bundle: Uint8Array) =>
      (await GatewayRoots.open(world.mesh, `${path}.cbor`, mesh.clock)).adopt(bundle);
    const memory = `${path}.json`;
    const pins = { rootFingerprint: world.rootFingerprint, now: NOW };
    const command = (offered: Uint8Array) =>
      takeBundle({ offered, pins, ofDevice: undefined, memory, isNamedByOffer: false }, checks);
    for (const take of [restarted, gateway, command]) {
      await take(renewed);
      expect(await codeOf(take(original))).to.equal("root-old");
      await take(replaced);
      for (const old of [original, renewed, fork]) expect(await codeOf(take(old))).to.equal("root-old");
    }
    expect(codeOfCall(() => verify(fork, sha256(second.certificate)))).to.equal("wrong-mesh");
  });

  it("are pinned by a later delivery together with the first root", async () => {
    const [original, replaced] = [await world.bundle(), await world.replace(second)];
    await device.agent.close();
    const changes = { rootFingerprint: world.rootFingerprint, laterRoot: sha256(second.certificate) };
    device = await makeDevice(mesh, { changes });
    expect(await codeOf(offer(original))).to.equal("root-old");
    expect(await codeOf(offer(encodeBundle({ ...decodeBundle(replaced), root: thief.certificate })))).to.equal(
      "wrong-mesh",
    );
    expect(await offer(replaced)).to.equal(true);
  });

  it("cannot be forged or replayed with stolen shares", async () => {
    const { first } = world;
    const genuine = step(first, second);
    for (const [code, last, ...steps] of [
      ["root-forged", thief, step(thief, thief)],
      ["root-forged", thief, { ...genuine, certificate: thief.certificate }],
      ["root-forged", thief, { ...step(thief, thief), signature: null }],
      ["root-forged", second, step(first, second, 2)],
      ["root-forged", second, step(first, second, 1, seed("another mesh"))],
      ["root-replayed", second, genuine, genuine],
      ["root-replayed", first, genuine, step(second, first, 2)],
      ["root-replayed", first, { ...step(first, first), signature: null }],
      ["bad-signature", first, genuine],
    ] as const) {
      expect(await codeOf(offer(await world.forge(steps, last)))).to.equal(code);
    }
    const cancelled = decodeBundle(await world.forge([genuine], second)).rootHistory as Uint8Array;
    await world.renew(20);
    expect(await codeOf(world.roots.store.put([cancelled])), "at a validator").to.equal("root-forged");
  });

  it("cannot be forged with a stolen root key, whichever group keys it certifies", async () => {
    const steps = [step(world.first, thief)];
    const [earlier, same, later] = [group(0, "thief"), group(1, "thief"), group(2, "thief")];
    expect(await codeOf(offer(await world.forge(steps, thief, same)))).to.equal("root-forged");
    expect(await codeOf(offer(await world.forge(steps, thief, earlier, [earlier, group(1)])))).to.equal("root-forged");
    expect(await codeOf(offer(await world.forge(steps, thief, same, [same])))).to.equal("wrong-mesh");
    expect(await codeOf(offer(await world.forge(steps, thief, later, [group(1), later])))).to.equal("wrong-mesh");

    const newer = decodeBundle(await world.renew(20));
    const crossCertificates = [await cross(world.root, earlier), ...newer.crossCertificates];
    await offer(encodeBundle({ ...newer, crossCertificates, successions: [link(earlier, group(1))] }));
    expect(device.agent.trust?.former, "false previous keys").to.equal(undefined);
  });

  it("cannot be forged for a gateway that has seen a bundle", async () => {
    const adopt = async (bundle: Uint8Array) =>
      (await GatewayRoots.open(world.mesh, join(world.folder, "gateway"), mesh.clock)).adopt(bundle);
    const [steps, earlier, same] = [[step(world.first, thief)], group(0, "thief"), group(1, "thief")];
    expect(await adopt(await world.bundle())).to.equal(false);
    expect(await codeOf(adopt(await world.forge(steps, thief, same, [same])))).to.equal("wrong-mesh");
    expect(await codeOf(adopt(await world.forge(steps, thief, earlier, [earlier, group(1)])))).to.equal("root-forged");
    await world.rekey();
    expect(await adopt(await world.replace(second, 0))).to.equal(true);
  });

  it("leave TLS peers with only the mesh's own certificate accepting each other, and refusing retired keys", async () => {
    async function peer(name: string, bundle: Uint8Array) {
      const trust = verify(bundle);
      const { authority, toSign, crossCertificate } = neededAuthority(world.projection, trust.generation);
      const signed = (tbs: Uint8Array) => signedBySwarm(tbs, group(trust.generation).sign(tbs));
      const names = { dns: [`${name}.${meshDomain(authority.label)}`], ip: [], uri: [] };
      const fields = {
        serial: new Uint8Array(16).fill(1),
        key: ed25519Holder(name).key,
        notBefore: NOW,
        expires: NOW + 60,
      };
      const leaf = leafToSign(
        { ...fields, names, subject: distinguishedName(name), own: new Uint8Array(), usages: PROFILES.peer },
        authority,
      );
      const [ca, chain] = [join(world.folder, `${name}-ca.crt`), join(world.folder, `${name}.crt`)];
      await writeFile(ca, rootsPem([signed(toSign)]));
      await writeFile(chain, rootsPem([signed(leaf), crossCertificate]));
      return { ca, chain };
    }
    const retired = await peer("retired", await world.bundle());
    const peers = [await peer("before", await world.rekey()), await peer("after", await world.replace(second))];
    for (const { ca } of peers) {
      const options = ["verify", "-x509_strict", "-attime", `${NOW}`, "-CAfile", ca, "-untrusted"];
      const results = [...peers, retired].map(({ chain }) => spawnSync("openssl", [...options, chain, chain]).status);
      expect(results, ca).to.deep.equal([0, 0, 2]);
    }
  });

  it("are served whatever a thief of the root key publishes on the ledger", async () => {
    const before = await world.bundle();
    for (const junk of [Uint8Array.of(1), thief.certificate, await cross(world.first, group(1, "thief"))]) {
      world.apply("anchor", "RootRenewed", { certificate: toHex0x(junk) });
      world.apply("anchor", "KeysCertified", { generation: 1n, certificate: toHex0x(junk) });
    }
    expect(await world.bundle()).to.deep.equal(before);
    expect(knownAuthority(world.projection, 1)?.facts.keys).to.deep.equal(group(1).keys);
    expect(await offer(await world.replace(second, 0))).to.equal(true);
  });

  it("overlap with the previous root, and leave the bundle without the history as it was", async () => {
    const before = await world.bundle();
    const bundle = await world.replace(second);
    expect(await world.bundle(false)).to.deep.equal(before);
    const roots = verify(bundle).roots as KnownRoots;
    expect(trustedRoots(roots, NOW)).to.deep.equal([second.certificate, world.first.certificate]);
    expect(trustedRoots(roots, NOW + YEAR)).to.deep.equal([second.certificate]);
    expect(trustedRoots(verify(bundle, sha256(second.certificate)).roots as KnownRoots, NOW)).to.have.lengthOf(1);
    const [former, newest] = [before, bundle].map((one) => decodeBundle(one).crossCertificates[0]) as [
      Uint8Array,
      Uint8Array,
    ];
    expect(crossFor((await testRoot("leaf", 1)).certificate, newest, roots)).to.deep.equal(former);
    expect(crossFor((await testRoot("leaf", 2)).certificate, newest, roots)).to.deep.equal(newest);
  });

  it("take the root's documents from a replaced key, even if its thief has used the highest number", async () => {
    const host = { folder: { file: (name: string) => join(world.folder, name) }, mesh: world.mesh };
    const member = { replication: { add: () => undefined }, nowSeconds: () => NOW };
    // Each call is answered by a validator that has just started.
    const call = async (method: string, path: string, body?: Uint8Array) => {
      const { routes } = await openRootDocuments(host as never, member as never, world.roots);
      return (await routes.find((one) => one.method === method && one.path === path)?.handle({ body } as never))?.body;
    };
    const post = async ({ certificate, sign }: TestRoot, number: number) => {
      const fields = { number, thisUpdate: NOW, nextUpdate: NOW + YEAR, entries: [] };
      const { encoded } = await createRootCrl(fields, decodeX509Certificate(certificate, "root"), sign);
      expect(await call("POST", CHAIN_PATH.firstRootCrl, encoded)).to.deep.equal(encoded);
    };
    await post(world.first, 2 ** 47);
    await world.replace(second);
    await call("GET", CHAIN_FILE_PATH.firstRootCrl);
    expect(await codeOf(post(world.first, 2 ** 47 + 1))).to.equal("root-old");
    await post(second, 1);
    await world.replace(await testRoot("third", 40), 0);
    expect(await codeOf(call("GET", CHAIN_FILE_PATH.firstRootCrl))).to.equal("no-root-document");
  });

  it("refuses a history that is signed by a generation without a cross-certificate", async () => {
    const bundle = await world.forge([step(world.first, second)], second, group(2));
    expect(codeOfCall(() => verify(bundle))).to.equal("root-forged");
  });

  it("ignores other keys that a history lists for a certified generation", async () => {
    const bundle = await world.forge([step(world.first, second)], second, group(1), [group(1)], [group(1, "thief")]);
    expect(verify(bundle).generations.map(({ keys }) => keys)).to.deep.equal([group(1).keys]);
  });
});
