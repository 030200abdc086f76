/** Anonymous credentials across a re-key and a move of the mesh, with the code of devices and members. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { SOFTWARE } from "../../../src/attestation/evidence/kinds/software.js";
import { encodePolicy, policyDigest } from "../../../src/attestation/evidence/policy.js";
import { formatPolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { policyFor } from "../../../src/attestation/evidence/policy-making.js";
import { verifyAnonymousPresentation } from "../../../src/api/verify.js";
import { commit, g1 } from "../../../src/base/crypto/group.js";
import { storeEvidenceSettings } from "../../../src/attestation/client/collectors/settings.js";
import { publicKeyStruct } from "../../../src/ledger/points.js";
import { Projection } from "../../../src/ledger/projection.js";
import { TRANSITION_SECONDS } from "../../../src/base/statements/cose.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import type { Committee } from "../../../src/committee/node/office/committee.js";
import { identitiesOf } from "../../../src/attestation/node/anonymous/open-credentials.js";
import { letMembersAttest } from "../evidence/attesting-members.js";
import { NOW, seed } from "../../ca/core/fixtures.js";
import { type TestDevice, makeDevice } from "../../device/device-fixture.js";
import { TestMesh, checks } from "../../device/mesh-fixture.js";
import { codeOf } from "../../errors.js";
import { ledgerEvent } from "../../ledger/support/events.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { address } from "../../committee/node/addresses.js";
import { CredentialMembers } from "./members.js";

const SESSION = { sessionKey: seed("session key"), challenge: seed("challenge") };

describe("anonymous credentials after a re-key", () => {
  let mesh: TestMesh;
  let world: CredentialMembers;
  let device: TestDevice;
  let policy: Uint8Array;

  const now = (): number => Math.floor(mesh.clock.now() / 1_000);
  const presented = async (trust = device.agent.trust as NonNullable<typeof device.agent.trust>) => {
    const presentation = await (await device.agent.anonymous()).present(SESSION);
    return verifyAnonymousPresentation(presentation, { ...SESSION, policy }, trust, now(), checks.bls);
  };
  const obtain = async () => (await device.agent.anonymous()).obtain();
  async function rekey(): Promise<void> {
    await mesh.rekey();
    letMembersAttest(mesh);
    world.epoch++;
    for (const member of world.members) member.start();
    await world.run();
  }

  beforeEach(async () => {
    mesh = await TestMesh.create(4);
    letMembersAttest(mesh);
    world = await CredentialMembers.of(mesh);
    await world.run();
    device = await makeDevice(mesh);
    await device.agent.adoptBundle(mesh.bundle);
    await device.agent.enrol();
    const file = join(await scratchFolder(), "kernel");
    await writeFile(file, "kernel 1");
    await storeEvidenceSettings(join(device.path, "evidence.json"), { kind: "software", files: [file] });
    const { source } = await device.agent.evidence();
    const made = policyFor(SOFTWARE, SOFTWARE.verify((await source(new Uint8Array(32))).evidence, NOW), 30 * 86_400);
    policy = policyDigest(encodePolicy(made));
    await device.agent.attest(source, { policy: Buffer.from(formatPolicyFile(made)) });
    await obtain();
  });
  afterEach(async () => {
    await device.agent.close();
    await world.close();
  });
  after(removeScratchFolders);

  it("stay valid for their period, and the next one needs the verifier's new bundle", async () => {
    const before = device.agent.trust;
    await rekey();
    expect((await presented()).keyNumber, "with the old bundle").to.equal(1);
    const unrefreshed = await (await device.agent.anonymous()).present(SESSION);
    // The device learns of the new keys by itself.
    expect((await obtain()).keyNumber).to.equal(2);
    const trust = device.agent.trust as NonNullable<typeof before>;
    expect(trust.generation).to.equal(2);
    const earlier = verifyAnonymousPresentation(unrefreshed, { ...SESSION, policy }, trust, now(), checks.bls);
    expect([earlier.keyNumber, (await presented()).keyNumber]).to.deep.equal([1, 2]);
    expect(await codeOf(presented(before))).to.equal("generation-unknown");
  });

  it("are obtained although the device's record outlasts the keys that signed it", async () => {
    await rekey();
    mesh.clock.milliseconds += 1_000 * (TRANSITION_SECONDS + 1);
    await device.agent.enrol();
    expect((await obtain()).keyNumber).to.equal(2);
    expect((await presented()).keyNumber).to.equal(2);
  });
});

describe("the key for anonymous credentials after a move", () => {
  it("is also dealt to members that register at the new contracts later", () => {
    const projection = new Projection();
    const accounts = [1, 2, 3, 4].map((seat) => address(seat));
    const keys = accounts.map((_, i) => commit(g1, BigInt(i + 1)));
    for (const [blockNumber, registered] of [
      [1, 4],
      [9, 3],
    ] as const) {
      const apply = (contract: string, name: string, args: object): void =>
        projection.apply({ ...ledgerEvent(contract, name, args), blockNumber });
      apply("anchor", "GenesisAccepted", { parameters: {} });
      for (const [i, account] of accounts.entries()) {
        apply("registry", "ValidatorAdmitted", { account, operator: account });
        const blsKey = publicKeyStruct((keys[i] as (typeof keys)[0]).toBytes());
        if (i < registered) apply("registry", "ValidatorRegistered", { account, blsKey, stake: 1n });
      }
      apply("groupKeys", "OfficeTaken", { generation: 1n, epoch: BigInt(blockNumber), committee: accounts });
    }
    const committee = { quorum: quorumOf(4), accounts: new Map(accounts.map((one, i) => [i + 1, one])) };
    const identities = identitiesOf({ projection, office: projection.office }, committee as unknown as Committee);
    expect(identities.map((key) => key?.toHex())).to.deep.equal(keys.map((key) => key.toHex()));
  });
});
