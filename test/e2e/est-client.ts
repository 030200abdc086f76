/** A stock EST client in this process, which makes a P-256 key of its own. */
import { X509Certificate, createPublicKey } from "node:crypto";
import { request } from "node:https";
import { text } from "node:stream/consumers";

import { pem } from "../../src/base/encoding/pem.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { generateDeviceKey, softwareIdentity } from "../../src/ca/client/provisioning/identity.js";
import { decodeCertsOnly } from "../../src/ca/core/x509/cms.js";
import { makeCertificateRequest } from "../../src/ca/core/x509/csr-proofs.js";
import type { ScenarioMesh } from "./harness.js";

export class EstClient {
  readonly #mesh: ScenarioMesh;
  readonly #key = generateDeviceKey(KEY_TYPE.p256);
  readonly privateKey = this.#key.export({ format: "pem", type: "pkcs8" }) as string;
  readonly publicKey = createPublicKey(this.#key).export({ format: "pem", type: "spki" }) as string;
  certificate: X509Certificate | undefined;

  constructor(mesh: ScenarioMesh) {
    this.#mesh = mesh;
  }

  /**
   * Asks for a certificate for its key, with a code or with the certificate of a client.
   * @param user the device's index, which a first-boot code does not need
   * @returns `done`, or the code of the refusal
   */
  async ask(operation: string, proof: string | EstClient, user = 0): Promise<string> {
    const { key, sign } = softwareIdentity(this.#key);
    const csr = await makeCertificateRequest({ commonName: "device", key }, sign);
    const options = {
      method: "POST",
      headers: { "content-type": "application/pkcs10" },
      ca: pem("CERTIFICATE", this.#mesh.mesh.rootCertificate),
      agent: false,
      ...(typeof proof === "string"
        ? { auth: `${user}:${proof}` }
        : { key: proof.privateKey, cert: String(proof.certificate) }),
    };
    const url = `https://127.0.0.1:${this.#mesh.validator(2).place.estPort}/.well-known/est/${operation}`;
    const body = await new Promise<string>((resolve, reject) => {
      request(url, options, (answer) => resolve(text(answer)))
        .on("error", reject)
        .end(Buffer.from(csr).toString("base64"));
    });
    const refusal = /^code: (\S+)/m.exec(body)?.[1];
    if (refusal !== undefined) return refusal;
    this.certificate = new X509Certificate(
      decodeCertsOnly(new Uint8Array(Buffer.from(body, "base64")))[0] as Uint8Array,
    );
    return "done";
  }
}
