/**
 * Refuses a request that is still arriving. Many clients read only after they have sent everything, and would see a
 * broken pipe if the connection were closed at once. So the rest is read and discarded, for a limited time.
 */
import type { Socket } from "node:net";
import { PassThrough, finished } from "node:stream";

import type { FastifyReply } from "fastify";

import { answerBadRequest, endWithError } from "../../base/net/server-errors.js";
import { JSON_ERRORS, requestError } from "./errors.js";
import { LIMITS } from "./limits.js";

/** The connections on which the HTTP parser has failed. */
const refused = new WeakSet<Socket>();

/** Sends the whole answer at once, but ends it only with the request, which has its own time limit. */
export function sendRefusal(reply: FastifyReply, body: Uint8Array): void {
  const { req: request } = reply.raw;
  const hasBody = (request.headers["content-length"] ?? request.headers["transfer-encoding"]) !== undefined;
  if (request.complete || !hasBody) return void reply.send(body);
  const answer = new PassThrough();
  answer.write(body);
  finished(request.resume(), () => answer.end());
  reply.header("content-length", body.length).send(answer);
}

/** Answers an error of the HTTP parser, which reports it again for each further piece of the request. */
export function refuseUnparsed(error: Error, socket: Socket): void {
  if (refused.has(socket)) return;
  refused.add(socket);
  const explained = socket.writable ? requestError(error) : undefined;
  if (explained === undefined) answerBadRequest(error, socket, JSON_ERRORS);
  else endWithError(socket, explained, JSON_ERRORS);
  if (socket.destroyed) return;
  const timer = setTimeout(() => socket.destroy(), LIMITS.lingerMilliseconds).unref();
  socket.once("close", () => clearTimeout(timer));
}

/** Whether `refuseUnparsed` has answered. A body can still arrive after its 408, and must then have no effect. */
export function wasRefused(socket: Socket): boolean {
  return refused.has(socket);
}
