/** Mutual TLS connections to custodians. Each custodian is authenticated by its pin, the hash of its TLS public key. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { type Client, type ClientOptions, createClient } from "../../base/net/client.js";
import { parseEndpoint } from "../../base/net/endpoint.js";
import { RemoteError } from "../../base/net/error-body.js";
import { retry } from "../../base/runtime/retry.js";
import type { Target } from "../core/mandate.js";
import { encodeEnvelope } from "../core/delegated-request.js";
import { CUSTODY_PATH } from "../core/paths.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { ClientUser } from "./client-settings.js";
import type { Locator } from "./locator.js";

const TOO_MANY_REQUESTS = 429;
/** Retry limit, which bounds requests without an abort signal: ten minutes at a Retry-After of one second. */
const PATIENT_ATTEMPTS = 600;
/** Retry limit for an overloaded custodian: 30 s at a Retry-After of 2 s, which outlasts a committee handover. */
const OVERLOADED_ATTEMPTS = 15;
/** Limit on cached clients. Custodians use this class too, and customers decide how many peers they connect to. */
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
  /** Evicted clients are closed, which lets their in-flight requests finish. */
  readonly #clients = new BoundedMap<string, Client>(MAXIMUM_CLIENTS, (client) => client.close());
  readonly #end = new AbortController();
  readonly #user: ClientUser;
  readonly #locator: Locator | undefined;

  /**
   * Creates a client that connects to each custodian on first use.
   * @param connect replaces the connection to a custodian, for tests
   * @param locator finds custodians that have moved
   */
  constructor(user: ClientUser, connect: (options: ClientOptions) => Client = createClient, locator?: Locator) {
    this.#locator = locator;
    this.#connect = connect;
    this.#user = user;
  }

  /** Aborts all requests, including those in flight. */
  abort(): void {
    this.#end.abort(new Error("the custody client is shutting down"));
    this.#locator?.close();
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
    this.#locator?.close();
  }

  /**
   * Posts a request, and retries after the delay that the custodian asks for. A rate-limited or overloaded custodian
   * rejects before doing any work, so even single-use second-round requests are safe to retry.
   * @param isWorthwhile selects the errors to retry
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
        ...(this.#locator && { open: this.#locator.opener(pin) }),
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

  /** Combines the request's signal with the shared one, without adding a listener to the latter for every request. */
  #signalOf({ signal }: CustodianRequest): AbortSignal {
    return AbortSignal.any([...(signal === undefined ? [] : [signal]), this.#end.signal]);
  }

  /**
   * If the client acts by the grant of an Ethereum account or a device, wraps the request with that grant. Requests to
   * a coordinating custodian already contain it.
   */
  #inNameOfUser(path: string, body: Uint8Array): { readonly path: string; readonly body: Uint8Array } {
    const { grant } = this.#user;
    if (grant === undefined || path === CUSTODY_PATH.coordinate) return { path, body };
    return { path: CUSTODY_PATH.granted, body: encodeEnvelope({ authority: grant, path, body }) };
  }
}

/** Whether the custodian rejected a request because this client exceeded its rate limit. */
export function isRateLimited({ status }: RemoteError): boolean {
  return status === TOO_MANY_REQUESTS;
}

function isPassing(error: RemoteError, failed: number): boolean {
  return isRateLimited(error) || (error.code === "overloaded" && failed < OVERLOADED_ATTEMPTS);
}

/** Rewrites generic connection errors, whose advice is about validators, for custodians. */
function refusalOf(endpoint: string, error: unknown): unknown {
  if (!(error instanceof SwarmkeepError)) return error;
  if (error.code === "wrong-key") {
    return new SwarmkeepError(`${endpoint} has a TLS key that does not match the pin`, {
      kind: "refused",
      code: "wrong-key",
      advice:
        "Compare the custodian's pin and endpoint with those that its operator sees in the output of `custodian run`.",
      details: error.details,
      cause: error,
    });
  }
  // A daemon has the routes of a custodian only if it is set up as one.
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
