/** Scenario: operators change the size of the committee, and a committee that fails is replaced by the previous one. */
import { join } from "node:path";

import { expect } from "chai";

import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { makeFleet, openFrom } from "./devices.js";
import { ON_DEMAND, rotate, rotateUntil } from "./epochs.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { command, succeed } from "./processes.js";
import { eventually } from "./waiting.js";

const PARAMETERS = {
  ...ON_DEMAND,
  committeeSize: 4,
  phaseSeconds: 30,
  // The test waits for a whole probation, and kills members before they sign its last head.
  probationSeconds: 40,
  probationHeads: 2,
  headSeconds: 4,
};

describe("a committee that changes its size", function () {
  this.timeout(900_000);
  let mesh: ScenarioMesh;
  tellLogsOnFailure(() => mesh);

  before(async () => {
    mesh = await ScenarioMesh.found({ validators: 7, parameters: PARAMETERS });
  });
  after(() => mesh?.close());

  /** Changes the number of seats by a statement of the swarm. */
  async function resize(seats: number): Promise<void> {
    const operator = `--data=${join(mesh.folder, "operator")}`;
    const statement = join(mesh.folder, `resize-${seats}.json`);
    await succeed(["mesh", "resize", operator, `--seats=${seats}`, `--out=${statement}`]);
    const committee = await mesh.ledger.contracts.groupKeys.committee();
    const members = mesh.validators.filter(({ place }) => committee.includes(place.account));
    await Promise.all(
      members.map(({ place }) =>
        succeed(["validator", "approve", `--data=${place.folder}`, `--statement=${statement}`, "--yes"]),
      ),
    );
    const submit = async (): Promise<string> => succeed(["mesh", "resize", operator, `--statement=${statement}`]);
    await eventually("the swarm signs the resize", submit, 60);
  }

  async function rotateTo(seats: number): Promise<void> {
    const { groupKeys } = mesh.ledger.contracts;
    const hasThem = async (): Promise<boolean> =>
      (await groupKeys.committee()).length === seats && !(await groupKeys.inProbation());
    // On busy cores a committee may miss its probation, and is then drawn again.
    await rotateUntil(mesh, `a committee of ${seats} is in office, and has shown that it works`, hasThem);
  }

  it("grows to seven seats and shrinks to four; if the new committee fails right after its activation, the previous one returns", async () => {
    const { groupKeys } = mesh.ledger.contracts;
    const key = await groupKeys.edKey();
    const fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 1 }]);
    const { agent } = await openFrom(fleet, 0);
    await agent.enrol({ attempts: 30 });
    const operator = `--data=${join(mesh.folder, "operator")}`;
    const tooMany = await command(["mesh", "resize", operator, "--seats=8"]).ended;
    expect(tooMany.stderr).to.include("there are 7 candidates that can be drawn");
    await resize(7);

    const four = await groupKeys.committee();
    await rotate(mesh);
    // More than f of the new members, and none of the previous four.
    const fresh = mesh.validators.filter(({ place }) => !four.includes(place.account));
    await Promise.all(fresh.map((validator) => validator.kill()));
    expect(await groupKeys.committee()).to.have.length(7);
    const failed = await groupKeys.epoch();
    await eventually("the probation is over", async () => (await groupKeys.epoch()) > failed || undefined, 180);
    expect(await groupKeys.committee()).to.deep.equal(four);
    const reverted = await groupKeys.queryFilter(groupKeys.filters.OfficeReverted(failed));
    expect(reverted).to.have.length(1);
    // The shares of the killed validators are not available, and the four continue to sign.
    await agent.renew({ attempts: 30 });
    await Promise.all(fresh.map((validator) => validator.start()));

    await rotateTo(7);
    await agent.renew({ attempts: 30 });
    await resize(4);
    await rotateTo(4);
    await agent.renew({ attempts: 30 });
    await agent.close();
    expect(await groupKeys.edKey()).to.equal(key);
  });
});
