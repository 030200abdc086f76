/** The port of the registrar's API: its TLS, and its orderly end. */
import type { Server } from "node:http";

import { type Endpoint, formatEndpoint, isLoopback } from "../../base/net/endpoint.js";
import { plainServer, tlsServer } from "../../base/net/http-listener.js";
import { type TlsFiles, readTlsFiles } from "../../base/net/tls-files.js";
import { type Clock, pause, systemClock } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { Logger } from "../../base/runtime/log.js";
import type { RegistrarSession } from "../session.js";
import { createApp } from "./app.js";
import { LIMITS } from "./limits.js";
import { OpenOperations } from "./open-operations.js";

export interface ApiPlace extends Endpoint {
  readonly tls?: TlsFiles | undefined;
}

export interface RunningApi {
  readonly url: string;
  /** Accepts no further connections, and answers the requests in progress. */
  close(): Promise<void>;
}

/** Interval at which a renewed certificate is noticed. */
export const RELOAD_MILLISECONDS = 60_000;
/** Time in which clients can read their last answers. */
const GRACE_MILLISECONDS = 2_000;

/** @throws SwarmkeepError `api-without-tls` */
function expectProtected({ host, tls }: ApiPlace): void {
  if (tls !== undefined || isLoopback(host)) return;
  throw new SwarmkeepError(`the API cannot listen on ${host} without TLS: tokens and codes would be unencrypted`, {
    kind: "usage",
    code: "api-without-tls",
    advice: "Give --api-cert and --api-key, or an address of loopback.",
    details: { host },
  });
}

/** @throws SwarmkeepError `api-without-tls`, `api-tls`, `port-in-use`, `port-forbidden`, `address-unknown` */
export async function startApi(
  session: RegistrarSession,
  place: ApiPlace,
  log: Logger,
  clock: Clock = systemClock,
): Promise<RunningApi> {
  expectProtected(place);
  const { host, port, tls } = place;
  const secure = tls && tlsServer(LIMITS, await readTlsFiles(tls, unusableTls));
  const { server, connections, listen } = secure ?? plainServer(LIMITS, () => undefined);
  const [open, stopping] = [new OpenOperations(clock), new AbortController()];
  await createApp({
    server: server as Server,
    connections,
    clock,
    session,
    open,
    log,
    hasTls: !!tls,
    stopping: stopping.signal,
  }).ready();
  const bound = await listen(host, port);
  const reloading = (async (): Promise<void> => {
    if (tls === undefined) return;
    while (!stopping.signal.aborted) {
      await readTlsFiles(tls, unusableTls).then(
        (files) => secure?.server.setSecureContext(files),
        (error: unknown) => log.warn({ error }, "the previous certificate stays in use"),
      );
      await pause(RELOAD_MILLISECONDS, stopping.signal, clock);
    }
  })();
  return {
    url: `${tls ? "https" : "http"}://${formatEndpoint(bound)}`,
    async close() {
      stopping.abort();
      const closed = new Promise((resolve) => server.close(resolve));
      await open.ended();
      const timer = setTimeout(() => connections.destroyAll(), GRACE_MILLISECONDS);
      await Promise.all([closed, reloading]);
      clearTimeout(timer);
    },
  };
}

function unusableTls(problem: string, files: TlsFiles): SwarmkeepError {
  return new SwarmkeepError(`${files.certificate} and ${files.key} cannot serve TLS: ${problem}`, {
    kind: "usage",
    code: "api-tls",
    advice: "Name a certificate chain with --api-cert, and its unencrypted key with --api-key.",
    details: { ...files },
  });
}
