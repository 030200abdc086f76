/**
 * Serves custody keys while a starting process waits for the ledger (docs/protocol.md, section 21.14). Keys need it only to identify
 * devices, so that an outage of the chain and a restart do not take them from all other users.
 */
import { parseListen } from "../../base/net/endpoint.js";
import { type Route, type RunningServer, startServer } from "../../base/net/server.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import type { Logger } from "../../base/runtime/log.js";
import { identifyWithoutLedger, ledgerAway } from "./callers.js";
import type { Custodian } from "./custodian.js";
import { custodyRoutes } from "./custody-routes.js";
import { guardedRoutes } from "../../committee/node/published.js";

export interface WithoutLedgerOptions {
  readonly custodian: Custodian;
  readonly identity: TlsIdentity;
  /** `host:port` of the process's server. */
  readonly listen: string;
  readonly log: Logger;
}

export class WithoutLedger {
  readonly #options: WithoutLedgerOptions;
  #server: Promise<RunningServer | undefined> | undefined;

  constructor(options: WithoutLedgerOptions) {
    this.#options = options;
  }

  /** Opens the port. A failure is logged, and ends the process when its own server meets it too. */
  serve(): void {
    const { custodian, identity, listen, log } = this.#options;
    const custody = guardedRoutes(custodyRoutes(custodian, undefined, identifyWithoutLedger), {
      identify: () => ({ kind: "anyone" }),
    });
    // Clients try another member after this refusal, but not after `not-found`.
    const others = (["GET", "POST"] as const).map((method): Route => ({
      method,
      path: "/*",
      handle: () => Promise.reject(ledgerAway()),
    }));
    this.#server ??= startServer({ ...parseListen(listen), identity, routes: [...custody, ...others], log }).then(
      (server) => {
        log.info({ listening: `${server.host}:${server.port}` }, "serving custody keys without the ledger");
        return server;
      },
      (error: unknown) => void log.error({ error }, "custody keys cannot be served"),
    );
  }

  /** Answers the requests that have begun, and frees the port. */
  async close(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    await (await server)?.close();
  }
}
