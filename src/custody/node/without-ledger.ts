/**
 * Serves custody keys while a starting process waits for the ledger (docs/protocol/custody.md, section 14). Only
 * identifying devices needs the ledger, so a restart during a chain outage does not lock out other users.
 */
import { parseListen, formatEndpoint } from "../../base/net/endpoint.js";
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

  /**
   * Starts the temporary server. A failure is only logged: if it persists, the daemon's main server fails and stops the
   * process.
   */
  serve(): void {
    const { custodian, identity, listen, log } = this.#options;
    const custody = guardedRoutes(custodyRoutes(custodian, undefined, identifyWithoutLedger), {
      identify: () => ({ kind: "anyone" }),
    });
    // Answer all other routes with `ledger-away`. Clients then try another member, which they would not do after
    // `not-found`.
    const others = (["GET", "POST"] as const).map((method): Route => ({
      method,
      path: "/*",
      handle: () => Promise.reject(ledgerAway()),
    }));
    this.#server ??= startServer({ ...parseListen(listen), identity, routes: [...custody, ...others], log }).then(
      (server) => {
        log.info({ listening: formatEndpoint(server) }, "serving custody keys without the ledger");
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
