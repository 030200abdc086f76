/** The options and the task with which `fleet run` serves the registrar's API. */
import { once } from "node:events";

import type { Command } from "commander";

import { parseListen } from "../../base/net/endpoint.js";
import { createLogger } from "../../base/runtime/log.js";
import type { DaemonTask } from "./daemon-task.js";

export interface ApiOptions {
  readonly api?: string;
  readonly apiCert?: string;
  readonly apiKey?: string;
}

export function withApiOptions(command: Command): Command {
  return command
    .option("--api <host:port>", "also serve the registrar's operations as JSON over HTTP, to holders of a token")
    .option("--api-cert <file>", "certificate chain, to serve them by TLS; required beyond loopback")
    .option("--api-key <file>", "private key of that certificate");
}

/** Returns no task without `--api`. @throws SwarmkeepError `bad-endpoint` */
export function apiTasks({ api, apiCert: certificate, apiKey: key }: ApiOptions): DaemonTask[] {
  if (api === undefined) return [];
  const tls = certificate === undefined || key === undefined ? undefined : { certificate, key };
  const place = { ...parseListen(api), tls };
  const serve: DaemonTask = async ({ context, session, signal }) => {
    // Fastify is loaded only here, so that it does not slow down the other commands of the group.
    const { startApi } = await import("../../registrar/http/server.js");
    const server = await startApi(session, place, createLogger({ name: "registrar" }));
    context.print({ event: "api", api: server.url }, `api          ${server.url}`);
    if (!signal.aborted) await once(signal, "abort");
    await server.close();
  };
  return [serve];
}
