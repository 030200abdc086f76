/** The checks of `device run` cost no work on a list that has not changed. */
import { readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { stampOf } from "../../../src/base/runtime/file-stamp.js";
import { VerifiedLists } from "../../../src/device/revocation/verified-lists.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { endSavings, skipDiskSynchronisation } from "../../savings.js";
import { checks } from "../mesh-fixture.js";
import { ListServers } from "../revocation/list-servers.js";

describe("an unchanged revocation list", () => {
  let all: ListServers;
  const signatures = { ...checks.device };
  const stamps = (): string =>
    stampOf([all.device.path, all.folder].flatMap((path) => readdirSync(path).map((name) => join(path, name))));

  before(skipDiskSynchronisation);
  beforeEach(async () => void (all = await ListServers.start()));
  afterEach(async () => {
    Object.assign(checks.device, signatures);
    await all.close();
  });
  after(endSavings);
  after(removeScratchFolders);

  for (const [issuer, waits] of [
    ["ed25519", true],
    ["ed25519", false],
    ["p256", true],
  ] as const) {
    it(`is neither verified nor written again, with ${issuer} and ${waits ? "" : "no "}waiting`, async () => {
      if (issuer === "p256") await all.issuer.publish([1]);
      await all.publish();
      let compared = 0;
      const form = { name: "tls.pem", content: async () => (compared++, Buffer.of(1)) } as const;
      await all.run({ issuer, waits, forms: [form] });
      await all.pass(90, 30);
      let verified = 0;
      const verifyEd25519: typeof signatures.verifyEd25519 = (...given) => (
        verified++,
        signatures.verifyEd25519(...given)
      );
      Object.assign(checks.device, { verifyEd25519 });
      const before = [0, compared, stamps()];
      await all.pass(120, 30);
      expect([verified, compared, stamps()]).to.deep.equal(before);
      await all.publish();
      await all.pass(30, 30);
      expect([verified > 0, all.problems]).to.deep.equal([true, []]);
    });
  }

  it("is written again after its files were damaged or removed", async () => {
    await all.publish();
    await all.run();
    await all.pass(90, 30);
    const paths = [join(all.folder, "crl.pem"), join(all.device.path, "crl.der")] as const;
    const before = paths.map((path) => readFileSync(path));
    writeFileSync(paths[0], "damaged");
    rmSync(paths[1]);
    await all.pass(30, 30);
    expect(paths.map((path) => readFileSync(path))).to.deep.equal(before);
  });

  it("is verified again under other keys, at its expiry, and after the clock has gone back", () => {
    const [lists, list] = [new VerifiedLists(), Uint8Array.of(1)];
    const isVerified = (keys: string, now: number): boolean => {
      let isCalled = false;
      lists.remember(list, [keys], now, () => ((isCalled = true), { nextUpdate: 100 }));
      return isCalled;
    };
    const calls = [
      isVerified("a", 10),
      isVerified("a", 99),
      isVerified("b", 10),
      isVerified("b", 9),
      isVerified("b", 100),
    ];
    expect(calls).to.deep.equal([true, false, true, true, true]);
  });
});
