/** Cross-certificates that a thief of the root key makes for the true group keys, and those that the founder replaces. */
import { X509Certificate } from "node:crypto";

import { expect } from "chai";

import { rootsPem } from "../../../src/ca/client/roots/device-roots.js";
import { decodeBundle, encodeBundle } from "../../../src/ca/core/bundle.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { rootHeaders } from "../../../src/ca/node/root-news.js";
import type { Nearby } from "../../../src/device/nearby/nearby.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { makeCrossCertificate, validity } from "../../ca/core/fixtures.js";
import { type TestDevice, makeDevice, openTestDevice } from "../device-fixture.js";
import { TestMesh } from "../mesh-fixture.js";

const FORGED = {
  "another CRL address": { crlUrl: "http://thief.example/mesh.crl" },
  "other name constraints": { hosts: { dns: ["thief.example"], ip: [] } },
};
type Changes = Partial<(typeof FORGED)["another CRL address"] & (typeof FORGED)["other name constraints"]>;

describe("a device's cross-certificate", () => {
  let mesh: TestMesh;
  let device: TestDevice;
  let fromNeighbour: Uint8Array | undefined;

  /** Returns the newest bundle with another certificate of the same keys. */
  async function certifiedAgain({ hosts, crlUrl }: Changes): Promise<Uint8Array> {
    const parts = decodeBundle(mesh.bundle);
    const cross = await makeCrossCertificate(parts.root, { keys: mesh.trust.keys, crlUrl }, validity, hosts);
    return encodeBundle({ ...parts, crossCertificates: [cross] });
  }

  const stored = async (): Promise<Uint8Array> => Uint8Array.from((await device.store.bundle()) ?? []);

  beforeEach(async () => {
    [mesh, fromNeighbour] = [await TestMesh.create(), undefined];
    const nearby: Nearby = {
      transport: mesh.transport,
      own: new Set(),
      fetch: async (path, accept) =>
        path === CA_PATH.bundle && fromNeighbour !== undefined && (await accept(fromNeighbour)) ? undefined : [],
      close: () => undefined,
    };
    const { agent, path } = await makeDevice(mesh, { changes: { validators: [mesh.validator(1).endpoint] } });
    await agent.close();
    device = await openTestDevice(mesh, path, mesh.transport, nearby);
  });
  afterEach(() => device.agent.close());
  after(removeScratchFolders);

  it("is replaced without a renewal once a member reports another one", async () => {
    await device.agent.enrol();
    await device.agent.close();
    mesh.bundles.push(await certifiedAgain({ hosts: { dns: ["plant.example"], ip: [] } }));
    const news = rootHeaders({ repeatedCross: decodeBundle(mesh.bundle).crossCertificates.at(-1) });
    device = await openTestDevice(mesh, device.path, (...given) => {
      const client = mesh.transport(...given);
      return { ...client, request: async (request) => ({ ...(await client.request(request)), headers: news }) };
    });
    await device.agent.checkStanding();
    expect(await stored()).to.deep.equal(mesh.bundle);
    expect(new X509Certificate((await device.agent.tlsFiles())?.ca ?? "").raw.includes("plant.example")).to.equal(true);
  });

  for (const [title, changes] of Object.entries(FORGED)) {
    it(`is not replaced by a neighbour's with ${title}, whose committee list is taken`, async () => {
      await device.agent.adoptBundle(mesh.bundle);
      await mesh.publishBundle();
      fromNeighbour = await certifiedAgain(changes);
      for (const validator of mesh.validators) validator.misbehaviour = "dead";
      expect(await device.agent.refreshBundle()).to.equal(true);
      expect(await stored()).to.deep.equal(mesh.bundle);
    });

    it(`gives way to that of the members at the same tick, if its first one has ${title}`, async () => {
      fromNeighbour = await certifiedAgain(changes);
      await device.agent.enrol();
      expect(await stored()).to.deep.equal(mesh.bundle);
      const { chain, ca } = (await device.agent.tlsFiles()) ?? {};
      expect(chain).to.include(rootsPem(decodeBundle(mesh.bundle).crossCertificates));
      expect(ca).to.equal(rootsPem([mesh.ownCertificate()]));
    });
  }

  it("is not replaced by f members", async () => {
    mesh.bundles.unshift(await certifiedAgain(FORGED["another CRL address"]));
    await device.agent.adoptBundle(mesh.bundle);
    mesh.validator(1).misbehaviour = "older-bundle";
    expect(await device.agent.refreshBundle([mesh.validator(1).endpoint])).to.equal(false);
    expect(await stored()).to.deep.equal(mesh.bundle);
  });

  it("follows a new certification that the members serve, whichever source shows it first", async () => {
    await device.agent.adoptBundle(mesh.bundle);
    for (const [changes, isNearby] of [
      [FORGED["another CRL address"], false],
      [FORGED["other name constraints"], true],
    ] as const) {
      if (isNearby) await mesh.publishBundle();
      mesh.bundles.push(await certifiedAgain(changes));
      fromNeighbour = isNearby ? mesh.bundle : undefined;
      expect(await device.agent.refreshBundle()).to.equal(true);
      expect(await stored()).to.deep.equal(mesh.bundle);
    }
  });
});
