/** A validator's processor time for the daily joint keys of a million devices (docs/design/figures.md). */
import { setTimeout as sleep } from "node:timers/promises";

import { toHex0x } from "../../src/base/encoding/hex.js";
import { retry } from "../../src/base/runtime/retry.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { withSender } from "../../src/committee/client/ledger.js";
import type { Agent } from "../../src/device/agent.js";
import { tlsTransport } from "../../src/device/open.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";
import { FIRST_JOINT_ORDER } from "../../src/shards/client/registrar/joint/order.js";
import { postJointVersion } from "../../src/shards/client/registrar/joint/versions.js";
import { MINIMUM_PERIOD_SECONDS, jointTermsPath } from "../../src/shards/core/joint/messages.js";
import { jointTerms } from "../../test/shards/joint/samples.js";
import type { OffchainFigure } from "../figure.js";
import { median } from "../ratio.js";
import { installAgent } from "./agents.js";
import { addressOf } from "./est-requests.js";
import { withMesh } from "./local-mesh.js";
import { eachServersTime } from "./processor-time.js";
import { type ProvisionedDevice, provisionFleet } from "./provisioned-devices.js";
import { fetched } from "./revoked-million.js";

const DAY = 86_400;
const KEYS_PER_SECOND = 1_000_000 / DAY;
const AGENTS = 120;
const WARM_UP_ROUNDS = 3;
const ROUNDS = 5;

/** Returns when all validators answer at a path. */
async function served(local: LocalMesh, path: string): Promise<void> {
  for (const { endpoint } of (await local.validators()).members) {
    const client = tlsTransport(endpoint, { kind: "unverified" });
    const ask = () => client.request({ method: "GET", path });
    await retry(ask, { attempts: 240, delayAfter: () => 250 }).finally(() => client.close());
  }
}

/** Enrols the agents of a new fleet with joint shards, and returns the functions that open them. */
async function jointFleet(local: LocalMesh, count: number): Promise<(() => Promise<Agent>)[]> {
  const { ledger } = local;
  const { devices, registrar } = await provisionFleet(local, count);
  const { enrolment, index, scope } = (devices[0] as ProvisionedDevice).provisioning;
  const [{ fleetId }, { owner }] = [enrolment, jointTerms.settings];
  const order = { ...FIRST_JOINT_ORDER, fleetId, owner, periodSeconds: MINIMUM_PERIOD_SECONDS };
  await withSender(ledger.endpoint, registrar.wallet, (sender) => postJointVersion({ ledger, sender }, order));
  await served(local, jointTermsPath(fleetId, index, scope));
  const bundle = await fetched(local, CA_PATH.bundle);
  const agents = await Promise.all(devices.map((device, i) => installAgent(local, device, addressOf(i))));
  for (const open of agents) {
    const agent = await open();
    await agent.adoptBundle(bundle);
    await agent.enrol().finally(() => agent.close());
  }
  return agents;
}

async function coresOfBusiest(local: LocalMesh, count: number): Promise<number> {
  const { running } = local;
  const agents = await jointFleet(local, count);
  const periodEnds: Promise<void>[] = [];
  const roots = new Set<string>();
  /** Opens each agent anew, since keys are a day apart. A faster pace would keep the validators' caches too warm. */
  const takeKeys = async (): Promise<void> => {
    for (const [i, open] of agents.entries()) {
      await periodEnds[i];
      const paced = sleep(1000 / KEYS_PER_SECOND);
      const agent = await open();
      const shards = await agent.shards();
      const { root } = await shards.signOnce(new Uint8Array(32)).finally(() => agent.close());
      if (roots.has(toHex0x(root))) throw new Error("an agent has kept its previous key");
      roots.add(toHex0x(root));
      periodEnds[i] = sleep(1000 * MINIMUM_PERIOD_SECONDS);
      await paced;
    }
  };
  const timed = await eachServersTime(running.validators.map(({ pid }) => pid));
  const rounds: number[][] = [];
  for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round++) {
    await periodEnds[0];
    const milliseconds = (await timed(takeKeys)).map((time) => time / count);
    console.error(`round ${round}: ${milliseconds.map((time) => time.toFixed(1)).join(", ")} ms for a key`);
    if (round >= 0) rounds.push(milliseconds);
  }
  const medians = running.validators.map((_, i) => median(rounds.map((round) => round[i] as number)));
  return (Math.max(...medians) / 1000) * KEYS_PER_SECOND;
}

export const jointShardCoresAt1M: OffchainFigure = {
  operation: "jointShardCoresAt1M",
  unit: "cores of the busiest of four validators for the daily joint keys of a million devices, with their certification",
  goal: 0.25,
  best: undefined,
  source: undefined,
  measure(count = AGENTS) {
    // Scheduled heads are rare here, so that their work is not counted for the round that they interrupt.
    const parameters = { headSeconds: 3_000, headLifetimeSeconds: 3_600, unbondingSeconds: DAY, phaseSeconds: 60 };
    return withMesh({ ...parameters, certificatePeriodSeconds: DAY }, (local) => coresOfBusiest(local, count), 4);
  },
};
