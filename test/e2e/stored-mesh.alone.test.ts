/**
 * Scenario: a stored mesh of an earlier release continues, first under its deployed contracts, and then under those of
 * this version, to which it migrates with all its data.
 */
import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";

import { expect } from "chai";

import { takeNumbers } from "../../src/device/shards/shard-counters.js";
import { NEWEST_RELEASE } from "../../src/ledger/release.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import type { Ended } from "./processes.js";
import { StoredMesh } from "./stored-mesh.js";
import { eventually } from "./waiting.js";
import { IS_LONG_RUN } from "../long-run.js";

/** Exit code of a refused command. */
const REFUSED = 4;
const LEFT_OUT = "Shards are left out";
/** The folder of `swarmkeep start` in each archive that has one. */
const FOLDERS = { "0.1.0": "compat", "0.2.0": "demo" } as const;

/** Checks all steps of the demonstration on the stored mesh. */
function expectWhole({ code, stdout, stderr }: Ended, hasGrantEnded = false): void {
  expect(code, `${stdout}\n${stderr}`).to.equal(0);
  expect(stdout).to.contain("Continuing the mesh of the last start");
  expect(stdout).to.match(/✓ P-256 issuer +experimental; .*5 sign, but 3 could compute the key/);
  // The stored certificate of the revoked device expired some hours after it was issued.
  expect(stdout).to.match(/the gate (requests a renewal, and the validators refuse it: revoked|was already revoked)/);
  if (stdout.includes(LEFT_OUT)) expect(hasGrantEnded, stdout).to.equal(true);
  else expect(stdout).to.match(/✓ rebuild +the lamp fetches and verifies its shards, and reconstructs its key/);
}

describe("a mesh stored by a release", function () {
  this.timeout(3_600_000);

  let mesh: StoredMesh;
  let stored: Record<string, unknown>;
  /** The file in which the lamp counts its used one-time keys, and its stored content. */
  let counts: string;
  let counted: Record<string, number>;

  async function unpack(release: keyof typeof FOLDERS, context: Mocha.Context): Promise<void> {
    mesh = await StoredMesh.unpack(release, FOLDERS[release], context);
    stored = await mesh.state();
    expect(stored["isRevoked"]).to.equal(true);
    counts = mesh.file("devices", "lamp", "one-time.json");
    counted = JSON.parse(await readFile(counts, "utf8")) as Record<string, number>;
  }

  /** Checks that the lamp still signs, and never with a key that it has used before. */
  async function expectOneTimeKeys(started: Ended): Promise<void> {
    expect(JSON.parse(await readFile(counts, "utf8"))).to.include(counted);
    const words = ["device", "sign", counts, "--out", mesh.file("signature"), "--offline", "--json"];
    const sign = async (): Promise<string> => {
      const { index, root } = JSON.parse(await mesh.succeed("devices/lamp", ...words)) as {
        index: number;
        root: string;
      };
      return `${root}/${index}`;
    };
    if (started.stdout.includes(LEFT_OUT)) {
      expect((await mesh.command("devices/lamp", ...words).ended).stderr).to.contain('"code":"map-ended"');
    } else {
      expect(await sign()).not.to.equal(await sign());
    }
    for (const [version, count] of Object.entries(counted)) {
      expect(await takeNumbers(counts, new Uint8Array(32), Number(version), 1)).to.equal(count);
    }
  }

  afterEach(async () => {
    await mesh?.stop();
    await removeScratchFolders();
  });

  // A short run opens the data of 0.1.0 in the test of the move, and that of later versions in stored-up.alone.test.ts.
  for (const release of IS_LONG_RUN ? (["0.1.0", "0.2.0"] as const) : []) {
    it(`continues from ${release}: group keys, revocations, shards and the numbers of one-time keys`, async function () {
      await unpack(release, this);
      // The stored grants end after a year, and their contracts cannot put a fleet under another one.
      const started = await mesh.start();
      expectWhole(started, Number(stored["grantExpiry"]) < mesh.now() / 1_000);
      expect(await mesh.state()).to.deep.equal(stored);

      await expectOneTimeKeys(started);
    });
  }

  it("moves from 0.1.0 to the contracts of this version, also in several runs, and devices that were offline continue there", async function () {
    await unpack("0.1.0", this);
    const proposal = mesh.file("successor.json");
    const meshFile = mesh.file("operator", "mesh.json");
    const named = await readFile(meshFile, "utf8");
    const migrate = ["mesh", "migrate", "--confirmations", "1", "--out", proposal, "--json"];
    await mesh.untilPortsAreFree();
    await mesh.run();
    await mesh.fund();

    // Without approvals, the command reports this, and continues from there when it is run again.
    const first = await mesh.command("operator", ...migrate, "--wait", "1s").ended;
    expect(first.code, first.stderr).to.equal(REFUSED);
    expect(first.stderr).to.contain("migration-waits").and.to.contain("has not approved the Successor");
    expect(existsSync(proposal)).to.equal(true);
    for (const name of mesh.validators) {
      const words = ["validator", "approve", "--statement", proposal, "--mesh", meshFile, "--yes"];
      expect(await mesh.succeed(`validators/${name}`, ...words))
        .to.contain(`of release 1 -> ${NEWEST_RELEASE}`)
        .and.to.contain("longer than now");
    }
    const { code, stdout, stderr } = await mesh.command("operator", ...migrate, "--wait", "20m").ended;
    expect(code, stderr).to.equal(0);
    const moved = JSON.parse(stdout) as Record<string, unknown>;
    expect(moved).to.deep.include({ fleets: "2", grants: "1", unregistered: [] });
    expect(moved["changed"]).to.have.keys("headLifetimeSeconds", "unbondingSeconds");
    // The validators follow automatically: a head is signed for the revocation list at the next contracts.
    await eventually("the committee goes on at the next contracts", async () => {
      const status = JSON.parse(await mesh.succeed("operator", "mesh", "status", "--json")) as Record<string, unknown>;
      const { release, movingTo, head } = status as { release: number; movingTo?: string; head?: object };
      return release === NEWEST_RELEASE && movingTo === undefined && head !== undefined ? true : undefined;
    });
    // A repetition with the parameters that the mesh has now begins no further move.
    const { parameters } = JSON.parse(await readFile(proposal, "utf8")) as { parameters: object };
    await writeFile(mesh.file("same.json"), JSON.stringify(parameters));
    const same = ["--parameters", mesh.file("same.json"), "--wait", "1s"];
    expect((await mesh.command("operator", ...migrate, ...same).ended).stderr).to.contain("nothing-to-migrate");
    await mesh.stop();
    expect(await mesh.state()).to.deep.equal(stored);
    expect(await readFile(meshFile, "utf8")).to.equal(named);

    // Devices, registrar and gateway were not running. They find the new committee, and the meter has a certificate
    // from before the move.
    const again = await mesh.start();
    expectWhole(again);
    expect(again.stdout).to.match(/✓ rotation +epoch \d+: .*keys reshared/);
    expect(await mesh.state()).to.deep.equal(stored);
    await expectOneTimeKeys(again);
  });
});
