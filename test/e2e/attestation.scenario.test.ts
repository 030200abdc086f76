/** Scenario: machines attest, and their records reach the ledger although a validator is killed. */
import { readFile, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { SOFTWARE } from "../../src/attestation/evidence/kinds/software.js";
import { formatPolicyFile, parsePolicyFile } from "../../src/attestation/evidence/policy-file.js";
import { policyFor } from "../../src/attestation/evidence/policy-making.js";
import { encodePolicy } from "../../src/attestation/evidence/policy.js";
import { ATTESTATION_REASON, type AttestationRecord } from "../../src/ca/core/attestation-record.js";
import { softwareSource } from "../../src/attestation/client/collectors/software.js";
import { setAppraisalPolicy, withAttestationLog } from "../../src/attestation/client/attestation-log.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { readBatches } from "../../src/attestation/ledger/attestation-log.js";
import { toHex0x } from "../../src/base/encoding/hex.js";
import type { Page } from "../../src/explorer/lines.js";
import type { BatchLine, FleetPolicyLine, RecordLine } from "../../src/explorer/views/attestation/view.js";
import type { DeviceDetail } from "../../src/explorer/views/fleets/view.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { TPM2 } from "../../src/attestation/evidence/kinds/tpm2.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { bootEvents, claimsAfter, logOf, registersAfter } from "../attestation/evidence/made-boot.js";
import { tpmMachine } from "../attestation/evidence/made-evidence.js";
import { untilBatchAfter } from "./attestation-log.js";
import { type Device, type Fleet, makeFleet, openFrom, untilRead } from "./devices.js";
import { expectPages, toldBy } from "./explorer-beside.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { command, succeed } from "./processes.js";
import { snpVendor } from "./snp-vendor.js";
import { PASSPHRASE } from "./waiting.js";

describe("attestation in a swarm of processes", () => {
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
  async function untilLogged(records: number): Promise<void> {
    for (;;) {
      const all = await batches();
      const found = all.reduce((sum, batch) => sum + batch.records, 0);
      if (found >= records) return void expect(found).to.equal(records);
      await untilBatchAfter(mesh, all.at(-1)?.blockNumber ?? 0);
    }
  }

  /** Returns the journals of pending records of all validators. */
  async function journals(): Promise<Buffer> {
    const files = mesh.validators.map(async ({ place }) => {
      const folder = join(place.folder, "attested");
      return Promise.all((await readdir(folder)).map((name) => readFile(join(folder, name))));
    });
    return Buffer.concat((await Promise.all(files)).flat());
  }

  /** Compares the explorer's pages with the commands, and with the records that the two devices got. */
  async function expectShown(accepted: AttestationRecord, refused: AttestationRecord): Promise<void> {
    const metrics = mesh.validators.map(({ place }) => `http://127.0.0.1:${place.sidePort}/metrics`);
    const told = <T>(...words: string[]): Promise<T> => toldBy(mesh.meshFile, "attest", ...words);
    await expectPages(
      mesh.meshFile,
      async (read) => {
        const items = async <T>(list: string) => (await read<Page<T>>(`/attestation/${list}`)).items;
        const { number } = await told<{ number: number }>("log");
        const totals = { attested: 1, failed: 1, expired: 0, batches: number, unread: 0 };
        expect(await read("/attestation")).to.deep.equal(totals);
        expect(
          (await items<BatchLine>("batches")).map((one) => [one.number, one.records, one.root]),
        ).to.have.deep.members((await batches()).map((one) => [one.number, one.records, toHex0x(one.root)]));
        const { version, digest } = await told<{ version: number; digest: string }>(
          "policy",
          "show",
          `--fleet=${fleet.fleetId}`,
        );
        const [policy] = await items<FleetPolicyLine>("policies");
        expect(policy).to.include({ version, policy: `0x${digest}`, devices: 2, attested: 1 });
        const lines = await items<RecordLine>("devices");
        for (const [{ index, issued, expires }, state] of [
          [accepted, "attested"],
          [refused, "failed"],
        ] as const) {
          const line = lines.find(({ device }) => device === index);
          expect(line).to.include({ state, issued, expires, policy: `0x${digest}`, isOfFleet: true });
          expect((await read<DeviceDetail>(`/devices/${index}`)).attestation).to.deep.include({ state, record: line });
        }
        expect((await items<RecordLine>("failed")).map(({ device }) => device)).to.deep.equal([refused.index]);
      },
      metrics,
    );
  }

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
    const receipt = await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, (sender) =>
      setAppraisalPolicy(mesh.ledger, sender, fleet.fleetId, encoded),
    );
    await untilRead(mesh, receipt?.blockNumber ?? 0);
    const onLedger = join(mesh.folder, "from-ledger.json");
    const show = [
      "attest",
      "policy",
      "show",
      `--fleet=${fleet.fleetId}`,
      `--mesh=${mesh.meshFile}`,
      `--out=${onLedger}`,
    ];
    await succeed(show);

    const accepted = await good.agent.attest(sourceOf(good), { policy: Buffer.from(policy) });
    expect(accepted.reason).to.equal(ATTESTATION_REASON.accepted);
    expect((await journals()).includes(Buffer.from(accepted.encoded.subarray(-96))), "its signature").to.equal(true);
    await writeFile(file, "kernel 2");
    const refused = await bad.agent.attest(sourceOf(bad), { policy: Buffer.from(policy) });
    expect(refused.reason).to.equal(ATTESTATION_REASON.measurement);
    await mesh.validator(1).kill();
    await untilLogged(2);
    await expectShown(accepted, refused);

    const record = join(mesh.folder, "record.cbor");
    await writeFile(record, accepted.encoded);
    const trust = ["--root", Buffer.from(mesh.mesh.rootFingerprint).toString("hex")];
    const members = (await mesh.clients()).members.map(({ endpoint }) => ["--validator", endpoint]).flat();
    const verify = [
      "attest",
      "verify",
      record,
      `--device=${accepted.index}`,
      "--policy",
      onLedger,
      "--log",
      mesh.meshFile,
      ...trust,
      ...members,
    ];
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

  it("tells the registrar which devices a policy with rules would refuse, and then judges by it", async () => {
    const folder = join(mesh.folder, "registrar-folder");
    await (await createRegistrarFolder(folder, PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
    await rm(join(folder, "account.json"));
    await writeAccountKeystore(join(folder, "account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
    const boots = [bootEvents(), bootEvents({ kernel: "linux-2" })];
    // No manufacturer endorses these TPMs, which is the only objection to the first.
    const sources = boots.map((events) => async (nonce: Uint8Array) => ({
      kind: TPM2.number,
      evidence: tpmMachine({ nonce, registers: registersAfter(events), eventLog: logOf(events) }).evidence,
    }));
    const policy = formatPolicyFile(policyFor(TPM2, claimsAfter(bootEvents()), 3_600, { rules: true }));
    const file = join(mesh.folder, "rules.json");
    await writeFile(file, policy);
    const records = await Promise.all(
      devices.map(({ agent }, at) => agent.attest(sources[at]!, { policy: Buffer.from(policy) })),
    );
    expect(records.map(({ detail }) => detail.split(":")[0])).to.deep.equal(["endorsementAuthority", "bootChains"]);

    const asRegistrar = [file, `--fleet=${fleet.fleetId}`, `--data=${folder}`];
    const { code, stdout } = await command(["attest", "policy", "trial", ...asRegistrar]).ended;
    expect(stdout).to.match(
      new RegExp(`device ${records[1]?.index}, .* event 14 of PCR 4 .*linux-2.*\\n2 of 2 devices would fail\\n$`),
    );
    expect(code).to.equal(4);
    expect(await succeed(["attest", "policy", "set", ...asRegistrar])).to.match(/changed +true/);
  });

  it("certifies a machine with SEV-SNP by its report, only where the code pins its root", async () => {
    const { environment, collect } = await snpVendor(mesh.folder);
    const [evidence, policy] = ["snp.evidence", "snp.json"].map((name) => join(mesh.folder, name)) as [string, string];
    await succeed(["attest", "evidence", "--collect", collect(24), "--out", evidence], environment);
    const init = ["attest", "policy", "init", "--from", evidence, "--out", policy];
    const { TEST_ROOT = "" } = environment;
    expect((await command(init, { TEST_ROOT }).ended).stderr).to.contain("(evidence-untrusted)");
    await succeed(init, environment);

    const confidential = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 1 }]);
    const encoded = encodePolicy(parsePolicyFile(await readFile(policy), policy));
    const receipt = await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, (sender) =>
      setAppraisalPolicy(mesh.ledger, sender, confidential.fleetId, encoded),
    );
    await untilRead(mesh, receipt?.blockNumber ?? 0);
    const { agent, path } = await openFrom(confidential, 0);
    await agent.close();
    const run = (firmware: number, ...words: readonly string[]) =>
      command([...words, "--data", path, "--collect", collect(firmware)], environment).ended;
    expect((await run(24, "device", "enroll")).stderr, "members pin AMD's roots").to.contain("evidence-untrusted");

    await Promise.all(mesh.validators.map((validator) => validator.restart({ environment })));
    await mesh.untilNewHead(mesh.validator(1));
    const enrolled = await run(24, "device", "enroll");
    expect(enrolled.code, enrolled.stderr).to.equal(0);
    expect((await run(23, "attest")).stderr).to.match(/milan\.snp.*\(not-attested\)/);
  });
});
