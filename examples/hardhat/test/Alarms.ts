import { expect } from "chai";
import { network } from "hardhat";
import { deployTestMesh } from "swarmkeep/testing";

const { ethers, networkHelpers, provider } = await network.create();
const { loadFixture, time } = networkHelpers;
const SMOKE = ethers.toUtf8Bytes("smoke");

async function deployAlarms() {
  const { anchor, device, addDevice } = await deployTestMesh(provider, { scope: "grp:plant" });
  const alarms = await ethers.deployContract("Alarms", [anchor, device.scope]);
  return { alarms, device, addDevice };
}

describe("Alarms", () => {
  it("accepts a device until it is revoked", async () => {
    const { alarms, device } = await loadFixture(deployAlarms);
    const first = await device.sign(alarms, SMOKE);
    await expect(alarms.raise(first)).to.emit(alarms, "AlarmRaised").withArgs(device.index, "smoke");

    await device.revoke();
    const second = await device.sign(alarms, SMOKE);
    await expect(alarms.raise(second)).to.be.revertedWithCustomError(alarms, "DeviceRevoked");
  });

  it("refuses a replay", async () => {
    const { alarms, device } = await loadFixture(deployAlarms);
    const message = await device.sign(alarms, SMOKE);
    await alarms.raise(message);
    await expect(alarms.raise(message)).to.be.revertedWithCustomError(alarms, "AlarmRepeated");
  });

  it("lets two devices use the same id", async () => {
    const { alarms, device, addDevice } = await loadFixture(deployAlarms);
    const id = ethers.randomBytes(16);
    for (const sender of [device, await addDevice()]) {
      await alarms.raise(await sender.sign(alarms, SMOKE, { id }));
      expect(await alarms.isRaised(sender.index, id)).to.equal(true);
    }
  });

  it("refuses a device of another scope", async () => {
    const { alarms, addDevice } = await loadFixture(deployAlarms);
    const stranger = await addDevice({ scope: "grp:office" });
    const message = await stranger.sign(alarms, SMOKE);
    await expect(alarms.raise(message)).to.be.revertedWithCustomError(alarms, "CertificateOutOfScope");
  });

  it("refuses an alarm that was held back", async () => {
    const { alarms, device } = await loadFixture(deployAlarms);
    const message = await device.sign(alarms, SMOKE);
    await time.increase(time.duration.hours(1));
    await expect(alarms.raise(message)).to.be.revertedWithCustomError(alarms, "AlarmTooOld");
  });

  it("refuses an expired certificate until the device renews it", async () => {
    const { alarms, device } = await loadFixture(deployAlarms);
    await time.increaseTo(device.certificate.expires);
    const message = await device.sign(alarms, SMOKE);
    await expect(alarms.raise(message)).to.be.revertedWithCustomError(alarms, "CertificateNotInForce");

    const renewed = await device.renewed();
    await expect(alarms.raise(await renewed.sign(alarms, SMOKE))).to.emit(alarms, "AlarmRaised");
  });
});
