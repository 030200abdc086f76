import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mock } from "node:test";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { systemClock } from "../../src/base/runtime/clock.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import type { AcmeCredential } from "../../src/fleet/acme-credential.js";
import { type RegistrarFolder, createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { checkBudgets } from "../../src/commands/doctor/grant-budgets.js";
import type { Progress } from "../../src/terminal/progress.js";
import { fundFromNode } from "../../src/committee/client/dev-account.js";
import { blockTime } from "../../src/committee/client/ledger.js";
import { GRANT } from "../../src/operator/proposals/kinds/grant.js";
import { TRANSFER } from "../../src/operator/proposals/kinds/transfer.js";
import { renewCredential, serversOf } from "../../src/local/local-acme.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";
import { keepRenewing } from "../../src/local/renewals.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { World } from "../operator/proposals/world.js";

const DAY = 86_400;
const SCOPE = "grp:servers";

describe("a running local mesh with ACME", () => {
  const world = new World();
  const realNow = Date.now;
  let local: LocalMesh;
  let registrar: RegistrarFolder;

  const grant = (indexes: string, to = registrar.address): Promise<void> =>
    world.decide(GRANT, {
      registrar: to,
      scope: [SCOPE],
      indexes,
      gatewayCandidates: "0",
      lifetime: "365d",
    });
  const path = (): string => local.workspace.folder.file("acme-credential.json");
  const stored = async () => JSON.parse(await readFile(path(), "utf8")) as AcmeCredential;
  const change = async (fields: object) => writeFile(path(), JSON.stringify({ ...(await stored()), ...fields }));
  const inDays = (days: number): number => Math.floor(Date.now() / 1_000) + days * DAY;

  /** Runs the renewals until they say something about ACME. */
  async function said(hasAcme: boolean): Promise<string> {
    const stop = new AbortController();
    const limit = setTimeout(() => stop.abort("nothing was said"), 15_000);
    const progress = { say: (text: string) => text.includes("ACME") && stop.abort(text) } as unknown as Progress;
    await keepRenewing({ ...local, running: { ...local.running, stop } }, progress, { scopes: [SCOPE], hasAcme });
    clearTimeout(limit);
    return String(stop.signal.reason);
  }

  before(async () => {
    await world.open(({ ethers }) => ethers.deployContract);
    const mesh = { ...world.ledger.mesh, rootFingerprint: sha256(world.ledger.mesh.rootCertificate) };
    const ledger = { ...world.ledger, mesh };
    const [folder, passphrase] = [await scratchFolder(), "a passphrase for tests"];
    const workspace = { folder: { file: (name: string) => join(folder, name) }, passphrase };
    local = { ledger, mesh, workspace } as unknown as LocalMesh;
    registrar = await createRegistrarFolder(join(folder, "registrar"), passphrase, mesh, LIGHT_KDF);
    await fundFromNode(ledger.endpoint, [registrar.address], 10n ** 18n);
    await grant("70");
    expect((await serversOf(local, registrar, SCOPE)).facts.scope).to.equal(`${SCOPE}/acme-servers`);
    // Nothing is renewed while the clock differs from the chain's.
    const ahead = 1_000 * (await blockTime(ledger.endpoint)) - realNow();
    Date.now = () => realNow() + ahead;
    await renewCredential(local, registrar);
  });

  after(async () => {
    Date.now = realNow;
    await registrar.close();
    await Promise.all([world.close(), removeScratchFolders()]);
  });

  it("renews the credential in its last 30 days and after a re-key, and not before", async () => {
    await change({ expiry: inDays(31) });
    expect(await renewCredential(local, registrar)).to.equal(undefined);
    for (const fields of [{ expiry: inDays(29) }, { generation: 0 }]) {
      await change(fields);
      const { keyId } = await stored();
      expect(await said(true)).to.contain(`need the renewed credential in ${path()}`);
      expect((await stored()).keyId).not.to.equal(keyId);
      expect((await stored()).expiry).to.be.above(inDays(364));
    }
  });

  it("warns of a credential that it does not renew", async () => {
    await change({ expiry: inDays(29) });
    expect(await said(false)).to.match(/warning: the credential for ACME .* expires at .*`swarmkeep up --acme`/);
  });

  it("a running local mesh turns to its issuer and grants in its second round, and not in the first", async () => {
    const [stop, { sleep }] = [new AbortController(), systemClock];
    let skipped = 0;
    // The pauses between rounds take no time, and the mesh stops after half an hour of them.
    systemClock.steady = () => performance.now() + skipped;
    const pauses = mock.method(systemClock, "sleep", async (milliseconds: number, signal?: AbortSignal) => {
      if (signal !== stop.signal) return sleep(milliseconds, signal);
      skipped += milliseconds;
      if (skipped > 1_800_000) stop.abort("nothing was said");
    });
    const progress = { say: (text: string) => stop.abort(text) } as unknown as Progress;
    try {
      await keepRenewing({ ...local, running: { ...local.running, stop } }, progress);
    } finally {
      pauses.mock.restore();
      delete systemClock.steady;
    }
    // This mesh has no operator's folder, so the attempt shows as a failure.
    expect(stop.signal.reason).to.contain("The issuer and the grants were not checked: there is no root CA");
    expect(skipped).to.be.within(300_000, 900_000);
  });

  it("gets a warning from doctor if the servers nearly use up the grant, until there is another", async () => {
    const [finding] = await checkBudgets(world.ledger, registrar.address);
    expect(`${finding?.level}: ${finding?.message}`).to.match(/^warning: grant \d has room for 6 of its 70 devices/);
    await grant("1000");
    expect(await checkBudgets(world.ledger, registrar.address)).to.deep.equal([]);
  });

  it("renews the credential once the fleet has left and returned", async () => {
    await renewCredential(local, registrar);
    const { keyId } = await stored();
    const { fleets } = world.ledger.contracts;
    for (const to of [`0x${"12".repeat(20)}`, registrar.address]) {
      await grant("1000", to);
      const [fleet, grantId] = [String(await fleets.fleetCount()), String(await fleets.grantCount())];
      await world.decide(TRANSFER, { fleet: [fleet], grant: grantId, lifetime: "1d" });
    }
    expect(await renewCredential(local, registrar)).to.contain("need the renewed credential");
    expect((await stored()).keyId).not.to.equal(keyId);
    expect(await renewCredential(local, registrar)).to.equal(undefined);
  });
});
