/** Checks that the registrar's audit record has a device's certificate as the device holds it. */
import { createHash } from "node:crypto";

import { expect } from "chai";

import type { AuditEntry } from "../../src/registrar/audit/entries.js";
import { authorOf } from "../../src/registrar/audit/orders.js";
import { auditEntries, auditGaps } from "../../src/registrar/audit/read.js";
import type { Device } from "./device.js";

const FIRST_PROOFS = {
  "listed key": "manifest-key",
  "pre-shared key": "pre-shared-key",
  "first boot": "code",
  "EST code": "code",
  "factory certificate": "factory-certificate",
  ACME: "acme-credential",
};

/** @returns the device's entries */
export async function checkAudit(device: Device): Promise<AuditEntry[]> {
  await device.byRegistrar(`fleet audit --fleet ${device.fleet}`);
  const folder = { file: (...names: string[]) => device.mesh.path(device.registrar, ...names) };
  const entries: AuditEntry[] = [];
  for await (const entry of auditEntries(folder, { devices: [device.index] })) entries.push(entry);
  expect(await auditGaps(folder, { fleet: device.fleet }, 0), "gaps").to.deep.equal([]);

  const own = await device.certificate();
  const serial = own.serialNumber.toLowerCase().padStart(32, "0").slice(-32);
  const entry = entries.find(({ type, certificate }) => type === "issuance" && certificate === serial);
  expect(entry, "audited certificate").to.deep.include({
    key: createHash("sha256")
      .update(own.publicKey.export({ format: "der", type: "spki" }))
      .digest("hex"),
    // The record has the Ed25519 original. A server's has no common name, and only its twin gets one.
    commonName: device.setup.enrolment === "ACME" ? null : /^CN=(.*)/m.exec(own.subject)?.[1],
    names: own.subjectAltName?.match(/(?<=DNS:|IP Address:)[^,]+/g),
  });
  const proof = FIRST_PROOFS[device.setup.enrolment];
  // A new registrar has no notes of its predecessor.
  const giver = device.registrar === "registrar" ? authorOf() : null;
  expect(
    entries.map((one) => [one.proof, one.orderedBy]),
    "audited enrolment",
  ).to.deep.include([proof, proof === "code" || proof === "acme-credential" ? giver : "device"]);
  return entries;
}
