/**
 * Processor time of all validators for a certificate with its twin, relative to one without, in the same run: EST clients
 * enrol at the P-256 port and at the other one, in alternating rounds. The time that the validators use without requests
 * is subtracted from both, since it would bring the ratio closer to 1.
 */
import { inParallel } from "../../src/base/runtime/in-parallel.js";
import { type LocalMesh, patiently } from "../../src/local/local-mesh.js";
import type { OffchainFigure } from "../figure.js";
import { estPort, estRequests, twinPort } from "./est-requests.js";
import { withMesh } from "./local-mesh.js";
import { serversTime } from "./processor-time.js";

const VALIDATORS = 4;
/** The first round only warms up. */
const ROUNDS = { number: 4, certificates: 30, clients: 4 } as const;

async function ratio(local: LocalMesh): Promise<number> {
  const ports = [estPort(local), await twinPort(local)];
  const requests = await estRequests(local, ports.length * ROUNDS.number * ROUNDS.certificates);
  const timed = await serversTime(local.running.validators.map(({ pid }) => pid));
  const sums = ports.map((port) => ({ port, processor: 0 }));
  for (let round = 0; round < ROUNDS.number; round++) {
    for (const sum of sums) {
      // Requests are repeated until the validators have read the registration, and have their own twins.
      const processor = await timed(() =>
        inParallel(requests.splice(0, ROUNDS.certificates), ROUNDS.clients, (ask) => patiently(() => ask(sum.port))),
      );
      if (round > 0) sum.processor += processor;
    }
  }
  const [plain = NaN, twin = NaN] = sums.map(({ processor }) => processor);
  return twin / plain;
}

export const p256TwinOverPlain: OffchainFigure = {
  operation: "p256TwinOverPlain",
  unit: `processor time of ${VALIDATORS} validators for a certificate by EST with its P-256 twin, over that for one without`,
  goal: 1.6,
  best: undefined,
  source: "the same validators at their port for Ed25519",
  measure: async () => ({ p256TwinOverPlain: await withMesh({}, ratio, VALIDATORS) }),
};
