/**
 * Scenario: a user follows the upgrade guide on a stored mesh of `swarmkeep up`. It takes minutes, so only
 * `npm run soak -- --upgrade-guide` runs it.
 */
import { mkdir, readFile, rename } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { follow } from "../docs/guides/follow.js";
import { ON_STORED_UP } from "../docs/guides/pages.js";
import { pathWithProgram } from "../docs/guides/participants.js";
import { stepsOf } from "../docs/guides/steps.js";
import { Terminal, type Typed } from "../docs/guides/terminal.js";
import { StoredMesh } from "./stored-mesh.js";

describe("the upgrade guide, on the mesh that `up` of Swarmkeep 0.3.0 stored", function () {
  this.timeout(1_500_000);
  this.bail(true);
  let terminal: Terminal;
  let message: string;
  let migration: Typed | undefined;

  async function outputOf(text: string): Promise<string> {
    const { code, output } = await terminal.type(text);
    expect(code, `${text}\n${output()}`).to.equal(0);
    return output();
  }

  before(async function () {
    const stored = await StoredMesh.unpack("0.3.0", "up", this);
    const [HOME, samples] = [await scratchFolder(), stored.file("..", "samples")];
    await mkdir(join(HOME, ".swarmkeep"));
    await rename(stored.folder, join(HOME, ".swarmkeep", "own-mesh"));
    message = await readFile(join(samples, "message.txt"), "utf8");
    terminal = new Terminal(samples, { ...stored.clockVariables, HOME, PATH: await pathWithProgram() });
  });

  after(async () => {
    await terminal?.stopJobs().finally(() => terminal.close());
    await removeScratchFolders();
  });

  it("gives the results that it promises", async () => {
    const steps = stepsOf(ON_STORED_UP.page).filter(({ section }) => section === ON_STORED_UP.section);
    await follow(steps, { own: terminal }, { "validator approve": async (previous) => (migration = previous) });
  });

  it("shows how to approve the move with the validators' folders", () => {
    expect(migration?.output())
      .to.match(/validator approve .* --mesh \S+own-mesh\/operator\/mesh\.json --data \S+own-mesh\/validators\/N /)
      .and.to.contain("use another terminal");
  });

  it("leaves a mesh that starts again", async () => {
    await terminal.stopJobs();
    const start = stepsOf(ON_STORED_UP.page).filter(({ text }) => text === "swarmkeep up &");
    expect((await follow(start, { own: terminal }))?.output()).to.contain("Continuing the mesh");
  });

  it("gives a stored device a certificate, and a CRL that lasts an hour", async () => {
    await outputOf(`export SWARMKEEP_PASSPHRASE_FILE="$MESH/passphrase"`);
    await outputOf(`swarmkeep device run --once --out tls --issuer ed25519 --data "$MESH/devices/lamp"`);
    await outputOf(
      `openssl verify -crl_check -CRLfile tls/crl.pem -CAfile "$MESH/roots/root.pem" -untrusted tls/tls.crt tls/tls.crt`,
    );
    const dates = await outputOf("openssl crl -in tls/crl.pem -noout -lastupdate -nextupdate");
    const [issued = NaN, expires = NaN] = dates.match(/(?<==).+/g)?.map(Date.parse) ?? [];
    expect((expires - issued) / 1_000).to.be.at.least(3_600);
  });

  it("keeps a revoked device revoked", async () => {
    await outputOf(`swarmkeep device init "$MESH/registrar/batches/lamps/devices/2" --data revoked`);
    expect((await terminal.type("swarmkeep device enroll --data revoked")).output()).to.contain("(revoked)");
  });

  it("keeps the keys in custody", async () => {
    expect(await outputOf("swarmkeep keys decrypt x25519-key message.age --out -")).to.contain(message);
  });
});
