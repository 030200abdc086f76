/** The commands of a fleet's owner, on a machine without a registrar's folder or a mesh. */
import { createHash, generateKeyPairSync } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readFile, stat, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { bech32 } from "@scure/base";
import { expect } from "chai";

import { encodeBundle } from "../../../src/ca/core/bundle.js";
import { readOwnerOption } from "../../../src/commands/shards/owner-option.js";
import { encodeFleetKey } from "../../../src/shards/keys/fleet-key.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { makeCrossCertificate, makeRoot, rootHolder, seed } from "../../ca/core/fixtures.js";
import { type Outcome, expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { startCustodians } from "../../custody/client/custodian-servers.js";
import { codeOf } from "../../errors.js";
import { READING, publicForms, sealedJointly } from "../../sealing/joint-data.js";
import { ownerKey, sampleEntry } from "../../shards/joint/samples.js";
import { KEEPER } from "../../custody/client/keeper.js";

function json({ code, stdout, stderr }: Outcome): Record<string, string> {
  expect(code, stderr).to.equal(0);
  return JSON.parse(stdout) as Record<string, string>;
}

describe("the commands of a fleet's owner", () => {
  let folder: string;
  const file = (name: string): string => join(folder, name);
  const put = (name: string, content: string | Uint8Array): Promise<string> =>
    writeFile(file(name), content, { mode: 0o600 }).then(() => file(name));
  const shards = (...words: string[]) => swarmkeepInProcess(["shards", ...words, "--data", file("none")]);
  const open = (...words: string[]) => shards("open", file("sealed"), "--out", file("opened"), ...words);
  const sealFor = async (key = "") => put("sealed", await sealedJointly({ owner: await readOwnerOption(key) }));

  beforeEach(async () => {
    folder = await scratchFolder();
    await sealFor(await put("owner.pub", publicForms.pem));
    await put("key", ownerKey.export({ format: "pem", type: "pkcs8" }));
  });
  after(removeScratchFolders);

  it("creates an owner's key that opens data, and never overwrites it", async () => {
    await sealFor(json(await shards("owner-key", "--out", file("new"), "--json"))["publicKey"]);
    expect((await stat(file("new"))).mode & 0o777).to.equal(0o600);
    expectSentence(await shards("owner-key", "--out", file("new")), "usage", "key-file-exists");
    expectSentence(await shards("owner-key", "--out", await put("raw", seed("raw"))), "usage", "key-file-exists");
    expect((await open("--key", file("new"))).stdout).to.match(/claims to be sealed by device 7 .*\norigin unproven/);
    expect(await readFile(file("opened"), "utf8")).to.equal(READING);
    expectSentence(await open("--key", file("key")), "refused", "other-key");
  });

  it("takes no owner in hexadecimal, which could be a private key, and does not quote it", async () => {
    const digits = publicForms.der.subarray(-32).toString("hex");
    for (const given of [digits, `0x${digits}`, await put("hex", `# owner\n${digits}\n`)]) {
      expect(await codeOf(readOwnerOption(given))).to.equal("bad-owner-key");
      expect(await readOwnerOption(given).catch(String)).not.to.contain(digits);
    }
  });

  it("prints the public key and code of a key file without a mesh", async () => {
    const { publicKey, code } = json(await shards("owner-key", "--out", file("new"), "--json"));
    expect(json(await shards("check-key", file("new"), "--json"))).to.include({ publicKey, code, fleets: null });
    expect((await shards("check-key", file("key"))).stdout)
      .to.contain(publicForms.age)
      .and.contain("data is lost");
    expectSentence(await shards("check-key", file("key"), "--fleet", "1"), "usage", "option-missing");
    expectSentence(await shards("check-key", file("owner.pub")), "usage", "key-public");
  });

  it("writes no owner's key into a data folder, even through links", async () => {
    await mkdir(file("data/inner"), { recursive: true });
    await put("data/folder.json", "{}");
    await symlink(file("data/inner"), file("folder-link"));
    await symlink(file("data/key"), file("file-link"));
    for (const out of ["data/key", "data/inner/key", "folder-link/key", "file-link"]) {
      expectSentence(await shards("owner-key", "--out", file(out)), "usage", "owner-key-in-folder");
    }
  });

  it("opens with an identity of age, and with PKCS#8 in DER or under a passphrase", async () => {
    const der = ownerKey.export({ format: "der", type: "pkcs8" });
    const age = `# created: today\n${bech32.encodeFromBytes("age-secret-key-", der.subarray(-32)).toUpperCase()}\n`;
    for (const form of [der, age]) json(await open("--key", await put("key", form), "--json"));
    await put("key", ownerKey.export({ format: "pem", type: "pkcs8", cipher: "aes-256-cbc", passphrase: "sesame" }));
    json(await open("--key", file("key"), "--key-passphrase-file", await put("word", "sesame"), "--json"));
  });

  it("asks for the owner's key if none or another kind is given", async () => {
    expectSentence(await open(), "refused", "other-key");
    expectSentence(await open("--key", file("owner.pub")), "usage", "key-public");
    const signing = generateKeyPairSync("ed25519").privateKey.export({ format: "pem", type: "pkcs8" });
    for (const form of [signing, "", "AGE-PLUGIN-SWARMKEEP-1"]) {
      expectSentence(await open("--key", await put("key", form)), "usage", "bad-fleet-key");
    }
    await put("key", encodeFleetKey({ fleetId: 1, key: seed("key"), next: 1, chain: seed("chain"), versions: [] }));
    expectSentence(await open("--key", file("key")), "refused", "other-key");
    expectSentence(await open("--key", file("key"), "--bundle", file("key")), "usage", "option-conflict");
  });

  it("refuses an envelope whose sender's key has small order", async () => {
    await put("sealed", await sealedJointly({ changes: { envelope: new Uint8Array(112) } }));
    expectSentence(await open("--key", file("key")), "refused", "other-key");
  });

  it("proves an origin with a bundle until a recovery, and writes nothing if a required proof fails", async () => {
    const now = Math.floor(Date.now() / 1000);
    const times = { notBefore: now - 86_400, notAfter: now + 86_400 };
    const root = await makeRoot(rootHolder, times);
    const bundleOf = async (generation: number) => {
      const crossCertificates = [await makeCrossCertificate(root, { generation }, times)];
      return put("bundle", encodeBundle({ root, crossCertificates, committeeList: undefined }));
    };
    const pinned = ["--root", createHash("sha256").update(root).digest("hex"), "--memory", file("memory")];
    const checked = ["--key", file("key"), "--bundle", await bundleOf(1), ...pinned];
    const required = ["--fleet", "1"];
    expectSentence(await open("--key", file("key"), ...required), "refused", "origin-unproven");
    expectSentence(await open(...checked, "--fleet", "2"), "refused", "other-origin");
    expect(existsSync(file("opened"))).to.equal(false);
    const sealer = {
      fleetId: 1,
      device: 7,
      version: 2,
      period: 3,
      turn: 0,
      from: sampleEntry.from,
      until: sampleEntry.until,
    };
    expect(json(await open(...checked, ...required, "--json"))).to.deep.equal({
      file: file("opened"),
      ...sealer,
      origin: "proven",
    });
    await bundleOf(2);
    expect(json(await open(...checked, "--json"))).to.have.all.keys("file", "origin", "reason", "claimed");
    expectSentence(await open(...checked, ...required), "refused", "origin-unproven");
  });

  it("the bundle that `shards owner-key` stores beside the key proves an origin without further options", async () => {
    const now = Math.floor(Date.now() / 1000);
    const times = { notBefore: now - 86_400, notAfter: now + 86_400 };
    const root = await makeRoot(rootHolder, times);
    const crossCertificates = [await makeCrossCertificate(root, { generation: 1 }, times)];
    const bundle = await put("bundle", encodeBundle({ root, crossCertificates, committeeList: undefined }));
    const create = (pin: string) =>
      shards("owner-key", "--out", file("new"), "--bundle", bundle, "--root", pin, "--json");
    expect((await create("00".repeat(32))).code).not.to.equal(0);
    expect(["new", "new.bundle"].map(file).filter(existsSync)).to.deep.equal([]);
    const { publicKey = "" } = json(await create(createHash("sha256").update(root).digest("hex")));
    const named = ["--key", file("new"), "--fleet", "1", "--device", "7"];

    await put("sealed", await sealedJointly({ owner: await readOwnerOption(publicKey), isCertified: false }));
    expectSentence(await open(...named), "refused", "origin-forged");
    expect(existsSync(file("opened"))).to.equal(false);
    await sealFor(publicKey);
    expect(json(await open(...named, "--json"))).to.include({ origin: "proven", device: 7 });

    await put("new.bundle", "damaged");
    expect((await open(...named)).stderr).to.contain("new.bundle is not a trust bundle");
    expect(json(await open("--key", file("new"), "--json"))).to.include({ origin: "unproven" });
  });

  it("refuses forged data also with a bundle that has expired, which proves no origin", async () => {
    const now = Math.floor(Date.now() / 1000);
    const times = { notBefore: now - 2 * 86_400, notAfter: now - 86_400 };
    const root = await makeRoot(rootHolder, times);
    const crossCertificates = [await makeCrossCertificate(root, { generation: 1 }, times)];
    const bundle = await put("bundle", encodeBundle({ root, crossCertificates, committeeList: undefined }));
    const pinned = ["--root", createHash("sha256").update(root).digest("hex"), "--memory", file("memory")];
    const checked = ["--key", file("key"), "--bundle", bundle, ...pinned];
    expect(json(await open(...checked, "--json"))).to.include({ origin: "unproven" });
    expectSentence(await open(...checked, "--device", "7"), "refused", "origin-unproven");
    const forged = await readFile(file("sealed"));
    forged[46 + forged.readUInt16BE(49)]! ^= 1;
    await put("sealed", forged);
    expectSentence(await open(...checked), "refused", "origin-forged");
  });

  it("opens with a key in custody in one operation, also for a stream", async () => {
    const keys = async (...words: string[]) =>
      json(await swarmkeepInProcess(["keys", ...words, "--data", file("client"), "--json"]));
    const { pin = "" } = await keys("init", "--fast-keystore", "--recovery-recipient", KEEPER);
    const servers = await startCustodians(folder, 3, [pin.slice(2)]);
    try {
      const named = servers.map(({ identity, endpoint }) => `${Buffer.from(identity.pin).toString("hex")}@${endpoint}`);
      await keys("create", "owner", "--kind", "x25519", "--daily", "1", "--custodian", ...named);
      await sealFor((await keys("show", "owner"))["recipient"]);
      const inCustody = ["--custody", file("client"), "--owner-key", "owner", "--json"];
      expect(json(await shards("open", file("sealed"), "--out", "/dev/null", ...inCustody))).to.nested.include({
        "claimed.device": 7,
      });
    } finally {
      for (const server of servers) await server.stop();
    }
  });
});
