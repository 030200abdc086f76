/**
 * The PROXY protocol (HAProxy's proxy-protocol.txt, versions 1 and 2), by which a TCP proxy names its client. Without it all
 * clients of a proxy would share the limits of one address.
 */
import { type Server, type Socket, isIP } from "node:net";

import { addressBytes, addressText } from "../encoding/ip-address.js";

const BINARY = Buffer.from("\r\n\r\n\0\r\nQUIT\n", "latin1");
const BINARY_FIXED_BYTES = 16;
/** The address length in bytes, indexed by the high four bits of the address family byte. */
const ADDRESS_BYTES: Readonly<Record<number, number>> = { 1: 4, 2: 16 };
const MAPPED_IPV4 = Buffer.alloc(12).fill(0xff, 10);
const MAXIMUM_LINE = 107;
/** The header size limit, with room for the custom fields that load balancers add in version 2. */
const MAXIMUM_HEADER = 2_048;

export interface ProxyHeader {
  readonly length: number;
  /** Undefined for a connection of the proxy itself, such as a health check. */
  readonly address: string | undefined;
}

export function readProxyHeader(received: Buffer): ProxyHeader | "incomplete" | "invalid" {
  const beginsWith = (start: Buffer): boolean =>
    received.subarray(0, start.length).equals(start.subarray(0, received.length));
  if (beginsWith(Buffer.from("PROXY "))) return readLine(received);
  if (!beginsWith(BINARY)) return "invalid";
  if (received.length < BINARY_FIXED_BYTES) return "incomplete";
  const [command, family] = [received.readUInt8(12), received.readUInt8(13) >> 4];
  const length = BINARY_FIXED_BYTES + received.readUInt16BE(14);
  // Version 2 with LOCAL or PROXY.
  if ((command !== 0x20 && command !== 0x21) || length > MAXIMUM_HEADER) return "invalid";
  if (received.length < length) return "incomplete";
  const bytes = command === 0x21 ? ADDRESS_BYTES[family] : undefined;
  if (bytes === undefined) return { length, address: undefined };
  // The header must have room for two addresses and two ports.
  if (length < BINARY_FIXED_BYTES + 2 * bytes + 4) return "invalid";
  return { length, address: plainText(received.subarray(BINARY_FIXED_BYTES, BINARY_FIXED_BYTES + bytes)) };
}

function readLine(received: Buffer): ProxyHeader | "incomplete" | "invalid" {
  const end = received.subarray(0, MAXIMUM_LINE).indexOf("\r\n");
  if (end < 0) return received.length < MAXIMUM_LINE ? "incomplete" : "invalid";
  const [, protocol, address = "", ...others] = received.toString("latin1", 0, end).split(" ");
  if (protocol === "UNKNOWN") return { length: end + 2, address: undefined };
  return protocol === `TCP${isIP(address)}` && isIP(address) !== 0 && others.length === 3
    ? { length: end + 2, address: canonical(address) }
    : "invalid";
}

/**
 * Requires a PROXY header on connections from `proxies`, and uses the client address in that header. Call this after
 * all `connection` listeners have been added.
 * @param milliseconds the timeout for the header
 */
export function readProxyHeaders(server: Server, proxies: readonly string[], milliseconds: number): void {
  const known = new Set(proxies.map(canonical));
  const listeners = server.listeners("connection") as ((socket: Socket) => void)[];
  const accept = (socket: Socket): void => listeners.forEach((listener) => listener.call(server, socket));
  server.removeAllListeners("connection").on("connection", (socket: Socket) => {
    if (!known.has(canonical(socket.remoteAddress ?? ""))) return accept(socket);
    const timer = setTimeout(() => socket.destroy(), milliseconds);
    let received = Buffer.alloc(0);
    const read = (part: Buffer): void => {
      received = Buffer.concat([received, part]);
      const header = readProxyHeader(received);
      if (header === "incomplete") return;
      if (header === "invalid") return void socket.destroy();
      clearTimeout(timer);
      socket.off("data", read).pause().unshift(received.subarray(header.length));
      if (header.address !== undefined) Object.defineProperty(socket, "remoteAddress", { value: header.address });
      accept(socket);
    };
    socket.on("data", read).on("error", () => socket.destroy());
    socket.once("close", () => clearTimeout(timer));
  });
}

function canonical(address: string): string {
  const bytes = addressBytes(address);
  return bytes === undefined ? address : plainText(bytes);
}

/**
 * Formats an address, and unwraps IPv4-mapped addresses from a dual-stack proxy. Otherwise all IPv4 clients would share
 * the limits of one /64.
 */
function plainText(address: Uint8Array): string {
  return addressText(MAPPED_IPV4.equals(address.subarray(0, 12)) ? address.subarray(12) : address);
}
