/** Scenario: once the operators require attested validators, the committee passes to gateways that have a record. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { SOFTWARE } from "../../src/attestation/evidence/kinds/software.js";
import { encodePolicy } from "../../src/attestation/evidence/policy.js";
import { policyFor } from "../../src/attestation/evidence/policy-making.js";
import { softwareSource } from "../../src/attestation/client/collectors/software.js";
import { generateDeviceKey, softwareIdentity } from "../../src/ca/client/provisioning/identity.js";
import { openDevice } from "../../src/device/open.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { setAppraisalPolicy } from "../../src/attestation/client/attestation-log.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { approveAt } from "./approvals.js";
import { type Fleet, makeFleet, openFrom, untilRead } from "./devices.js";
import { ON_DEMAND, rotate } from "./epochs.js";
import { RARE_HEADS, ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { command, succeed } from "./processes.js";
import type { ValidatorProcess } from "./validator-process.js";
import { PASSPHRASE, eventually } from "./waiting.js";

const SEATS = 4;
/** Class of devices that may be candidates. */
const GATEWAY = 2;

describe("a mesh that requires attested validators", function () {
  this.timeout(900_000);
  let mesh: ScenarioMesh;
  let fleet: Fleet;
  let image: string;
  tellLogsOnFailure(() => mesh);

  before(async () => {
    mesh = await ScenarioMesh.found({ validators: SEATS, parameters: { ...ON_DEMAND, ...RARE_HEADS } });
    image = join(mesh.folder, "image");
    await writeFile(image, "validator 1.0");
    fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: SEATS }], {}, GATEWAY);
    const source = softwareSource([image], softwareIdentity(generateDeviceKey(KEY_TYPE.ed25519)));
    const claims = SOFTWARE.verify((await source(new Uint8Array(32))).evidence, 0);
    const receipt = await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, (sender) =>
      setAppraisalPolicy(mesh.ledger, sender, fleet.fleetId, encodePolicy(policyFor(SOFTWARE, claims, 3_600))),
    );
    await untilRead(mesh, receipt?.blockNumber ?? 0);
  });
  after(() => mesh?.close());

  /** Enrols a gateway with evidence, and applies with its validator. */
  async function gateway(position: number, ports: number[]): Promise<ValidatorProcess> {
    const { path, agent: created } = await openFrom(fleet, position);
    await created.close();
    const { agent } = await openDevice(path, PASSPHRASE, { evidence: { kind: "software", files: [image] } });
    await agent.enrol().finally(() => agent.close());
    const validator = await mesh.makeValidator(SEATS + position + 1, ports);
    const { account, folder } = validator.place;
    await mesh.fund([account]);
    await succeed(["validator", "apply", `--data=${folder}`, `--mesh=${mesh.meshFile}`, `--device-folder=${path}`]);
    mesh.validators.push(validator);
    return validator;
  }

  it("hands over to its attested gateways, whatever the draw", async () => {
    const { registry, groupKeys } = mesh.ledger.contracts;
    const statement = join(mesh.folder, "attested.json");
    const decide = ["mesh", "attested-validators", `--data=${join(mesh.folder, "operator")}`];
    const propose = [...decide, `--fleet=${fleet.fleetId}`, `--out=${statement}`];
    expect((await command(propose).ended).stderr).to.include("has 0 candidates");

    const ports = await freePorts(3 * SEATS);
    const gateways: ValidatorProcess[] = [];
    for (let position = 0; position < SEATS; position++) gateways.push(await gateway(position, ports));
    await Promise.all(gateways.map((validator) => validator.start()));
    const accounts = gateways.map(({ place }) => place.account);
    await eventually("the gateways are candidates", async () =>
      (await registry.eligibleAmong(accounts)) === 0b1111n ? true : undefined,
    );
    await succeed(propose);
    await approveAt(mesh.validators, statement);
    await succeed([...decide, `--statement=${statement}`]);

    await rotate(mesh);
    expect([...(await groupKeys.committee())]).to.have.members(accounts);
    const { rotation } = mesh.ledger.contracts;
    const weights = await Promise.all([...Array(2 * SEATS).keys()].map((rank) => rotation.weightOf(rank)));
    expect(weights.map((weight) => weight > 0n)).to.deep.equal(weights.map((_, rank) => rank >= SEATS));
  });
});
