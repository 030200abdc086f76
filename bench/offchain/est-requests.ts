/** Enrolments by EST, each over a TLS connection of its own. */
import { request } from "node:https";
import { text } from "node:stream/consumers";

import { enrolmentAttribute, makeCertificateRequest } from "../../src/ca/core/x509/csr-proofs.js";
import { pem } from "../../src/base/encoding/pem.js";
import { softwareIdentity } from "../../src/ca/client/device/identity.js";
import { SwarmkeepError } from "../../src/base/statements/errors.js";
import { provisionDevices } from "./provisioned-devices.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";

export interface EstPort {
  /** The field with its address in a validator's first line. */
  readonly name: "est" | "estP256";
  /** DER. */
  readonly root: Uint8Array;
}

/** Returns functions that each get a certificate for another device. */
export async function estRequests(local: LocalMesh, count: number): Promise<((port: EstPort) => Promise<void>)[]> {
  const { validators } = local.running;
  const devices = await provisionDevices(local, count);
  return Promise.all(
    devices.map(async ({ privateKey, provisioning }, position) => {
      const { key, sign } = softwareIdentity(privateKey);
      const { index, enrolment, scope } = provisioning;
      const attributes = [enrolmentAttribute({ index, enrolment, scope })];
      const csr = await makeCertificateRequest({ commonName: `device ${index}`, key, attributes }, sign);
      const sent = {
        method: "POST",
        headers: { "content-type": "application/pkcs10" },
        agent: false,
        // Validators limit the requests of one address.
        localAddress: `127.0.2.${position + 1}`,
      };
      const ask = async ({ name, root }: EstPort): Promise<void> => {
        const url = `https://${String(validators[position % validators.length]?.ready[name])}/.well-known/est/simpleenroll`;
        const { status, body } = await new Promise<{ status: number | undefined; body: string }>((resolve, reject) => {
          const outgoing = request(url, { ...sent, ca: pem("CERTIFICATE", root) });
          outgoing
            .on("error", (cause) => reject(failed(cause.message)))
            .once("response", (response) => {
              text(response).then((answer) => resolve({ status: response.statusCode, body: answer }), reject);
            });
          outgoing.end(Buffer.from(csr).toString("base64"));
        });
        if (status === 200) return;
        throw failed(`${status}: ${body}`);
      };
      return ask;
    }),
  );
}

function failed(answer: string): SwarmkeepError {
  const message = `an EST request failed with ${answer}`;
  return new SwarmkeepError(message, { kind: "network", code: "est", advice: "Run the benchmark again." });
}
