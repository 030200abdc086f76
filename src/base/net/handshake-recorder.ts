/**
 * Records a TLS server's handshakes, so that the server can prove a client's signature to other members. Node does not
 * expose handshake messages, so they are captured from the raw connection and decrypted with the secrets from the
 * `keylog` event.
 */
import { createDecipheriv } from "node:crypto";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import type { Server, TLSSocket } from "node:tls";

import { expand } from "@noble/hashes/hkdf.js";
import { sha256, sha384 } from "@noble/hashes/sha2.js";
import { hexToBytes } from "@noble/hashes/utils.js";

import {
  HANDSHAKE,
  type HandshakeMessage,
  MAXIMUM_HANDSHAKE_LENGTH,
  TLS13_SUITES,
  type Tls13Suite,
  readHandshakeMessages,
  suitesOf,
} from "../encoding/tls-handshake.js";
import { setCarrier } from "./connection-table.js";

const RECORD = { changeCipherSpec: 20, handshake: 22, encrypted: 23 } as const;
const TAG_LENGTH = 16;
const NONCE_LENGTH = 12;
/** Bytes that are kept of each direction. */
const RECORDED_BYTES = MAXIMUM_HANDSHAKE_LENGTH + 2_048;

/** The first bytes sent in one direction of a connection. */
class Recording {
  bytes: Buffer = Buffer.alloc(0);
  /** The handshake's traffic secret in TLS 1.3, which protects no application data. */
  secret: Uint8Array | undefined;

  add(chunk: Buffer): void {
    if (this.bytes.length < RECORDED_BYTES) {
      this.bytes = Buffer.concat([this.bytes, chunk.subarray(0, RECORDED_BYTES - this.bytes.length)]);
    }
  }
}

/** Passes a connection through, and records it until the handshake ends. */
class Tap extends Duplex {
  readonly raw: Socket;
  readonly address: string | undefined;
  readonly client = new Recording();
  readonly server = new Recording();
  isRecording = true;

  constructor(raw: Socket) {
    super({ allowHalfOpen: true });
    this.raw = raw;
    this.address = raw.remoteAddress;
    raw.on("data", (chunk: Buffer) => {
      if (this.isRecording) this.client.add(chunk);
      if (!this.push(chunk)) raw.pause();
    });
    raw.on("end", () => this.push(null));
    raw.on("error", () => this.destroy());
    raw.on("close", () => this.destroy());
  }

  override _read(): void {
    this.raw.resume();
  }

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error | null) => void): void {
    if (this.isRecording) this.server.add(chunk);
    this.raw.write(chunk, done);
  }

  override _final(done: () => void): void {
    this.raw.end(done);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.raw.destroy();
    done(error);
  }
}

/**
 * Finds the recorder under a TLS socket. Node has no public API for this, so a test guards the private fields used
 * here.
 */
function tapOf(socket: TLSSocket): Tap | undefined {
  const below = (socket as { _handle?: { _parentWrap?: { stream?: unknown } } })._handle?._parentWrap?.stream;
  return below instanceof Tap ? below : undefined;
}

/** Makes a server record its handshakes. Call it before it listens. */
export function recordHandshakes(server: Server): void {
  // Wrap only the last listener, Node's own, which starts TLS on any stream. The earlier listeners enforce connection
  // limits.
  const secure = server.listeners("connection").at(-1) as (stream: Duplex) => void;
  server.off("connection", secure).on("connection", (raw: Socket) => {
    if (!raw.destroyed) secure.call(server, new Tap(raw));
  });
  server.on("keylog", (line, socket) => {
    const [label, , secret = ""] = line.toString("latin1").trim().split(" ");
    const tap = tapOf(socket);
    if (tap === undefined) return;
    if (label === "CLIENT_HANDSHAKE_TRAFFIC_SECRET") tap.client.secret = hexToBytes(secret);
    if (label === "SERVER_HANDSHAKE_TRAFFIC_SECRET") tap.server.secret = hexToBytes(secret);
  });
  server.prependListener("secureConnection", (socket: TLSSocket) => {
    const tap = tapOf(socket);
    if (tap === undefined) return;
    tap.isRecording = false;
    setCarrier(socket, tap.raw);
    Object.defineProperty(socket, "remoteAddress", { value: tap.address });
  });
}

