/** The form of a route: an operation of the registrar, with the schemas of its request and its answer. */
import type { WritingOperations } from "../idempotency/once-types.js";
import { onceInParts } from "../idempotency/once.js";
import type { PartRunner } from "../operations/changes.js";
import type { RegistrarSession } from "../session.js";
import { LIMITS } from "./limits.js";
import * as s from "./schema.js";
import type { Operation } from "./tokens.js";

export const WRITING_HEADERS = s.object(
  {},
  {
    "idempotency-key": s.text(
      "A request that is repeated with the same token and key acts once, and gets the same answer",
      255,
      "^[!-~]+$",
    ),
    prefer: s.string(
      `With an idempotency key, \`respond-async\` asks for 202 after ${LIMITS.answerSeconds} s without a result, and \`respond-async, wait=5\` after 5 s (RFC 7240)`,
    ),
  },
);

export interface Call<Params, Query, Body> {
  readonly session: RegistrarSession;
  readonly params: Params;
  readonly query: Query;
  readonly body: Body;
  /** The name of the token. */
  readonly caller: string;
  /** The operations that the token permits. */
  readonly operations: readonly string[];
  readonly idempotencyKey: string | undefined;
  /** Charges a transaction of a hold or release, or a rotation of shards, to the token. */
  readonly charge: PartRunner;
}

export interface Route<Params = unknown, Query = unknown, Body = unknown, Answer = unknown> {
  readonly operation: Operation;
  readonly summary: string;
  /** A POST has a body, and writes. */
  readonly method: "GET" | "POST";
  /** The token needs the fleet `:fleet`; if the path has none, it needs all fleets. */
  readonly url: string;
  readonly params?: s.Schema<Params>;
  readonly query?: s.Schema<Query>;
  readonly body?: s.Schema<Body>;
  readonly answer: s.Schema<Answer>;
  perform(call: Call<Params, Query, Body>): Promise<NoInfer<Answer>>;
}

/** Infers a route's types from its schemas. */
export function route<Params, Query, Body, Answer>(definition: Route<Params, Query, Body, Answer>): Route {
  return definition;
}

/** Runs a writing operation in the name of the token, and only once for an idempotency key. */
export function write<Name extends keyof WritingOperations>(
  { session, caller, idempotencyKey: key, charge }: Call<unknown, unknown, unknown>,
  operation: Name,
  request: WritingOperations[Name]["request"],
): Promise<WritingOperations[Name]["result"]> {
  const orderedBy = `token:${caller}`;
  const id = key === undefined ? undefined : { caller: orderedBy, key };
  return onceInParts(session, id, operation, { ...request, orderedBy }, charge);
}
