import { join } from "node:path";

import { expect } from "chai";

import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { createRegistrarFolder, openPublicFolder } from "../../../src/fleet/registrar-folder.js";
import { findToken } from "../../../src/registrar/http/tokens.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { type Outcome, PASSPHRASE, expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { expectNoSecret, expectNoSecretInFolder } from "../../secrets.js";

describe("tokens of the registrar's API", () => {
  let folder: string;
  const tried = (words: string, data = folder): Promise<Outcome> =>
    swarmkeepInProcess([...words.split(" "), `--data=${data}`]);
  async function done(words: string, data?: string): Promise<string> {
    const { code, stdout, stderr } = await tried(words, data);
    expect(code, stderr).to.equal(0);
    return stdout.trim();
  }
  const stateOf = async (token: string, data = folder) => (await findToken(await openPublicFolder(data), token))?.state;

  before(async () => {
    folder = join(await scratchFolder(), "registrar");
    await (await createRegistrarFolder(folder, PASSPHRASE, TEST_MESH, LIGHT_KDF)).close();
  });
  after(removeScratchFolders);

  it("prints a token once, and stores only its hash", async () => {
    const token = await done("fleet token create line --fleet 2 1 2 --allow show add");
    const secret = token.slice(-64);
    expect(await stateOf(token)).to.equal("valid");
    expect(await stateOf(token.replace(secret, "0".repeat(64)))).to.equal(undefined);
    await expectNoSecretInFolder(folder, [secret, Buffer.from(secret, "hex")]);
    const [listed] = JSON.parse(await done("fleet token list --json")).tokens;
    expect(listed).to.deep.include({ name: "line", fleets: [2, 1], operations: ["add", "show"], state: "valid" });
  });

  it("revokes a token, reports a repetition, and keeps its name taken", async () => {
    const token = await done("fleet token create once --all-fleets --allow provision");
    const mistaken = await tried(`fleet token revoke ${token} --yes`);
    expectSentence(mistaken, "usage", "bad-name");
    expectNoSecret(mistaken.stderr, [token.slice(-64)]);
    expect(await done("fleet token revoke once --yes")).to.match(/^revoked/);
    expect(await done("fleet token revoke once --yes")).to.match(/^unchanged/);
    expectSentence(await tried("fleet token create once --fleet 1 --allow show"), "usage", "token-exists");
    expect(await stateOf(token)).to.equal("revoked");
  });

  it("refuses unknown names and operations, and rights over batches for one fleet", async () => {
    for (const [words, code] of [
      ["create ../x --fleet 1 --allow show", "bad-name"],
      ["create x --allow show", "bad-rights"],
      ["create x --fleet 1 --allow everything", "bad-rights"],
      ["create x --fleet 1 --allow show register", "bad-rights"],
      ["create x --fleet one --allow show", "unknown-fleet"],
      ["revoke x --yes", "no-such-token"],
    ] as const) {
      expectSentence(await tried(`fleet token ${words}`), "usage", code);
    }
    expectSentence(await tried("fleet token list", join(folder, "absent")), "usage", "no-registrar");
  });

  it("revives no revoked token from an older backup", async () => {
    const [archive, restored] = [`${folder}.tar`, `${folder}-restored`];
    const token = await done("fleet token create stolen --fleet 1 --allow revoke");
    await done(`backup --out ${archive}`);
    await done("fleet token revoke stolen --yes");
    expect(await done(`restore ${archive}`, restored)).to.contain("All tokens of its API have ended");
    expect(await stateOf(token, restored)).to.equal("restored");
    expect(await done("fleet token list", restored)).to.match(/stolen +ended by a restore/);
    const next = await done("fleet token create next --fleet 1 --allow show", restored);
    expect(await stateOf(next, restored)).to.equal("valid");
  });

  it("refuses options of TLS that are incomplete, or lack the API's address", async () => {
    for (const words of ["--api-cert a --api-key b", "--api 127.0.0.1:0 --api-cert a", "--api 127.0.0.1:0 --api-key b"])
      expectSentence(await tried(`fleet run ${words}`, join(folder, "absent")), "usage", "option-unused");
  });
});
