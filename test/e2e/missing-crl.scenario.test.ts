/** Scenario: members have signed a revocation head but not its CRL, and the next head is an hour away. */
import { mkdir, readFile, rm, rmdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { decodeCrl } from "../../src/ca/core/x509/x509-crl.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import type { ValidatorProcess } from "./validator-process.js";
import { eventually } from "./waiting.js";

const crlPath = ({ place }: ValidatorProcess): string => join(place.folder, "crl.der");
const crlNumber = (validator: ValidatorProcess): Promise<number> =>
  eventually("the CRL is stored", async () => decodeCrl(await readFile(crlPath(validator))).number, 180);

describe("a head without its CRL", function () {
  this.timeout(900_000);
  let mesh: ScenarioMesh;
  tellLogsOnFailure(() => mesh);

  before(async () => {
    const parameters = { headSeconds: 3_600, headLifetimeSeconds: 10_800, unbondingSeconds: 604_800 };
    mesh = await ScenarioMesh.found({ validators: 4, parameters });
  });
  after(() => mesh?.close());

  it("gets one after a restart, and a member that cannot store it reports that", async () => {
    const [first, others] = [mesh.validator(1), mesh.validators.slice(1)];
    const [number] = await Promise.all(mesh.validators.map(crlNumber));
    await Promise.all(mesh.validators.map((validator) => validator.kill()));
    await Promise.all(mesh.validators.map((validator) => rm(crlPath(validator))));
    await first.start();
    // A folder in its place makes each write of this file fail.
    await mkdir(crlPath(first));
    await Promise.all(others.map((validator) => validator.start()));
    expect(await Promise.all(others.map(crlNumber))).to.deep.equal([number, number, number]);

    const isReported = async () => (await first.health()).reason?.includes("it has no valid CRL") || undefined;
    await eventually("the missing CRL is reported", isReported, 180);
    await rmdir(crlPath(first));
    expect(await crlNumber(first)).to.equal(number);
    await first.inOffice();
  });
});
