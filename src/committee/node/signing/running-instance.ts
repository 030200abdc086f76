/** Finds out, when a validator starts, whether another process with its TLS key answers at its registered endpoint. */

import { createClient } from "../../../base/net/client.js";
import { parseEndpoint } from "../../../base/net/endpoint.js";
import { PATH } from "../../core/api.js";
import { type SignedLease, decodeLease } from "../../core/instance-lease.js";
import { type RetryOptions, retry } from "../../../base/runtime/retry.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";

/** Timeout of the request to this validator's own endpoint in milliseconds. */
const TIMEOUT = 3_000;
/**
 * Retries while the process at the registered endpoint is overloaded or slow. Otherwise a copy would assume that the
 * process had stopped, and would overwrite the validator's registry entry.
 */
const WHILE_BUSY: RetryOptions = {
  milliseconds: 3 * TIMEOUT,
  delayAfter: (error) =>
    error instanceof SwarmkeepError && ["overloaded", "timeout"].includes(error.code) ? 250 : undefined,
};

/** Returns the lease of the process that answers at `endpoint` with the pinned key. */
export function leaseAt(endpoint: string, pin: Uint8Array, separator: Uint8Array): Promise<SignedLease> {
  return retry(() => requestLease(endpoint, pin, separator), WHILE_BUSY);
}

async function requestLease(endpoint: string, pin: Uint8Array, separator: Uint8Array): Promise<SignedLease> {
  const client = createClient({
    isDirect: true,
    endpoint: parseEndpoint(endpoint),
    trust: { kind: "pin", pin },
    timeoutMilliseconds: TIMEOUT,
  });
  try {
    const { body } = await client.request({ method: "GET", path: PATH.instanceLease });
    return decodeLease(body, separator);
  } finally {
    client.close();
  }
}

export function anotherInstance(endpoint: string): SwarmkeepError {
  return new SwarmkeepError(`another process of this validator is running at ${endpoint}: the data folder was copied`, {
    kind: "environment",
    code: "another-instance",
    advice: "Stop that process first if this one should run: only one may sign for a validator.",
    details: { endpoint },
  });
}
