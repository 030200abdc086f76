/** Parses the TLS handshake messages that a client's signature covers (RFC 5246, section 7.4; RFC 8446, section 4). */
import { malformed } from "./refusal.js";

export const HANDSHAKE = {
  clientHello: 1,
  serverHello: 2,
  certificate: 11,
  serverHelloDone: 14,
  certificateVerify: 15,
  finished: 20,
  messageHash: 254,
} as const;

/**
 * Size limit for the handshake up to the client's signature. It allows for post-quantum key shares and two certificate
 * chains.
 */
export const MAXIMUM_HANDSHAKE_LENGTH = 16_384;

export interface HandshakeMessage {
  readonly type: number;
  readonly body: Uint8Array;
  /** The whole message, including its header. */
  readonly encoded: Uint8Array;
}

/** Reads consecutive fields. Every method throws Refusal `malformed`. */
export class TlsReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get done(): boolean {
    return this.#at === this.#bytes.length;
  }

  take(length: number): Uint8Array {
    if (length > this.#bytes.length - this.#at) throw malformed("handshake", "is truncated");
    return this.#bytes.subarray(this.#at, (this.#at += length));
  }

  /** Reads an unsigned number of `size` bytes. */
  number(size: number): number {
    return this.take(size).reduce((high, low) => 256 * high + low, 0);
  }

  /** Reads a byte string with a length prefix of `size` bytes. */
  vector(size: number): Uint8Array {
    return this.take(this.number(size));
  }
}

/** @throws Refusal `malformed` */
export function readHandshakeMessages(encoded: Uint8Array): HandshakeMessage[] {
  const reader = new TlsReader(encoded);
  const messages: HandshakeMessage[] = [];
  for (let at = 0; !reader.done;) {
    const [type, body] = [reader.number(1), reader.vector(3)];
    messages.push({ type, body, encoded: encoded.subarray(at, (at += 4 + body.length)) });
  }
  return messages;
}

/** Returns the cipher suites that a ClientHello offers, or the one of a ServerHello. @throws Refusal `malformed` */
export function suitesOf({ type, body }: HandshakeMessage): number[] {
  const hello = new TlsReader(body);
  // Skip the version and the random bytes, then the session id.
  hello.take(34);
  hello.vector(1);
  const list = new TlsReader(type === HANDSHAKE.clientHello ? hello.vector(2) : hello.take(2));
  const suites: number[] = [];
  while (!list.done) suites.push(list.number(2));
  return suites;
}

export interface Tls13Suite {
  readonly hash: "sha256" | "sha384";
  readonly cipher: "aes-128-gcm" | "aes-256-gcm" | "chacha20-poly1305";
  readonly keyLength: number;
}

/** The TLS 1.3 cipher suites in `OPEN_TLS_PROFILE`, by their IANA number. */
export const TLS13_SUITES: ReadonlyMap<number, Tls13Suite> = new Map<number, Tls13Suite>([
  [0x1301, { hash: "sha256", cipher: "aes-128-gcm", keyLength: 16 }],
  [0x1302, { hash: "sha384", cipher: "aes-256-gcm", keyLength: 32 }],
  [0x1303, { hash: "sha256", cipher: "chacha20-poly1305", keyLength: 32 }],
]);
