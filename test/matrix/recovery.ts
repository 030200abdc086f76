/** The end of a campaign. A recovery is not among the events, since all devices would have to enrol again. */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { fingerprintOf } from "../../src/base/runtime/mesh-file.js";
import { quorumOf } from "../../src/base/statements/quorum.js";
import type { Device } from "./device.js";
import { openArchive, signAndSeal, verifyLast } from "./joint-shards.js";
import type { Mesh } from "./mesh.js";
import { failureOf } from "./parts.js";
import type { Verifier } from "./verifiers.js";

/** Declares the group keys stolen, and has the root authorise new ones. @returns the fingerprint that confirms them */
async function recover(mesh: Mesh): Promise<string> {
  const names = mesh.validators.map(({ name }) => name);
  const generation = await mesh.onLedger(({ contracts }) => contracts.groupKeys.generation());
  await mesh.as("founder", "mesh recover --compromised --member", ...names.map((one) => mesh.path(one, "member.json")));
  for (const name of names.slice(0, quorumOf(names.length).f + 1))
    await mesh.as(name, "validator declare-compromise --mesh", mesh.file);
  // The first call admits the members, and the second starts the ceremony.
  await mesh.as("founder", "mesh recover");
  await mesh.as("founder", "mesh recover");
  return bytesToHex(fingerprintOf(hexToBytes(await mesh.certify(generation + 1n))));
}

/** @param devices those with joint shards */
export async function checkRecovery(mesh: Mesh, verifier: Verifier, devices: readonly Device[]): Promise<void> {
  await verifier.look();
  for (const device of devices) expect(await openArchive(device, verifier), "before").to.deep.equal(["proven"]);
  const confirmation = `device recover --fingerprint ${await recover(mesh)}`;
  await mesh.until("the verifier has the new keys", () => verifier.run(confirmation).then(() => true));
  for (const device of devices) expect(await openArchive(device, verifier), "after").to.deep.equal(["unproven"]);

  const device = devices.find(({ setup }) => setup.enrolment === "listed key") ?? expect.fail("no listed key is left");
  const ways = ["ledger", "bundle"] as const;
  for (const by of ways) expect(await failureOf(verifyLast(device, verifier, by)), by).to.include("generation-old");
  // A device that has missed a new root needs a history of roots by the new keys, which they sign with a head.
  await mesh.until("the device has the new keys", async () => {
    await mesh.untilNextHead();
    return device.run(confirmation).then(() => true);
  });
  await device.run("device enroll");
  await signAndSeal(device);
  for (const by of ways) await verifyLast(device, verifier, by);
  expect(await openArchive(device, verifier)).to.have.members(["unproven", "proven"]);
}
