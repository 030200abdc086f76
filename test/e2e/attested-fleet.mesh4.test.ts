/** Scenario: a device has certificate and shards only while its machine boots what the policy of its fleet approves. */
import { readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { type DemoMachine, createDemoMachine } from "../../src/demo/demo-machine.js";
import { openDevice } from "../../src/device/open.js";
import { setAppraisalPolicy } from "../../src/attestation/client/attestation-log.js";
import { evidenceKind } from "../../src/attestation/evidence/kinds.js";
import { decodePolicy, encodePolicy } from "../../src/attestation/evidence/policy.js";
import { policyWith } from "../../src/attestation/evidence/policy-making.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { pem } from "../../src/base/encoding/pem.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { expectFailure } from "../device/device-fixture.js";
import { untilBatchAfter } from "./attestation-log.js";
import { type Device, type Fleet, OfflineVerifier, SCOPE, makeFleet, openFrom, untilRead } from "./devices.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { command, succeed } from "./processes.js";
import { PASSPHRASE, eventually } from "./waiting.js";

describe("a fleet with an appraisal policy", () => {
  let mesh: ScenarioMesh;
  let fleet: Fleet;
  let device: Device;
  let machine: DemoMachine;
  tellLogsOnFailure(() => mesh);

  async function setPolicy(policy: Uint8Array, fleetId = fleet.fleetId): Promise<void> {
    const receipt = await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, (sender) =>
      setAppraisalPolicy(mesh.ledger, sender, fleetId, policy),
    );
    await untilRead(mesh, receipt?.blockNumber ?? 0);
  }

  before(async () => {
    mesh = await sharedMesh("four");
    machine = await createDemoMachine(join(mesh.folder, "machine"));
    await machine.boot("good");
    fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 1 }]);
    await setPolicy(machine.policy);
    const created = await openFrom(fleet, 0);
    await created.agent.close();
    device = { ...created, ...(await openDevice(created.path, PASSPHRASE, { evidence: machine.settings })) };
  });
  after(async () => {
    await device?.agent.close();
    await machine?.off();
  });

  it("certifies its machine while that is good, again after a repair, and without a hold after an approved update", async () => {
    const { agent } = device;
    await agent.enrol();
    const verifier = new OfflineVerifier(agent.trust as NonNullable<typeof agent.trust>);
    const present = (challenge: Uint8Array): Promise<Uint8Array> => agent.prove(challenge);
    expect((await verifier.judge(present)).accepted).to.equal(true);

    await machine.boot("changed");
    await expectFailure(agent.renew(), "not-attested");
    await eventually("a revocation head lists the device", async () => {
      const verdict = await verifier.judge(present).catch((error: { code: string }) => error);
      return "code" in verdict && verdict.code === "revoked" ? true : undefined;
    });

    const enforce = ["attest", "enforce", "--dry-run", "--json", "--mesh", mesh.meshFile];
    expect(JSON.parse(await succeed(enforce))).to.deep.equal({ toHold: 0, toRelease: 0, transactions: [] });

    await machine.boot("good");
    await expectFailure(agent.renew(), "on-hold");
    await eventually("the device is released", () => agent.drlProof().catch(() => undefined));
    expect((await verifier.judge(present)).accepted, "with the same certificate").to.equal(true);

    await machine.boot("changed");
    const { kind, evidence } = await (await agent.evidence()).source(new Uint8Array(32));
    const claims = evidenceKind(kind).verify(evidence, 0);
    await setPolicy(encodePolicy(policyWith(decodePolicy(machine.policy), evidenceKind(kind), claims)));
    // A daemon knows from the device's folder how to collect evidence.
    await agent.close();
    const block = await mesh.ledger.endpoint.newestBlock();
    expect(await succeed(["device", "renew", "--data", device.path])).to.match(/is certified/);
    const file = (name: string): string => join(device.path, name);
    const trust = ["--bundle", file("bundle.cbor"), "--root", Buffer.from(mesh.mesh.rootFingerprint).toString("hex")];
    const named = `--device=${agent.provisioning.index}`;
    const verify = ["attest", "verify", file("attestation.cbor"), named, "--log", mesh.meshFile, ...trust];
    await untilBatchAfter(mesh, block);
    await eventually("the ledger has the record of the update", () =>
      succeed([...verify, `--data=${join(mesh.folder, "update-verifier")}`]).catch(() => undefined),
    );
    expect(JSON.parse(await succeed(enforce))).to.include({ toHold: 0 });
    expect(await succeed(["device", "prove", "00".repeat(32), "--data", device.path])).to.match(/^[0-9a-f]+$/m);

    await succeed(["device", "run", "--once", "--data", device.path, "--out", join(mesh.folder, "attested-tls")]);
    const key = machine.settings.kind === "tpm2" ? [] : ["tls.key"];
    expect(await readdir(join(mesh.folder, "attested-tls"))).to.have.members(["ca.crt", "crl.pem", "tls.crt", ...key]);
  });

  it("lets a token join after a missing option, holds the device after a changed boot, and explains each hold", async () => {
    const file = (name: string): string => join(mesh.folder, `joining-${name}`);
    const asRegistrar = (...words: string[]): Promise<string> => succeed([...words, `--data=${file("registrar")}`]);
    await (await createRegistrarFolder(file("registrar"), PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
    await writeAccountKeystore(file("registrar/account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
    await writeFile(file("list"), "serial\nkiosk-1\n");
    const list = [
      `--inventory=${file("list")}`,
      `--out=${file("tokens")}`,
      `--scope=${SCOPE}`,
      "--allow-overlap",
      "--new-fleet",
    ];
    const added = JSON.parse(await asRegistrar("fleet", "add", "kiosks", ...list, "--json"));
    await setPolicy(machine.policy, Number(added.fleet));
    await machine.boot("good");
    const { tcti = `device:${file("no-tpm")}`, authorities: [authority] = [], files = [] } = machine.settings;
    if (authority) await writeFile(file("ca"), pem("CERTIFICATE", Buffer.from(authority, "base64")));
    const option = authority ? ["--endorsement-authority", file("ca")] : ["--file", ...files];
    const onDevice = (...words: string[]) =>
      command([...words, `--data=${file("device")}`], { TPM2TOOLS_TCTI: tcti }).ended;
    const joinWords = ["device", "join", `--token-file=${file("tokens")}`];
    const runOnce = ["device", "run", "--once", `--out=${file("tls")}`];
    const untilCause = (cause: string | undefined): Promise<unknown> =>
      eventually(`the device is listed for ${cause}`, async () => {
        const { listing } = JSON.parse((await onDevice("device", "show", "--json")).stdout);
        return listing?.cause === cause || undefined;
      });

    expect((await onDevice(...joinWords)).stderr)
      .to.contain(option[0])
      .and.to.contain("(evidence-option-missing)");
    expect(await onDevice(...joinWords, ...option)).to.include({ code: 0, stderr: "" });

    await machine.boot("changed");
    // The kernel's boot id cannot be changed, so the stored one is.
    const bootFile = file("device/boot.json");
    await writeFile(
      bootFile,
      JSON.stringify({ ...JSON.parse(await readFile(bootFile, "utf8")), attested: "earlier", waiting: undefined }),
    );
    await eventually(
      "the device attests",
      async () => (await onDevice(...runOnce)).stderr.includes("(not-attested)") || undefined,
    );
    await untilCause("attestation-failed");
    expect((await onDevice("doctor")).stdout).to.match(
      /failed its attestation .* the measurement (pcr4|\S+boot-loader)[^]+Boot the approved/,
    );

    // By index, since this folder lacks the fleets of the other tests.
    const { index } = JSON.parse(await asRegistrar("fleet", "show", "kiosk-1", "--json"));
    await asRegistrar("revoke", "--hold", `--device=index:${index}`);
    await untilCause("registrar");
    const [, release = ""] = /`swarmkeep (revoke --release .*?)`/.exec((await onDevice("doctor")).stdout) ?? [];
    await asRegistrar(...release.split(" "));
    await untilCause("attestation-failed");
    await machine.boot("good");
    expect((await onDevice(...runOnce)).stderr).to.contain("(on-hold)");
    await untilCause(undefined);
  });
});
