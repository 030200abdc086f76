/** A device that enrols and renews by EST on the P-256 port, and others that try to renew in its name. */
import type { KeyObject } from "node:crypto";
import { request } from "node:https";
import { text } from "node:stream/consumers";

import { expect } from "chai";

import { pem } from "../../src/base/encoding/pem.js";
import { subjectPublicKeyInfo } from "../../src/base/encoding/public-key-info.js";
import { decodeX509Certificate } from "../../src/base/encoding/x509/x509.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { generateDeviceKey, softwareIdentity } from "../../src/ca/client/provisioning/identity.js";
import { giveFleetIssuer } from "../../src/fleet/fleet-issuer.js";
import { isTwin } from "../../src/ca/core/x509/twin-original.js";
import { decodeCertsOnly } from "../../src/ca/core/x509/cms.js";
import { enrolmentAttribute, makeCertificateRequest } from "../../src/ca/core/x509/csr-proofs.js";
import { replaced } from "../issuer/core/made-twins.js";
import { makeFleet, provisioningOf } from "./devices.js";
import type { ScenarioMesh } from "./harness.js";

/** @param base returns `https://host:port` of a validator's P-256 port @param ca the P-256 root, PEM */
export async function estWithTwins(mesh: ScenarioMesh, base: (validator: number) => string, ca: string): Promise<void> {
  const [own, thief] = [generateDeviceKey(KEY_TYPE.p256), generateDeviceKey(KEY_TYPE.p256)];
  const fleet = await makeFleet(mesh, [{ join: "identity-key", publicKeys: [softwareIdentity(own).key] }], {
    quota: 8,
  });
  const { index, enrolment, scope } = await provisioningOf(fleet, 0);

  /** Enrols, or renews with the certificate `shown`. @returns the body of the answer */
  async function ask(
    validator: number,
    privateKey: KeyObject,
    shown?: Uint8Array,
    { next = privateKey, label = "" } = {},
  ): Promise<string> {
    const { key, sign } = softwareIdentity(next);
    const attributes = shown === undefined ? [enrolmentAttribute({ index, enrolment, scope })] : [];
    const csr = await makeCertificateRequest({ commonName: `at ${validator} ${label}`, key, attributes }, sign);
    const client = shown && {
      cert: pem("CERTIFICATE", shown),
      key: privateKey.export({ format: "pem", type: "pkcs8" }),
    };
    const options = { method: "POST", headers: { "content-type": "application/pkcs10" }, ca, agent: false, ...client };
    const url = `${base(validator)}/.well-known/est/${label}${shown === undefined ? "simpleenroll" : "simplereenroll"}`;
    return new Promise((resolve, reject) => {
      request(url, options, (answer) => resolve(text(answer)))
        .on("error", reject)
        .end(Buffer.from(csr).toString("base64"));
    });
  }
  function twinIn(body: string) {
    expect(body).not.to.include("code:");
    const twin = decodeX509Certificate(
      decodeCertsOnly(new Uint8Array(Buffer.from(body, "base64")))[0] as Uint8Array,
      "twin",
    );
    expect([isTwin(twin), twin.issuerKeyType]).to.deep.equal([true, KEY_TYPE.p256]);
    return twin;
  }

  const first = twinIn(await ask(1, own));
  // Validators ignore the issuer's signature, so this leaf fares as one that f + 1 members have signed.
  const forged = replaced(
    first.encoded,
    subjectPublicKeyInfo(first.key),
    subjectPublicKeyInfo(softwareIdentity(thief).key),
  );
  expect(await ask(2, thief, forged)).to.include("code: bad-signature");
  expect(twinIn(await ask(1, own, first.encoded)).serial).not.to.deep.equal(first.serial);

  const next = generateDeviceKey(KEY_TYPE.p256);
  expect(twinIn(await ask(2, own, first.encoded, { next })).key).to.deep.equal(softwareIdentity(next).key);
  const isTwinBy = async (label: string): Promise<boolean> => {
    const body = await ask(3, own, first.encoded, { label });
    const [certificate] = decodeCertsOnly(new Uint8Array(Buffer.from(body, "base64")));
    return isTwin(decodeX509Certificate(certificate as Uint8Array, "certificate"));
  };
  expect([await isTwinBy("ed25519/"), await isTwinBy("fleet/")]).to.deep.equal([false, false]);
  const fleetId = fleet.batch.facts.registered?.fleetId as number;
  await giveFleetIssuer(mesh.ledger, await mesh.clients(), mesh.registrar, fleetId, { issuer: "p256" });
  expect(await isTwinBy("fleet/")).to.equal(true);
}
