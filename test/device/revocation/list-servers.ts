/**
 * The real list routes of four validators on real ports, and a device that runs the loop of `device run` against them.
 * All share a clock that moves only on request.
 */
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";

import { createClient } from "../../../src/base/net/client.js";
import { type FileRequest, type FileRoute, startPlainServer } from "../../../src/base/net/plain-server.js";
import { type ServerLimits, startServer } from "../../../src/base/net/server.js";
import { tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { type Clock, FakeClock, pause } from "../../../src/base/runtime/clock.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { silentLogger as log } from "../../../src/base/runtime/log.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { PROFILES } from "../../../src/ca/core/profiles/profile.js";
import { meshAuthority, signedBySwarm } from "../../../src/ca/core/x509/x509-authority.js";
import { type CrlEntry, crlToSign } from "../../../src/ca/core/x509/x509-crl.js";
import { ListFiles } from "../../../src/issuer/node/twins/list-files.js";
import { waitingRoutes } from "../../../src/issuer/node/twins/twin-waits.js";
import { crlTwinOf } from "../../issuer/core/made-twins.js";
import { TwinMesh } from "../twin-mesh.js";
import { PUBLIC_PARAMETERS } from "../../../src/committee/client/parameters.js";
import { revocationRoutes } from "../../../src/ca/node/public-routes.js";
import { X509Files } from "../../../src/ca/node/revocation/x509-files.js";
import type { Transport } from "../../../src/device/mesh/transport.js";
import { CHECK_SECONDS } from "../../../src/device/schedule.js";
import { type TlsFolderOptions, keepTlsFolder } from "../../../src/device/tls/tls-folder.js";
import { closedLater, scratchFolder } from "../../base/runtime/scratch.js";
import { type TestDevice, makeDevice, openTestDevice } from "../device-fixture.js";
import { LeapingClock, TestMesh, type Validator } from "../mesh-fixture.js";

/** Unlike `FakeClock.advance`, a step wakes each sleeper once, however short its sleeps are. */
class SteppedClock extends LeapingClock {
  readonly #alarms = new Set<{ readonly at: number; wake(): void }>();
  steady = (): number => this.milliseconds;

  override sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const abort = (): void => reject(signal?.reason);
      const wake = (): void => (signal?.removeEventListener("abort", abort), resolve());
      signal?.addEventListener("abort", abort, { once: true });
      this.#alarms.add({ at: this.milliseconds + milliseconds, wake });
    });
  }

  step(seconds: number): void {
    this.milliseconds += 1000 * seconds;
    for (const alarm of this.#alarms) if (alarm.at <= this.milliseconds && this.#alarms.delete(alarm)) alarm.wake();
  }
}

export class ListServer {
  /** `hasty` ignores `wait`; `silent` never answers a request that may wait. */
  conduct: "honest" | "hasty" | "silent" = "honest";
  /** Whether it keeps its present list. */
  withholds = false;
  /** If set, it holds no request, and sends this Retry-After. */
  putsOff: number | undefined;
  readonly roots: { signed?: { sequence: number } } = {};
  /** The queries of all requests, and the number of those that it holds. */
  readonly asked: ReadonlyMap<string, string>[] = [];
  held = 0;
  /** The number of answers with a list or its changes. */
  sent = 0;
  sentBytes = 0;
  twins!: ListFiles;
  files!: X509Files;
  tls!: Awaited<ReturnType<typeof startServer>>;
  plain!: Awaited<ReturnType<typeof startPlainServer>>;

  async start({ tlsKey }: Validator, clock: Clock, limits: Partial<ServerLimits>, issuer: TwinMesh): Promise<this> {
    this.files = await X509Files.open(closedLater(await openDataFolder(await scratchFolder(), "validator")));
    const stores = { files: this.files, heads: {}, roots: this.roots } as never;
    const chain = { current: () => issuer.chain };
    this.twins = await ListFiles.open(await scratchFolder(), chain, clock);
    const served = [
      ...revocationRoutes(stores, clock).filter(({ path }) => path === CA_PATH.crl),
      ...waitingRoutes(this.twins, { chain, clock }),
    ];
    const handle = async (real: FileRoute, { hold, ...request }: FileRequest) => {
      this.asked.push(request.query);
      const counted: typeof hold = async (wait) =>
        hold?.(async (gone) => {
          this.held++;
          await (this.conduct === "silent" ? pause(1e12, gone, new FakeClock()) : wait(gone));
          this.held--;
        });
      const holds = this.conduct !== "hasty" && this.putsOff === undefined;
      const answer = await real.handle(holds ? { ...request, hold: counted } : request);
      if (answer.body.length > 0) this.sent++;
      this.sentBytes += answer.body.length;
      const headers = { ...answer.headers };
      if (this.putsOff !== undefined && request.query.has("wait")) headers["retry-after"] = String(this.putsOff);
      return { ...answer, headers };
    };
    const routes = served.map((real): FileRoute => ({ path: real.path, handle: (request) => handle(real, request) }));
    const identity = tlsKey.export({ format: "der", type: "pkcs8" });
    // The machine's load must not make the server refuse requests.
    const common = { host: "127.0.0.1", port: 0, log, limits: { eventLoopDelayMilliseconds: 1e9, ...limits } };
    this.tls = await startServer({
      ...common,
      identity: await tlsIdentity(identity),
      routes: routes.map((route) => ({ ...route, method: "GET" })),
    });
    this.plain = await startPlainServer({ ...common, routes });
    return this;
  }
}

