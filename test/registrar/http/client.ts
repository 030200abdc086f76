/** A plain client of the registrar's API, which can also send wrong requests. */
import type { IncomingHttpHeaders } from "node:http";

import { httpRequest } from "../../../src/base/net/http-request.js";

/** Tests read answers without types, as other software does. */
export type Json = ReturnType<typeof JSON.parse>;

export interface Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Json;
  /** The status, followed by the code of an error. */
  readonly outcome: string;
}

/** @param request a method and a path. @param body a text is sent as it is */
export type Caller = (request: string, body?: unknown, headers?: Record<string, string>) => Promise<Reply>;

export function callerOf(url: string, token?: string): Caller {
  return async (request, body, more) => {
    const [method = "", path] = request.split(" ");
    const answer = await httpRequest(url, {
      method,
      path,
      agent: false,
      headers: {
        ...(token !== undefined && { authorization: `Bearer ${token}` }),
        ...(body !== undefined && { "content-type": "application/json" }),
        ...more,
      },
      ...(body !== undefined && { body: Buffer.from(typeof body === "string" ? body : JSON.stringify(body)) }),
      maximumBytes: 1 << 24,
      milliseconds: 300_000,
    });
    const parsed = JSON.parse(answer.body.toString());
    const outcome = [answer.status, parsed.error?.code].filter(Boolean).join(" ");
    return { status: answer.status, headers: answer.headers, body: parsed, outcome };
  };
}
