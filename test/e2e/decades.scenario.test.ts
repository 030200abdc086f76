/** Scenario: a mesh lives for 25 years, in which its operator follows the warnings and replaces three keys. */
import { X509Certificate } from "node:crypto";
import { readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import type { Finding } from "../../src/commands/doctor/finding.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { clockAhead } from "./mesh-clock.js";
import { command, succeed } from "./processes.js";
import { stopEveryUp, up } from "./up-process.js";
import { stockClient } from "./stock-client.js";
import { withTool } from "../tools.js";

const YEAR = 365.25 * 86_400;

function scenario(): void {
  after(async () => {
    await stopEveryUp();
    await removeScratchFolders();
  });

  it("keeps its devices, revocations and encrypted files through a renewed and a replaced root", async () => {
    const scratch = await scratchFolder();
    const at = (...names: string[]): string => join(scratch, ...names);
    let [clock, ahead, printed] = [{}, 0, ""];
    const within = (role: string): string[] => [
      "--data",
      at("mesh", role),
      "--passphrase-file",
      at("mesh", "passphrase"),
    ];
    const run = (role: string, words: string, ...more: string[]): Promise<string> =>
      succeed([...words.split(" "), ...more, ...within(role)], clock);
    const startAfter = async (years: number): Promise<void> => {
      await stopEveryUp();
      [clock, ahead] = [clockAhead(years * YEAR), years * YEAR];
      ({ printed } = await up(["--data", at("mesh")], clock));
    };
    /** Returns the commands in the warnings of `doctor` about things that end. */
    const advised = async (): Promise<string[]> => {
      const { stdout } = await command(["doctor", "--json", ...within("operator")], clock).ended;
      const commands = (JSON.parse(stdout).findings as Finding[])
        .filter(({ check, level }) => level !== "ok" && ["certificate", "deadline"].includes(check))
        .map(({ message, remedy }) => /`swarmkeep ([^`]+)`/.exec(`${message} ${remedy}`)?.[1] ?? message);
      return [...new Set(commands)];
    };
    const decide = async (words: string, ...terms: string[]): Promise<void> => {
      const file = at("proposal.json");
      await run("operator", words, ...terms, "--out", file);
      const approval = ["--statement", file, "--mesh", at("mesh", "operator", "mesh.json"), "--yes"];
      await Promise.all([1, 2, 3].map((number) => run(`validators/${number}`, "validator approve", ...approval)));
      await run("operator", words, "--statement", file, "--yes");
    };
    const refusalOfRevoked = async (): Promise<string> =>
      (await command(["device", "enroll", ...within("revoked")], clock).ended).stderr;

    const [port = 0] = await freePorts(6);
    ({ printed } = await up(["--data", at("mesh"), "--port", String(port)]));
    const firstRoot = new X509Certificate(await readFile(at("mesh", "roots", "root.pem")));
    await run("registrar", "fleet provision lamps --identity-keys 2 --scope grp:local/lamps");
    await run("registrar", "fleet register lamps");
    await writeFile(at("letter"), "from the first day");
    await Promise.all([
      ...["shelved", "revoked"].map((name, i) =>
        run(name, "device init", at("mesh", "registrar", "batches", "lamps", "devices", String(i))),
      ),
      run(
        "customer",
        "keys create archive --kind x25519 --threshold 3 --custodians 5 --candidates",
        at("mesh", "customer", "candidates"),
      ),
    ]);
    // Only now, since `up` erases the delivered key of a revoked device.
    await run("registrar", "revoke --device index:1 --yes");
    await run("customer", "keys encrypt archive", at("letter"), "--out", at("letter.age"));

    const clientOf = (root: string, line: RegExp) =>
      stockClient(
        at("mesh", "roots", root),
        () => line.exec(printed)?.[1] ?? "",
        () => Date.now() / 1000 + ahead,
      );
    const [camera, underFirstRoot] = [
      await clientOf("p256-root.pem", /EST, P-256 +([\d.:]+)/),
      await clientOf("root.pem", /EST {2,}([\d.:]+)/),
    ];
    await writeFile(at("cameras.csv"), "Serial number\ncamera-1\n");
    await run(
      "registrar",
      "fleet provision cameras --scope grp:local/cameras --first-boot est --lifetime 365d --inventory",
      at("cameras.csv"),
    );
    await run("registrar", "fleet register cameras");
    const enrolCamera = async (): Promise<number> => {
      await run("registrar", "fleet code cameras --device camera-1 --out", at(`code-${ahead}`));
      return camera.enrol((await readFile(at(`code-${ahead}`), "utf8")).trim());
    };
    expect(await enrolCamera(), "days, as its issuer").to.equal(90);
    expect(await run("registrar", "fleet devices --fleet 2 --expires-within 100d")).to.contain("camera-1");

    await startAfter(19.25);
    const remedies = await advised();
    expect(remedies).to.have.members(["mesh root renew", "mesh issuer renew-root"]);
    for (const remedy of remedies) await run("operator", remedy);
    expect(await refusalOfRevoked()).to.contain("(revoked)");
    const renewedRoot = await camera.updateRoot();

    await rename(at("mesh", "operator", "p256"), at("mesh", "operator", "p256-previous"));
    expect(await decide("mesh root replace").catch(String)).to.contain("(p256-root-differs)");
    const replaceP256Root = (): Promise<string> => run("operator", "mesh issuer add --replace-root");
    const waiting = await replaceP256Root().catch(String);
    const code = /approve-p256-root (\w{64})/.exec(waiting)?.[1] ?? expect.fail(waiting);
    await Promise.all([1, 2, 3].map((number) => run(`validators/${number}`, "validator approve-p256-root", code)));
    await replaceP256Root();
    await run("operator", "mesh names permit more.test");
    expect(await run("operator", "mesh root replace --out", at("second.json")).catch(String)).to.contain(
      "(overlap-would-end)",
    );
    expect(await enrolCamera(), "under the previous root").to.equal(90);
    expect((await camera.updateRoot()).publicKey.equals(renewedRoot.publicKey)).to.equal(false);
    await underFirstRoot.authorities();
    await run("operator", "mesh issuer renew --lifetime 1825d");

    await startAfter(25);
    expect(await advised()).to.deep.equal([]);
    expect(await enrolCamera(), "under an issuer of five years").to.equal(365);
    await run("shelved", "device run --once --out", at("tls"));
    const root = new X509Certificate(await readFile(at("mesh", "shelved", "root.pem")));
    expect(root.publicKey.equals(firstRoot.publicKey)).to.equal(false);
    const chain = (await readFile(at("tls", "tls.crt"), "utf8"))
      .split(/(?=-----BEGIN)/)
      .map((one) => new X509Certificate(one));
    for (const [i, one] of chain.entries()) {
      expect(one.verify((chain[i + 1] ?? root).publicKey), one.subject).to.equal(true);
      expect(Date.parse(one.validTo)).to.be.above(Date.now() + 25_000 * YEAR);
    }
    expect(await refusalOfRevoked()).to.contain("(revoked)");
    await run("customer", "keys decrypt archive", at("letter.age"), "--out", at("opened"));
    expect(await readFile(at("opened"), "utf8")).to.equal("from the first day");

    await run(
      "successor",
      "fleet init --mesh",
      at("mesh", "operator", "mesh.json"),
      "--copy-of",
      at("mesh", "registrar"),
    );
    const accountOf = async (role: string): Promise<string> =>
      `0x${JSON.parse(await readFile(at("mesh", role, "account.json"), "utf8")).address}`;
    await decide(
      "mesh replace-registrar",
      "--registrar",
      await accountOf("registrar"),
      "--new-registrar",
      await accountOf("successor"),
    );
    const grantsOf = async (role: string) =>
      JSON.parse(await run(role, "fleet grants --json")).grants.map(({ fleets }: { fleets: [] }) => fleets);
    expect(await Promise.all(["registrar", "successor"].map(grantsOf))).to.deep.equal([[], [[1, 2]]]);
  }).timeout(1_200_000);
}

withTool("openssl", "a mesh over 25 years", scenario);
