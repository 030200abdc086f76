/**
 * One HTTP request with limits for its time and its answer. Uses `node:http` instead of `fetch`, which takes three times as long and
 * 8 MB of memory. Redirects are not followed, since they may lead to addresses that the caller did not name.
 */
import { type IncomingHttpHeaders, request as requestHttp } from "node:http";
import { type RequestOptions, request as requestHttps } from "node:https";
import { urlToHttpOptions } from "node:url";

import { untilAborted } from "../runtime/clock.js";
import { readStream } from "../runtime/limited-stream.js";
import { PROBE_MILLISECONDS, proxyRefused } from "./dialling.js";
import { allowanceFor } from "./link-speed.js";
import { connectTimeOf, outgoingAgent } from "./outgoing-agent.js";
import { endpointOfUrl, proxyFor } from "./proxy-settings.js";
import { USER_AGENT } from "./user-agent.js";

export interface BoundedRequest extends Omit<RequestOptions, "signal" | "timeout"> {
  /**
   * An `outgoingAgent` that keeps connections; or false for a direct connection, whatever proxy the environment names.
   */
  readonly agent?: RequestOptions["agent"];
  readonly body?: Uint8Array | string | undefined;
  /** The size limit for the response body. */
  readonly maximumBytes: number;
  /**
   * Whether the body of an answer with this status is needed; otherwise the connection is closed. By default always.
   */
  readonly readsBody?: (status: number) => boolean;
  /** The timeout for the complete response. It is extended if the connection was slow to open. */
  readonly milliseconds: number;
  /** Set if the server may hold the request until it has news. TCP then probes the silent connection. */
  readonly isHeld?: boolean;
  readonly signal?: AbortSignal | undefined;
}

export interface HttpAnswer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer<ArrayBuffer>;
}

export class RequestTimeout extends Error {}
export class AnswerTooLarge extends Error {}

/**
 * @param url `http:` or `https:`; options such as `hostname` take precedence
 * @throws RequestTimeout, AnswerTooLarge, the signal's reason, and errors of connections
 */
export async function httpRequest(url: URL | string, request: BoundedRequest): Promise<HttpAnswer> {
  const { body, maximumBytes, readsBody, milliseconds, isHeld, signal, ...options } = request;
  signal?.throwIfAborted();
  const target = new URL(url);
  const isSecure = target.protocol === "https:";
  const proxy = isSecure || options.agent === false ? undefined : proxyFor(endpointOfUrl(target), "http");
  const givenUp = new AbortController();
  const asked = {
    ...urlToHttpOptions(target),
    ...options,
    headers: { ...USER_AGENT, ...(options.headers as object) },
    agent: options.agent ?? outgoingAgent(target.protocol),
    stopDialling: givenUp.signal,
  };
  // Many proxies allow CONNECT only for TLS, so send plain HTTP to the proxy with an absolute URL.
  const forwarded = proxy && {
    path: target.origin + asked.path,
    headers: { ...asked.headers, ...proxy.headers },
  };
  const outgoing = (isSecure ? requestHttps : requestHttp)({ ...asked, ...forwarded });
  if (isHeld === true) outgoing.setSocketKeepAlive(true, PROBE_MILLISECONDS);
  let timer: NodeJS.Timeout | undefined;
  const answer = new Promise<HttpAnswer>((resolve, reject) => {
    // Reject directly, because destroying the request emits no error once the server has switched protocols.
    const expire = (): void => reject(new RequestTimeout(`no complete answer within ${milliseconds} ms`));
    timer = setTimeout(() => {
      timer = setTimeout(expire, allowanceFor(connectTimeOf(outgoing.socket), milliseconds));
    }, milliseconds);
    outgoing.on("error", reject);
    outgoing.once("response", (incoming) => {
      const { statusCode: status = 0, headers } = incoming;
      if (proxy !== undefined && status === 407) return reject(proxyRefused(proxy, endpointOfUrl(target), status));
      if (readsBody?.(status) === false) {
        resolve({ status, headers, body: Buffer.alloc(0) });
        return void outgoing.destroy();
      }
      const tooLarge = (): Error => new AnswerTooLarge(`more than ${maximumBytes} bytes`);
      readStream(incoming, maximumBytes, tooLarge).then((body) => resolve({ status, headers, body }), reject);
    });
    outgoing.end(body);
  });
  try {
    return await untilAborted(answer, signal);
  } catch (error) {
    outgoing.destroy();
    givenUp.abort();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}
