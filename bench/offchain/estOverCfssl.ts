/**
 * X.509 certificates that any EST client gets from one validator, relative to those of `cfssl serve`, in the same run:
 * both clients open one TLS connection, send a PKCS#10 request and receive a certificate. Compared by the processor time
 * of servers and clients together.
 */
import { request } from "node:https";
import { text } from "node:stream/consumers";

import { enrolmentAttribute, makeCertificateRequest } from "../../src/ca/core/x509/csr-proofs.js";
import { pem } from "../../src/base/encoding/pem.js";
import { type LocalMesh, patiently } from "../../src/local/local-mesh.js";
import { softwareIdentity } from "../../src/ca/client/device/identity.js";
import { range } from "../../src/ca/client/registrar/factory.js";
import { inParallel } from "../../src/base/runtime/in-parallel.js";
import { SwarmkeepError } from "../../src/base/statements/errors.js";
import type { OffchainFigure } from "../figure.js";
import { withCfssl } from "./cfssl.js";
import { withMesh } from "./local-mesh.js";
import { timeOf } from "./processor-time.js";
import { provisionDevices } from "./provisioned-devices.js";

/** Certificates requested at the same time, and in total. */
const LOADS = [
  { clients: 1, count: 20 },
  { clients: 10, count: 50 },
  { clients: 100, count: 100 },
] as const;
const WARM_UP = 10;
const VALIDATORS = [4, 7] as const;

const operationOf = (validators: number, clients: number): string =>
  `estOverCfssl${clients}Clients${validators}Validators`;

/** Returns functions that each get a certificate for another device. */
async function requestsTo(local: LocalMesh, count: number): Promise<(() => Promise<void>)[]> {
  const ca = pem("CERTIFICATE", local.operator.root.certificate);
  const servers = local.running.validators.map(({ ready }) => String(ready["est"]));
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
        ca,
        agent: false,
        // Validators limit the requests of one address.
        localAddress: `127.0.2.${position + 1}`,
      };
      const url = `https://${servers[position % servers.length]}/.well-known/est/simpleenroll`;
      const ask = async (): Promise<void> => {
        const { status, body } = await new Promise<{ status: number | undefined; body: string }>((resolve, reject) => {
          const outgoing = request(url, sent);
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

function measure(validators: number): Promise<Record<string, number>> {
  return withCfssl(true, (ask, pid) =>
    withMesh(
      {},
      async (local) => {
        const total = LOADS.reduce((sum, { count }) => sum + count, WARM_UP);
        const requests = await requestsTo(local, total);
        const timeOfSwarm = timeOf(local.running.validators.map((validator) => validator.pid));
        const timeOfCfssl = timeOf([pid]);
        // Requests are repeated if the validators have not read the registration yet, or are overloaded.
        for (const one of requests.splice(0, WARM_UP)) await patiently(one);
        const values: Record<string, number> = {};
        for (const { clients, count } of LOADS) {
          const swarm = await timeOfSwarm(() => inParallel(requests.splice(0, count), clients, patiently));
          const other = await timeOfCfssl(() => inParallel(range(count), clients, ask));
          values[operationOf(validators, clients)] = other / swarm;
        }
        return values;
      },
      validators,
    ),
  );
}

export const estOverCfssl: readonly OffchainFigure[] = VALIDATORS.flatMap((validators) =>
  LOADS.map(({ clients }) => ({
    operation: operationOf(validators, clients),
    requires: "cfssl",
    unit: `X.509 certificates by EST for each one of \`cfssl serve\` in the same processor time of servers and clients: ${validators} validators, ${clients} at a time, over TLS, consecutive device indexes`,
    goal: 1,
    atLeast: true,
    best: undefined,
    source: "golang-cfssl of Debian: one machine holds the key",
    measure: () => measure(validators),
  })),
);
