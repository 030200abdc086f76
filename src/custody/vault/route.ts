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
  /** The key in the path; empty if the path has none. */
  readonly name: string;
  /** Its name in the client's folder. */
  readonly stored: string;
  /** For all work that takes custodians. */
  readonly queue: WorkQueue;
  readonly signal: AbortSignal;
}

export interface Address {
  /** PUT counts as POST, and GET with `list=true` as LIST. */
  readonly method: "GET" | "LIST" | "POST" | "DELETE";
  /** A regular expression for the whole path below the mount. */
  readonly path: string;
  /** `none` takes no token, `token` any valid one. */
  readonly needs: Permission | "token" | "none";
}

export interface Route<C = Call> extends Omit<Address, "path"> {
  readonly pattern: RegExp;
  answer(call: C, fields: Fields): Promise<Answer>;
}

/** Vault's form of a key's name. */
export const NAME = String.raw`(?<name>\w(?:[\w.-]*\w)?)`;

/** The only way from the fields of a request to a handler: it gets the declared parameters, and others are refused. */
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
  /** The engine that answers. */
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
