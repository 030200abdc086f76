/** Scenario: a mesh lives for 25 years, in which its operator follows the warnings and replaces two keys. */
import { X509Certificate } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import type { Finding } from "../../src/commands/doctor/finding.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { clockAhead } from "./mesh-clock.js";
import { command, succeed } from "./processes.js";
import { stopEveryUp, up } from "./up-process.js";

const YEAR = 365.25 * 86_400;

describe("a mesh over 25 years", () => {
  after(async () => {
    await stopEveryUp();
    await removeScratchFolders();
  });

  it("keeps its devices, revocations and encrypted files through a renewed and a replaced root", async () => {
    const scratch = await scratchFolder();
    const at = (...names: string[]): string => join(scratch, ...names);
    let clock = {};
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
      clock = clockAhead(years * YEAR);
      await up(["--data", at("mesh")], clock);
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
    await up(["--data", at("mesh"), "--port", String(port)]);
    const firstRoot = new X509Certificate(await readFile(at("mesh", "roots", "root.pem")));
    await run("registrar", "fleet provision lamps --identity-keys 2 --scope grp:local");
    await run("registrar", "fleet register lamps");
    await writeFile(at("letter"), "from the first day");
    await Promise.all([
      ...["shelved", "revoked"].map((name, i) =>
        run(name, "device init", at("mesh", "registrar", "batches", "lamps", "devices", String(i))),
      ),
      run("registrar", "revoke --device index:1 --yes"),
      run(
        "customer",
        "keys create archive --kind x25519 --threshold 3 --custodians 5 --candidates",
        at("mesh", "customer", "candidates"),
      ),
    ]);
    await run("customer", "keys encrypt archive", at("letter"), "--out", at("letter.age"));

    await startAfter(19.25);
    const remedies = await advised();
    expect(remedies).to.have.members(["mesh root renew", "mesh issuer add --replace-root"]);
    for (const remedy of remedies) await run("operator", remedy);
    expect(await refusalOfRevoked()).to.contain("(revoked)");
    await decide("mesh root replace");

    await startAfter(25);
    expect(await advised()).to.deep.equal([]);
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
    expect(await Promise.all(["registrar", "successor"].map(grantsOf))).to.deep.equal([[], [[1]]]);
  }).timeout(1_200_000);
});
