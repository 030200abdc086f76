/**
 * Handles the API's requests with Fastify. A body is read only after the token and its rights are checked. The log has
 * names of tokens, operations and codes of errors, but no URL, header or body.
 */
import { randomUUID } from "node:crypto";
import { METHODS, type Server } from "node:http";

import { type FastifyInstance, type FastifyReply, type FastifyRequest, fastify } from "fastify";

import { retryAfterOf } from "../../base/net/error-body.js";
import { answerBadRequest } from "../../base/net/server-errors.js";
import type { Logger } from "../../base/runtime/log.js";
import type { RegistrarSession } from "../session.js";
import { Logins, type OpenRequests, expectNoBrowser, expectRight } from "./access.js";
import { JSON_ERRORS, answerTo, noRoute, stopped } from "./errors.js";
import { HoldAllowances } from "./hold-allowances.js";
import { LIMITS } from "./limits.js";
import { DESCRIPTION_PATH, openApiText } from "./openapi.js";
import { type Route, WRITING_HEADERS } from "./route.js";
import { ROUTES } from "./routes.js";
import { type JsonSchema, object } from "./schema.js";
import type { Token } from "./tokens.js";

export interface AppOptions {
  readonly server: Server;
  readonly hasTls: boolean;
  readonly session: RegistrarSession;
  readonly open: OpenRequests;
  readonly log: Logger;
  readonly stopping: AbortSignal;
}

export function createApp(options: AppOptions): FastifyInstance {
  const { server, hasTls, session, log, stopping } = options;
  const logins = new Logins(session.registrar.folder);
  const allowances = new HoldAllowances();
  const callers = new WeakMap<FastifyRequest, string>();

  function refuse(raised: unknown, request: FastifyRequest, reply: FastifyReply): void {
    const error = answerTo(raised, session.folder);
    const { status, code, challenge, allow } = error;
    const fields = { request: request.id, address: request.ip, token: callers.get(request), status, code };
    if (status >= 500) log.error({ ...fields, error: raised }, "request failed");
    // Anybody can cause the other refusals, at any rate.
    else log[callers.has(request) || status === 401 ? "info" : "debug"](fields, "request refused");
    const headers = { "retry-after": retryAfterOf(error), "www-authenticate": challenge, allow };
    for (const [name, value] of Object.entries(headers)) if (value !== undefined) reply.header(name, value);
    reply.code(status).type(JSON_ERRORS.type).send(JSON_ERRORS.encode(error));
  }

  const app = fastify({
    serverFactory: (handler) => server.on("request", handler),
    logger: false,
    bodyLimit: LIMITS.bodyBytes,
    genReqId: () => randomUUID(),
    routerOptions: { maxParamLength: LIMITS.headerBytes },
    // Fastify would by default convert wrong types, and drop misspelt fields.
    ajv: { customOptions: { coerceTypes: false, removeAdditional: false } },
    clientErrorHandler: (error, socket) => answerBadRequest(error, socket, JSON_ERRORS),
    frameworkErrors: (error, request, reply) => refuse(error, request, reply as unknown as FastifyReply),
  });
  app.removeContentTypeParser("text/plain");
  app.setErrorHandler(refuse);
  app.addHook("onRequest", async (request) => {
    expectNoBrowser(request.headers, hasTls);
    if (request.is404) throw noRoute(METHODS.filter((method) => app.findRoute({ method, url: request.url }) !== null));
  });
  app.addHook("onSend", async ({ id }, reply) => {
    reply.headers({ "x-request-id": id, "cache-control": "no-store", "x-content-type-options": "nosniff" });
    if (stopping.aborted) reply.header("connection", "close");
  });
  const description = openApiText(ROUTES);
  app.get(DESCRIPTION_PATH, (_request, reply) => reply.type("application/json").send(description));
  for (const route of ROUTES) {
    addRoute(app, route, options, allowances, async (request) => {
      const token = await logins.tokenOf(request.headers.authorization, request.ip);
      callers.set(request, token.name);
      return token;
    });
  }
  return app;
}

function addRoute(
  app: FastifyInstance,
  route: Route,
  { session, open, log, stopping }: AppOptions,
  allowances: HoldAllowances,
  tokenOf: (request: FastifyRequest) => Promise<Token>,
): void {
  const { operation, method, url, params = object({}), query = object({}), body, answer } = route;
  const writing = body && { body, headers: { ...WRITING_HEADERS, additionalProperties: true } };
  const fleetOf = (request: FastifyRequest): unknown => (request.params as { fleet?: unknown }).fleet;
  app.route({
    method,
    url,
    schema: { params, querystring: query, ...writing, response: { 200: answer } },
    onRequest: async (request) => {
      request.params = withTypes(request.params, params);
      request.query = withTypes(request.query, query);
      expectRight(await tokenOf(request), operation, fleetOf(request));
    },
    handler: async (request) => {
      // The token may have been revoked while the body arrived.
      const token = await tokenOf(request);
      if (stopping.aborted) throw stopped();
      const call = { session, params: request.params, query: request.query, body: request.body, caller: token.name };
      const idempotencyKey = request.headers["idempotency-key"]?.toString();
      const chargeHold = allowances.of(token.name);
      const result = await open.run(token, () => route.perform({ ...call, idempotencyKey, chargeHold }));
      const fields = { request: request.id, address: request.ip, token: token.name, fleet: fleetOf(request) };
      log[body === undefined ? "debug" : "info"]({ ...fields, operation }, "request answered");
      return result;
    },
  });
}

/** Converts the texts of a path or query to the types of their schemas. An invalid text stays, and is refused later. */
function withTypes(texts: unknown, { properties = {} }: JsonSchema): Record<string, unknown> {
  const converted = ([name, text]: [string, unknown]): [string, unknown] => {
    const { type } = properties[name] ?? {};
    if (type === "array") return [name, [text].flat()];
    if (type === "boolean" && (text === "true" || text === "false")) return [name, text === "true"];
    return [name, type === "integer" && /^\d{1,16}$/.test(String(text)) ? Number(text) : text];
  };
  return Object.fromEntries(Object.entries(texts as object).map(converted));
}
