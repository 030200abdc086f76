/** Checks that a device's choices have taken effect in its certificate, and that the registrar's report agrees. */
import type { X509Certificate } from "node:crypto";

import { expect } from "chai";

import { show } from "../../src/api/registrar.js";
import { expectUnderCompany } from "./company.js";
import { type Device, certificatesIn } from "./device.js";

const KEY_TYPES = { "Ed25519 key": "ed25519", "P-256 key": "ec", "token key": "ec", "RSA key": "rsa" };
const ISSUER_TYPES = { ed25519: "ed25519", p256: "ec" };
/** Certificates are dated back for slow clocks. */
const SLACK_SECONDS = 900;

const endOf = ({ validTo }: X509Certificate): number => Date.parse(validTo) / 1000;

export async function checkCertificate(device: Device): Promise<void> {
  const { setup, publicKey, ownName, listed } = device;
  const [own, issuer = own] = await certificatesIn(device.credentials.chain);
  expect(own.publicKey.asymmetricKeyType, "key").to.equal(KEY_TYPES[setup.key]);
  expect(publicKey?.equals(own.publicKey), "certifies the device's key").not.to.equal(false);
  expect(issuer.publicKey.asymmetricKeyType, "issuer").to.equal(ISSUER_TYPES[setup.issuer]);
  expect(own.verify(issuer.publicKey), "signed by its issuer").to.equal(true);
  if (ownName !== undefined) {
    expect(own.subjectAltName, "names").to.include(`DNS:${ownName}`);
    if (setup.enrolment !== "ACME") expect(own.subject, "subject").to.include(`CN=${ownName}`);
  }
  if (listed !== undefined) {
    const found = { host: own.checkHost(listed.host), address: own.checkIP(listed.address) };
    expect(found, "names from the inventory").to.deep.equal(listed);
  }

  if (device.mesh.company !== undefined) await expectUnderCompany(device.mesh, device.credentials.chain);

  expect(endOf(own), "ends no later than its issuer").to.be.at.most(endOf(issuer));
  // A policy cuts certificates to the four days for which its records last by default.
  const days = Math.min(device.hasPolicy ? 4 : Infinity, Number.parseInt(setup.lifetime, 10));
  const wanted = Date.parse(own.validFrom) / 1000 + days * 86_400;
  expect(endOf(own), "lifetime").to.be.closeTo(Math.min(wanted, endOf(issuer)), SLACK_SECONDS);

  const { device: report } = await show(await device.mesh.sessionOf(device.registrar), { device: device.index });
  expect(report.state, "reported state").to.equal("active");
  expect(report.certificate?.expires, "reported end").to.be.closeTo(endOf(own), SLACK_SECONDS);
  expect(report.clone, "warning of a clone").to.equal(undefined);
}
