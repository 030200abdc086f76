/**
 * `npm run soak -- --epochs 50` and `--load 600`. Each test is skipped without its option.
 */
import { expect } from "chai";

import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { soakBusy } from "./soaking-busy.js";
import { soak } from "./soaking.js";

const EPOCHS = Number(process.env["SWARMKEEP_SOAK_EPOCHS"] ?? 0);
/** Seconds during which all cores are busy. */
const LOAD = Number(process.env["SWARMKEEP_SOAK_LOAD"] ?? 0);
const SEED = Number(process.env["SWARMKEEP_SOAK_SEED"] ?? Date.now() % 1_000_000);
/** f = 1. */
const COMMITTEE = 4;
const CANDIDATES = 7;
const DEVICES = 24;
const REQUESTS_PER_EPOCH = 200;
/** Percentage of its stake that an honest member may lose by an outage. */
const SMALL_FINE = 1;

describe("soak", function () {
  this.timeout(600_000 + EPOCHS * 240_000 + 2_000 * LOAD);
  let mesh: ScenarioMesh;
  tellLogsOnFailure(() => mesh);

  before(async function () {
    if (EPOCHS + LOAD === 0) this.skip();
    const rotating = { committeeSize: COMMITTEE, epochSeconds: 20, phaseSeconds: 10, headSeconds: 6 };
    const parameters = { ...rotating, probationSeconds: 60, probationHeads: 1 };
    mesh = await ScenarioMesh.found({ validators: CANDIDATES, parameters });
  });

  after(() => mesh?.close());

  it(`${EPOCHS} rotations under load, with members killed: no valid request is lost, and the key stays`, async function () {
    if (EPOCHS === 0) this.skip();
    const report = await soak(mesh, { epochs: EPOCHS, seed: SEED, devices: DEVICES });
    console.log(JSON.stringify(report, undefined, 2));
    expect(report.lost, "lost requests").to.equal(0);
    expect(report.publicKeyChanges).to.equal(0);
    expect(report.epochs).to.be.at.least(EPOCHS);
    expect(report.fewestAsked, "requests in an epoch").to.be.at.least(REQUESTS_PER_EPOCH);
  });

  it(`rotates after ${LOAD} s with all cores busy; honest members lose one small fine at most, and no valid request is lost`, async function () {
    if (LOAD === 0) this.skip();
    const report = await soakBusy(mesh, LOAD, DEVICES);
    console.log(JSON.stringify(report, undefined, 2));
    expect(report.lost, "lost requests").to.equal(0);
    expect(report.publicKeyChanges).to.equal(0);
    for (const { account, percent } of report.slashed) expect(percent, account).to.be.at.most(SMALL_FINE);
  });
});
