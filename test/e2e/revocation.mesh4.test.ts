/** Scenario: devices are revoked and held, and every verifier detects it with the next revocation head. */
import { randomBytes } from "node:crypto";

import { expect } from "chai";

import { withSender } from "../../src/committee/client/ledger.js";
import { holdDevices, revokeDevices } from "../../src/fleet/revocation.js";
import { KEY_TYPE, REVOCATION_REASON } from "../../src/base/statements/cose.js";
import { type Device, type Fleet, OfflineVerifier, makeFleet, openFrom, untilRead } from "./devices.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { eventually } from "./waiting.js";
import { codeOf } from "../errors.js";

describe("revocation in a swarm of processes", () => {
  let mesh: ScenarioMesh;
  let fleet: Fleet;
  let verifier: OfflineVerifier;
  const devices: Device[] = [];
  /** Time of the newest head with which each device was accepted. */
  const acceptedAt = new Map<Device, number>();
  tellLogsOnFailure(() => mesh);

  before(async () => {
    mesh = await sharedMesh("four");
    fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 5 }]);
    verifier = new OfflineVerifier((await mesh.clients()).trust);
    for (let i = 0; i < 5; i++) {
      const opened = await openFrom(fleet, i);
      devices.push(opened);
      await opened.agent.enrol();
      expect(await judge(opened)).to.equal("accepted");
    }
  });
  after(() => Promise.all(devices.map(({ agent }) => agent.close())));

  /**
   * Returns the verdict for a presentation with the newest proof. A stolen device may present an old one, which a test
   * below covers.
   */
  async function judge(device: Device): Promise<string> {
    try {
      const verdict = await verifier.judge((challenge) => device.agent.prove(challenge));
      if (verdict.accepted) acceptedAt.set(device, verdict.head.issued);
      return verdict.accepted ? "accepted" : verdict.code;
    } catch (error) {
      return (error as { code: string }).code;
    }
  }

  const indexOf = ({ agent }: Device): number => agent.provisioning.index;
  const untilJudged = (device: Device, verdict: string): Promise<true> =>
    eventually(`device ${indexOf(device)} is ${verdict}`, async () =>
      (await judge(device)) === verdict ? true : undefined,
    );

  it("a registrar revokes: no renewal from the block on, and no verifier accepts with the next head", async () => {
    const [device, untouched] = devices as [Device, Device];
    const { privateKey } = mesh.registrar;
    const { receipt } = await withSender(mesh.ledger.endpoint, privateKey, async (sender) =>
      revokeDevices(mesh.ledger, await mesh.clients(), sender, mesh.registrar, {
        indexes: [indexOf(device)],
        reason: REVOCATION_REASON.keyCompromise,
      }),
    );
    await untilRead(mesh, receipt.blockNumber);
    expect(await codeOf(device.agent.renew())).to.equal("revoked");
    expect(await codeOf(device.agent.enrol())).to.equal("revoked");
    const block = await mesh.ledger.endpoint.provider.getBlock(receipt.blockNumber);
    await untilJudged(device, "revoked");
    // In the ledger's time, which does not depend on the load of this machine.
    expect(acceptedAt.get(device), "the newest head that accepts it").to.be.below(block?.timestamp ?? 0);
    expect(await judge(untouched)).to.equal("accepted");
    await untouched.agent.renew();
  });

  it("a proof from before the revocation is refused by verifiers that have seen a newer head", async () => {
    const [, , device, other] = devices as [Device, Device, Device, Device];
    const { challenge, early, time, before, length } = await eventually(
      "a device staples the head that was seen",
      async () => {
        const stapled = await device.agent.drlProof();
        // Created with a fresh proof and verified at that time, so that only the head's age matters on a slow machine.
        const asked = new Uint8Array(randomBytes(32));
        const shown = await device.agent.prove(asked, { fresh: false });
        const now = Math.floor(Date.now() / 1000);
        const verdict = verifier.judgeAt(now, asked, shown);
        // Its member may be one head behind that of another device. All other errors are final.
        if (!verdict.accepted && verdict.code === "head-rollback") return undefined;
        return { challenge: asked, early: shown, time: now, before: verdict, length: stapled.length };
      },
    );
    expect(length).to.be.lessThan(1_024);
    if (!before.accepted) throw new Error(before.code);
    await device.agent.revoke(REVOCATION_REASON.cessationOfOperation);
    await untilJudged(device, "revoked");
    // The verifier has since seen a newer head, from another device.
    await eventually("another device shows a newer head", async () => {
      const verdict = await verifier.judge((asked) => other.agent.prove(asked));
      return verdict.accepted && verdict.head.number > before.head.number ? true : undefined;
    });
    const late = verifier.judgeAt(time, challenge, early);
    expect(late).to.deep.equal({ accepted: false, code: "head-rollback" });
  });

  it("a device that revoked itself is refused permanently", async () => {
    const device = devices[4] as Device;
    await device.agent.renew({ x509: true });
    await device.agent.revoke(REVOCATION_REASON.cessationOfOperation);
    await untilJudged(device, "revoked");
    expect(await codeOf(device.agent.renew())).to.equal("revoked");
    // A device that has lost the validators' answer repeats its request.
    await device.agent.revoke(REVOCATION_REASON.cessationOfOperation);
    const { revocations } = mesh.ledger.contracts;
    const index = indexOf(device);
    const word = await revocations.effective(Math.floor(index / 256));
    expect((word >> BigInt(index % 256)) & 1n).to.equal(1n);
    const { privateKey } = mesh.registrar;
    const release = withSender(mesh.ledger.endpoint, privateKey, (sender) =>
      holdDevices(mesh.ledger, sender, "release", [index]),
    );
    await release.catch(() => undefined);
    expect(((await revocations.effective(Math.floor(index / 256))) >> BigInt(index % 256)) & 1n).to.equal(1n);
  });

  it("a device is held, and released again", async () => {
    const device = devices[3] as Device;
    const change = async (kind: "hold" | "release"): Promise<void> => {
      const { blockNumber } = await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, (sender) =>
        holdDevices(mesh.ledger, sender, kind, [indexOf(device)]),
      );
      await untilRead(mesh, blockNumber);
    };
    await change("hold");
    expect(await codeOf(device.agent.renew())).to.equal("revoked");
    await untilJudged(device, "revoked");
    await change("release");
    await untilJudged(device, "accepted");
    await device.agent.renew();
  });
});
