/** The option `--grace` of the commands, on a mesh whose last head has expired. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { initDevice } from "../../src/device/open.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { hex } from "../ca/core/fixtures.js";
import { PASSPHRASE } from "../cli/command-line.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { keySecret } from "./device-fixture.js";
import { type TlsMesh, startTlsMesh } from "./tls-mesh.js";

describe("--grace", () => {
  const CHALLENGE = "ab".repeat(16);
  const GRACE = ["--grace", "3h"];
  let tls: TlsMesh;
  let folder = "";
  const file = (name: string): string => join(folder, name);
  async function onDevice(...words: string[]): Promise<void> {
    const { code, stderr } = await swarmkeepInProcess(["--data", file("device"), ...words]);
    expect(code, stderr).to.equal(0);
  }
  /** Returns the code of a refusal, or the grace that the result reports. */
  async function verdict(words: readonly string[], memory: string): Promise<unknown> {
    const trust = ["--bundle", file("bundle"), "--root", hex(tls.mesh.rootFingerprint), "--memory", file(memory)];
    const { code, stdout, stderr } = await swarmkeepInProcess([...words, ...trust, "--data", file("none"), "--json"]);
    if (code !== 0) return /"code": ?"([a-z-]+)"/.exec(stdout + stderr)?.[1] ?? stderr;
    return (JSON.parse(stdout) as { grace?: { limitSeconds: number } }).grace?.limitSeconds ?? "no grace";
  }
  function verifiers(): Record<string, readonly string[]> {
    const expected = ["--offline", "--audience", "gate", "--scope", "geo:u33"];
    return {
      presentation: ["cert", "verify", file("presentation"), "--challenge", CHALLENGE, ...expected],
      message: ["message", "verify", file("message"), ...expected],
    };
  }
  const newestHead = (): string[] => ["drl", "show", "--validator", tls.mesh.validator(2).endpoint];

  before(async () => {
    tls = await startTlsMesh(4);
    folder = await scratchFolder();
    const secret = keySecret();
    const provisioning = tls.mesh.provision(secret, { validators: [tls.mesh.validator(1).endpoint] });
    await initDevice(file("device"), PASSPHRASE, provisioning, secret, { cost: LIGHT_KDF });
    await writeFile(file("bundle"), tls.mesh.bundle);
    await writeFile(file("content"), "late");
    await onDevice("device", "enroll", "--no-x509");
    tls.mesh.lastHeadTime = Math.floor(Date.now() / 1_000) - 7_200;
    await onDevice("device", "prove", CHALLENGE, "--audience", "gate", "--out", file("presentation"), ...GRACE);
    await onDevice("message", "sign", file("content"), "--audience", "gate", "--out", file("message"), ...GRACE);
  });
  after(async () => {
    await tls.close();
    await removeScratchFolders();
  });

  it("accepts an expired head within its limit, and reports it", async () => {
    for (const words of [...Object.values(verifiers()), newestHead()]) {
      const verdicts: unknown[] = [];
      for (const grace of [[], ["--grace", "1h"], ["--grace", "25h"], GRACE])
        verdicts.push(await verdict([...words, ...grace], "heads"));
      expect(verdicts, words[0]).to.deep.equal(["head-stale", "head-stale", "bad-duration", 10_800]);
    }
  });

  it("refuses a head that is older than --max-list-age", async () => {
    for (const words of [...Object.values(verifiers()), newestHead()]) {
      const verdicts: unknown[] = [];
      for (const age of ["1h", "0", "3h"])
        verdicts.push(await verdict([...words, ...GRACE, "--max-list-age", age], "ages"));
      expect(verdicts, words[0]).to.deep.equal(["head-stale", "bad-duration", 10_800]);
    }
  });

  it("does not accept it once the verifier has seen a newer head", async () => {
    tls.mesh.headNumber++;
    tls.mesh.lastHeadTime = Math.floor(Date.now() / 1_000) - 3_600;
    expect(await verdict([...newestHead(), ...GRACE], "newer")).to.equal(10_800);
    const mark = await readFile(file("newer"));
    for (const [name, words] of Object.entries(verifiers()))
      expect(await verdict([...words, ...GRACE], "newer"), name).to.equal("head-rollback");
    expect(await readFile(file("newer"))).to.deep.equal(mark);
  });
});
