/** Connections that wait for the next request: those of one client, or of several clients that share them. */
import type { Connection } from "./connection.js";
import { type Endpoint, formatEndpoint } from "./endpoint.js";

export interface IdleLimits {
  /** Milliseconds for which an unused connection is kept; 20,000 if not given, which is less than a server keeps it. */
  readonly milliseconds?: number;
  /** Number of connections that are kept for one server; 3 if not given. */
  readonly perServer?: number;
  /**
   * Number of the last used connections to a server that take requests in turn, so that regular requests keep them open
   * while further ones expire; 1 if not given.
   */
  readonly inTurn?: number;
}

interface Kept {
  readonly server: string;
  readonly connection: Connection;
  readonly timer: NodeJS.Timeout;
}

export class IdleConnections {
  readonly #limits: Required<IdleLimits>;
  /** The last used one last. */
  #kept: Kept[] = [];
  #isClosed = false;

  constructor({ milliseconds = 20_000, perServer = 3, inTurn = 1 }: IdleLimits = {}) {
    this.#limits = { milliseconds, perServer, inTurn };
  }

  /** Removes and returns an open connection to `endpoint` that is usable, and closes those found not to be. */
  take(endpoint: Endpoint, isUsable: (connection: Connection) => boolean): Connection | undefined {
    const server = formatEndpoint(endpoint);
    for (;;) {
      const [entry] = this.#to(server).slice(-this.#limits.inTurn);
      if (entry === undefined) return undefined;
      this.#remove(entry);
      if (entry.connection.isOpen && isUsable(entry.connection)) return entry.connection;
      entry.connection.close();
    }
  }

  /** Keeps a connection to `endpoint`, or closes it if there is no room. */
  keep(endpoint: Endpoint, connection: Connection): void {
    const server = formatEndpoint(endpoint);
    if (this.#isClosed || this.#to(server).length >= this.#limits.perServer || !connection.isOpen) {
      connection.close();
      return;
    }
    connection.rest();
    const timer = setTimeout(() => this.#drop(entry), this.#limits.milliseconds).unref();
    const entry = { server, connection, timer };
    this.#kept.push(entry);
  }

  /** Closes the connections to `endpoint` that are not usable. */
  dropUnless(endpoint: Endpoint, isUsable: (connection: Connection) => boolean): void {
    for (const entry of this.#to(formatEndpoint(endpoint))) if (!isUsable(entry.connection)) this.#drop(entry);
  }

  /** Closes all connections, and those that are given later. */
  close(): void {
    this.#isClosed = true;
    for (const entry of this.#kept) this.#drop(entry);
  }

  #to(server: string): Kept[] {
    return this.#kept.filter((entry) => entry.server === server);
  }

  #drop(entry: Kept): void {
    this.#remove(entry);
    entry.connection.close();
  }

  #remove(entry: Kept): void {
    clearTimeout(entry.timer);
    this.#kept = this.#kept.filter((other) => other !== entry);
  }
}
