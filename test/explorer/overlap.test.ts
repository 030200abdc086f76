/** The explorer's deadline for the overlap of a replaced root. */
import { expect } from "chai";

import { toHex0x } from "../../src/base/encoding/hex.js";
import { decodeX509Certificate } from "../../src/base/encoding/x509/x509.js";
import { createCrossCertificate } from "../../src/base/encoding/x509/x509-root.js";
import { factsOf } from "../../src/explorer/views/overview/facts.js";
import { NOW, facts } from "../ca/core/fixtures.js";
import { type TestRoot, testRoot } from "../ca/core/roots/root-world.js";
import { type OpenStage, type StagedEvent, StagedMesh, openStage } from "./staged.js";

describe("the explorer after a replacement of the root", () => {
  let mesh: StagedMesh;
  let stage: OpenStage;
  beforeEach(async () => {
    mesh = new StagedMesh().found(NOW).handOver(NOW + 10);
    stage = await openStage(mesh);
    stage.set({ now: NOW + 1_000 });
  });
  afterEach(() => stage.close());

  /** Returns the end of the overlap after an event. */
  async function endAfter(event: StagedEvent): Promise<number | undefined> {
    mesh.at(mesh.time + 1, { from: mesh.operator, contract: "registry", method: "exit", events: [event] });
    await stage.index();
    return factsOf(stage.context).endings?.find(({ subject }) => subject === "root-overlap")?.ends;
  }

  it("shows the overlap only while the replaced root has certified the present names", async () => {
    const [first, second, overlapUntil] = [await testRoot("first", 20), await testRoot("second", 20), NOW + 86_400];
    const certify = async (root: TestRoot, hosts: string[] = []) => {
      const { certificate: own, sign } = root;
      const terms = { ...decodeX509Certificate(own, "root"), root: own, facts, hosts: { dns: hosts, ip: [] }, sign };
      const certificate = toHex0x(await createCrossCertificate(terms));
      return endAfter(["anchor", "KeysCertified", { generation: 1, certificate }]);
    };
    expect(await certify(first)).to.equal(undefined);
    const replaced = { certificate: toHex0x(second.certificate), overlapUntil };
    expect(await endAfter(["anchor", "RootReplaced", replaced])).to.equal(overlapUntil);
    expect(await certify(second)).to.equal(overlapUntil);
    expect(await certify(second, ["plant.test"])).to.equal(undefined);
    await certify(first, ["plant.test"]);
    expect(await certify(second, ["plant.test"])).to.equal(overlapUntil);
  });
});
