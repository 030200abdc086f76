/**
 * A DTLS 1.2 server with pre-shared keys (docs/protocol/constrained-devices.md, section 1). This file manages the
 * socket, the sessions and their limits. A child process, the "engine", performs handshakes and encrypts DTLS records.
 * It keeps each session in a numbered slot.
 */
import { randomBytes } from "node:crypto";
import { type RemoteInfo, createSocket } from "node:dgram";
import { once } from "node:events";
import { isIPv6 } from "node:net";

import type { Endpoint } from "../../base/net/endpoint.js";
import { addressKey } from "../../base/net/addresses.js";
import { listenError } from "../../base/net/server-errors.js";
import { COMMAND, EVENT, type Engine, KEY_LENGTH, PEER_LENGTH, SLOTS, startEngine } from "./engine.js";

export const DTLS_LIMITS = {
  /** Maximum sessions in total and per identity. At the limit, a new session evicts the longest idle one. */
  sessions: 1_024,
  sessionsPerIdentity: 2,
  /**
   * Maximum unfinished handshakes in total and per address (per /64 in IPv6). At the limit, a new handshake evicts the
   * oldest handshake of the address that has the most.
   */
  handshakes: 512,
  handshakesPerAddress: 256,
  /**
   * A handshake younger than this is not evicted by another from the same address; the new client has to retransmit
   * instead. Otherwise devices that start together behind one router after a power failure would all evict each other.
   */
  protectedMilliseconds: 40_000,
  handshakeMilliseconds: 120_000,
  idleMilliseconds: 300_000,
};
export type DtlsLimits = typeof DTLS_LIMITS;

/** Allowed ranges of the limits. The maxima leave some engine slots free for new ClientHello messages. */
export const DTLS_LIMIT_RANGES = {
  sessions: [1, 1_280],
  sessionsPerIdentity: [1, 64],
  handshakes: [1, 640],
  handshakesPerAddress: [1, 640],
  protectedMilliseconds: [0, 600_000],
  handshakeMilliseconds: [1_000, 600_000],
  idleMilliseconds: [1_000, 86_400_000],
} as const satisfies Record<keyof DtlsLimits, unknown>;

const MAXIMUM_DATAGRAM = 8_192;
/** Maximum number of records read from one datagram. A client's flight has three. */
const MAXIMUM_RECORDS = 8;
const RECORD_HEADER_LENGTH = 13;

/** An authenticated session. */
export interface Channel {
  readonly identity: string;
  /** Maximum record payload: 512 bytes or more, as negotiated by the client (RFC 6066, section 4). */
  readonly maximumRecordBytes: number;
  /** Sends one record. */
  send(data: Uint8Array): void;
}

/** The application's part of a session. */
export interface Receiver {
  receive(data: Uint8Array): void;
  close(): void;
}

export interface DtlsOptions extends Endpoint {
  /** Path of the built native/dtls.c. */
  readonly program: string;
  /** Returns the 32-byte pre-shared key of an identity; undefined if the identity is unknown. */
  readonly keyOf: (identity: string) => Uint8Array | undefined;
  readonly accept: (channel: Channel) => Receiver;
  /** Called for a handshake that ends after its client has named an identity. The identity is not authenticated. */
  readonly onFailure?: (identity: string, address: string) => void;
  /** Called for a hello that is dropped because its address has too many handshakes. Its client repeats it. */
  readonly onCrowded?: (address: string) => void;
  readonly limits?: Partial<DtlsLimits> | undefined;
}

export interface DtlsServer extends Endpoint {
  /** Rejects if the engine fails. */
  readonly ended: Promise<void>;
  stop(): Promise<void>;
}

interface Session {
  readonly slot: number;
  readonly peer: RemoteInfo;
  /** The peer's IPv4 address or IPv6 /64, by which handshakes are limited. */
  readonly site: string;
  /**
   * The session's ClientHello, to recognise a retransmission. The record header is left out, because it differs each
   * time.
   */
  readonly hello: Buffer;
  /** Start time, in milliseconds of a monotonic clock. */
  readonly begun: number;
  /** `hello` until the engine has verified the cookie, and so the address. */
  state: "hello" | "handshake" | "open" | "closing";
  identity?: string;
  receiver?: Receiver;
  timer?: NodeJS.Timeout;
}

