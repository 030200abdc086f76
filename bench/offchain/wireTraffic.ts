/** The traffic of an agent's month as a network bills it: with the headers of IP and TCP, and with TCP's probes. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { parsePem } from "../../src/base/encoding/pem.js";
import { readIfPresent } from "../../src/base/runtime/atomic-file.js";
import type { IssuerName } from "../../src/ca/core/issuer-name.js";
import { splitList } from "../../src/ca/core/x509/list-changes.js";
import { PUBLIC_PARAMETERS } from "../../src/committee/client/parameters.js";
import { WAIT_SECONDS } from "../../src/device/revocation/wait-servers.js";
import { type LocalMesh, patiently } from "../../src/local/local-mesh.js";
import { eventually } from "../../test/e2e/waiting.js";
import type { OffchainFigure } from "../figure.js";
import { installAgent } from "./agents.js";
import { IN_NAMESPACE, openRelays } from "./counted-network.js";
import { twinPort } from "./est-requests.js";
import { withMesh } from "./local-mesh.js";
import type { MeteredSettings, MeteredStep } from "./metered-agent.js";
import { type ProvisionedDevice, provisionFleet } from "./provisioned-devices.js";
import { revokeAll } from "./revoked-million.js";

const DAY = 86_400;
/** Rounded up from the requests of a fleet's day. */
const DAILY = { check: 8, renew: 2, refresh: 1 } as const;
/** Unused connections have been closed after this time. */
const IDLE_MILLISECONDS = 50_000;
const AGENT = fileURLToPath(new URL("metered-agent.js", import.meta.url));

type Metered = ReturnType<typeof metered>;

function metered(settings: MeteredSettings) {
  const child = spawn("unshare", [...IN_NAMESPACE, process.execPath, AGENT], {
    env: { ...process.env, METERED_AGENT: JSON.stringify(settings) },
    stdio: ["ignore", 2, 2, "ipc"],
  });
  const ended = new AbortController();
  child.once("exit", () => ended.abort());
  const answer = async (): Promise<number> => (await once(child, "message", { signal: ended.signal }))[0];
  const started = answer();
  return {
    stop: () => child.kill(),
    /** Returns the bytes since the agent's start. */
    after: (step: MeteredStep) => started.then(() => child.send(step)).then(answer),
    async hasEntries(): Promise<boolean> {
      const [list] = parsePem(Buffer.from((await readIfPresent(join(settings.path, "tls/crl.pem"))) ?? []).toString());
      return list !== undefined && splitList(list.der).entries.length > 0;
    },
  };
}

/** Returns the bytes of a day without a list. */
async function clientDay(agent: Metered): Promise<number> {
  const settled = (step: MeteredStep) =>
    agent
      .after(step)
      .then(() => sleep(IDLE_MILLISECONDS))
      .then(() => agent.after("count"));
  let [before, day] = [await settled("check"), 0];
  for (const [step, times] of Object.entries(DAILY)) {
    const bytes = (await settled(step as MeteredStep)) - before;
    console.error(`${step}: ${bytes} bytes`);
    [before, day] = [before + bytes, day + times * bytes];
  }
  return day;
}

/** Returns the bytes that the lists add to a day of each agent. */
async function listDays(agents: readonly Metered[], revoke: () => Promise<void>): Promise<number[]> {
  const all = (step: MeteredStep): Promise<number[]> => Promise.all(agents.map((agent) => agent.after(step)));
  await all("follow");
  // An agent also asks until its first waits have ended.
  await sleep(2 * IDLE_MILLISECONDS);
  const started = await all("count");
  await sleep(1000 * WAIT_SECONDS);
  const waited = await all("count");
  await revoke();
  for (const agent of agents)
    await eventually("the list arrives", async () => (await agent.hasEntries()) || undefined, 60);
  // The other member's answer follows.
  await sleep(3_000);
  return (await all("count")).map((total, i) => {
    const [start = NaN, quiet = NaN] = [started[i], waited[i]];
    const [wait, list] = [quiet - start, total - quiet];
    console.error(`start: ${start}, one wait: ${wait}, one list: ${list} bytes`);
    return start + (wait * DAY) / WAIT_SECONDS + (list * DAY) / PUBLIC_PARAMETERS.headSeconds;
  });
}

async function month(local: LocalMesh): Promise<Record<string, number>> {
  const { folder, passphrase } = local.workspace;
  await twinPort(local);
  const { devices, registrar } = await provisionFleet(local, 5);
  await registrar.close();
  for (const device of devices) {
    const agent = await (await installAgent(local, device, "127.0.0.1"))();
    await patiently(() => agent.enrol()).finally(() => agent.close());
  }
  const { relays, close } = await openRelays(local);
  const indexOf = (i: number): number => (devices[i] as ProvisionedDevice).provisioning.index;
  const issuers: IssuerName[] = ["ed25519", "p256", "ed25519", "p256"];
  const agents = issuers.map((issuer, i) =>
    metered({ path: folder.file(`device-${indexOf(i)}`), passphrase, issuer, relays }),
  );
  try {
    const [[client = NaN, twinClient = NaN], [lists = NaN, twinLists = NaN]] = await Promise.all([
      Promise.all(agents.slice(0, 2).map(clientDay)),
      listDays(agents.slice(2), () => revokeAll(local, [indexOf(4)])),
    ]);
    return {
      agentWireMegabytesPerMonth: (30 * client) / 1e6,
      agentVerifierWireMegabytesPerMonth: (30 * (client + lists)) / 1e6,
      agentP256WireMegabytesPerMonth: (30 * (twinClient + twinLists)) / 1e6,
    };
  } finally {
    for (const agent of agents) agent.stop();
    close();
  }
}

// No scheduled list may fall into the quiet wait.
const measure = () =>
  withMesh({ headSeconds: 3_000, headLifetimeSeconds: 3_600, unbondingSeconds: DAY, phaseSeconds: 60 }, month, 4);

export const wireTraffic: readonly OffchainFigure[] = (
  [
    ["agentWireMegabytesPerMonth", "device run --no-crl", undefined],
    ["agentVerifierWireMegabytesPerMonth", "device run", undefined],
    ["agentP256WireMegabytesPerMonth", "device run --issuer p256", 60],
  ] as const
).map(([operation, command, goal]) => {
  const unit = `MB in 30 days of \`${command}\`, with headers of TCP and IP`;
  return { operation, unit, goal, measure, requires: "unshare", best: undefined, source: undefined };
});
