/** The fixture of `swarmkeep/testing`. test/package/hardhat-example.scenario.test.ts passes its messages to a user's contract. */
import { expect } from "chai";
import { ZeroAddress } from "ethers";
import { network } from "hardhat";

import { addressesOf } from "../../src/api/contracts.js";
import { REVOCATION_REASON, type TestProvider, deployTestMesh } from "../../src/api/testing.js";

const { ethers, networkHelpers, provider } = await network.create();
const { loadFixture, time } = networkHelpers;
const deployed = () => deployTestMesh(provider, { scope: "grp:plant", lifetimeSeconds: 3_600 });

async function expectFailure(work: Promise<unknown>, code: string, text: string): Promise<void> {
  const error: unknown = await work.catch((thrown: unknown) => thrown);
  expect(error, text).to.have.property("code", code);
  expect(error).to.have.property("message").that.contains(text);
}

describe("a test mesh", () => {
  it("deploys a test mesh without using the test's accounts or leaving one impersonated", async () => {
    const { anchor, addresses } = await loadFixture(deployed);
    expect(await addressesOf(anchor, ethers.provider)).to.deep.equal(addresses);
    for (const signer of await ethers.getSigners()) expect(await signer.getNonce()).to.equal(0);
    const params = [{ from: addresses.ceremony, to: ZeroAddress }];
    expect(await provider.request({ method: "eth_sendTransaction", params }).catch(String)).to.match(
      /unknown account/i,
    );
  });

  it("adds test devices concurrently, with their own settings or the mesh's defaults", async () => {
    const { addDevice } = await loadFixture(deployed);
    const devices = await Promise.all([
      addDevice(),
      addDevice({ scope: "geo:u33", deviceClass: 2, lifetimeSeconds: 60 }),
    ]);
    const terms = devices.map(({ certificate: one }) => [
      one.device,
      one.scope,
      one.deviceClass,
      one.expires - one.notBefore,
    ]);
    expect(terms).to.deep.equal([
      [256n, "grp:plant", 0, 3_600n],
      [512n, "geo:u33", 2, 60n],
    ]);
  });

  it("a test mesh puts the devices of one scope into one fleet", async () => {
    const { addDevice, contracts } = await loadFixture(deployed);
    await Promise.all([addDevice(), addDevice({ lifetimeSeconds: 7_200 }), addDevice({ scope: "grp:office" })]);
    const { fleets } = contracts;
    expect([await fleets.fleetCount(), (await fleets.fleetOf(1)).batches]).to.deep.equal([2n, 3n]);
  });

  it("releases a held test device, but never a revoked one", async () => {
    const { device, addDevice, contracts } = await loadFixture(deployed);
    const { revocations } = contracts;
    const other = await addDevice();
    const refused = () => Promise.all([device, other].map(({ index }) => revocations.isRevoked(index)));
    await Promise.all([other.revoke("superseded"), other.revoke("superseded")]);
    const events = await revocations.queryFilter(revocations.filters.Revoked());
    expect(events.map(({ args }) => args.reason)).to.deep.equal([REVOCATION_REASON.superseded]);
    expect(await refused()).to.deep.equal([false, true]);
    await device.hold();
    expect(await refused()).to.deep.equal([true, true]);
    await Promise.all([device.release(), other.release()]);
    expect(await refused()).to.deep.equal([false, true]);
  });

  it("refuses to use a test device that a snapshot rollback has removed", async () => {
    const { device, addDevice, contracts } = await loadFixture(deployed);
    const removed = await addDevice();
    await device.revoke();
    await loadFixture(deployed);
    expect(await contracts.revocations.isRevoked(device.index)).to.equal(false);
    expect((await addDevice()).index).to.equal(removed.index);
    for (const use of [removed.revoke, removed.hold, removed.renewed, () => removed.sign(ZeroAddress, "0x")]) {
      await expectFailure(use(), "rolled-back", "device 256");
    }
  });

  it("keeps a test mesh working after the chain's time advances by a century", async () => {
    const { device, addDevice } = await loadFixture(deployed);
    const now = BigInt(await time.increase(time.duration.years(100)));
    expect(await device.sign({ address: ZeroAddress }, "0x2a")).to.include({ signedAt: now, content: "0x2a" });
    expect(await device.sign(ZeroAddress, "0x", { signedAt: 5n })).to.include({ signedAt: 5n });
    expect((await device.renewed()).certificate).to.include({ notBefore: now, x: device.certificate.x });
    await (await addDevice()).revoke();
  });

  it("runs a test mesh without automatic mining, until a snapshot rollback removes it", async () => {
    const manual = await network.create({ override: { mining: { auto: false } } });
    const empty = await manual.networkHelpers.takeSnapshot();
    const { device, addDevice, contracts } = await deployTestMesh(manual.provider);
    await device.revoke();
    expect(await contracts.revocations.isRevoked(device.index)).to.equal(true);
    await empty.restore();
    await expectFailure(addDevice(), "rolled-back", "the test mesh");
  });

  it("refuses to deploy a test mesh outside a development chain, before sending anything", async () => {
    for (const [answers, problem] of [
      [{ eth_chainId: "0x1", hardhat_getAutomine: true }, "this is chain 1"],
      [{ eth_chainId: "0x7a69" }, "neither Hardhat nor anvil"],
    ] as [Record<string, unknown>, string][]) {
      const asked: string[] = [];
      const request: TestProvider["request"] = async ({ method }) => {
        asked.push(method);
        return answers[method] ?? Promise.reject(new Error("method not found"));
      };
      await expectFailure(deployTestMesh({ request }), "not-development-chain", problem);
      expect(["eth_chainId", "hardhat_getAutomine"]).to.include.members(asked);
    }
  });

  it("explains what a network lacks to run a test mesh", async () => {
    const old = await network.create({ override: { hardfork: "prague" } });
    await expectFailure(deployTestMesh(old.provider), "hardfork-too-old", "P256VERIFY");
    const small = await network.create({ override: { blockGasLimit: 1_000_000 } });
    await expectFailure(deployTestMesh(small.provider), "deployment-failed", "gas");
    const later = await network.create({ override: { hardfork: "amsterdam", blockGasLimit: 1_000_000 } });
    const refusal = await deployTestMesh(later.provider).catch((error: unknown) => error);
    expect(refusal).to.have.property("advice").that.includes("`transactionGasCap: false`");
    await expectFailure(deployTestMesh(ethers.provider as never), "bad-provider", "request");
  });

  it("names an invalid argument of the test mesh's functions", async () => {
    const { device, addDevice } = await loadFixture(deployed);
    await expectFailure(deployTestMesh(provider, { scope: "plant" }), "bad-test-value", "not 'plant'");
    await expectFailure(addDevice({ lifetimeSeconds: 59 }), "bad-test-value", "not 59");
    await expectFailure(addDevice({ deviceClass: 256 }), "bad-test-value", "not 256");
    await expectFailure(addDevice({ lifetime: 60 } as never), "bad-test-value", "not 'lifetime'");
    await expectFailure(device.sign("0x12", "0x"), "bad-test-value", "not '0x12'");
    await expectFailure(device.sign(ZeroAddress, "smoke"), "bad-test-value", "not 'smoke'");
    await expectFailure(device.sign(ZeroAddress, "0x", { id: "0x01" }), "malformed", "id");
    await expectFailure(device.revoke("stolen" as never), "bad-reason", "stolen");
  });
});
