/** Routes of the API, and the form of their answers. */
import { randomUUID } from "node:crypto";

import { statusOf } from "../../base/net/error-body.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { WorkQueue } from "../../base/runtime/work-queue.js";
import type { TransitKeys } from "./keys.js";
import type { Mount, Mounts } from "./mounts.js";
import { type Shape, type Values, readParameters } from "./parameters.js";
import type { Grant, Permission } from "./tokens.js";
import { type Fields, TransitError } from "./values.js";

export interface Answer {
  readonly status: number;
  readonly body?: Fields;
}

/** The named groups of a route's path. */
export type PathParts = Readonly<Partial<Record<string, string>>>;

/** A request to a mount of the transit engine. */
export interface Call {
  readonly keys: TransitKeys;
  readonly mounts: Mounts;
  readonly mount: Mount;
  readonly grant: Grant;
  readonly parts: PathParts;
  /** The key name in the request's path; empty if the path has none. */
  readonly name: string;
  /** The key's name in the client's folder, including the mount's prefix. */
  readonly stored: string;
  /** Limits the concurrency of all work that involves custodians. */
  readonly queue: WorkQueue;
  readonly signal: AbortSignal;
}

export interface Address {
  /** PUT counts as POST, and GET with `list=true` as LIST. */
  readonly method: "GET" | "LIST" | "POST" | "DELETE";
  /** A regular expression for the whole path below the mount. */
  readonly path: string;
  /** The required permission. `none` needs no token, and `token` accepts any valid token. */
  readonly needs: Permission | "token" | "none";
}

export interface Route<C = Call> extends Omit<Address, "path"> {
  readonly pattern: RegExp;
  answer(call: C, fields: Fields): Promise<Answer>;
}

/** Vault's form of a key's name. */
export const NAME = String.raw`(?<name>\w(?:[\w.-]*\w)?)`;

/** Defines a route. The handler receives only the declared parameters, and a request with any other is rejected. */
export function route<C, S extends Shape>(
  { path, ...address }: Address,
  parameters: S,
  handle: (call: C, values: Values<S>) => Answer | Promise<Answer>,
): Route<C> {
  return {
    ...address,
    pattern: new RegExp(`^${path}$`),
    answer: async (call, fields) => handle(call, readParameters(parameters, fields)),
  };
}

interface Envelope {
  readonly status?: number;
  readonly warnings?: readonly string[];
  /** The response's `mount_type`. */
  readonly type?: string;
}

export function answerWith(
  data: Fields | null,
  { status = 200, warnings = [], type = "transit" }: Envelope = {},
): Answer {
  const lease = { request_id: randomUUID(), lease_id: "", renewable: false, lease_duration: 0 };
  const rest = { wrap_info: null, warnings: warnings.length === 0 ? null : warnings, auth: null, mount_type: type };
  return { status, body: { ...lease, data, ...rest } };
}

/** The status and message of an error in the API's form, which has no field for advice. */
export function describeFailure(error: unknown): { readonly status: number; readonly message: string } {
  if (error instanceof TransitError) return { status: error.status, message: error.message };
  if (!(error instanceof SwarmkeepError)) return { status: 500, message: "internal error" };
  return { status: statusOf(error), message: `${error.message} (${error.code}). ${error.advice}` };
}
