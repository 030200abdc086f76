/** The real API and request log without a ledger. Every writing operation lasts until the test ends it. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";

import { FakeClock } from "../../../src/base/runtime/clock.js";
import { createLogger } from "../../../src/base/runtime/log.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { createRegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { startApi } from "../../../src/registrar/http/server.js";
import { OPERATIONS, createToken, revokeToken } from "../../../src/registrar/http/tokens.js";
import { CONTINUABLE } from "../../../src/registrar/idempotency/continuing.js";
import { openRegistrar } from "../../../src/registrar/session.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { type Caller, type Json, callerOf } from "./client.js";

const LOOPBACK = { host: "127.0.0.1", port: 0 };
const PASSPHRASE = "a passphrase for this test";

/** Its sleepers are the requests that wait with `Prefer: respond-async`. */
class CountingClock extends FakeClock {
  sleepers = 0;

  override sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
    this.sleepers++;
    return super.sleep(milliseconds, signal).finally(() => this.sleepers--);
  }
}

export type StandIn = Awaited<ReturnType<typeof startStandIn>>;

export async function startStandIn() {
  const ledger = createServer((_request, response) => response.writeHead(401).end()).listen(LOOPBACK);
  await once(ledger, "listening");
  const mesh = { ...TEST_MESH, rpc: [`http://127.0.0.1:${(ledger.address() as AddressInfo).port}`] };
  const folder = join(await scratchFolder(), "registrar");
  await (await createRegistrarFolder(folder, PASSPHRASE, mesh, LIGHT_KDF)).close();
  const session = await openRegistrar(folder, PASSPHRASE);
  const token = await createToken(session.registrar.folder, "backend", { fleets: "all", operations: OPERATIONS });
  const runs: { request: Json; resolve(answer: unknown): void; reject(error: unknown): void }[] = [];
  const act = (_session: unknown, request: Json) =>
    new Promise((resolve, reject) => void runs.push({ request, resolve, reject }));
  const [original, clock, lines] = [{ ...CONTINUABLE }, new CountingClock(), [] as string[]];
  for (const name of Object.keys(original)) Object.assign(CONTINUABLE, { [name]: act });
  const log = createLogger({ name: "api", level: "info", destination: { write: (line) => void lines.push(line) } });
  let api = await startApi(session, LOOPBACK, log, clock);
  let isClosed = false;
  const call: Caller = (...sent) => callerOf(api.url, token)(...sent);
  return {
    token,
    runs,
    clock,
    call,
    revokeToken: () => revokeToken(session.registrar.folder, "backend"),
    address: () => ({ ...LOOPBACK, port: Number(new URL(api.url).port) }),
    hasLogged: (text: string) => lines.some((line) => line.includes(text)),
    async until(condition: () => boolean): Promise<void> {
      const isOver = (): boolean => isClosed || condition();
      while (!isOver()) await nextTurn();
    },
    async restart(): Promise<void> {
      await api.close();
      api = await startApi(session, LOOPBACK, log, clock);
    },
    async close(): Promise<void> {
      isClosed = true;
      Object.assign(CONTINUABLE, original);
      for (const { reject } of runs) reject(new Error("the test is over"));
      await api.close();
      await session.close();
      ledger.close().closeAllConnections();
      await removeScratchFolders();
    },
  };
}
