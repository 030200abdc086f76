import { expect } from "chai";
import { network } from "hardhat";

import ReadingsModule from "../ignition/modules/Readings.js";

const { ethers, ignition, networkHelpers, swarmkeep } = await network.create();
const { loadFixture, time } = networkHelpers;
const READING = ethers.toBeHex(42, 32);

async function deployReadings() {
  const { device, addDevice } = await swarmkeep.deployTestMesh({ scope: "grp:local/meters" });
  const { readings } = await ignition.deploy(ReadingsModule);
  return { readings, device, addDevice };
}

describe("Readings", () => {
  it("accepts a device until it is revoked", async () => {
    const { readings, device } = await loadFixture(deployReadings);
    const first = await device.sign(readings, READING);
    await expect(readings.submit(first)).to.emit(readings, "ReadingAccepted").withArgs(device.index, 42);

    await device.revoke();
    const second = await device.sign(readings, READING);
    await expect(readings.submit(second)).to.be.revertedWithCustomError(readings, "DeviceRevoked");
  });

  it("refuses a replay", async () => {
    const { readings, device } = await loadFixture(deployReadings);
    const message = await device.sign(readings, READING);
    await readings.submit(message);
    await expect(readings.submit(message)).to.be.revertedWithCustomError(readings, "ReadingNotNewer");
  });

  it("accepts a narrower scope, and refuses another one", async () => {
    const { readings, addDevice } = await loadFixture(deployReadings);
    const narrower = await addDevice({ scope: "grp:local/meters/north" });
    await expect(readings.submit(await narrower.sign(readings, READING))).to.emit(readings, "ReadingAccepted");

    const stranger = await addDevice({ scope: "grp:local/meters-old" });
    const message = await stranger.sign(readings, READING);
    await expect(readings.submit(message)).to.be.revertedWithCustomError(readings, "CertificateOutOfScope");
  });

  it("refuses an expired certificate until the device renews it", async () => {
    const { readings, device } = await loadFixture(deployReadings);
    await time.increaseTo(device.certificate.expires);
    const message = await device.sign(readings, READING);
    await expect(readings.submit(message)).to.be.revertedWithCustomError(readings, "CertificateNotInForce");

    const renewed = await device.renewed();
    await expect(readings.submit(await renewed.sign(readings, READING))).to.emit(readings, "ReadingAccepted");
  });
});
