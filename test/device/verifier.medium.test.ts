/** The folder of `openVerifier`. test/ca/core/trust offers it every forged bundle, and a recovery. */
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mock } from "node:test";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { openVerifier } from "../../src/api/device.js";
import { decodeBundle } from "../../src/ca/core/bundle.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { NOW, hex, seed } from "../ca/core/fixtures.js";
import { group } from "../ca/core/roots/root-world.js";
import { type ServedMesh, servedMesh } from "../ca/core/trust/served-mesh.js";
import { commandsWith } from "../ca/core/trust/verifiers.js";
import { codeOf } from "../errors.js";

describe("a verifier's folder", () => {
  let mesh: ServedMesh;
  let folder: string;
  const open = (options = {}) => openVerifier(folder, { rootFingerprint: mesh.world.rootFingerprint, ...options });

  before(() => mock.timers.enable({ apis: ["Date"], now: 1_000 * NOW }));
  beforeEach(async () => void ([mesh, folder] = [await servedMesh(), join(await scratchFolder(), "new", "folder")]));
  afterEach(removeScratchFolders);
  after(() => mock.timers.reset());

  it("needs a bundle only at first, and keeps the newest one after a refused offer", async () => {
    expect(await codeOf(open())).to.equal("no-bundle");
    const first = await mesh.bundle();
    await open({ bundle: first });
    await mesh.rekey();
    await open({ bundle: await mesh.bundle() });
    expect(await codeOf(open({ bundle: first }))).to.equal("generation-old");
    expect(await codeOf(open({ bundle: first.subarray(0, 99) }))).to.equal("malformed");
    expect((await open()).trust.generation).to.equal(2);
    expect(await codeOf(open({ rootFingerprint: seed("another root") }))).to.equal("wrong-mesh");
    expect(await codeOf(open({ now: 2 * NOW }))).to.equal("expired");
  });

  it("openVerifier takes the system's time, unless the device says that it has no clock", async () => {
    await open({ bundle: await mesh.bundle() });
    const clock = mock.method(Date, "now", () => 2_000 * NOW);
    try {
      expect(await codeOf(open())).to.equal("expired");
      expect((await open({ now: "unknown" })).trust.generation).to.equal(1);
    } finally {
      clock.mock.restore();
    }
    for (const now of [null, NaN, 1_000 * NOW, new Date()]) expect(await codeOf(open({ now }))).to.equal("bad-time");
  });

  it("shares its bundle and heads with the commands", async () => {
    const first = await mesh.bundle();
    const { memory } = await open({ bundle: first });
    expect(memory.mark).to.equal(undefined);
    const commands = await commandsWith(
      ["--data", folder, "--root", hex(mesh.world.rootFingerprint)],
      "message verify",
    );
    await commands.offer(first, group(1));
    expect(memory.mark?.number).to.be.above(0);
    expect((await open()).memory.mark).to.deep.equal(memory.mark);

    await mesh.rekey();
    await open({ bundle: await mesh.bundle() });
    expect(await codeOf(commands.offer(first, group(1)))).to.equal("generation-old");
  });

  it("keeps its heads if a recovery is confirmed again with a past time", async () => {
    const bundle = await mesh.bundle();
    (await open({ bundle })).memory.remember({ number: 7, issued: NOW + 3_600 }, seed("statement"));
    const recovered = sha256(decodeBundle(bundle).crossCertificates[0]!);
    mock.timers.setTime(1_000 * (NOW + 3_600));
    expect((await open({ bundle, recovered, now: NOW })).memory.mark?.number).to.equal(7);
    mock.timers.setTime(1_000 * NOW);
    expect((await open({ bundle, recovered })).memory.mark, "a head that is dated ahead").to.equal(undefined);
  });

  it("serves concurrent first calls, but only one mesh", async () => {
    const bundle = await mesh.bundle();
    const opened = await Promise.all([1, 2, 3].map(() => open({ bundle })));
    expect(opened.map(({ trust }) => trust.generation)).to.deep.equal([1, 1, 1]);
    await writeFile(join(folder, "bundle-heads-0000000000000000.cbor"), bundle);
    expect(await codeOf(open({ bundle }))).to.equal("bad-verifier-option");
  });

  it("takes a fingerprint as openssl prints it, and refuses wrong options", async () => {
    const digits = hex(mesh.world.rootFingerprint);
    const printed = `${digits.toUpperCase().replace(/..(?!$)/g, "$&:")}\n`;
    expect((await open({ rootFingerprint: printed, bundle: await mesh.bundle() })).trust.generation).to.equal(1);
    for (const wrong of [
      { rootFingerprint: digits.slice(2) },
      { rootFingerprint: undefined },
      { recovered: new Uint8Array(31) },
      { bundel: await mesh.bundle() },
      { bundle: "bundle.cbor" },
    ]) {
      expect(await codeOf(open(wrong)), JSON.stringify(wrong)).to.equal("bad-verifier-option");
    }
  });

  it("does not start afresh after damage, or in the data folder of another role", async () => {
    const bundle = await mesh.bundle();
    await open({ bundle });
    const [stored = ""] = (await readdir(folder)).filter((name) => name.endsWith(".cbor"));
    await writeFile(join(folder, stored), "damaged");
    for (const options of [{}, { bundle }]) expect(await codeOf(open(options))).to.equal("root-file-damaged");
    await writeFile(join(folder, "folder.json"), "{}");
    expect(await codeOf(open({ bundle }))).to.equal("bad-verifier-option");
  });
});
