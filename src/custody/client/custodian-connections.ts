/** Connections to custodians over TLS. Each custodian has to have the key of its pin, and the client authenticates by its own key. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { type Client, type ClientOptions, createClient } from "../../base/net/client.js";
import { parseEndpoint } from "../../base/net/endpoint.js";
import { RemoteError } from "../../base/net/error-body.js";
import { retry } from "../../base/runtime/retry.js";
import type { Target } from "../core/mandate.js";
import { encodeEnvelope } from "../core/order.js";
import { CUSTODY_PATH } from "../core/paths.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { ClientUser } from "./client-settings.js";

const TOO_MANY_REQUESTS = 429;
/** Ten minutes if a custodian asks for a second each time. Ends a request without a signal of its own. */
const PATIENT_ATTEMPTS = 600;
/** Half a minute if a custodian asks for 2 s each time: longer than a validator is busy with a handover. */
const OVERLOADED_ATTEMPTS = 15;
/** A custodian connects to the other custodians of all its keys, whose endpoints its customers choose. */
export const MAXIMUM_CLIENTS = 256;

export interface CustodianRequest {
  readonly body: Uint8Array;
  readonly signal?: AbortSignal;
  readonly timeoutMilliseconds?: number;
  readonly maximumAnswerBytes?: number;
}

export type Connections = Pick<CustodianConnections, "post" | "postPatiently">;

export class CustodianConnections {
  readonly #connect: (options: ClientOptions) => Client;
  /** Closing a client lets its requests in progress finish. */
  readonly #clients = new BoundedMap<string, Client>(MAXIMUM_CLIENTS, (client) => client.close());
  readonly #end = new AbortController();
  readonly #user: ClientUser;

  /** @param connect replaces the connection to a custodian, for tests */
  constructor(user: ClientUser, connect: (options: ClientOptions) => Client = createClient) {
    this.#connect = connect;
    this.#user = user;
  }

  /** Ends all requests, also those in progress. */
  abort(): void {
    this.#end.abort(new Error("the client of custodians ends"));
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }

  /**
   * Repeats a request at the time that the custodian names. Many operations at once exceed the rate that it permits, and wait. An
   * overloaded custodian refuses before it does anything, so a request of the second round can be repeated too.
   * @param isWorthwhile selects the errors after which the request is repeated
   */
  postPatiently(
    target: Target,
    path: string,
    request: CustodianRequest,
    isWorthwhile = isPassing,
  ): Promise<Uint8Array> {
    const delayAfter = (error: unknown, failed: number): number | undefined =>
      error instanceof RemoteError && error.retryAfter !== undefined && isWorthwhile(error, failed)
        ? 1_000 * error.retryAfter
        : undefined;
    const limits = { attempts: PATIENT_ATTEMPTS, signal: this.#signalOf(request) };
    return retry(() => this.post(target, path, request), { ...limits, delayAfter, keepsErrorOnAbort: true });
  }

  async post({ pin, endpoint }: Target, path: string, request: CustodianRequest): Promise<Uint8Array> {
    const name = `${endpoint} ${bytesToHex(pin)}`;
    const client = this.#clients.remember(name, () =>
      this.#connect({
        endpoint: parseEndpoint(endpoint),
        trust: { kind: "pin", pin },
        credentials: () => this.#user.credentials(),
      }),
    );
    try {
      const signal = this.#signalOf(request);
      return (await client.request({ method: "POST", ...request, ...this.#inNameOfUser(path, request.body), signal }))
        .body;
    } catch (error) {
      throw refusalOf(endpoint, error);
    }
  }

  /** Without a listener on the common signal for each request. */
  #signalOf({ signal }: CustodianRequest): AbortSignal {
    return AbortSignal.any([...(signal === undefined ? [] : [signal]), this.#end.signal]);
  }

  /** Adds the grant of an account. An order has it already. */
  #inNameOfUser(path: string, body: Uint8Array): { readonly path: string; readonly body: Uint8Array } {
    const { grant } = this.#user;
    if (grant === undefined || path === CUSTODY_PATH.coordinate) return { path, body };
    return { path: CUSTODY_PATH.granted, body: encodeEnvelope({ authority: grant, path, body }) };
  }
}

/** Whether a custodian has refused a request for the rate of this client. */
export function isRateLimited({ status }: RemoteError): boolean {
  return status === TOO_MANY_REQUESTS;
}

function isPassing(error: RemoteError, failed: number): boolean {
  return isRateLimited(error) || (error.code === "overloaded" && failed < OVERLOADED_ATTEMPTS);
}

/** Replaces errors of connections whose advice concerns validators. */
function refusalOf(endpoint: string, error: unknown): unknown {
  if (!(error instanceof SwarmkeepError)) return error;
  if (error.code === "wrong-key") {
    return new SwarmkeepError(`${endpoint} has a TLS key that does not match the pin`, {
      kind: "refused",
      code: "wrong-key",
      advice: "Compare the custodian's pin and endpoint with what its operator reads in the output of `custodian run`.",
      details: error.details,
      cause: error,
    });
  }
  if (error.code !== "not-found") return error;
  return new SwarmkeepError(`${endpoint} is not a custodian`, {
    kind: "refused",
    code: "not-custodian",
    advice:
      "Have its operator stop it, run `swarmkeep custodian init --customer` with this client's pin, and start it again.",
    details: { endpoint },
    cause: error,
  });
}
