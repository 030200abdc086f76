/** The bundle that a validator serves to a device which names its generation. */
import { expect } from "chai";

import { decodeBundle, verifyBundle } from "../../../../src/ca/core/bundle.js";
import { generationsFrom } from "../../../../src/ca/core/bundle-from.js";
import { type TrustPins, nextBundle } from "../../../../src/ca/core/next-bundle.js";
import { plainBundleRoute } from "../../../../src/ca/node/public-routes.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { checks } from "../../../device/mesh-fixture.js";
import { codeOfCall } from "../../../errors.js";
import { NOW } from "../fixtures.js";
import { group, link, testRoot } from "../roots/root-world.js";
import { type ServedMesh, servedMesh } from "./served-mesh.js";

describe("a trust bundle from a generation on", () => {
  let mesh: ServedMesh;
  const next = (last: Uint8Array | undefined, offered: Uint8Array, pins: Partial<TrustPins> = {}) =>
    nextBundle(last, offered, { rootFingerprint: mesh.world.rootFingerprint, now: NOW, ...pins }, checks);

  beforeEach(async () => void (mesh = await servedMesh()));
  after(removeScratchFolders);

  it("stays below 3,500 bytes while the whole bundle outgrows 8 kB, and keeps the handover", async () => {
    let last = await mesh.bundle(1);
    for (let generation = 1; generation <= 9; generation++) {
      await mesh.rekey();
      const { bundle, trust } = next(last, await mesh.bundle(generation));
      expect([trust.generation, trust.former?.generation]).to.deep.equal([generation + 1, generation]);
      last = bundle;
    }
    expect(next(last, await mesh.bundle(10))).to.have.property("isNew", true);
    expect(last.length).to.be.below(3_500);
    expect((await mesh.bundle()).length).to.be.above(8_192);
  });

  it("leads from every earlier bundle and delivery through uncertified keys and changes of the root", async () => {
    const earlier: { bundle: Uint8Array; delivery: ReturnType<ServedMesh["delivery"]> }[] = [];
    const changes = [
      () => mesh.rekey(),
      () => mesh.rekey({ isCertified: false }),
      () => mesh.rekey(),
      async () => mesh.world.replace(await testRoot("second", 10)),
      () => mesh.rekey(),
      () => mesh.world.renew(20),
    ];
    for (const change of changes) {
      earlier.push({ bundle: await mesh.bundle(), delivery: mesh.delivery() });
      await change();
      for (const { bundle, delivery } of earlier) {
        const offered = await mesh.bundle(delivery.groupKeys?.generation);
        expect(next(bundle, offered).bundle).to.equal(offered);
        expect(next(undefined, offered, delivery).trust.generation).to.equal(mesh.group.generation);
      }
    }
  });

  it("keeps the certificate of a recovery, which the owner has to confirm", async () => {
    const last = await mesh.bundle();
    const recovered = await mesh.recover();
    await mesh.rekey();
    const offered = await mesh.bundle(1);
    expect(codeOfCall(() => next(last, offered))).to.equal("wrong-mesh");
    expect(next(last, offered, { recovered }).trust.generation).to.equal(3);
  });

  it("is whole for generation 0, and valid for a generation that the validator does not know yet", async () => {
    for (const _ of [2, 3]) await mesh.rekey();
    expect(decodeBundle(await mesh.bundle(0)).crossCertificates).to.have.length(3);
    const pins = { rootFingerprint: mesh.world.rootFingerprint, now: NOW };
    expect(verifyBundle(await mesh.bundle(99), pins, checks).generations).to.have.length(2);
  });

  it("is the answer to the parameter from", async () => {
    for (const _ of [2, 3]) await mesh.rekey();
    const [expected, { projection, roots }] = [await mesh.bundle(3), mesh.world];
    const member = { signingStatus: { projection }, nowSeconds: () => NOW };
    const route = plainBundleRoute(member as never, { roots, listPath: mesh.listPath } as never);
    const { body } = await route.handle({ query: new Map([["from", "3"]]), parameters: {} });
    expect(body).to.deep.equal(expected);
  });

  it("can begin at keys that only a replaced root has certified", () => {
    const successions = [2, 3].map((generation) => link(group(generation - 1), group(generation)));
    const earlier = [1, 2].map((generation) => ({ generation, ...group(generation).keys }));
    const served = generationsFrom(
      3,
      { certified: new Map([[3, "cross 3"]]), successions },
      { generation: 3, earlier },
    );
    expect(served.successions).to.deep.equal(successions.slice(1));
  });

  it("keeps the certificate of the keys that signed the root history", () => {
    const certified = new Map([1, 2, 3, 4].map((generation) => [generation, `cross ${generation}`]));
    const successions = [2, 3, 4].map((generation) => link(group(generation - 1), group(generation)));
    const served = generationsFrom(4, { certified, successions }, { generation: 2, earlier: [] });
    expect([...served.certified.keys()]).to.deep.equal([2, 3, 4]);
  });
});
