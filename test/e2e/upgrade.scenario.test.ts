/**
 * Scenario: the program of the last release founds a mesh, whose members are then upgraded one at a time. Three of the
 * four sign, so with two of each version every signature needs both. `npm run soak -- --upgrade 0.7.0` adds the devices
 * whose programs take long to build: the small agent of that release, and the agent that 32-bit ARM devices keep.
 */
import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { packageVersion } from "../../src/base/runtime/version.js";
import { REVOCATION_REASON } from "../../src/base/statements/cose.js";
import { readDeviceFiles } from "../../src/device/store.js";
import { revokeDevices } from "../../src/fleet/revocation.js";
import { decodeCertificate } from "../../src/ca/core/certificate.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { decodeCrl } from "../../src/ca/core/x509/x509-crl.js";
import { decodeDeviceCertificate } from "../../src/ca/core/x509/x509-leaf.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { withTool } from "../tools.js";
import { approveAt } from "./approvals.js";
import { OfflineVerifier, clientOf, untilRead } from "./devices.js";
import { ON_DEMAND, rotate } from "./epochs.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { succeed } from "./processes.js";
import { ARM_RELEASE, LAST_RELEASE, isInHistory, releasedProgram, releasedSmallAgent } from "./released-program.js";
import {
  type AgentDevice,
  type Devices,
  EstDevices,
  GROUP_KEYS,
  type GroupKey,
  type ReleasedDevice,
  SmallDevice,
  currentDevices,
  releasedDevices,
  releasedRegistrar,
} from "./upgrade-clients.js";
import type { ValidatorProcess } from "./validator-process.js";
import { eventually } from "./waiting.js";

const IS_SOAK = process.env["SWARMKEEP_SOAK_UPGRADE"] !== undefined;
const MEMBERS = 4;
const ROUNDS = 6;
/** EST devices that come to one member at once. */
const CROWD = 3;

