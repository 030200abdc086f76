/** A verifier without a device's folder gets its bundle and revocation proof from a validator. */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { sha512 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { encodeJointEntry, jointEntryPayload, jointEntryToSign } from "../../../src/shards/core/joint/entry.js";
import { OneTimeTree, encodeOneTimeSignature } from "../../../src/shards/keys/one-time-keys.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { externalAad, hex } from "../../ca/core/fixtures.js";
import { expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { type TlsMesh, startTlsMesh } from "../../device/tls-mesh.js";
import { sealedJointly } from "../../sealing/joint-data.js";
import { ownerKey, sampleEntry } from "../../shards/joint/samples.js";

describe("the bundle and proof for a joint signature", () => {
  let tls: TlsMesh;
  let folder: string;
  let oneTimeRoot: string;
  const file = (name: string): string => join(folder, name);
  const run = async (...words: string[]) =>
    swarmkeepInProcess([...words, "--root", hex(tls.mesh.rootFingerprint), "--data", await scratchFolder()]);
  const validator = () => ["--validator", tls.mesh.validator(1).endpoint];
  const verify = (...words: string[]) =>
    run("shards", "verify", file("log"), "--signature", file("log.sig"), "--fleet=1", ...words);
  const fetchTo = (bundle: string) =>
    run("drl", "proof", "--device", "7", ...validator(), "--out", file("proof"), "--bundle-out", bundle);

  before(async () => {
    [tls, folder] = [await startTlsMesh(4), await scratchFolder()];
    const [seed, content] = [randomBytes(32), randomBytes(8)];
    const tree = await OneTimeTree.derive(seed, sampleEntry.oneTimeKeys, sampleEntry.oneTimeType);
    oneTimeRoot = hex(tree.root);
    await writeFile(file("log"), content);
    for (const [name, left] of Object.entries({ "log.sig": 3_600, "ended.sig": -1 })) {
      const until = Math.floor(Date.now() / 1000) + left;
      const payload = jointEntryPayload({ ...sampleEntry, from: 0, until, keepUntil: until, oneTimeRoot: tree.root });
      const entry = encodeJointEntry(payload, tls.mesh.groupSign(jointEntryToSign(externalAad, payload)));
      await writeFile(file(name), encodeOneTimeSignature(tree.sign(seed, 0, sha512(content), entry)));
    }
  });
  after(async () => {
    await tls.close();
    await removeScratchFolders();
  });

  it("verifies a joint signature with the two files of `drl proof`, or with a validator", async () => {
    expect(await fetchTo(file("bundle"))).to.include({ code: 0, stderr: "" });
    expect(await verify("--bundle", file("bundle"), "--proof", file("proof"))).to.include({ code: 0, stderr: "" });
    expect(await verify(...validator())).to.include({ code: 0, stderr: "" });
  });

  it("does not call a version in force without the ledger", async () => {
    expect((await verify(...validator())).stdout)
      .to.contain("within its period")
      .and.not.contain("in force");
  });

  it("`shards verify` refuses an ended key without the ledger, unless it was received in time", async () => {
    const now = Math.floor(Date.now() / 1000);
    for (const way of [
      [...validator(), "--fleet=1", "--root", hex(tls.mesh.rootFingerprint)],
      ["--one-time-root", oneTimeRoot],
    ]) {
      const ended = async (...words: string[]) =>
        swarmkeepInProcess([
          "shards",
          "verify",
          file("log"),
          "--signature",
          file("ended.sig"),
          "--data",
          await scratchFolder(),
          "--used",
          file("used"),
          ...way,
          ...words,
        ]);
      await rm(file("used"), { force: true });
      expectSentence(await ended(), "refused", "key-ended");
      expectSentence(await ended(`--received-at=${now}`), "refused", "key-ended");
      for (const time of ["", "yesterday", "2020-01-15.5", `${now + 86_400}`])
        expectSentence(await ended(`--received-at=${time}`), "usage", "bad-time");
      expect(existsSync(file("used"))).to.equal(false);
      expect(await ended(`--received-at=${now - 3_600}`)).to.include({ code: 0 });
    }
  });

  it("`shards verify` accepts no signature without an expected fleet or device", async () => {
    expectSentence(
      await run("shards", "verify", file("log"), "--signature", file("log.sig"), ...validator()),
      "usage",
      "expectation-missing",
    );
  });

  it("opens forged data only without a bundle, whichever generation it claims", async () => {
    await writeFile(file("owner.key"), ownerKey.export({ format: "pem", type: "pkcs8" }), { mode: 0o600 });
    const open = () =>
      run("shards", "open", file("forged"), "--key", file("owner.key"), "--out", file("opened"), ...validator());
    for (const generation of [1, 2]) {
      await writeFile(file("forged"), await sealedJointly({ isCertified: false, claims: { generation } }));
      const refused = await open();
      expectSentence(refused, "refused", "origin-forged");
      expect(existsSync(file("opened"))).to.equal(false);
    }
    const bare = ["shards", "open", file("forged"), "--key", file("owner.key"), "--out", file("opened")];
    expect((await swarmkeepInProcess(bare)).stdout).to.contain("origin unproven");
  });

  it("uses a context's mesh only if no other way to verify is typed", async () => {
    const variables = { SWARMKEEP_CONTEXTS: file("contexts"), SWARMKEEP_CONTEXT: "local" };
    await mkdir(file("contexts"));
    await writeFile(file("contexts/local.json"), JSON.stringify({ mesh: file("context-mesh") }));
    await fetchTo(file("bundle"));
    const inContext = (...words: string[]) =>
      swarmkeepInProcess(["shards", "verify", file("log"), "--signature", file("log.sig"), ...words], variables);
    const pinned = ["--fleet", "1", "--root", hex(tls.mesh.rootFingerprint)];
    const offline = [...pinned, "--bundle", file("bundle"), "--proof", file("proof")];
    for (const words of [offline, [...pinned, ...validator()], ["--one-time-root", oneTimeRoot]]) {
      expect(await inContext(...words), words.join(" ")).to.include({ stderr: "", code: 0 });
    }
    expectSentence(await inContext("--root", oneTimeRoot), "usage", "option-unused");
    expect((await inContext("--fleet=1")).stderr).to.contain("context-mesh");
    expect((await inContext("--fleet=1", "--mesh", file("typed-mesh"))).stderr).to.contain("typed-mesh");
    expectSentence(await inContext("--mesh", file("typed-mesh"), ...offline), "usage", "option-conflict");
  });

  it("names a file of another kind", async () => {
    await fetchTo(file("bundle"));
    const twice = async (name: string) => (await verify("--bundle", file(name), "--proof", file(name))).stderr;
    expect(await twice("bundle")).to.contain(`${file("bundle")} is not a revocation proof`);
    expect(await twice("proof")).to.contain(`${file("proof")} is not a trust bundle`);
    const { stderr } = await run(
      "shards",
      "verify",
      file("log"),
      "--signature",
      file("proof"),
      "--fleet=1",
      ...validator(),
    );
    expect(stderr).to.contain(`${file("proof")} is not a one-time signature`);
    await swarmkeepInProcess(["shards", "owner-key", "--out", file("key")]);
    const opened = await swarmkeepInProcess([
      "shards",
      "open",
      file("log.sig"),
      "--key",
      file("key"),
      "--out",
      file("out"),
    ]);
    expect(opened.stderr).to.contain(file("log.sig")).and.contain("device seal");
  });

  it("refuses to write the bundle where the proof goes", async () => {
    for (const path of ["-", file("proof")]) expectSentence(await fetchTo(path), "usage", "option-conflict");
  });
});
