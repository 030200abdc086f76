/** Scenario: machines attest, and their records reach the ledger although a validator is killed. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { SOFTWARE } from "../../src/attestation/evidence/kinds/software.js";
import { formatPolicyFile, parsePolicyFile } from "../../src/attestation/evidence/policy-file.js";
import { policyFor } from "../../src/attestation/evidence/policy-making.js";
import { encodePolicy } from "../../src/attestation/evidence/policy.js";
import { ATTESTATION_REASON } from "../../src/ca/core/attestation-record.js";
import { softwareSource } from "../../src/attestation/client/collectors/software.js";
import { setAppraisalPolicy, withAttestationLog } from "../../src/attestation/client/attestation-log.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { readBatches } from "../../src/attestation/ledger/attestation-log.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { type Device, type Fleet, makeFleet, openFrom } from "./devices.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { succeed } from "./processes.js";
import { eventually } from "./waiting.js";

describe("attestation in a swarm of processes", function () {
  this.timeout(600_000);
  let mesh: ScenarioMesh;
  let fleet: Fleet;
  const devices: Device[] = [];
  tellLogsOnFailure(() => mesh);

  before(async () => {
    mesh = await ScenarioMesh.found({ validators: 4 });
    fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 2 }]);
    for (let i = 0; i < 2; i++) {
      const device = await openFrom(fleet, i);
      devices.push(device);
      await device.agent.enrol();
    }
  });
  after(async () => {
    await Promise.all(devices.map(({ agent }) => agent.close()));
    await mesh?.close();
  });

  const batches = () => withAttestationLog(mesh.mesh, (log) => readBatches(log, mesh.mesh.deployedBlock, log.block));
  const untilLogged = (records: number) =>
    eventually(`${records} records are on the ledger`, async () => {
      const found = (await batches()).reduce((sum, batch) => sum + batch.records, 0);
      return found === records ? found : undefined;
    });

  it("has the records of all machines, whether or not they satisfy the policy of their fleet", async () => {
    const [good, bad] = devices as [Device, Device];
    const file = join(mesh.folder, "kernel");
    await writeFile(file, "kernel 1");
    const sourceOf = ({ keystore }: Device) => softwareSource([file], keystore.identity);
    const { evidence } = await sourceOf(good)(new Uint8Array(32));
    const policyFile = join(mesh.folder, "policy.json");
    const policy = formatPolicyFile(policyFor(SOFTWARE, SOFTWARE.verify(evidence, 0), 3_600));
    await writeFile(policyFile, policy);
    const encoded = encodePolicy(parsePolicyFile(Buffer.from(policy), policyFile));
    await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, (sender) =>
      setAppraisalPolicy(mesh.ledger, sender, fleet.fleetId, encoded),
    );
    const onLedger = join(mesh.folder, "from-ledger.json");
    const show = [
      "attest",
      "policy",
      "show",
      `--fleet=${fleet.fleetId}`,
      `--mesh=${mesh.meshFile}`,
      `--out=${onLedger}`,
    ];
    await eventually("the policy is final", () => succeed(show));

    const accepted = await good.agent.attest(sourceOf(good), { policy: Buffer.from(policy) });
    expect(accepted.reason).to.equal(ATTESTATION_REASON.accepted);
    await writeFile(file, "kernel 2");
    const refused = await bad.agent.attest(sourceOf(bad), { policy: Buffer.from(policy) });
    expect(refused.reason).to.equal(ATTESTATION_REASON.measurement);
    await mesh.validator(1).kill();
    await untilLogged(2);

    const record = join(mesh.folder, "record.cbor");
    await writeFile(record, accepted.encoded);
    const trust = ["--root", Buffer.from(mesh.mesh.rootFingerprint).toString("hex")];
    const members = (await mesh.clients()).members.map(({ endpoint }) => ["--validator", endpoint]).flat();
    const verify = ["attest", "verify", record, "--policy", onLedger, "--log", mesh.meshFile, ...trust, ...members];
    expect(await succeed([...verify, `--data=${join(mesh.folder, "verifier")}`])).to.match(/^accepted[^]+batch +1\n/);
    const head = join(mesh.folder, "head.json");
    const log = ["attest", "log", `--mesh=${mesh.meshFile}`, `--head=${head}`];
    expect(await succeed(log)).to.match(/newRecords +2/);
    expect(await succeed(log)).to.match(/newBatches +0/);

    // It has the records that it signed, and learns of the batches that it missed.
    await mesh.validator(1).start();
    await good.agent.attest(sourceOf(bad));
    await untilLogged(3);
  });
});
