/**
 * Headers for caches, and conditional requests (RFC 9110, section 13; RFC 9111), for all ports of a validator.
 *
 * The entity tag is the only validator. Dates cannot tell two files of one second apart, a list is signed some seconds
 * after its date, and a cache without Last-Modified asks with its own clock. Expires is left out too: max-age overrides
 * it, and a cache that reads only Expires would keep a revocation list until its end.
 */
import { createHash } from "node:crypto";
import type { IncomingMessage } from "node:http";

/** The part of an answer that decides how it is cached. */
export interface Cacheable {
  /** Seconds for which caches may keep the answer; not cached if not given. */
  readonly maximumAge?: number;
  /** The `entityTag` of the body, with which caches revalidate it. */
  readonly etag?: string;
  /** Further seconds for which a mirror that is cut off may keep the answer (RFC 5861, section 4). */
  readonly staleSeconds?: number;
}

export interface Message {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** Undefined for 304, which must have no Content-Length of 0: Squid would serve its copy as an empty file. */
  readonly body: Uint8Array | undefined;
}

/** `main-plain` is the main port without TLS, and `plain` the port for mirrors. */
type Port = "tls" | "main-plain" | "plain";

/** Returns a strong validator (RFC 9110, section 8.8.3), with its quotes. */
export function entityTag(content: Uint8Array | string): string {
  return `"${createHash("sha256").update(content).digest("base64url").slice(0, 22)}"`;
}

/** Returns the status, headers and body that a request gets for a route's answer or for an error. */
export function messageOf(
  answer: Cacheable & Partial<Message> & { readonly body: Uint8Array; readonly type: string },
  { method, headers: asked }: Pick<IncomingMessage, "method" | "headers">,
  port: Port,
): Message {
  const { status = 200, body, type } = answer;
  const [control, etag] = [cacheControl(answer, port), tagOf(answer)];
  const headers = { ...(control && { "cache-control": control }), ...(etag && { etag }), ...answer.headers };
  if (status === 200 && (method === "GET" || method === "HEAD")) {
    const { "if-match": ifMatch, "if-none-match": ifNoneMatch } = asked;
    if (ifMatch !== undefined && !namesTag(ifMatch, etag))
      return { status: 412, headers: { "cache-control": "no-store" }, body: new Uint8Array() };
    // This condition compares weakly, and nginx weakens the tag of an answer that it compresses.
    if (ifNoneMatch !== undefined && namesTag(ifNoneMatch.replaceAll('W/"', '"'), etag))
      return { status: 304, headers, body: undefined };
  }
  return { status, headers: { "content-type": type, ...headers }, body };
}

function cacheControl({ maximumAge, etag, staleSeconds = 0 }: Cacheable, port: Port): string | undefined {
  // A small device asks one member because it expects news, and turns to the next member only after an error. So a
  // cache on its path may neither answer by itself, nor hide that the member is down.
  if (port === "main-plain") return etag === undefined ? "no-store" : "no-cache";
  if (maximumAge === undefined) return port === "tls" ? undefined : "no-store";
  if (port === "tls" && etag === undefined) return `max-age=${maximumAge}`;
  // Without either directive, Squid hides errors behind its copy for a week (RFC 9111, section 4.2.4).
  return `public, max-age=${maximumAge}, ${staleSeconds > 0 ? `stale-if-error=${staleSeconds}` : "must-revalidate"}`;
}

/** Covers the route's own headers, which carry news: after a 304, nginx keeps their old values, and Squid removes none. */
function tagOf({ etag, headers = {} }: Cacheable & Partial<Message>): string | undefined {
  return etag === undefined || Object.keys(headers).length === 0 ? etag : entityTag(etag + JSON.stringify(headers));
}

function namesTag(condition: string, etag: string | undefined): boolean {
  return condition.split(",").some((tag) => [etag, "*"].includes(tag.trim()));
}
