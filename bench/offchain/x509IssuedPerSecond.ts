/**
 * X.509 certificates under the swarm's key (see x509-issuer.ts), compared with the CA server of Debian's golang-cfssl,
 * which signs with one key on one machine.
 */
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { Worker } from "node:worker_threads";

import type { OffchainFigure } from "../figure.js";
import { WARM_UP_TURNS, seconds, timeRatio } from "../ratio.js";
import { withCfssl } from "./cfssl.js";
import { x509Issuer } from "./x509-issuer.js";

/** Certificates of the swarm in a turn, and of cfssl. */
const COUNT = 50;

/** Returns the certificates of `issue` for each one of cfssl. */
function overCfssl(issue: (count: number) => Promise<void>, count: number): Promise<number> {
  return withCfssl(false, (ask) =>
    timeRatio({
      async measured() {
        for (let i = 0; i < count; i++) await ask();
      },
      unit: issue,
      count,
    }),
  );
}

async function onAllCores(): Promise<number> {
  const file = new URL("x509-issuer-thread.js", import.meta.url);
  const threads = Array.from({ length: availableParallelism() }, () => new Worker(file));
  const issue = async (): Promise<void> => {
    for (const thread of threads) thread.postMessage(COUNT, []);
    await Promise.all(threads.map((thread) => once(thread, "message")));
  };
  try {
    return await overCfssl(issue, COUNT * threads.length);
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
    const issue = x509Issuer();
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
  unit: "x certificates/s of `cfssl serve`, one after another; unequal work: only the signing of the swarm, but the whole HTTP exchange of cfssl",
  source: "golang-cfssl of Debian: one machine holds the key",
  measure: () => overCfssl(x509Issuer(), COUNT),
};

export const x509IssuedOverCfsslAllCores: OffchainFigure = {
  ...x509IssuedOverCfssl,
  operation: "x509IssuedOverCfsslAllCores",
  goal: 1,
  unit: "x the same, with a thread of the swarm on each core",
  measure: onAllCores,
};
