/** How a device reaches validators: over TLS, or by a radio of its own. */
import type { Client, ClientCredentials, Trust } from "../../base/net/client.js";

/**
 * Creates a client for one validator, without connecting. `createClient` of src/base/net is the implementation with TLS.
 * @param credentials the device's certificate and key, requested for each request
 */
export type Transport = (endpoint: string, trust: Trust, credentials?: () => ClientCredentials | undefined) => Client;

/**
 * Sends GET requests to one server, and returns the verified result. It throws for an invalid answer. `onBegun` is
 * called when the server begins to answer.
 */
export type Question<T> = (get: (path: string, onBegun?: () => void) => Promise<Uint8Array>) => Promise<T>;