/** @throws SwarmkeepError `dtls-failed`, `port-in-use`, `port-forbidden`, `address-unknown` */
export async function startDtlsServer(options: DtlsOptions): Promise<DtlsServer> {
  const socket = createSocket(isIPv6(options.host) ? "udp6" : "udp4");
  let isClosed = false;
  const engine = await startEngine(options.program, (kind, slot, content) => sessions.onEvent(kind, slot, content));
  const sessions: Sessions = new Sessions(options, engine, (datagram, { port, address }) => {
    // A datagram that cannot be sent is lost like any other.
    if (!isClosed && port !== 0) socket.send(datagram, port, address, () => undefined);
  });
  async function stop(): Promise<void> {
    socket.removeAllListeners("message");
    sessions.closeAll();
    await engine.stop();
    if (!isClosed) socket.close();
    isClosed = true;
  }
  try {
    await once(socket.bind(options.port, options.host), "listening");
  } catch (cause) {
    await stop();
    throw listenError(options.host, options.port, cause);
  }
  socket.on("message", (datagram, peer) => sessions.onDatagram(datagram, peer)).on("error", () => undefined);
  return { host: options.host, port: socket.address().port, ended: engine.ended, stop };
}

class Sessions {
  readonly #options: DtlsOptions;
  readonly #limits: DtlsLimits;
  readonly #engine: Engine;
  readonly #send: (datagram: Uint8Array, peer: RemoteInfo) => void;
  /** Sessions by engine slot, least recently active first. */
  readonly #bySlot = new Map<number, Session>();
  /** An open session stays until a newer handshake from its address and port is complete (RFC 6347, section 4.2.8). */
  readonly #byPeer = new Map<string, readonly Session[]>();
  readonly #free = Array.from({ length: SLOTS }, (_, slot) => slot);

  constructor(options: DtlsOptions, engine: Engine, send: (datagram: Uint8Array, peer: RemoteInfo) => void) {
    this.#options = options;
    this.#limits = { ...DTLS_LIMITS, ...options.limits };
    this.#engine = engine;
    this.#send = send;
  }

  onDatagram(datagram: Buffer, peer: RemoteInfo): void {
    if (datagram.length > MAXIMUM_DATAGRAM || this.#engine.isBusy) return;
    const records = recordsOf(datagram);
    if (records[0] !== undefined && isClientHello(records[0])) return this.#onHello(records[0], peer);
    for (const { slot, state } of this.#byPeer.get(nameOf(peer)) ?? []) {
      // Records of epoch 0 are not authenticated, and must not end an open session.
      for (const record of records.filter((one) => state !== "open" || epochOf(one) !== 0)) {
        this.#engine.command(COMMAND.receive, slot, record);
      }
    }
  }

  #onHello(record: Buffer, peer: RemoteInfo): void {
    const name = nameOf(peer);
    const known = this.#byPeer.get(name) ?? [];
    const hello = record.subarray(RECORD_HEADER_LENGTH);
    const same = known.find((session) => session.hello.equals(hello));
    if (same !== undefined) {
      if (same.state === "handshake") this.#engine.command(COMMAND.receive, same.slot, record);
      return;
    }
    if (hasCookie(hello) && !this.#hasRoom(peer)) return this.#options.onCrowded?.(peer.address);
    const slot = this.#free.pop();
    if (slot === undefined) return;
    const session: Session = {
      slot,
      peer,
      site: addressKey(peer.address),
      hello,
      begun: performance.now(),
      state: "hello",
    };
    this.#bySlot.set(slot, session);
    this.#byPeer.set(name, [...known, session]);
    const cookieInput = Buffer.alloc(PEER_LENGTH);
    cookieInput.write(name);
    this.#engine.command(COMMAND.begin, slot, Buffer.concat([cookieInput, record]));
  }

  onEvent(kind: number, slot: number, content: Buffer): void {
    const session = this.#bySlot.get(slot);
    if (session === undefined) return;
    if (kind === EVENT.datagram) this.#send(content, session.peer);
    else if (kind === EVENT.identity) this.#identify(session, content.toString("latin1"));
    else if (kind === EVENT.closed) this.#forget(session);
    else if (session.state === "closing") return;
    else if (kind === EVENT.accepted) this.#accept(session);
    else if (kind === EVENT.open) this.#open(session, content.readUInt16BE());
    else if (kind === EVENT.data) {
      this.#keep(session, this.#limits.idleMilliseconds);
      session.receiver?.receive(content);
    }
  }

  closeAll(): void {
    for (const session of this.#bySlot.values()) this.#close(session);
  }

  #hasRoom({ address, port }: RemoteInfo): boolean {
    const since = performance.now() - this.#limits.protectedMilliseconds;
    const own = addressKey(address);
    let count = 0;
    for (const { peer, site, state, hello, begun } of this.#bySlot.values()) {
      const isUnfinished = state === "handshake" || (state === "hello" && hasCookie(hello));
      if (isUnfinished && begun > since && site === own && (peer.port !== port || peer.address !== address)) count += 1;
    }
    return count < this.#limits.handshakesPerAddress;
  }

  #accept(session: Session): void {
    const { peer } = session;
    const others = this.#inState("handshake");
    const ofAddress = others.filter((other) => other.site === session.site);
    const replaced = ofAddress.find((other) => nameOf(other.peer) === nameOf(peer));
    if (replaced !== undefined) this.#close(replaced);
    else if (ofAddress.length >= this.#limits.handshakesPerAddress) this.#close(ofAddress[0]);
    else if (others.length >= this.#limits.handshakes) this.#close(oldestOfBusiest(others));
    session.state = "handshake";
    this.#keep(session, this.#limits.handshakeMilliseconds);
  }

  /** An unknown identity fails like a wrong key, so that identities cannot be probed (RFC 4279, section 2). */
  #identify(session: Session, identity: string): void {
    session.identity = identity;
    const key = this.#options.keyOf(identity);
    this.#engine.giveKey(key?.length === KEY_LENGTH ? key : randomBytes(KEY_LENGTH));
  }

  #open(session: Session, maximumRecordBytes: number): void {
    const { slot, peer, identity = "" } = session;
    const others = this.#inState("open");
    const ofIdentity = others.filter((other) => other.identity === identity);
    const replaced = this.#byPeer.get(nameOf(peer))?.find(({ state }) => state === "open");
    // Drop the old session without an alert, which would reach the new client under the old keys.
    this.#close(replaced, COMMAND.drop);
    const countOf = (list: readonly Session[]): number => list.filter(({ state }) => state === "open").length;
    if (countOf(ofIdentity) >= this.#limits.sessionsPerIdentity) this.#close(ofIdentity[0]);
    if (countOf(others) >= this.#limits.sessions) this.#close(others[0]);
    session.state = "open";
    this.#keep(session, this.#limits.idleMilliseconds);
    session.receiver = this.#options.accept({
      identity,
      maximumRecordBytes,
      send: (data) => {
        // The slot of a closed session may belong to another one by now.
        if (session.state === "open") this.#engine.command(COMMAND.send, slot, data);
      },
    });
  }