/**
 * Returns the messages of a connection's handshake, up to and with the client's CertificateVerify; undefined if there is
 * none, or they exceed `MAXIMUM_HANDSHAKE_LENGTH`.
 */
export function signedHandshake(socket: TLSSocket): Uint8Array | undefined {
  const tap = tapOf(socket);
  if (tap === undefined) return undefined;
  try {
    const [hello] = messagesOf(tap.server, undefined);
    const suite = hello && TLS13_SUITES.get(suitesOf(hello)[0] ?? 0);
    const [client, server] = [messagesOf(tap.client, suite), messagesOf(tap.server, suite)];
    // After a HelloRetryRequest the client has a second hello.
    const opening = client[1]?.type === HANDSHAKE.clientHello ? [client.shift(), server.shift()] : [];
    const last = suite === undefined ? HANDSHAKE.serverHelloDone : HANDSHAKE.finished;
    const all = [...opening, client.shift(), ...upTo(server, last), ...upTo(client, HANDSHAKE.certificateVerify)];
    const encoded = Buffer.concat(all.flatMap((message) => message?.encoded ?? []));
    const isSigned = all.at(-1)?.type === HANDSHAKE.certificateVerify;
    return isSigned && encoded.length <= MAXIMUM_HANDSHAKE_LENGTH ? encoded : undefined;
  } catch {
    // The recording is cut off in the middle of a handshake message.
    return undefined;
  }
}

function upTo(messages: readonly HandshakeMessage[], last: number): HandshakeMessage[] {
  return messages.slice(0, 1 + messages.findIndex(({ type }) => type === last));
}

/**
 * Returns the handshake messages sent in one direction. Without a TLS 1.3 suite, returns only the unencrypted messages.
 */
function messagesOf({ bytes, secret }: Recording, suite: Tls13Suite | undefined): HandshakeMessage[] {
  const decrypt = suite && secret && decryptor(suite, secret);
  const parts: Uint8Array[] = [];
  for (let at = 0; at + 5 <= bytes.length;) {
    const [type, end] = [bytes[at], at + 5 + bytes.readUInt16BE(at + 3)];
    const [header, content] = [bytes.subarray(at, at + 5), bytes.subarray(at + 5, end)];
    at = end;
    // TLS 1.3 sends this record for middleboxes; in TLS 1.2, encryption begins with it.
    if (type === RECORD.changeCipherSpec && suite !== undefined) continue;
    const part =
      type === RECORD.handshake ? content : type === RECORD.encrypted ? decrypt?.(header, content) : undefined;
    if (part === undefined) break;
    parts.push(part);
  }
  return readHandshakeMessages(Buffer.concat(parts));
}

/** Decrypts consecutive records (RFC 8446, sections 5.2, 5.3 and 7.3); undefined for those under a later key. */
function decryptor({ hash, cipher, keyLength }: Tls13Suite, secret: Uint8Array) {
  const derive = (name: string, length: number): Buffer => {
    const label = Buffer.from(`tls13 ${name}`);
    const info = Buffer.from([0, length, label.length, ...label, 0]);
    return Buffer.from(expand(hash === "sha256" ? sha256 : sha384, secret, info, length));
  };
  const [key, iv] = [derive("key", keyLength), derive("iv", NONCE_LENGTH)];
  let sequence = 0;
  return (header: Buffer, content: Buffer): Uint8Array | undefined => {
    const nonce = Buffer.from(iv);
    nonce.writeUInt16BE(iv.readUInt16BE(NONCE_LENGTH - 2) ^ sequence++, NONCE_LENGTH - 2);
    try {
      const decipher = createDecipheriv(cipher as "aes-128-gcm", key, nonce, { authTagLength: TAG_LENGTH });
      decipher.setAAD(header).setAuthTag(content.subarray(-TAG_LENGTH));
      const plain = Buffer.concat([decipher.update(content.subarray(0, -TAG_LENGTH)), decipher.final()]);
      // The plaintext consists of the content, one byte for the record type, and zero padding.
      const end = plain.findLastIndex((byte) => byte !== 0);
      return plain[end] === RECORD.handshake ? plain.subarray(0, end) : undefined;
    } catch {
      return undefined;
    }
  };
}
