/**
 * HTTP without TLS on a TLS port, for devices that trust only signatures (docs/protocol/http.md). Both kinds of
 * connection belong to one server, so they share its limits and timeouts.
 */
import { randomBytes } from "node:crypto";
import type { Server } from "node:https";
import type { Socket } from "node:net";

import type { FastifyReply } from "fastify";

import { type SwarmkeepError, refused } from "../statements/errors.js";
import { CHANNEL_BINDING_LENGTH } from "./channel-binding.js";

/** Headers that small devices pay for, and that neither they nor caches on their path read. */
const UNREAD_HEADERS = ["x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset"];

const plainSockets = new WeakSet<Socket>();

export const isPlain = (socket: Socket): boolean => plainSockets.has(socket);

/** An HTTP method begins with a capital letter, and a TLS handshake with the byte 22. */
const beginsRequest = (byte: number): boolean => byte >= 0x41 && byte <= 0x5a;

/**
 * Makes a server tell HTTP from TLS by a connection's first byte. Call it before the server listens.
 * @param milliseconds the timeout for that byte
 */
export function acceptPlainConnections(server: Server, milliseconds: number): void {
  // Wrap only the last listener, which starts TLS. The earlier ones enforce connection limits.
  const startTls = server.listeners("connection").at(-1) as (socket: Socket) => void;
  server.off("connection", startTls).on("connection", (socket: Socket) => {
    if (socket.destroyed) return;
    const close = (): void => void socket.destroy();
    const timer = setTimeout(close, milliseconds);
    socket.on("error", close).once("close", () => clearTimeout(timer));
    socket.once("readable", () => {
      const received = socket.read() as Buffer | null;
      if (received === null) return close();
      clearTimeout(timer);
      socket.unshift(received);
      if (!beginsRequest(received.readUInt8(0))) return startTls.call(server, socket);
      plainSockets.add(socket);
      // An HTTPS server starts its HTTP parser at this event, on any socket.
      server.emit("secureConnection", socket);
    });
  });
}

/** Returns a stand-in for the channel binding that a plain connection lacks. No signed request can match it. */
export const unknownBinding = (): Uint8Array => randomBytes(CHANNEL_BINDING_LENGTH);

/** Shortens the header of an answer on a plain connection. An error keeps its id, which the operator's log has too. */
export function shortenHeader(reply: FastifyReply): void {
  for (const name of UNREAD_HEADERS) reply.removeHeader(name);
  if (reply.statusCode < 400) reply.removeHeader("x-request-id");
}

/** @param what the request, such as `POST /v1/issue` */
export function tlsNeeded(what: string): SwarmkeepError {
  return refused("tls-needed", `${what} is not served without TLS`, "Connect to the same port with TLS 1.3.");
}

export function plainRoutesOff(): SwarmkeepError {
  return refused(
    "plain-routes-off",
    "this validator's operator has switched off the routes without TLS",
    "Use another validator or TLS, or ask the operator to run `swarmkeep validator init --plain-routes` and restart the validator.",
  );
}
