/**
 * X.509 certificates that any EST client gets from one validator, relative to those of `cfssl serve`, in the same run:
 * both clients open one TLS connection, send a PKCS#10 request and receive a certificate. Compared by the processor time
 * of the servers.
 */
import { patiently } from "../../src/local/local-mesh.js";
import { range } from "../../src/ca/client/registrar/factory.js";
import { inParallel } from "../../src/base/runtime/in-parallel.js";
import type { OffchainFigure } from "../figure.js";
import { withCfssl } from "./cfssl.js";
import { estRequests } from "./est-requests.js";
import { withMesh } from "./local-mesh.js";
import { serversTime } from "./processor-time.js";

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

function measure(validators: number): Promise<Record<string, number>> {
  return withCfssl(true, (ask, pid) =>
    withMesh(
      {},
      async (local) => {
        const total = LOADS.reduce((sum, { count }) => sum + count, WARM_UP);
        const port = { name: "est", root: local.operator.root.certificate } as const;
        const requests = (await estRequests(local, total)).map((ask) => () => ask(port));
        const timeOfSwarm = await serversTime(local.running.validators.map((validator) => validator.pid));
        const timeOfCfssl = await serversTime([pid]);
        // Requests are repeated if the validators have not read the registration yet, or are overloaded.
        for (const one of requests.splice(0, WARM_UP)) await patiently(one);
        const values: Record<string, number> = {};
        for (const { clients, count } of LOADS) {
          const swarm = await timeOfSwarm(() => inParallel(requests.splice(0, count), clients, patiently));
          const other = await timeOfCfssl(() => inParallel(range(count), clients, () => ask()));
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
    unit: `X.509 certificates by EST for each one of \`cfssl serve\` in the same processor time of the servers: ${validators} validators, ${clients} at a time, over TLS, scattered devices`,
    goal: 1,
    atLeast: true,
    best: undefined,
    source: "golang-cfssl of Debian: one machine holds the key",
    measure: () => measure(validators),
  })),
);
