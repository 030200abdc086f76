/** A verifier without a device's folder gets its bundle and revocation proof from a validator. */
import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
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
import { sampleEntry } from "../../shards/joint/samples.js";

describe("the bundle and proof for a joint signature", () => {
  let tls: TlsMesh;
  let folder: string;
  const file = (name: string): string => join(folder, name);
  const run = async (...words: string[]) =>
    swarmkeepInProcess([...words, "--root", hex(tls.mesh.rootFingerprint), "--data", await scratchFolder()]);
  const validator = () => ["--validator", tls.mesh.validator(1).endpoint];
  const verify = (...words: string[]) => run("shards", "verify", file("log"), "--signature", file("log.sig"), ...words);
  const fetchTo = (bundle: string) =>
    run("drl", "proof", "--device", "7", ...validator(), "--out", file("proof"), "--bundle-out", bundle);

  before(async () => {
    [tls, folder] = [await startTlsMesh(4), await scratchFolder()];
    const [seed, content] = [randomBytes(32), randomBytes(8)];
    const tree = await OneTimeTree.derive(seed, sampleEntry.oneTimeKeys, sampleEntry.oneTimeType);
    const payload = jointEntryPayload({ ...sampleEntry, from: 0, oneTimeRoot: tree.root });
    const entry = encodeJointEntry(payload, tls.mesh.groupSign(jointEntryToSign(externalAad, payload)));
    await writeFile(file("log"), content);
    await writeFile(file("log.sig"), encodeOneTimeSignature(tree.sign(seed, 0, sha512(content), entry)));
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

  it("refuses to write the bundle where the proof goes", async () => {
    for (const path of ["-", file("proof")]) expectSentence(await fetchTo(path), "usage", "option-conflict");
  });
});
