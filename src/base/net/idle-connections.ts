/** A pool of keep-alive connections, owned by one client or shared between several. */
import type { Connection } from "./connection.js";
import { type Endpoint, formatEndpoint } from "./endpoint.js";

export interface IdleLimits {
  /**
   * The idle timeout. The default of 45,000 is longer than a device agent's polling interval and shorter than the
   * server's timeout.
   */
  readonly milliseconds?: number;
  /** Number of connections that are kept for one server; 3 if not given. */
  readonly perServer?: number;
  /**
   * How many of the most recently used connections to a server are used round-robin. Regular requests keep that many
   * open, while the rest expire. Default 1.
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
  /** The idle connections, least recently used first. */
  #kept: Kept[] = [];
  #isClosed = false;

  constructor({ milliseconds = 45_000, perServer = 3, inTurn = 1 }: IdleLimits = {}) {
    this.#limits = { milliseconds, perServer, inTurn };
  }

  /** Takes a usable connection to `endpoint` from the pool, and closes any unusable connections that it encounters. */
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

  /** Closes all pooled connections. Connections passed to `keep` afterwards are closed immediately. */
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
