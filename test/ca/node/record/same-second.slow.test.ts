/** An agent that is offered new names renews again at once, so its certificates can begin in the same second. */
import { expect } from "chai";

import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { NOW, RecordMesh } from "./record-mesh.js";
import { signAt } from "./signed.js";

/** Enough devices that the order of some serials differs from that of their certificates. */
const DEVICES = 8;

describe("certificates of a device that begin in the same second", () => {
  after(removeScratchFolders);

  for (const count of [2, 3]) {
    it(`are in the order of their ${count} renewals, in the device's report and in the fleet's list`, async () => {
      const mesh = await RecordMesh.found();
      const newest: string[] = [];
      for (let index = 0; index < DEVICES; index++) {
        let held = await signAt(mesh, NOW - 100, { index, key: 1 });
        const serials = [held.hex];
        for (let i = 0; i < count; i++) {
          held = await signAt(mesh, NOW, { renews: held, key: 1 });
          serials.push(held.hex);
        }
        const { items } = await mesh.record().certificatesOf(index);
        expect(items.map(({ serial }) => serial)).to.deep.equal(serials);
        newest.push(held.hex);
      }
      const listed = [];
      for await (const { items } of mesh.record().lastCertificates()) listed.push(...items.map(({ serial }) => serial));
      expect(listed).to.deep.equal(newest);
    });
  }
});
