/**
 * X.509 certificates under the swarm's key (see x509-issuer.ts), compared with the CA server of Debian's golang-cfssl,
 * which signs with one key on one machine.
 */
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { Worker } from "node:worker_threads";

import { p256Holder } from "../../test/ca/core/fixtures.js";
import type { OffchainFigure } from "../figure.js";
import { WARM_UP_TURNS, seconds, timeRatio } from "../ratio.js";
import { withCfssl } from "./cfssl.js";
import { x509Issuer } from "./x509-issuer.js";

/** Certificates of each client in a turn. */
const COUNT = 50;

/** Returns the certificates of the swarm for each one of cfssl. Both get the same requests from `clients` at a time. */
async function overCfssl(clients: number): Promise<number> {
  const file = new URL("x509-issuer-thread.js", import.meta.url);
  const threads = Array.from({ length: clients }, () => new Worker(file));
  try {
    const ports = await Promise.all(threads.map(async (thread) => (await once(thread, "message"))[0] as number));
    return await withCfssl((ask) => {
      const from = (servers: readonly (number | undefined)[]) => async (): Promise<void> => {
        await Promise.all(
          servers.map(async (port) => {
            for (let i = 0; i < COUNT; i++) await ask(port);
          }),
        );
      };
      return timeRatio({ measured: from(ports.map(() => undefined)), unit: from(ports), count: COUNT });
    });
  } finally {
    await Promise.all(threads.map((thread) => thread.terminate()));
  }
}

const common = { goal: undefined, best: undefined };

export const x509IssuedPerSecond: OffchainFigure = {
  ...common,
  operation: "x509IssuedPerSecond",
  unit: "certificates/s: both rounds of 5 signers and the combiner on one thread, without the network",
  source: undefined,
  async measure() {
    const [certify, { key }] = [x509Issuer(), p256Holder()];
    const issue = async (count: number): Promise<void> => {
      // The key is another object each time, since encoded keys are cached.
      for (let i = 0; i < count; i++) await certify({ ...key });
    };
    await issue(WARM_UP_TURNS * COUNT);
    return COUNT / (await seconds(() => issue(COUNT)));
  },
};

export const x509IssuedOverCfssl: OffchainFigure = {
  ...common,
  operation: "x509IssuedOverCfssl",
  goal: 0.5,
  atLeast: true,
  requires: "cfssl",
  unit: "x certificates/s of `cfssl serve`, one after another: both answer by HTTP and verify the request; the swarm signs with 5 signers on one thread, without the network",
  source: "golang-cfssl of Debian: one machine holds the key",
  measure: () => overCfssl(1),
};

export const x509IssuedOverCfsslAllCores: OffchainFigure = {
  ...x509IssuedOverCfssl,
  operation: "x509IssuedOverCfsslAllCores",
  goal: 1,
  unit: "x the same, with a client and a thread of the swarm for each core",
  measure: () => overCfssl(availableParallelism()),
};
