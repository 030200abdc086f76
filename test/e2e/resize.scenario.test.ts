/** Scenario: operators change the size of the committee, and a committee that fails is replaced by the previous one. */
import { join } from "node:path";

import { expect } from "chai";

import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { blockTime } from "../../src/committee/client/ledger.js";
import { approveAt } from "./approvals.js";
import { makeFleet, openFrom } from "./devices.js";
import { ON_DEMAND, rotate, rotateUntil, skipToProbationHead } from "./epochs.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { command, succeed } from "./processes.js";
import { EstDevices } from "./upgrade-clients.js";
import type { ValidatorProcess } from "./validator-process.js";
import { eventually } from "./waiting.js";

const PARAMETERS = {
  ...ON_DEMAND,
  committeeSize: 4,
  probationSeconds: 150,
  // The test kills members before they sign the last head of a probation.
  probationHeads: 2,
  headSeconds: 20,
};
/** A committee that works signs and posts a head within this time. */
const SIGNING_SECONDS = 8;

describe("a committee that changes its size", function () {
  this.timeout(900_000);
  let mesh: ScenarioMesh;
  tellLogsOnFailure(() => mesh);

  before(async () => {
    mesh = await ScenarioMesh.found({ validators: 7, parameters: PARAMETERS, skipsWaits: true });
  });
  after(() => mesh?.close());

  /** Changes the number of seats by a statement of the swarm. */
  async function resize(seats: number): Promise<void> {
    const operator = `--data=${join(mesh.folder, "operator")}`;
    const statement = join(mesh.folder, `resize-${seats}.json`);
    await succeed(["mesh", "resize", operator, `--seats=${seats}`, `--out=${statement}`]);
    const committee = await mesh.ledger.contracts.groupKeys.committee();
    const members = mesh.validators.filter(({ place }) => committee.includes(place.account));
    await approveAt(members, statement);
    const submit = async (): Promise<string> => succeed(["mesh", "resize", operator, `--statement=${statement}`]);
    await eventually("the swarm signs the resize", submit);
  }

  async function rotateTo(seats: number): Promise<void> {
    const { groupKeys } = mesh.ledger.contracts;
    const hasThem = async (): Promise<boolean> =>
      (await groupKeys.committee()).length === seats && !(await groupKeys.inProbation());
    // On busy cores a committee may miss its probation, and is then drawn again.
    await rotateUntil(mesh, `a committee of ${seats} is in office, and has shown that it works`, hasThem);
  }

  /** Leaves the committee some seconds to sign the head that would end its probation, and skips the rest. */
  async function skipProbation(): Promise<void> {
    const until = Number((await mesh.ledger.contracts.groupKeys.probation()).until);
    const overdue = (await skipToProbationHead(mesh)) + SIGNING_SECONDS;
    await eventually("the head is overdue", async () => (await blockTime(mesh.ledger.endpoint)) > overdue || undefined);
    await mesh.skipPast(until);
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
    const first = mesh.validators.find(({ place }) => four.includes(place.account)) as ValidatorProcess;
    const est = await EstDevices.register(mesh, 2);
    const [used, unused] = [await est.code(0), await est.code(1)];
    expect((await est.present(first, 0, used)).status).to.equal(200);
    await rotate(mesh);
    // More than f of the new members, and none of the previous four.
    const fresh = mesh.validators.filter(({ place }) => !four.includes(place.account));
    await Promise.all(fresh.map((validator) => validator.kill()));
    expect(await groupKeys.committee()).to.have.length(7);
    const failed = await groupKeys.epoch();
    await skipProbation();
    await eventually("the probation is over", async () => (await groupKeys.epoch()) > failed || undefined, 180);
    expect(await groupKeys.committee()).to.deep.equal(four);
    const reverted = await groupKeys.queryFilter(groupKeys.filters.OfficeReverted(failed));
    expect(reverted).to.have.length(1);
    // The shares of the killed validators are not available, and the four continue to sign.
    await agent.renew({ attempts: 30 });
    await Promise.all(fresh.map((validator) => validator.start()));

    await rotateTo(7);
    await agent.renew({ attempts: 30 });
    // The registrar sent the codes to four members, and five have to sign now.
    const newcomer = fresh[0] as ValidatorProcess;
    expect((await est.present(newcomer, 1, unused)).status).to.equal(200);
    expect((await est.present(newcomer, 0, used)).body).to.include("was used");
    await resize(4);
    await rotateTo(4);
    await agent.renew({ attempts: 30 });
    await agent.close();
    expect(await groupKeys.edKey()).to.equal(key);
  });
});
