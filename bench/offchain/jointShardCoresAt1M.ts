/** A validator's processor time for the daily joint keys of a million devices (docs/design/figures.md). */
import { setTimeout as sleep } from "node:timers/promises";

import { seconds, systemClock } from "../../src/base/runtime/clock.js";
import { retry } from "../../src/base/runtime/retry.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { tlsTransport } from "../../src/device/open.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";
import { FIRST_JOINT_ORDER } from "../../src/shards/client/registrar/joint/order.js";
import { postJointVersion } from "../../src/shards/client/registrar/joint/versions.js";
import { jointTermsPath } from "../../src/shards/core/joint/messages.js";
import { decodeJointTerms } from "../../src/shards/core/joint/terms.js";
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
const AGENTS = 100;
const WARM_UP_ROUNDS = 2;
const ROUNDS = 5;

/** Returns when all validators serve a version, so that no agent has to repeat a request. */
async function served(local: LocalMesh, path: string, version: number): Promise<void> {
  for (const { endpoint } of (await local.validators()).members) {
    const client = tlsTransport(endpoint, { kind: "unverified" });
    const ask = async (): Promise<void> => {
      const terms = decodeJointTerms((await client.request({ method: "GET", path })).body);
      if (terms.version !== version) throw new Error(`${endpoint} still serves version ${terms.version}`);
    };
    await retry(ask, { attempts: 240, delayAfter: () => 250 }).finally(() => client.close());
  }
}

async function coresOfBusiest(local: LocalMesh, count: number): Promise<number> {
  const { ledger, running } = local;
  const { devices, registrar } = await provisionFleet(local, count);
  const { enrolment, index, scope } = (devices[0] as ProvisionedDevice).provisioning;
  const order = { ...FIRST_JOINT_ORDER, fleetId: enrolment.fleetId, owner: jointTerms.settings.owner };
  const nextVersion = async (): Promise<number> => {
    const { version } = await withSender(ledger.endpoint, registrar.wallet, (sender) =>
      postJointVersion({ ledger, sender }, order, seconds(systemClock)),
    );
    await served(local, jointTermsPath(order.fleetId, index, scope), version);
    return version;
  };
  // This also waits until the validators know the fleet.
  await nextVersion();
  const bundle = await fetched(local, CA_PATH.bundle);
  const agents = await Promise.all(devices.map((device, i) => installAgent(local, device, addressOf(i))));
  for (const open of agents) {
    const agent = await open();
    await agent.adoptBundle(bundle);
    await agent.enrol().finally(() => agent.close());
  }

  /** Opens each agent anew, since keys are a day apart. A faster pace would keep the validators' caches too warm. */
  const takeKeys = async (version: number): Promise<void> => {
    for (const open of agents) {
      const paced = sleep(1000 / KEYS_PER_SECOND);
      const agent = await open();
      const shards = await agent.shards();
      const taken = await shards.withSeed((_, { terms }) => terms.version).finally(() => agent.close());
      if (taken !== version) throw new Error(`an agent has kept its key of version ${taken}`);
      await paced;
    }
  };
  const timed = await eachServersTime(running.validators.map(({ pid }) => pid));
  const rounds: number[][] = [];
  for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round++) {
    const version = await nextVersion();
    const milliseconds = (await timed(() => takeKeys(version))).map((time) => time / count);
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
