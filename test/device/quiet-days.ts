/** Runs the agent's real loops through days of simulated time, with a rotation each day, and counts their requests. */
import { seconds } from "../../src/base/runtime/clock.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { createAgent } from "../../src/device/agent.js";
import { keepRunning } from "../../src/device/keep-running.js";
import type { Transport } from "../../src/device/mesh/transport.js";
import { CHECK_SECONDS } from "../../src/device/schedule.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { addCoordinators } from "./coordinators.js";
import { makeDevice } from "./device-fixture.js";
import { LeapingClock, TestMesh, checks } from "./mesh-fixture.js";

const DAY = 86_400;

/** `bundle` goes over the connection of a check, and `introduction` asks for the bundle on a connection of its own. */
export type RequestKind = "standing" | "renewal" | "time" | "bundle" | "introduction";

export interface SeenRequest {
  /** The path, if it is none of the known kinds. */
  readonly kind: RequestKind | `/${string}`;
  /** Seconds since the start. */
  readonly time: number;
  readonly endpoint: string;
}

export interface QuietDays {
  readonly days: number;
  /** Whether to run `device run --no-crl`, or only `keepCertified`. */
  readonly keepsFiles: boolean;
  readonly random?: () => number;
}

/** Leaps to the end of the earliest sleep as soon as all loops sleep. */
class LoopsClock extends LeapingClock {
  beforeWaking: () => Promise<void> = async () => undefined;
  readonly #loops: number;
  readonly #sleepers: { readonly until: number; readonly wake: () => void }[] = [];

  constructor(loops: number) {
    super();
    this.#loops = loops;
  }

  override sleep(milliseconds: number): Promise<void> {
    return new Promise((wake, fail) => {
      this.#sleepers.push({ until: this.milliseconds + milliseconds, wake });
      if (this.#sleepers.length === this.#loops) this.#leap().catch(fail);
    });
  }

  wakeAll(): void {
    for (const { wake } of this.#sleepers.splice(0)) wake();
  }

  async #leap(): Promise<void> {
    this.milliseconds = this.#sleepers.sort((a, b) => a.until - b.until)[0]?.until ?? this.milliseconds;
    await this.beforeWaking();
    this.#sleepers.shift()?.wake();
  }
}

function kindOf(path: string, isVerified: boolean): SeenRequest["kind"] {
  if (path.startsWith(CA_PATH.drlProof)) return "standing";
  if (path.startsWith(CA_PATH.time)) return "time";
  if (path.startsWith(CA_PATH.bundle)) return isVerified ? "bundle" : "introduction";
  return path === CA_PATH.renew ? "renewal" : (path as `/${string}`);
}

/** Returns the requests after the agent's start. The caller removes the scratch folders. */
export async function requestsOfQuietDays({
  days,
  keepsFiles,
  random = Math.random,
}: QuietDays): Promise<SeenRequest[]> {
  const clock = new LoopsClock(keepsFiles ? 2 : 1);
  const mesh = await TestMesh.create(4, clock, (days + 2) * DAY);
  mesh.maximumLifetime = DAY;
  const device = await makeDevice(mesh, { changes: { lifetimeSeconds: DAY } });
  await device.agent.adoptBundle(mesh.bundle);
  await device.agent.enrol();
  let members = await addCoordinators(mesh);
  const closeMembers = () => Promise.all(members.map(({ issued }) => issued.close()));

  const [start, stop, requests] = [seconds(clock), new AbortController(), [] as SeenRequest[]];
  const transport: Transport = (endpoint, trust) => {
    const client = mesh.transport(endpoint, trust);
    return {
      ...client,
      request(request) {
        const time = seconds(clock) - start;
        if (time > 0) requests.push({ kind: kindOf(request.path, trust.kind !== "unverified"), time, endpoint });
        return client.request(request);
      },
    };
  };
  let rotation = start + DAY * random();
  clock.beforeWaking = async () => {
    mesh.headNumber++;
    if (seconds(clock) >= start + days * DAY) {
      stop.abort();
      clock.sleep = () => Promise.reject(stop.signal.reason as Error);
      clock.wakeAll();
    } else if (seconds(clock) >= rotation) {
      rotation += DAY;
      const epoch = mesh.rotate();
      await closeMembers();
      members = await addCoordinators(mesh);
      for (const { committee } of members) committee.epoch = epoch;
    }
  };
  const failures: unknown[] = [];
  const onEvent = (event: object): void => void ("error" in event && failures.push(event.error));
  const agent = await createAgent({ ...device, transport, checks, clock, random });
  const files = { folder: await scratchFolder(), crl: false, intervalSeconds: CHECK_SECONDS.standing };
  try {
    await (keepsFiles
      ? keepRunning({ ...device, ...files, agent, clock, random, onEvent }, stop.signal)
      : agent.keepCertified(stop.signal, onEvent));
  } finally {
    await Promise.all([agent.close(), closeMembers()]);
  }
  if (failures.length > 0) throw failures[0];
  return requests;
}
