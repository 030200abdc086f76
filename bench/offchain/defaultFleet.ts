/** One validator's share of a fleet whose agents all wait for lists, as they do at default flags. */
import { setTimeout as sleep } from "node:timers/promises";

import { parseEndpoint } from "../../src/base/net/endpoint.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { PUBLIC_PARAMETERS } from "../../src/committee/client/parameters.js";
import { FLEET_POLICY } from "../../src/demo/fleet-story.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";
import type { OffchainFigure } from "../figure.js";
import { addressOf, estPort, estRequestsOf } from "./est-requests.js";
import { withMesh } from "./local-mesh.js";
import { processorTime } from "./processor-time.js";
import { fetched, peakMegabytes, revokeAll } from "./revoked-million.js";
import { scatteredDevices } from "./scattered-devices.js";
import { WaitingCrowd } from "./waiting-crowd.js";

const DAY = 86_400;
const AGENTS = 50_000;
/** Each agent waits at f + 1 of four validators. */
const SHARE = 2 / 4;
const STARTS_PER_SECOND = 100;
const LONGEST_SECONDS = 900;

async function measureOn(local: LocalMesh, clients: number): Promise<Record<string, number>> {
  const policy = { ...FLEET_POLICY, maximumLifetime: DAY, quota: 4 };
  const devices = await scatteredDevices(local, LONGEST_SECONDS, { count: AGENTS, policy });
  const [requests, port, [validator]] = [await estRequestsOf(local, devices), estPort(local), local.running.validators];
  if (validator === undefined) throw new Error("no validator is running");
  const [crowd, { pid, ready }] = [new WaitingCrowd(), validator];
  const enrolments: Promise<unknown>[] = [];
  const enrolled = { count: 0, failures: 0, slowestMilliseconds: 0 };
  const report = async (): Promise<void> => {
    const used = { megabytes: await peakMegabytes(pid), milliseconds: await processorTime(pid) };
    console.error(
      new Date().toISOString(),
      JSON.stringify({ ...crowd.counts, informed: crowd.informed.size, enrolled, used }),
    );
  };
  /** Passes a second with one enrolment, which is about the rate of the fleet's renewals. */
  const passSecond = async (): Promise<void> => {
    const [request, begun] = [requests[enrolments.length], performance.now()];
    if (request === undefined) throw new Error(`the run has not ended within ${LONGEST_SECONDS} s`);
    const succeed = (): void => {
      enrolled.count++;
      enrolled.slowestMilliseconds = Math.max(enrolled.slowestMilliseconds, performance.now() - begun);
    };
    const fail = (error: unknown): void => console.error(`failure ${++enrolled.failures}: ${String(error)}`);
    if (enrolments.push(request(port).then(succeed, fail)) % 20 === 0) await report();
    await sleep(1_000);
  };
  // Lets the validators sign a list that covers the fleet.
  await sleep(1000 * PUBLIC_PARAMETERS.tickSeconds);
  const list = await fetched(local, CA_PATH.crl);
  try {
    for (let i = 0; i < clients; i++) {
      const endpoint = Object.assign(parseEndpoint(String(ready["listening"])), { localAddress: addressOf(i) });
      setTimeout(() => void crowd.run(endpoint, list), 1_000 * Math.random());
      if ((i + 1) % STARTS_PER_SECOND === 0 || i === clients - 1) await passSecond();
    }
    const begun = performance.now();
    const untilInformed = async (): Promise<void> => {
      while (crowd.informed.size < 0.99 * clients) await passSecond();
    };
    const first = devices.slice(0, 1).map(({ provisioning }) => provisioning.index);
    await Promise.all([revokeAll(local, first), untilInformed()]);
    const defaultFleetRevocationSeconds = (performance.now() - begun) / 1000;
    await Promise.all(enrolments);
    await report();
    if (enrolled.failures > 0)
      throw new Error(`${enrolled.failures} enrolments failed; the revocation took ${defaultFleetRevocationSeconds} s`);
    return { defaultFleetRevocationSeconds, defaultFleetValidatorMegabytes: await peakMegabytes(pid) };
  } finally {
    crowd.stop();
  }
}

function measure(agents = AGENTS): Promise<Record<string, number>> {
  const { tickSeconds, headSeconds, headLifetimeSeconds, certificatePeriodSeconds } = PUBLIC_PARAMETERS;
  const times = { tickSeconds, headSeconds, headLifetimeSeconds, certificatePeriodSeconds };
  const parameters = { ...times, unbondingSeconds: DAY, phaseSeconds: 60 };
  return withMesh(parameters, (local) => measureOn(local, Math.ceil(SHARE * agents)), 4);
}

export const defaultFleet: readonly OffchainFigure[] = (
  [
    [
      "defaultFleetValidatorMegabytes",
      "MB at the peak of one of four validators with 50,000 agents at default flags",
      512,
    ],
    ["defaultFleetRevocationSeconds", "s until 99 % of these agents have a revocation, while enrolments succeed", 300],
  ] as const
).map(([operation, unit, goal]) => ({ operation, unit, goal, measure, best: undefined, source: undefined }));
