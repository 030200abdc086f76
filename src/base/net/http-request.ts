/**
 * One HTTP request with limits for its time and its answer. Uses `node:http` instead of `fetch`, which takes three times as long and
 * 8 MB of memory. Redirects are not followed, since they may lead to addresses that the caller did not name.
 */
import { type IncomingHttpHeaders, request as requestHttp } from "node:http";
import { type RequestOptions, request as requestHttps } from "node:https";
import { urlToHttpOptions } from "node:url";

import { untilAborted } from "../runtime/clock.js";
import { readStream } from "../runtime/limited-stream.js";

export interface BoundedRequest extends Omit<RequestOptions, "signal" | "timeout"> {
  readonly body?: Uint8Array | string | undefined;
  /** Of the answer's body. */
  readonly maximumBytes: number;
  /** Whether the body of an answer with this status is needed; otherwise the connection is closed. By default always. */
  readonly readsBody?: (status: number) => boolean;
  /** Until the last byte of the answer. */
  readonly milliseconds: number;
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
  const { body, maximumBytes, readsBody, milliseconds, signal, ...options } = request;
  signal?.throwIfAborted();
  const target = urlToHttpOptions(new URL(url));
  const outgoing = (target.protocol === "https:" ? requestHttps : requestHttp)({ ...target, ...options });
  let timer: NodeJS.Timeout | undefined;
  const answer = new Promise<HttpAnswer>((resolve, reject) => {
    // Not by destroying the request, which emits no error if the server has switched protocols.
    timer = setTimeout(() => reject(new RequestTimeout(`no complete answer within ${milliseconds} ms`)), milliseconds);
    outgoing.on("error", reject);
    outgoing.once("response", (incoming) => {
      const { statusCode: status = 0, headers } = incoming;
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
    throw error;
  } finally {
    clearTimeout(timer);
  }
}
