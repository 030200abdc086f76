/** Errors of connections to a server. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { SwarmkeepError } from "../statements/errors.js";
import { type Endpoint, formatEndpoint } from "./endpoint.js";

interface Explanation {
  readonly code: string;
  readonly problem: string;
  readonly advice: string;
}

const SYSTEM_ERRORS: ReadonlyMap<string, Explanation> = new Map([
  [
    "ECONNREFUSED",
    {
      code: "connection-refused",
      problem: "refuses connections",
      advice: "Check the port, and that the server is running.",
    },
  ],
  ["ENOTFOUND", { code: "host-unknown", problem: "has no address", advice: "Check the name and the name server." }],
  [
    "EAI_AGAIN",
    { code: "host-unknown", problem: "cannot be resolved at the moment", advice: "Check the name server." },
  ],
  ["EHOSTUNREACH", { code: "host-unreachable", problem: "cannot be reached", advice: "Check the network." }],
  ["ENETUNREACH", { code: "host-unreachable", problem: "cannot be reached", advice: "Check the network." }],
  ["ETIMEDOUT", { code: "timeout", problem: "does not answer", advice: "Try again, or use another validator." }],
]);

const LOST: Explanation = {
  code: "connection-lost",
  problem: "closed the connection without an answer",
  advice: "Try again, or use another validator.",
};

function networkError(endpoint: Endpoint, { code, problem, advice }: Explanation, cause?: unknown): SwarmkeepError {
  const place = formatEndpoint(endpoint);
  return new SwarmkeepError(`${place} ${problem}`, {
    kind: "network",
    code,
    advice,
    details: { endpoint: place },
    cause,
  });
}

/** Converts a socket's failure to a typed error; typed errors are returned unchanged. */
export function connectionError(endpoint: Endpoint, cause: unknown, withKey: boolean): SwarmkeepError {
  if (cause instanceof SwarmkeepError) return cause;
  const code = String((cause as { code?: unknown } | null)?.code ?? "");
  const known = SYSTEM_ERRORS.get(code);
  if (known !== undefined) return networkError(endpoint, known, cause);
  if (code.startsWith("HPE_")) {
    const problem = "does not speak HTTP/1.1";
    return networkError(endpoint, { code: "not-http", problem, advice: "Check the endpoint." }, cause);
  }
  if (!/SSL|TLS|EPROTO/.test(code)) return networkError(endpoint, LOST, cause);
  // These alerts mean that the server has a different key for the identity, so the PSK binder failed (RFC 8446,
  // 4.2.11.2).
  if (withKey && /ILLEGAL_PARAMETER|DECRYPT/.test(code)) return keyRefused(endpoint, cause);
  return networkError(
    endpoint,
    {
      code: "tls-failed",
      problem: `does not agree on TLS 1.3 (${code})`,
      advice: "Check that the endpoint belongs to a validator.",
    },
    cause,
  );
}

/** The server does not know the identity, or has another key for it. */
export function keyRefused(endpoint: Endpoint, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(`${formatEndpoint(endpoint)} does not accept this pre-shared key`, {
    kind: "refused",
    code: "psk-refused",
    advice: "Check that this validator received the device's channel key from its registrar.",
    details: { endpoint: formatEndpoint(endpoint) },
    cause,
  });
}

export function wrongKey(endpoint: Endpoint, expected: Uint8Array, found: Uint8Array): SwarmkeepError {
  return new SwarmkeepError(`${formatEndpoint(endpoint)} has a TLS key that does not match the pin`, {
    kind: "refused",
    code: "wrong-key",
    advice: "Refresh the committee list; if the key still does not match, check the endpoint.",
    details: { endpoint: formatEndpoint(endpoint), expected: bytesToHex(expected), found: bytesToHex(found) },
  });
}

export function timedOut(endpoint: Endpoint, milliseconds: number): SwarmkeepError {
  return networkError(endpoint, {
    code: "timeout",
    problem: `did not answer within ${milliseconds} ms`,
    advice: "Try again, or use another validator.",
  });
}

export function answerTooLarge(endpoint: Endpoint, maximumBytes: number): SwarmkeepError {
  return networkError(endpoint, {
    code: "answer-too-large",
    problem: `answers with more than ${maximumBytes} bytes`,
    advice: "Ask another validator.",
  });
}