  #inState(state: Session["state"]): Session[] {
    return [...this.#bySlot.values()].filter((session) => session.state === state);
  }

  /** Restarts a session's timeout. Only authenticated records may extend a session. */
  #keep(session: Session, milliseconds: number): void {
    clearTimeout(session.timer);
    session.timer = setTimeout(() => this.#close(session), milliseconds);
    this.#bySlot.delete(session.slot);
    this.#bySlot.set(session.slot, session);
  }

  #close(session: Session | undefined, command: number = COMMAND.close): void {
    if (session === undefined || session.state === "closing") return;
    this.#end(session);
    this.#engine.command(command, session.slot);
  }

  #end(session: Session): void {
    const { state, identity, peer } = session;
    if (state === "closing") return;
    session.state = "closing";
    clearTimeout(session.timer);
    session.receiver?.close();
    if (state === "handshake" && identity !== undefined) this.#options.onFailure?.(identity, peer.address);
    const name = nameOf(peer);
    const others = (this.#byPeer.get(name) ?? []).filter((other) => other !== session);
    if (others.length === 0) this.#byPeer.delete(name);
    else this.#byPeer.set(name, others);
  }

  #forget(session: Session): void {
    this.#end(session);
    this.#bySlot.delete(session.slot);
    this.#free.push(session.slot);
  }
}

function oldestOfBusiest(sessions: readonly Session[]): Session | undefined {
  const counts = new Map<string, number>();
  for (const { site } of sessions) counts.set(site, (counts.get(site) ?? 0) + 1);
  const most = Math.max(...counts.values());
  return sessions.find(({ site }) => counts.get(site) === most);
}

/**
 * Identifies a peer. The port comes first, so that truncation to the cookie's input length can only cut an IPv6 zone.
 */
function nameOf({ address, port }: RemoteInfo): string {
  return `${port} ${address}`;
}

/**
 * Returns the complete records at the beginning of a datagram (RFC 6347, section 4.1). They are passed on one by one:
 * mbed TLS 2.28 ends a session if a datagram has a few bytes after a record, even after one that it discards.
 */
function recordsOf(datagram: Buffer): Buffer[] {
  const records: Buffer[] = [];
  for (let at = 0; at + RECORD_HEADER_LENGTH < datagram.length && records.length < MAXIMUM_RECORDS;) {
    const end = at + RECORD_HEADER_LENGTH + datagram.readUInt16BE(at + RECORD_HEADER_LENGTH - 2);
    if (end > datagram.length) break;
    records.push(datagram.subarray(at, (at = end)));
  }
  return records;
}

function epochOf(record: Buffer): number {
  return record.readUInt16BE(3);
}

/** A record of type handshake (22) with a message of type 1 (RFC 6347, section 4.2.2). */
function isClientHello(record: Buffer): boolean {
  return record[0] === 22 && epochOf(record) === 0 && record[RECORD_HEADER_LENGTH] === 1;
}

/**
 * The length of the cookie follows the message's header (12 bytes), the version, the random value and the session id.
 */
function hasCookie(hello: Buffer): boolean {
  return (hello[47 + (hello[46] ?? 0)] ?? 0) > 0;
}
