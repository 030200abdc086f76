/** Real agents in this process, which join by token. Each has its own address. */
import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";

import { inParallel } from "../../../src/base/runtime/in-parallel.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { clientLagSeconds } from "../../../src/base/statements/mesh-times.js";
import { decodeJoinToken } from "../../../src/ca/client/provisioning/join-token.js";
import type { Agent } from "../../../src/device/agent.js";
import { joinWith } from "../../../src/device/joining/join-steps.js";
import { clientPause } from "../../../src/device/tls/client-checks.js";
import { openWithChoices } from "../../../src/device/open.js";
import type { LocalMesh } from "../../../src/local/local-mesh.js";
import { transportFrom } from "../agents.js";
import { addressOf } from "../est-requests.js";
import { VALIDATORS } from "../stored-records.js";
import { guideParameters } from "./mesh.js";

const AT_ONCE = 4;

export interface Device {
  /** Runs the steps of `device join`. */
  join(): Promise<unknown>;
  open(): Promise<Agent>;
}

/** Returns the devices of some tokens. Their folders are in memory, so that they do not load the validators' disk. */
export async function devicesOf({ workspace, running }: LocalMesh, tokens: readonly string[]): Promise<Device[]> {
  const folder = await mkdtemp("/dev/shm/swarmkeep-bench-");
  running.closers.push(() => rm(folder, { recursive: true, force: true }));
  return tokens.map((token) => deviceOf(folder, workspace.passphrase, token));
}

function deviceOf(folder: string, passphrase: string, text: string): Device {
  const token = decodeJoinToken(text);
  const { index } = token.provisioning;
  const path = join(folder, String(index));
  const replaced = { transport: transportFrom(addressOf(index)) };
  return {
    join: () => joinWith(path, token, { passphrase: async () => passphrase, cost: LIGHT_KDF, replaced }),
    open: async () => (await openWithChoices(path, passphrase, {}, replaced)).agent,
  };
}

/** Opens the agent anew: a device's activities are hours apart, so each needs its own handshakes. */
export async function withAgent(device: Device, work: (agent: Agent) => Promise<unknown>): Promise<void> {
  const agent = await device.open();
  await work(agent).finally(() => agent.close());
}

export const withEach = (devices: readonly Device[], work: (agent: Agent) => Promise<unknown>): Promise<unknown> =>
  inParallel(devices, AT_ONCE, (device) => withAgent(device, work));

export const joinAll = (devices: readonly Device[]): Promise<unknown> =>
  inParallel(devices, AT_ONCE, (device) => device.join());

/** Makes the requests of a client's regular check in `device run`. */
export async function checkAsClient(agent: Agent): Promise<void> {
  await agent.checkStanding();
  await agent.crl(undefined, { followsStanding: true });
}

/** Returns the average number of seconds between two regular checks of a client. */
export function checkSeconds(): number {
  const lag = clientLagSeconds({ issued: 0, expires: guideParameters().headLifetimeSeconds });
  // The schedule reads only the committee's size.
  const agent = { trust: { committee: { members: VALIDATORS } } as unknown as Agent["trust"], now: () => 0 };
  return clientPause(agent, { lag, crlEnds: [], failures: 0, isFirst: false }, 0.5);
}