function scenario(): void {
  let mesh: ScenarioMesh;
  let est: EstDevices;
  let small: SmallDevice | undefined;
  let onArm: ReleasedDevice;
  let authority: X509Certificate;
  const fleets: Devices[] = [];
  /** For each fleet: the devices that have enrolled and renewed in the last round. */
  const [enrolled, renewed]: [AgentDevice[], AgentDevice[]] = [[], []];
  let rounds = 0;
  let earlierByEst: number[] = [];
  let listedBefore = 0;
  let revokedSerials: string[] = [];
  const serials = new Set<string>();
  const closers: (() => unknown)[] = [];
  tellLogsOnFailure(() => mesh);

  before(async () => {
    const release = await releasedProgram(LAST_RELEASE);
    const extras = IS_SOAK && { arm: await releasedProgram(ARM_RELEASE), lite: await releasedSmallAgent(LAST_RELEASE) };
    mesh = await ScenarioMesh.found({ validators: MEMBERS, parameters: ON_DEMAND, release });
    // The later registrations wait until the members have this one too.
    const released = await releasedDevices(mesh, ROUNDS + 1);
    fleets.push(released);
    fleets.push(await currentDevices(mesh, ROUNDS, closers));
    est = await EstDevices.register(mesh, (1 + CROWD) * ROUNDS);
    if (!extras) return;
    small = await SmallDevice.start(mesh, extras.lite);
    closers.push(() => small?.close());
    onArm = await released(extras.arm);
    await onArm.request("enroll", "bls");
  });

  after(async () => {
    await Promise.all(closers.map((close) => close()));
    await mesh?.close();
  });

  function expectNewLeaf(text: Uint8Array | undefined, index: number): void {
    const leaf = new X509Certificate(text ?? "");
    expect(leaf.verify(authority.publicKey), "its signature is the mesh's").to.equal(true);
    expect(decodeDeviceCertificate(leaf.raw).index).to.equal(index);
    expect([...serials]).to.not.include(leaf.serialNumber);
    serials.add(leaf.serialNumber);
  }

  async function expectCertified(device: AgentDevice, kind: "enroll" | "renew", key: GroupKey): Promise<void> {
    const before = await readDeviceFiles(device.path);
    await device.request(kind, key);
    const { certificate = new Uint8Array(), x509, provisioning } = await readDeviceFiles(device.path);
    expect(certificate).to.not.deep.equal(before.certificate);
    expect(decodeCertificate(certificate)).to.include({ algorithm: GROUP_KEYS[key], index: provisioning.index });
    expectNewLeaf(x509, provisioning.index);
  }

  async function expectAccepted(device: AgentDevice): Promise<void> {
    const verifier = new OfflineVerifier((await mesh.clients()).trust);
    expect(await verifier.judge((challenge) => device.prove(challenge))).to.include({ accepted: true });
  }

  /** A device enrols, and that of the previous round renews. The group keys take turns, and a renewal changes the key. */
  async function expectAgentServed(next: Devices, fleet: number): Promise<void> {
    const [enrolling, renewing] = rounds % 2 === 0 ? (["bls", "ed25519"] as const) : (["ed25519", "bls"] as const);
    const device = await next();
    await expectCertified(device, "enroll", enrolling);
    const previous = enrolled[fleet];
    renewed[fleet] = previous ?? device;
    await expectCertified(previous ?? device, "renew", previous === undefined ? renewing : enrolling);
    enrolled[fleet] = device;
  }

  /** The first member is upgraded first, and the last one last. */
  const ends = (): [ValidatorProcess, ValidatorProcess] => [mesh.validator(1), mesh.validator(MEMBERS)];

  async function expectEstLeaf(position: number): Promise<void> {
    expectNewLeaf(await readFile(est.file(position, "pem")), est.index(position));
  }

  async function expectEstRenewed(member: ValidatorProcess, position: number): Promise<void> {
    const { status, body } = await est.renew(member, position);
    expect(status, body).to.equal(200);
    await expectEstLeaf(position);
  }

  /** The first member gets a crowd, for which it signs in one round. */
  async function expectEstServed(): Promise<void> {
    const [first, last] = ends();
    const [lone = 0] = await est.enrol(last, 1);
    const [moved = 0, ...staying] = (earlierByEst = await est.enrol(first, CROWD));
    for (const position of [lone, ...earlierByEst]) await expectEstLeaf(position);
    await Promise.all([lone, ...staying].map((position) => expectEstRenewed(first, position)));
    await expectEstRenewed(last, moved);
  }

  /** Every member signs heads, and all kinds of client get certificates. */
  async function expectServed(): Promise<void> {
    await Promise.all(mesh.validators.map((member) => member.inOffice()));
    await Promise.all(mesh.validators.map((member) => mesh.untilNewHead(member)));
    for (const member of ends()) {
      const text = await eventually(`validator ${member.place.number} serves EST`, () => est.authority(member));
      authority ??= new X509Certificate(text);
    }
    await Promise.all([expectSmallServed(), expectOthersServed()]);
  }

  async function expectSmallServed(): Promise<void> {
    if (small === undefined) return;
    expect(new X509Certificate(await small.renewed()).verify(authority.publicKey)).to.equal(true);
  }

  async function expectOthersServed(): Promise<void> {
    for (const [fleet, next] of fleets.entries()) await expectAgentServed(next, fleet);
    rounds++;
    await expectEstServed();
  }

  async function upgrade(number: number): Promise<void> {
    await mesh.validator(number).signal("SIGTERM");
    await mesh.validator(number).start();
    const commands = mesh.validators.map(({ pid }) => readFile(`/proc/${pid}/cmdline`, "utf8"));
    const old = (await Promise.all(commands)).filter((line) => line.includes(String(mesh.released?.["TEST_PROGRAM"])));
    expect(old).to.have.length(MEMBERS - number);
    await expectServed();
    if (number === MEMBERS / 2) await expectVersions(number);
  }

  async function expectVersions(upgraded: number): Promise<void> {
    const words = ["mesh", "status", "--mesh", mesh.meshFile];
    const lines = (await succeed(words)).toLowerCase().split("\n");
    for (const { place } of mesh.validators) {
      const line = lines.find((one) => one.startsWith("validator") && one.includes(place.account.toLowerCase()));
      expect(line).to.contain(` version ${place.number <= upgraded ? packageVersion() : LAST_RELEASE.version} `);
    }
  }

  async function listedBy(member: ValidatorProcess): Promise<string[]> {
    const client = clientOf(await mesh.memberOf(member));
    const { body } = await client.request({ method: "GET", path: CA_PATH.crl }).finally(() => client.close());
    return decodeCrl(body).entries.map(({ serial }) => Buffer.from(serial).toString("hex"));
  }

  async function expectListedBy(members: readonly ValidatorProcess[]): Promise<void> {
    expect(revokedSerials).to.have.length(3);
    for (const member of members) {
      await eventually(`the list of validator ${member.place.number} has all three`, async () =>
        expect(await listedBy(member)).to.include.members(revokedSerials),
      );
    }
  }

  /** Changes the profile of the released program's fleet, with this program on the same folder. */
  async function changeProfile(profile: string): Promise<void> {
    const { provisioning } = await readDeviceFiles((enrolled[0] as AgentDevice).path);
    const words = ["fleet", "profile", String(provisioning.enrolment.fleetId), profile, "--yes"];
    await succeed([...words, "--data", releasedRegistrar(mesh)]);
  }

  const x509Of = async ({ path }: AgentDevice) => new X509Certificate((await readDeviceFiles(path)).x509 ?? "");

  it("serves both agents and EST with four old members", expectServed);
  it("serves both agents and EST with one new member", () => upgrade(1));
  it("serves both agents and EST with two new members", () => upgrade(2));

  it("revokes devices of each kind with two members of each version", async () => {
    const agents = [...renewed];
    const [position = 0] = earlierByEst;
    const texts = await Promise.all(agents.map(async ({ path }) => (await readDeviceFiles(path)).x509 ?? ""));
    texts.push(await readFile(est.file(position, "pem")));
    const leaves = texts.map((text) => decodeDeviceCertificate(new X509Certificate(text).raw));
    for (const { index } of leaves) {
      const order = { indexes: [index], reason: REVOCATION_REASON.keyCompromise };
      const { receipt } = await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, async (sender) =>
        revokeDevices(mesh.ledger, await mesh.clients(), sender, mesh.registrar, order),
      );
      await untilRead(mesh, receipt.blockNumber);
    }
    for (const device of agents) expect(await device.refusal()).to.equal("revoked");
    for (const member of ends()) expect((await est.renew(member, position)).body).to.contain("revoked");
    for (const device of enrolled) await expectAccepted(device);
    revokedSerials = leaves.map(({ serial }) => Buffer.from(serial).toString("hex"));
    await expectListedBy(mesh.validators);
    listedBefore = (await listedBy(mesh.validator(1))).length;
  });

  it("hands keys and records over to the next committee with two members of each version", async () => {
    await rotate(mesh);
    const { groupKeys } = mesh.ledger.contracts;
    const epoch = await groupKeys.epoch();
    await eventually("the probation is over", async () => !(await groupKeys.inProbation()) || undefined, 240);
    expect(await groupKeys.epoch(), "the epoch after the probation").to.equal(epoch);
    await mesh.reopenClients();
    await expectServed();
  });

  it("serves both agents and EST with three new members", () => upgrade(3));

  it("renews the released agent under a profile while one member is old", async () => {
    const device = enrolled[0] as AgentDevice;
    await changeProfile("client");
    await expectCertified(device, "renew", "bls");
    expect((await x509Of(device)).keyUsage).to.deep.equal(["1.3.6.1.5.5.7.3.2"]);
    await changeProfile("peer");
  });

  it("serves both agents and EST with four new members", () => upgrade(4));

  it("still lists the certificates that were revoked before, and no needless serials", async () => {
    for (const member of mesh.validators) {
      await eventually(`the list of validator ${member.place.number} is short`, async () =>
        expect(await listedBy(member))
          .to.have.length.of.at.most(listedBefore)
          .and.include.members(revokedSerials),
      );
    }
  });

  if (!IS_SOAK) return;

  it(`renews the agent of ${ARM_RELEASE.version}`, () => expectCertified(onArm, "renew", "ed25519"));

  it("makes that agent print what to install under a profile, and renews it once that is undone", async () => {
    const { serialNumber } = await x509Of(onArm);
    await changeProfile("client");
    expect(await onArm.complaint())
      .to.contain("(agent-outdated)")
      .and.contain("Install the current agent, or on 32-bit ARM swarmkeep-lite.");
    expect(await x509Of(onArm)).to.include({ serialNumber });
    await changeProfile("peer");
    await expectCertified(onArm, "renew", "bls");
  });

  it("lets that agent keep its X.509 certificate after a re-key, and renew it once the root has certified the keys", async () => {
    const [{ groupKeys }, { serialNumber }] = [mesh.ledger.contracts, await x509Of(onArm)];
    const [generation, statement] = [await groupKeys.generation(), join(mesh.folder, "rekey.json")];
    const rekey = ["mesh", "rekey", `--data=${join(mesh.folder, "operator")}`];
    await succeed([...rekey, `--out=${statement}`]);
    await approveAt(mesh.validators, statement);
    await succeed([...rekey, `--statement=${statement}`]);
    await eventually("the keys are new", async () => (await groupKeys.generation()) > generation || undefined, 240);
    await untilRead(mesh, await mesh.ledger.endpoint.newestBlock());
    await eventually("the renewal is put off", async () =>
      expect(await onArm.refusal()).to.equal("keys-not-certified"),
    );
    expect(await x509Of(onArm)).to.include({ serialNumber });
    await mesh.certify();
    await eventually("it renews", () => onArm.request("renew", "bls"));
    const renewedLeaf = await x509Of(onArm);
    expect(renewedLeaf.verify(authority.publicKey), "by the previous keys").to.equal(false);
    expect(decodeDeviceCertificate(renewedLeaf.raw)).to.include({ generation: Number(generation) + 1 });
  });
}

describe(`a mesh of Swarmkeep ${LAST_RELEASE.version} that is upgraded one member at a time`, function () {
  this.timeout(1_200_000);
  if (isInHistory(LAST_RELEASE)) withTool("curl", "upgrades", () => withTool("openssl", "upgrades", scenario));
  else it.skip(`this checkout's history lacks Swarmkeep ${LAST_RELEASE.version}: run git fetch --unshallow`);
});
