/** `--validator` in a device's folder, which has a trust bundle of its own. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { CA_PATH } from "../../../src/ca/core/paths.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { EXIT } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { PASSPHRASE, type TestDevice, makeDevice } from "../../device/device-fixture.js";
import { type TlsMesh, startTlsMesh } from "../../device/tls-mesh.js";
import { SAMPLE_POLICY } from "../../attestation/sample-policy.js";

describe("a verifying command with --validator in a device's folder", () => {
  let tls: TlsMesh;
  let device: TestDevice;
  let file: string;
  const named = () => tls.mesh.validators[3] ?? expect.fail();

  beforeEach(async () => {
    tls = await startTlsMesh();
    device = await makeDevice(tls.mesh);
    await device.agent.adoptBundle(tls.mesh.bundle);
    await device.agent.enrol();
    file = join(await scratchFolder(), "object");
    await writeFile(file, (await device.store.certificate()) as Uint8Array);
    await device.agent.close();
  });
  afterEach(() => tls.close());
  after(removeScratchFolders);

  function run(line: string) {
    const words = [...line.split(" "), "--data", device.path, "--validator", named().endpoint];
    return swarmkeepInProcess(words, { SWARMKEEP_PASSPHRASE: PASSPHRASE });
  }

  it("asks that validator for the trust bundle", async () => {
    await writeFile(`${file}.json`, SAMPLE_POLICY);
    for (const line of [
      `cert verify ${file} --no-revocation`,
      `cert recover --fingerprint ${"0".repeat(64)}`,
      `message verify ${file} --audience plant --scope geo:u33`,
      `attest verify ${file} --device 1 --policy ${file}.json`,
      `attest verify-claims ${file} --device 1 --policy ${file}.json`,
      `drl show ${file}`,
      "device enroll",
    ]) {
      named().calls.length = 0;
      const { stderr } = await run(line);
      expect(named().calls, `${line}: ${stderr}`).to.include(CA_PATH.bundle);
    }
  });

  it("accepts a head of group keys that the device does not know yet", async () => {
    await tls.mesh.rekey();
    await writeFile(file, tls.mesh.signedHead());
    expect(await run(`drl show ${file}`)).to.include({ code: 0, stderr: "" });
  });

  it("warns if --bundle leaves nothing to ask that validator", async () => {
    const bundle = join(device.path, "bundle.cbor");
    await writeFile(file, tls.mesh.signedHead());
    expect(await run(`drl show ${file} --bundle ${bundle}`).then(({ stderr }) => stderr, String)).to.contain(
      "without using --validator",
    );
    expect(await run(`drl show --bundle ${bundle}`)).to.include({ code: 0, stderr: "" });
  });

  it("a verifying command accepts nothing if the named validator does not answer", async () => {
    await tls.servers[3]?.close(0);
    const { code, stderr } = await run(`cert verify ${file} --no-revocation`);
    expect(code, stderr).to.equal(EXIT.network);
    expect(stderr).to.contain("leave that option out to use the device's own bundle");
  });
});
