/** The files that `device run` writes after a full disk, a crash, or an earlier run with other options. */
import { readFile, readdir, rm, writeFile } from "node:fs/promises";

import { expect } from "chai";

import { untilWritable } from "../../../src/device/keep-running.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { withFullDisk } from "../../device/full-disk.js";
import { SteppedClock } from "../../device/stepped-clock.js";
import { JoiningMachine, succeeded } from "./joining-machine.js";

const USUAL = ["ca.crt", "crl.pem", "tls.crt", "tls.key"];

describe("the files of device run", () => {
  let machine: JoiningMachine;
  const text = (name: string): Promise<string> => readFile(machine.file(name), "latin1");
  const written = (): Promise<string[]> => readdir(machine.file("tls"));
  const run = (...options: string[]) => succeeded(machine.runOnce(...options));

  beforeEach(async () => {
    machine = await JoiningMachine.start();
    await succeeded(machine.join());
  });
  afterEach(() => machine.tls.close());
  after(removeScratchFolders);

  for (const [system, code] of [
    ["ENOSPC", "disk-full"],
    ["EDQUOT", "disk-full"],
    ["EROFS", "file-forbidden"],
  ] as const) {
    it(`an agent writes valid files although its data folder fails with ${system}`, async () => {
      const { stderr } = await withFullDisk(machine.file("device"), run, system);
      expect(stderr).to.contain(code).and.to.contain("renews nothing");
      expect(await written()).to.have.members(USUAL);
      expect(await text("tls/tls.crt")).to.equal(await text("device/chain.pem"));
    });
  }

  it("an agent without validators keeps a list that is newer than the one which it could store", async () => {
    const { mesh } = machine.tls;
    mesh.clock.now = () => Date.now() - 20_000;
    await run();
    const stored = await text("tls/crl.pem");
    mesh.clock.now = () => Date.now();
    mesh.headNumber++;
    mesh.revoked.add(3);
    await withFullDisk(machine.file("device"), run);
    const newer = await text("tls/crl.pem");
    expect(newer).not.to.equal(stored);
    await machine.tls.close();
    await run();
    expect(await text("tls/crl.pem")).to.equal(newer);
  });

  it("a running agent notices when its data folder has room again", async () => {
    const clock = new SteppedClock();
    let writable: Promise<void> | undefined;
    await withFullDisk(machine.file("device"), async () => {
      writable = untilWritable(machine.file("device"), new AbortController().signal, clock);
      await clock.asleep();
      await clock.step();
    });
    void clock.step();
    await writable;
  });

  it("an agent completes a renewal that was killed before certificate.pem", async () => {
    const previous = await text("device/certificate.pem");
    await succeeded(machine.renew("--new-key", "p256"));
    const renewed = await text("device/certificate.pem");
    expect(renewed).not.to.equal(previous);
    await writeFile(machine.file("device/certificate.pem"), previous);
    await run();
    expect(await text("device/certificate.pem")).to.equal(renewed);
  });

  it("an agent keeps the forms of each output folder, until --form none removes them", async () => {
    await writeFile(machine.file("password"), "secret", { mode: 0o600 });
    await run("--form", "pkcs12", "--pkcs12-password-file", machine.file("password"), "--pkcs12-alias", "user");
    await run("--form", "combined");
    expect((await machine.runOnce("--form", "tss2")).stderr).to.contain("key-not-in-tpm");
    await rm(machine.file("tls"), { recursive: true });
    expect((await run()).stderr).to.equal("");
    expect(await written()).to.have.members([...USUAL, "tls.p12", "tls.pem"]);
    expect(await text("tls/tls.p12")).to.contain("\0u\0s\0e\0r");
    expect(await text("device/forms.json")).not.to.contain("secret");

    await succeeded(machine.swarmkeep("device", "run", "--once", "--out", machine.file("other")));
    expect(await readdir(machine.file("other"))).to.have.members(USUAL);

    await run("--form", "none", "leaf");
    await run();
    expect(await written()).to.have.members([...USUAL, "tls.leaf.crt"]);
  });

  it("an agent writes its other files if it lacks the password of an earlier run's form", async () => {
    await writeFile(machine.file("password"), "secret", { mode: 0o600 });
    await run("--form", "pkcs12", "combined", "--pkcs12-password-file", machine.file("password"));
    for (const name of ["tls", "password"]) await rm(machine.file(name), { recursive: true });
    expect((await run()).stderr).to.contain("form-not-kept");
    expect(await written()).to.have.members([...USUAL, "tls.pem"]);
    expect((await machine.runOnce("--form", "pkcs12")).stderr).to.contain("file-missing");
  });
});
