/**
 * Scenario: a chain that finalises a block 90 blocks later, as Ethereum sometimes does. Members act late, and none is
 * slashed.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";

import { expect } from "chai";

import { revokeDevices } from "../../src/fleet/revocation.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { LOCAL_PARAMETERS } from "../../src/committee/client/parameters.js";
import { fittingTimes } from "../../src/base/statements/mesh-times.js";
import { KEY_TYPE, REVOCATION_REASON } from "../../src/base/statements/cose.js";
import { MAIN, EXIT } from "../cli/command-line.js";
import { OfflineVerifier, makeFleet, openFrom } from "./devices.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { guarded } from "./processes.js";
import { PASSPHRASE, eventually } from "./waiting.js";

const FINALITY_LAG = 90;
/** Ten blocks a second, with finality after 90 blocks, so after nine seconds. */
const PACE = { blockSeconds: 0.1, finalitySeconds: 10 };
const VALIDATORS = 4;

describe("a mesh on a chain with slow finality", () => {
  let mesh: ScenarioMesh;
  tellLogsOnFailure(() => mesh);

  before(async () => {
    mesh = await ScenarioMesh.found({
      validators: VALIDATORS,
      // Finality by the chain's own tag, as on public chains. The command that deploys the mesh measures the chain and
      // sets the parameters.
      parameters: { ...fittingTimes(LOCAL_PARAMETERS, PACE), finalityBlocks: 0, committeeSize: VALIDATORS },
      pace: { blockSeconds: PACE.blockSeconds, finalityLag: FINALITY_LAG, eager: false },
    });
  });
  after(() => mesh?.close());

  it("has its first keys after one attempt, and no honest member is slashed", async () => {
    const { ceremony, registry, groupKeys } = mesh.ledger.contracts;
    const { timestamp: newest } = (await mesh.ledger.endpoint.provider.getBlock("latest")) ?? { timestamp: 0 };
    const final = await mesh.ledger.endpoint.provider.getBlock("finalized");
    expect(newest - (final?.timestamp ?? 0)).to.be.at.least(FINALITY_LAG * PACE.blockSeconds - 1);
    expect((await groupKeys.committee()).length).to.equal(VALIDATORS);
    expect((await ceremony.statusOf(1n)).attempt).to.equal(1n);
    expect(await registry.queryFilter(registry.filters.Slashed())).to.deep.equal([]);
  });

  it("has its keys certified again at a terminal only after a confirmation of their holders", async function () {
    const version = spawnSync("script", ["--version"], { encoding: "utf8" });
    if (!/util-linux/.test(version.stdout ?? "")) this.skip();
    const words = [process.execPath, MAIN, "mesh", "certify", "--again", "--data", join(mesh.folder, "operator")];
    // Runs the command in a separate terminal. @returns its exit code
    const child = spawn("script", ["-qec", words.map((word) => `'${word}'`).join(" "), "/dev/null"], {
      env: { ...process.env, SWARMKEEP_PASSPHRASE: PASSPHRASE },
    });
    guarded(child);
    let shown = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      shown += text;
      if (text.includes("[y/N]")) child.stdin.write("n\n");
    });
    const [status] = (await once(child, "close")) as [number];
    for (const { place } of mesh.validators) expect(shown, shown).to.include(place.account);
    expect(shown).to.match(/the intended validators\? \[y\/N\][^]*\(not-confirmed\)/);
    expect(status).to.equal(EXIT.refused);
  });

  it("certifies a device, and refuses it once it is revoked", async () => {
    const fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 1 }]);
    const { agent } = await openFrom(fleet, 0);
    const verifier = new OfflineVerifier((await mesh.clients()).trust);
    const judge = async (): Promise<string> => {
      const verdict = await verifier.judge((challenge) => agent.prove(challenge));
      return verdict.accepted ? "accepted" : verdict.code;
    };
    try {
      await agent.enrol();
      expect(await judge()).to.equal("accepted");
      await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, async (sender) =>
        revokeDevices(mesh.ledger, await mesh.clients(), sender, mesh.registrar, {
          indexes: [agent.provisioning.index],
          reason: REVOCATION_REASON.keyCompromise,
        }),
      );
      await eventually("the device is refused", async () => {
        const verdict = await judge().catch((error: unknown) => (error as { code: string }).code);
        return verdict === "revoked" ? true : undefined;
      });
    } finally {
      await agent.close();
    }
    const { registry } = mesh.ledger.contracts;
    expect(await registry.queryFilter(registry.filters.Slashed())).to.deep.equal([]);
  });
});
