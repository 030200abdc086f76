/**
 * Limits a server's connections (docs/protocol/http.md). Idle connections do not count against the per-address limit.
 * Instead they are closed when other clients need room. Timeouts therefore need not free connections quickly, and can
 * be long enough for slow links.
 */
import type { Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";

import { addressKey } from "./addresses.js";

export interface ConnectionLimits {
  /** Open connections in total. */
  readonly connections: number;
  /** Connections of one address (IPv6: of one /64) that are in a handshake or a request. */
  readonly connectionsPerAddress: number;
  /** Further connections, in total and of one address, whose request waits for news. None if not given. */
  readonly waiting?: number;
  readonly waitingPerAddress?: number;
}

export type WaitLimit = "waiting" | "waitingPerAddress";

/**
 * How long a new connection is protected from eviction by another connection from the same address. Devices that start
 * together would otherwise evict each other before any handshake finished.
 */
const PROTECTED_MILLISECONDS = { silent: 5_000, begun: 40_000 } as const;
/** An address may exceed its limit by this fraction, so that the server can send an error that explains the limit. */
const SURPLUS_SHARE = 1 / 16;
const RESERVED_PER_MEMBER = 64;
/**
 * Extra capacity for connections that are not in the table yet, because their PROXY protocol header has not arrived.
 */
const UNSEEN = 256;

interface Entry {
  readonly socket: Socket;
  readonly address: string;
  readonly opened: number;
  readonly isSurplus: boolean;
  /** Requests in progress. */
  requests: number;
  /** Their responses, the oldest first. */
  readonly responses: ServerResponse[];
  member?: string;
  isWaiting?: boolean;
}

const carriers = new WeakMap<Socket, Socket>();

/** Records the underlying TCP socket for a TLS socket that runs on a wrapper stream. */
export function setCarrier(secure: Socket, carrier: Socket): void {
  carriers.set(secure, carrier);
}

export class ConnectionTable {
  readonly #limits: ConnectionLimits;
  readonly #now: () => number;
  readonly #all = new Map<Socket, Entry>();
  /** Each connection is in exactly one of the following four collections. Each set is ordered oldest first. */
  readonly #idle = new Set<Entry>();
  readonly #activeByAddress = new Map<string, Set<Entry>>();
  readonly #reservedByMember = new Map<string, Set<Entry>>();
  readonly #waitingByAddress = new Map<string, Set<Entry>>();
  #waiting = 0;

  /** @param refused called for each connection that is closed before its handshake */
  constructor(server: Server, limits: ConnectionLimits, refused: () => void, now = (): number => performance.now()) {
    this.#limits = limits;
    this.#now = now;
    server.maxConnections = limits.connections + (limits.waiting ?? 0) + UNSEEN;
    server.prependListener("connection", (socket: Socket) => {
      if (this.#admit(socket)) return;
      refused();
      socket.destroy();
    });
    server.prependListener("request", ({ socket }, response) => {
      const entry = this.#entryOf(socket);
      if (entry === undefined) return;
      this.#countRequests(entry, 1);
      entry.responses.push(response);
      response.once("close", () => {
        entry.responses.shift();
        this.#countRequests(entry, -1);
      });
    });
  }

  /** Returns the number of open connections, including those in a handshake. */
  count(): number {
    return this.#all.size;
  }

  /** Closes all connections immediately. */
  destroyAll(): void {
    for (const socket of this.#all.keys()) socket.destroy();
  }

  /** Closes the connections whose request waits for news. */
  destroyWaiting(): void {
    for (const entries of this.#waitingByAddress.values()) for (const entry of entries) this.#close(entry);
  }

  /**
   * Counts a connection as waiting during `wait`, so that it takes no room from other clients and has no timeout.
   * If too many are waiting, returns the limit instead of calling `wait`.
   */
  async hold(socket: Socket, wait: () => Promise<void>): Promise<WaitLimit | undefined> {
    const { waiting = 0, waitingPerAddress = 0 } = this.#limits;
    // A near client can send its next request before Node reports that the previous answer has left.
    const [previous, ...later] = this.#entryOf(socket)?.responses ?? [];
    if (previous?.writableEnded && later.length === 1) await new Promise((sent) => previous.once("close", sent));
    const entry = this.#entryOf(socket);
    if (entry === undefined || entry.member !== undefined || entry.requests !== 1) return undefined;
    if (this.#waiting >= waiting) return "waiting";
    if ((this.#waitingByAddress.get(entry.address)?.size ?? 0) >= waitingPerAddress) return "waitingPerAddress";
    this.#unlist(entry);
    entry.isWaiting = true;
    this.#waiting++;
    addTo(this.#waitingByAddress, entry.address, entry);
    const { timeout = 0 } = socket;
    socket.setTimeout(0);
    try {
      await wait();
      return undefined;
    } finally {
      socket.setTimeout(timeout);
      this.#unlist(entry);
      this.#countRequests(entry, 0);
    }
  }

  /** Returns whether a connection was accepted beyond the limit of its address. */
  isSurplus(socket: Socket): boolean {
    return this.#entryOf(socket)?.isSurplus === true;
  }

  /** Keeps a member's connection from being closed for other clients. */
  reserve(socket: Socket, member: string): void {
    const entry = this.#entryOf(socket);
    if (entry === undefined || entry.member !== undefined || entry.isWaiting === true) return;
    const isFull = (this.#reservedByMember.get(member)?.size ?? 0) >= RESERVED_PER_MEMBER;
    if (isFull) return;
    this.#unlist(entry);
    entry.member = member;
    addTo(this.#reservedByMember, member, entry);
  }

  /**
   * Finds a socket's entry. Relies on Node's undocumented `_parent`, the TCP socket under a TLS socket, which a test
   * guards.
   */
  #entryOf(socket: Socket): Entry | undefined {
    return this.#all.get(carriers.get(socket) ?? (socket as { _parent?: Socket | null })._parent ?? socket);
  }

  #admit(socket: Socket): boolean {
    const { connections, connectionsPerAddress: most } = this.#limits;
    const address = addressKey(socket.remoteAddress);
    const own = this.#activeByAddress.get(address) ?? new Set<Entry>();
    const isSurplus = own.size >= most && !this.#close(this.#stalledOf(own));
    if (isSurplus && own.size >= Math.floor(most * (1 + SURPLUS_SHARE))) return false;
    const isFull = this.#all.size >= connections + this.#waiting;
    if (isFull && !this.#close(this.#leastNeeded(own.size))) return false;
    const entry = { socket, address, opened: this.#now(), isSurplus, requests: 0, responses: [] };
    this.#all.set(socket, entry);
    addTo(this.#activeByAddress, address, entry);
    socket.once("close", () => this.#close(entry));
    return true;
  }

  #stalledOf(entries: Iterable<Entry>): Entry | undefined {
    const now = this.#now();
    for (const entry of entries) {
      if (entry.requests > 0) continue;
      const age = now - entry.opened;
      if (age < PROTECTED_MILLISECONDS.silent) return undefined;
      if (age >= PROTECTED_MILLISECONDS.begun || entry.socket.bytesRead === 0) return entry;
    }
    return undefined;
  }

  /**
   * Chooses the connection to evict from a full server. @param held active connections from the new client's address
   */
  #leastNeeded(held: number): Entry | undefined {
    const [idle] = this.#idle;
    if (idle !== undefined) return idle;
    let largest = new Set<Entry>();
    for (const entries of this.#activeByAddress.values()) if (entries.size > largest.size) largest = entries;
    const [oldest] = largest;
    return this.#stalledOf(largest) ?? (held === 0 || largest.size > held + 1 ? oldest : undefined);
  }

  #countRequests(entry: Entry, change: number): void {
    entry.requests += change;
    if (entry.member !== undefined || entry.isWaiting === true || !this.#all.has(entry.socket)) return;
    this.#unlist(entry);
    if (entry.requests === 0) this.#idle.add(entry);
    else addTo(this.#activeByAddress, entry.address, entry);
  }

  #close(entry: Entry | undefined): boolean {
    if (entry === undefined) return false;
    this.#unlist(entry);
    this.#all.delete(entry.socket);
    entry.socket.destroy();
    return true;
  }

  #unlist(entry: Entry): void {
    this.#idle.delete(entry);
    const byAddress = entry.isWaiting === true ? this.#waitingByAddress : this.#activeByAddress;
    const groups = entry.member === undefined ? byAddress : this.#reservedByMember;
    if (entry.isWaiting === true) this.#waiting--;
    entry.isWaiting = false;
    const key = entry.member ?? entry.address;
    const group = groups.get(key);
    if (group?.delete(entry) === true && group.size === 0) groups.delete(key);
  }
}

function addTo(groups: Map<string, Set<Entry>>, key: string, entry: Entry): void {
  groups.set(key, (groups.get(key) ?? new Set<Entry>()).add(entry));
}
