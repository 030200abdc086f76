/** How long a request waits for its operation, and the answer 202 for a client that prefers to ask again (RFC 7240). */
import type { FastifyReply } from "fastify";

import type { ConnectionTable } from "../../base/net/connection-table.js";
import { type Clock, pause } from "../../base/runtime/clock.js";
import { LIMITS } from "./limits.js";
import * as s from "./schema.js";

/** TCP probes detect a vanished client, and keep a silent connection in the tables of firewalls. */
const PROBE_MILLISECONDS = 60_000;

export const PENDING = s.named(
  "Pending",
  s.object({ state: s.oneOf("The operation has no result yet", ["running"]), advice: s.string("The next step") }),
);

/**
 * Returns the seconds after which a Prefer header asks for 202, or undefined if it lacks `respond-async`. Names ignore
 * case, the first instance counts, and anything unknown is ignored (section 2).
 */
export function parsePreferredWait(header = ""): number | undefined {
  const preferences = header
    .replace(/"((?:[^"\\]|\\.)*)"?/g, (_quoted, value: string) => (/^\d*$/.test(value) ? value : "?"))
    .split(",")
    .map((one) => (one.split(";")[0] ?? "").split("=").map((part) => part.trim().toLowerCase()));
  if (!preferences.some(([name]) => name === "respond-async")) return undefined;
  const [, wait = ""] = preferences.find(([name]) => name === "wait") ?? [];
  // One second leaves time to read a stored answer, or to refuse a wrong value.
  return /^\d+$/.test(wait) ? Math.max(1, Math.min(Number(wait), LIMITS.answerSeconds)) : LIMITS.answerSeconds;
}

/**
 * Runs `wait` with a signal that is aborted after `seconds`, or when the client disconnects. Meanwhile the connection
 * has no timeout, and takes no room from new ones.
 */
export async function whileClientWaits<T>(
  { raw: response }: FastifyReply,
  seconds: number | undefined,
  { connections, clock }: { readonly connections: ConnectionTable; readonly clock: Clock },
  wait: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const [{ socket }, over] = [response.req, new AbortController()];
  const end = (): void => over.abort();
  // Node closes a silent connection unless this event has a listener, and `hold` does not take every connection.
  const stay = (): void => undefined;
  response.on("close", end).on("timeout", stay);
  if (socket.writable) socket.setKeepAlive(true, PROBE_MILLISECONDS);
  else end();
  if (seconds !== undefined) void pause(1_000 * seconds, over.signal, clock).then(end);
  try {
    const result = wait(over.signal);
    await connections.hold(socket, async () => void (await result));
    return await result;
  } finally {
    response.off("close", end).off("timeout", stay);
    end();
  }
}

/** Makes the reply a 202, and returns its body. */
export function pending(reply: FastifyReply): object {
  reply.code(202).headers({ "preference-applied": "respond-async", "retry-after": 1 });
  return { state: "running", advice: "Repeat the request with the same idempotency key until the status is not 202." };
}
