import { chmod, mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { contextOf } from "../../../src/terminal/command.js";
import { withOperator } from "../../../src/commands/shared/sessions.js";
import { createOperatorFolder } from "../../../src/operator/mesh/operator-folder.js";
import { LOCAL_PARAMETERS } from "../../../src/committee/client/parameters.js";
import { readPassphrase, readPin } from "../../../src/base/runtime/passphrase.js";
import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { savedForms } from "../../saved-texts.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";
import { codeOf } from "../../errors.js";

const MEANT = "läng 42 horse";

describe("passphrases", () => {
  let folder = "";
  let file = "";
  beforeEach(async () => {
    folder = await scratchFolder();
    file = join(folder, "passphrase");
  });
  after(removeScratchFolders);

  const save = (content: string | Uint8Array, mode = 0o600): Promise<void> =>
    writeFile(file, content, { mode }).then(() => chmod(file, mode));

  it("prefers a passphrase file to a passphrase in the environment", async () => {
    await save("from a file\n");
    const environment = { SWARMKEEP_PASSPHRASE: "from the environment" };
    expect(await readPassphrase({ file, environment })).to.equal("from a file");
    expect(await readPassphrase({ environment: { ...environment, SWARMKEEP_PASSPHRASE_FILE: file } })).to.equal(
      "from a file",
    );
    expect(await readPassphrase({ environment })).to.equal("from the environment");
  });

  it("reads the same passphrase regardless of Unicode encoding and surrounding whitespace", async () => {
    for (const text of [`${MEANT}\n`, `  ${MEANT}  \n\n`]) {
      for (const [form, bytes] of Object.entries(savedForms(text))) {
        await save(bytes);
        expect(await readPassphrase({ file, environment: {} }), form).to.equal(MEANT);
      }
    }
    // As `$(cat FILE)` returns it, which removes only newlines at the end.
    for (const text of [`${MEANT}\r`, `\ufeff${MEANT}\r`, `${MEANT}  `]) {
      expect(await readPassphrase({ environment: { SWARMKEEP_PASSPHRASE: text } })).to.equal(MEANT);
    }
  });

  it("keeps a passphrase's surrounding whitespace for a folder that was sealed with it", async () => {
    for (const [i, [content, former]] of [
      [`\ufeff${MEANT}\r\n`, `\ufeff${MEANT}`],
      [`${MEANT}  \n`, `${MEANT}  `],
      [`${MEANT}\n\n`, `${MEANT}\n`],
      ["  \n", "  "],
    ].entries() as Iterable<[number, [string, string]]>) {
      await save(content);
      for (const seal of ["seal.json", "kdf.json"]) {
        const sealed = join(folder, `${i}-${seal}`);
        await mkdir(sealed);
        (await openSealer(join(sealed, seal), former, LIGHT_KDF)).wipe();
        expect(await readPassphrase({ file, environment: {} }, sealed)).to.equal(former);
        expect(await readPassphrase({ environment: { SWARMKEEP_PASSPHRASE: former } }, sealed)).to.equal(former);
      }
    }
    const fresh = join(folder, "fresh");
    await mkdir(fresh);
    await save(`${MEANT}  \n`);
    expect(await readPassphrase({ file, environment: {} }, fresh)).to.equal(MEANT);
    (await openSealer(join(fresh, "seal.json"), MEANT, LIGHT_KDF)).wipe();
    expect(await readPassphrase({ file, environment: {} }, fresh)).to.equal(MEANT);
    (await openSealer(join(fresh, "kdf.json"), "another", LIGHT_KDF)).wipe();
    expect(await readPassphrase({ file, environment: {} }, fresh)).to.equal(MEANT);
  });

  it("opens an operator's folder and keystore that were sealed with a trailing space", async () => {
    const path = join(folder, "operator");
    const options = { rootName: "Root", externalRoot: undefined, parameters: LOCAL_PARAMETERS, now: 1_800_000_000 };
    const made = await createOperatorFolder(path, `${MEANT}  `, { ...options, cost: LIGHT_KDF });
    await made.close();
    await save(`${MEANT}  \n`);
    const context = contextOf({ data: path, passphraseFile: file });
    await withOperator(context, async ({ address }) => expect(address).to.equal(made.address));
  });

  it("refuses a passphrase that is missing, empty, or in a file that others can read", async () => {
    expect(await codeOf(readPassphrase({ environment: {} }))).to.equal("passphrase-missing");
    for (const nothing of ["", "\ufeff\r\n"]) {
      expect(await codeOf(readPassphrase({ environment: { SWARMKEEP_PASSPHRASE: nothing } }))).to.equal(
        "passphrase-empty",
      );
    }
    await save("open secret\n", 0o644);
    expect(await codeOf(readPassphrase({ file, environment: {} }))).to.equal("passphrase-exposed");
    expect(await codeOf(readPassphrase({ file: join(folder, "none"), environment: {} }))).to.equal("file-missing");
  });

  it("refuses a passphrase with invalid UTF-8, unless the folder was already sealed with it", async () => {
    const latin1 = Uint8Array.from(Buffer.from(`${MEANT}\n`, "latin1"));
    await save(latin1);
    const environment = { SWARMKEEP_PIN_FILE: file };
    expect(await codeOf(readPassphrase({ file, environment }))).to.equal("passphrase-garbled");
    expect(await codeOf(readPin({ environment }))).to.equal("pin-garbled");
    const former = MEANT.replace("ä", "\ufffd");
    (await openSealer(join(folder, "seal.json"), "another", LIGHT_KDF)).wipe();
    expect(await codeOf(readPassphrase({ file, environment }, folder))).to.equal("passphrase-garbled");
    const sealed = join(folder, "sealed");
    await mkdir(sealed);
    (await openSealer(join(sealed, "seal.json"), former, LIGHT_KDF)).wipe();
    expect(await readPassphrase({ file, environment }, sealed)).to.equal(former);
  });

  it("accepts a group-readable passphrase file only as a systemd credential", async () => {
    await save(`${MEANT}\n`, 0o440);
    expect(await codeOf(readPassphrase({ file, environment: {} }))).to.equal("passphrase-exposed");
    const elsewhere = { CREDENTIALS_DIRECTORY: join(folder, "other") };
    expect(await codeOf(readPassphrase({ file, environment: elsewhere }))).to.equal("passphrase-exposed");
    const environment = { CREDENTIALS_DIRECTORY: folder, SWARMKEEP_PASSPHRASE_FILE: file };
    expect(await readPassphrase({ environment })).to.equal(MEANT);
    await chmod(file, 0o444);
    expect(await codeOf(readPassphrase({ environment }))).to.equal("passphrase-exposed");
  });

  it("keeps the spaces in a PIN, since wrong attempts lock a token", async () => {
    await save("\ufeff12 34 \r\n");
    expect(await readPin({ environment: { SWARMKEEP_PIN_FILE: file } })).to.equal("12 34 ");
    expect(await codeOf(readPin({ environment: { SWARMKEEP_PIN: "\r\n" } }))).to.equal("pin-empty");
  });
});