export class ListServers {
  readonly clock = new SteppedClock();
  mesh!: TestMesh;
  issuer!: TwinMesh;
  servers!: ListServer[];
  device!: TestDevice;
  /** The device's folder of TLS files. */
  folder!: string;
  /** The newest list. */
  list!: Uint8Array;
  /** That of the next lists. */
  lifetimeSeconds: number = PUBLIC_PARAMETERS.headLifetimeSeconds;
  readonly problems: unknown[] = [];
  #lost = new AbortController();
  readonly #stop = new AbortController();
  #loop: Promise<void> | undefined;
  #isAsleep = true;
  #requests = 0;

  static async start(limits: Partial<ServerLimits> = {}): Promise<ListServers> {
    const all = new ListServers();
    all.mesh = await TestMesh.create(4, all.clock);
    all.issuer = new TwinMesh(all.mesh);
    all.servers = await Promise.all(
      all.mesh.validators.map((one) => new ListServer().start(one, all.clock, limits, all.issuer)),
    );
    return all;
  }

  get now(): number {
    return Math.floor(this.clock.now() / 1000);
  }

  get held(): number {
    return this.servers.reduce((sum, { held }) => sum + held, 0);
  }

  /** Sets the profile of the device's next certificates. */
  setProfile(name: keyof typeof PROFILES): void {
    const rights = () => ({ registrar: "first", grants: [], permitted: [], hosts: [] });
    const profile = { profile: PROFILES[name], cells: new Map(), rights };
    this.mesh.namingOf = () => ({ patterns: [], serialNumber: undefined, profile, rights });
  }

  /** Signs a list, and gives it to the servers. */
  async publish(entries: readonly CrlEntry[] = []): Promise<void> {
    const { mesh, now } = this;
    const dates = { thisUpdate: now, nextUpdate: now + this.lifetimeSeconds };
    const tbs = crlToSign(
      { number: ++mesh.headNumber, base: undefined, ...dates, entries },
      meshAuthority(mesh.authority),
    );
    this.list = signedBySwarm(tbs, mesh.signByEd25519(tbs));
    for (const { files, withholds } of this.servers) if (!withholds) await files.put("crl", this.list);
    for (const issuer of this.issuer.chain?.issuers ?? []) {
      const twin = crlTwinOf(this.list, issuer);
      for (const { twins } of this.servers) await twins.put({ issuer: issuer.number, isDelta: false }, twin);
    }
  }

  /** Enrols a device, and returns when its loop has written the first list. */
  async run(more: Partial<TlsFolderOptions> = {}, mirrors: string[] = []): Promise<void> {
    const made = await makeDevice(this.mesh);
    await made.agent.adoptBundle(this.mesh.bundle);
    await made.agent.enrol();
    await made.agent.close();
    const onWarning = (problem: unknown): void => void this.problems.push(problem);
    this.device = await openTestDevice(this.mesh, made.path, this.#transport, undefined, { mirrors, onWarning });
    this.folder = join(await scratchFolder(), "tls");
    const sleep: Clock["sleep"] = (...given) => {
      this.#isAsleep = true;
      return this.clock.sleep(...given).finally(() => (this.#isAsleep = false));
    };
    const options = { folder: this.folder, intervalSeconds: CHECK_SECONDS.list, waits: true, random: () => 0.5 };
    const onEvent: TlsFolderOptions["onEvent"] = (event) => event.event === "failed" && onWarning(event.error);
    this.#isAsleep = false;
    const clock = { now: this.clock.now, sleep };
    this.#loop = keepTlsFolder({ ...this.device, ...options, clock, onEvent, ...more }, this.#stop.signal);
    await this.#settle();
  }

  /** Lets time pass in steps. After each, the device has done what it can without a mirror. */
  async pass(seconds: number, step = 10): Promise<void> {
    for (let left = seconds; left > 0; left -= step) {
      this.clock.step(Math.min(left, step));
      await this.#settle();
    }
  }

  /** Ends each request of the device that is under way, as TCP does when its probes get no answer. */
  async loseConnections(): Promise<void> {
    this.#lost.abort(new Error("read ETIMEDOUT"));
    this.#lost = new AbortController();
    while (this.held > 0) await this.pass(0.25).then(() => pause(20));
  }

  async untilHeld(requests: number): Promise<void> {
    while (this.held !== requests) await pause(10);
  }

  async #settle(): Promise<void> {
    await nextTurn();
    while (!this.#isAsleep || this.#requests > this.held) await pause(10);
  }

  readonly #transport: Transport = (endpoint, trust, credentials) => {
    const other = this.issuer.transport(endpoint, trust, credentials);
    const server = this.servers[this.mesh.validators.findIndex((one) => one.endpoint === endpoint)] as ListServer;
    const lists = createClient({ endpoint: { host: "127.0.0.1", port: server.tls.port }, trust, isDirect: true });
    return {
      close: lists.close,
      request: (request) => {
        if (!request.path.startsWith("/crl/")) return other.request(request);
        this.#requests++;
        const signal = AbortSignal.any([this.#lost.signal, ...(request.signal ? [request.signal] : [])]);
        return lists.request({ ...request, signal }).finally(() => this.#requests--);
      },
    };
  };

  async close(): Promise<void> {
    this.#stop.abort();
    await this.#loop;
    if (this.#loop !== undefined) await this.device.agent.close();
    for (const { tls, plain } of this.servers) await Promise.all([tls.close(0), plain.close()]);
  }
}
