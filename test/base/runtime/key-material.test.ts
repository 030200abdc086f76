import { generateKeyPairSync } from "node:crypto";
import { readFile, readdir, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect } from "chai";
import { Wallet } from "ethers";

import { writeAccountKeystore } from "../../../src/base/runtime/account-keystore.js";
import { writeIfAbsent } from "../../../src/base/runtime/atomic-file.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { writeKeyOutput, writeOutput } from "../../../src/base/runtime/output.js";
import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { createSealedKeystore } from "../../../src/ca/client/provisioning/keystore.js";
import { backUp } from "../../../src/commands/folders/backup.js";
import { createOperatorFolder } from "../../../src/operator/mesh/operator-folder.js";
import { LOCAL_PARAMETERS } from "../../../src/committee/client/parameters.js";
import { newRecoveryFile } from "../../../src/custody/client/recovery-files.js";
import { TO_RECIPIENT } from "../../backup-key.js";
import { codeOf } from "../../custody/client/custodian-servers.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";

const newKey = () => generateKeyPairSync("ed25519").privateKey;

async function previous(folder: string, name: string): Promise<Buffer> {
  const kept = (await readdir(folder)).find((one) => one.startsWith("previous-")) ?? "none";
  return readFile(join(folder, kept, name));
}

describe("files with key material", () => {
  let folder: string;
  const file = (name: string): string => join(folder, name);

  beforeEach(async () => {
    folder = await scratchFolder();
  });
  after(removeScratchFolders);

  it("are replaced by no output, also not through a link", async () => {
    await (await openSealer(file("salt"), "secret", LIGHT_KDF)).write(file("sealed"), "a key", Uint8Array.of(1));
    await writeAccountKeystore(file("wallet"), "secret", Wallet.createRandom(), LIGHT_KDF);
    await newRecoveryFile(file("recovery"));
    await newRecoveryFile(file("alice.age"), undefined, await identityToRecipient(await generateIdentity()));
    await writeFile(file("pem"), newKey().export({ format: "pem", type: "pkcs8" }));
    for (const name of ["a.1.recovery.age", "passphrase", "key.der", "psk", "tls.p12.20261230-061500"])
      await writeFile(file(name), "opaque");
    await symlink(file("key.der"), file("link"));
    for (const name of await readdir(folder)) {
      const content = await readFile(file(name));
      expect(await codeOf(writeOutput(file(name), "other")), name).to.equal("key-file-exists");
      expect(await readFile(file(name))).to.deep.equal(content);
      await writeOutput(file(name), content);
    }
  });

  it("are replaced by no other raw key, and by no writer at the same time", async () => {
    for (let i = 0; i < 2; i++) await writeKeyOutput(file("raw"), Uint8Array.of(1));
    expect(await codeOf(writeKeyOutput(file("raw"), Uint8Array.of(2)))).to.equal("key-file-exists");
    const written = await Promise.all(["0", "1"].map((content) => writeIfAbsent(file("new"), content)));
    expect(written).to.have.members([true, false]);
    expect(await readFile(file("new"), "utf8")).to.equal(String(written.indexOf(true)));
    expect(await readdir(folder)).to.have.members(["raw", "new"]);
  });

  it("outlast a backup with the same name", async () => {
    await (await openDataFolder(file("data"), "keys")).close();
    await backUp(file("data"), file("out"), TO_RECIPIENT);
    const first = await readFile(file("out"));
    await writeFile(join(file("data"), "later"), "");
    expect(await readFile((await backUp(file("data"), file("out"), TO_RECIPIENT)).previous ?? "")).to.deep.equal(first);
    expect(await codeOf(writeOutput(file("out"), "other"))).to.equal("key-file-exists");
  });

  it("outlast a new root in a folder that has lost its account", async () => {
    const options = { cost: LIGHT_KDF, now: 1_800_000_000, rootName: "root", parameters: LOCAL_PARAMETERS };
    await (await createOperatorFolder(folder, "secret", options)).close();
    const first = await readFile(file("root-key.sealed"));
    await rm(file("account.json"));
    await (await createOperatorFolder(folder, "secret", options)).close();
    expect(await previous(folder, "root-key.sealed")).to.deep.equal(first);
  });

  it("outlast a new device in a folder that has lost its provisioning file", async () => {
    const data = await openDataFolder(folder, "device");
    const create = () =>
      createSealedKeystore(data, "secret", { kind: "key", privateKey: newKey() }, { cost: LIGHT_KDF });
    (await create()).close();
    const first = await readFile(file("identity.sealed"));
    (await create()).close();
    await data.close();
    expect(await previous(folder, "identity.sealed")).to.deep.equal(first);
  });
});
