/** Logins to a PKCS#11 token, and the use of its keys by OpenSSL. Each step is a process, with SoftHSM. */
import { existsSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { shellWord } from "../../../src/base/statements/shell.js";
import { TYPESCRIPT, run } from "../../tools.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";

const MODULE = "/usr/lib/softhsm/libsofthsm2.so";
const PIN = "2468";
const PROGRAM = fileURLToPath(new URL("token-user.ts", import.meta.url));
const USER = [process.execPath, "--no-warnings", ...TYPESCRIPT, PROGRAM, MODULE].map(shellWord).join(" ");
/** Starts a program as systemd does. */
const AS_SERVICE = "SYSTEMD_EXEC_PID=$$ STATE_DIRECTORY=$PWD exec";

describe("a PKCS#11 token", function () {
  const folders = createRequire(import.meta.url).resolve.paths("pkcs11js") ?? [];
  if (!existsSync(MODULE) || !folders.some((one) => existsSync(join(one, "pkcs11js")))) {
    it.skip("install softhsm2, and by npm pkcs11js, to run these");
    return;
  }
  this.timeout(120_000);
  let folder: string;

  async function outcomeOf(script: string): Promise<string> {
    const prepared = `cd "$0"; export SOFTHSM2_CONF=$PWD/softhsm2.conf; ${script}`;
    const { code, stdout, stderr } = await run("sh", ["-c", prepared, folder]);
    return `${stdout.trim()}${stderr}, exit ${code}`;
  }

  before(async () => {
    folder = await scratchFolder();
    await mkdir(join(folder, "tokens"));
    await writeFile(join(folder, "softhsm2.conf"), `directories.tokendir = ${join(folder, "tokens")}\n`);
    await outcomeOf(`softhsm2-util --init-token --free --label lamp --pin ${PIN} --so-pin 1357`);
  });

  after(removeScratchFolders);

  it("sees a refused PIN only once from a process, which may try a corrected one", async () => {
    // The variables of a service, which a command in its shell inherits.
    const outcome = await outcomeOf(`SYSTEMD_EXEC_PID=1 STATE_DIRECTORY=$PWD ${USER} 0000 0000 0000 ${PIN}`);
    expect(outcome).to.equal("wrong-pin wrong-pin wrong-pin opened, 1 refused, exit 3");
  });

  it("sees no further login from a service after a refusal, until a person deletes its record", async () => {
    expect(await outcomeOf(`${AS_SERVICE} ${USER} 0000`)).to.equal("wrong-pin, 1 refused, exit 4");
    expect(await outcomeOf(`${AS_SERVICE} ${USER} 0000`)).to.equal("pin-refused-before, 0 refused, exit 4");
    await rm(join(folder, "pin-refused"));
    expect(await outcomeOf(`${AS_SERVICE} ${USER} ${PIN}`)).to.equal("opened, 0 refused, exit 0");
  });

  describe("of a service whose PIN has a known file", () => {
    const start = (pin: string, variables = ""): Promise<string> =>
      outcomeOf(`${variables} SWARMKEEP_PIN_SOURCE=role.pin ${AS_SERVICE} ${USER} ${pin}`);
    const install = (pin: string): Promise<void> => writeFile(join(folder, "role.pin"), `${pin}\n`);
    const [OPENED, STOPPED] = ["opened, 0 refused, exit 0", "pin-refused-before, 0 refused, exit 4"];

    afterEach(() => outcomeOf("rm -rf pin-refused pin-attempt"));

    it("sees one wrong login from units that start together, and the right PIN once the file is corrected", async () => {
      await install("0000");
      const outcomes = await Promise.all([start("0000", "RIVAL=1"), start("0000", "RIVAL=1")]);
      expect(outcomes.sort()).to.deep.equal([STOPPED, "wrong-pin, 1 refused, exit 4"]);
      await install(PIN);
      expect(await start(PIN)).to.equal(OPENED);
    });

    it("does not see a wrong PIN again after a kill that has lost the refusal", async () => {
      await install("0000");
      expect(await start("0000", "KILLED=1")).to.match(/^, exit/);
      expect(await start("0000")).to.equal(STOPPED);
    });
  });

  it("has its final try used only at a terminal", async () => {
    expect(await outcomeOf(`FINAL_TRY=1 ${AS_SERVICE} ${USER} 0000`)).to.equal("pin-final-try, 0 refused, exit 4");
    const atTerminal = `FINAL_TRY=1 script -qec ${shellWord(`${USER} ${PIN}`)} /dev/null`;
    expect(await outcomeOf(atTerminal)).to.equal("opened, 0 refused, exit 0");
  });

  it("has key pairs that OpenSSL distinguishes", async function () {
    const environment = `export PKCS11_PROVIDER_MODULE=${MODULE} PKCS11_MODULE_PATH=${MODULE}`;
    const has = async (probe: string): Promise<boolean> =>
      (await outcomeOf(`${environment}; openssl ${probe}`)).endsWith("exit 0");
    // Debian has the provider from version 13 on, and before that only the engine.
    const isProvided = await has("list -providers -provider pkcs11");
    if (!isProvided && !(await has("engine pkcs11"))) this.skip();
    const options = isProvided ? "-provider default -provider pkcs11" : "-engine pkcs11 -keyform engine";
    await outcomeOf(`${USER} ${PIN}`);
    for (const key of ["first", "second"]) {
      const uri = `pkcs11:token=lamp;object=${key};type=private;pin-value=${PIN}`;
      const request = `openssl req -new -subj /CN=lamp ${options} -key '${uri}' -out ${key}.csr`;
      expect(await outcomeOf(`${environment}; ${request}; openssl req -verify -noout -in ${key}.csr`), key).to.contain(
        "verify OK",
      );
    }
    const keyOf = (name: string): Promise<string> => outcomeOf(`openssl req -pubkey -noout -in ${name}.csr`);
    expect(await keyOf("first")).not.to.equal(await keyOf("second"));
  });
});
