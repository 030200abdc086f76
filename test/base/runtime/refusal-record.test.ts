import { copyFile, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { writeAtomically } from "../../../src/base/runtime/atomic-file.js";
import { type SwarmkeepError, exitCode } from "../../../src/base/runtime/errors.js";
import { readPassphrase } from "../../../src/base/runtime/passphrase.js";
import { expectSafeLogin, tryPinAlone } from "../../../src/base/runtime/pin-guard.js";
import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";

describe("a service with a refused secret", () => {
  const VARIABLES = ["SYSTEMD_EXEC_PID", "STATE_DIRECTORY", "SWARMKEEP_PASSPHRASE_SOURCE"];
  const [OPENED, REFUSED, NOT_TRIED] = ["opened", "refused, exit 4", "not tried, exit 4"];
  let folder: string, seal: string, source: string, saved: NodeJS.ProcessEnv;

  const install = (passphrase: string): Promise<void> => writeAtomically(source, `${passphrase}\n`);
  const start = (passphrase: string): Promise<string> =>
    openSealer(seal, passphrase).then(
      () => OPENED,
      (error: SwarmkeepError) => {
        expect(error.code).to.equal("wrong-passphrase");
        return `${error.cause === undefined ? "not tried" : "refused"}, exit ${exitCode(error)}`;
      },
    );

  beforeEach(async () => {
    folder = await scratchFolder();
    [seal, source, saved] = [join(folder, "seal.json"), join(folder, "role.passphrase"), { ...process.env }];
    await openSealer(seal, "right", LIGHT_KDF);
    await install("wrong");
    process.env["SYSTEMD_EXEC_PID"] = String(process.pid);
    process.env["STATE_DIRECTORY"] = folder;
    process.env["SWARMKEEP_PASSPHRASE_SOURCE"] = source;
  });
  afterEach(() => {
    for (const name of VARIABLES) {
      if (saved[name] === undefined) delete process.env[name];
      else process.env[name] = saved[name];
    }
  });
  after(removeScratchFolders);

  it("does not try a passphrase again, and opens as soon as its file is corrected", async () => {
    expect([await start("wrong"), await start("wrong")]).to.deep.equal([REFUSED, NOT_TRIED]);
    await install("right");
    expect(await start("right")).to.equal(OPENED);
  });

  it("opens a restored folder that has this passphrase", async () => {
    await start("wrong");
    await openSealer(join(folder, "backup.json"), "wrong", LIGHT_KDF);
    await copyFile(join(folder, "backup.json"), seal);
    expect(await start("wrong")).to.equal(OPENED);
  });

  it("does not blame a corrected file for the credential that was copied before", async () => {
    await install("right");
    expect([await start("wrong"), await start("right")]).to.deep.equal([REFUSED, OPENED]);
  });

  it("still opens a folder that an earlier version sealed with the file's spaces", async () => {
    await openSealer(join(folder, "old.json"), " spaces ", LIGHT_KDF);
    await copyFile(join(folder, "old.json"), seal);
    await install(" spaces ");
    const read = async (): Promise<string> => start(await readPassphrase({ file: source }, folder));
    expect([await read(), await read()]).to.deep.equal([OPENED, OPENED]);
  });

  it("stores only the version of the file and a digest that is the same for any passphrase", async () => {
    await start("wrong");
    await install("other");
    await start("other");
    const record = await readFile(join(folder, "passphrase-refused"), "utf8");
    expect(record).to.match(/^file \d+ changed \d+ for ([0-9a-f]{64})\nfile \d+ changed \d+ for \1\n$/);
  });

  it("reports the refusal, and opens after a correction, if it cannot write its record", async () => {
    await mkdir(join(folder, "passphrase-refused"));
    expect(await start("wrong")).to.equal(REFUSED);
    await writeFile(source, "right");
    expect(await start("right")).to.equal(OPENED);
  });

  it("does not stop a person, whose mistakes do not stop it either", async () => {
    process.env["SYSTEMD_EXEC_PID"] = "0";
    expect(await start("wrong")).to.equal("refused, exit 3");
    process.env["SYSTEMD_EXEC_PID"] = String(process.pid);
    expect(await start("wrong")).to.equal(REFUSED);
    process.env["SYSTEMD_EXEC_PID"] = "0";
    expect([await start("wrong"), await start("right")]).to.deep.equal(["refused, exit 3", OPENED]);
  });

  /** Logs in to a token that accepts any PIN. Each name of a token stands for a new process. */
  async function logIn(token: string, hasFailedLogin: boolean): Promise<string> {
    const login = { module: folder, token, pin: "2468" };
    let outcome = "no login";
    const attempt = (): void => {
      expectSafeLogin(login, false);
      outcome = OPENED;
    };
    await tryPinAlone(login, () => hasFailedLogin, attempt).catch(({ code }: SwarmkeepError) => (outcome = code));
    return outcome;
  }

  it("lets units with the right PIN start together, although the token reports an earlier mistake", async () => {
    expect(await Promise.all([logIn("a", true), logIn("b", true)])).to.deep.equal([OPENED, OPENED]);
  });

  it("repeats an interrupted login unless the token reports a failed one", async () => {
    const interrupt = (): Promise<void> => writeFile(join(folder, "pin-attempt", "source"), "");
    await mkdir(join(folder, "pin-attempt"));
    await interrupt();
    expect(await logIn("a", false)).to.equal(OPENED);
    await interrupt();
    expect(await logIn("b", true)).to.equal("pin-refused-before");
    await rm(join(folder, "pin-refused"));
    expect(await logIn("c", true)).to.equal(OPENED);
  });

  it("tries a PIN that it cannot note on disk only while the token reports no failed login", async () => {
    await writeFile(join(folder, "pin-attempt"), "");
    expect([await logIn("a", false), await logIn("b", true)]).to.deep.equal([OPENED, "not-a-folder"]);
  });
});
