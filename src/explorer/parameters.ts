/**
 * Definitions of routes' parameters. The server checks values by them, and the page of the API shows them. A route cannot
 * read a parameter that it does not define.
 */
import type { Database } from "./database.js";
import type { ListFilter, Source } from "./lines.js";
import { newest, textOf } from "./records.js";
import { SOLIDITY_NAMES, contractKey } from "./solidity-names.js";
import { parseTime } from "../base/statements/time.js";

export interface Parameter {
  /** The parameter's description, such as "number of the fleet". */
  readonly about: string;
  /** Describes the valid values, for error messages: "a whole number". */
  readonly wanted: string;
  readonly accepts: (value: string) => boolean;
  /** Value if it is not given. */
  readonly otherwise?: string;
  /** Returns an example value from this mesh for the API page; undefined if there is none yet. */
  readonly example?: (database: Database) => string | undefined;
}

export type Parameters = Readonly<Record<string, Parameter>>;

export const MAXIMUM_LENGTH = 300;
const NUMBER = /^\d{1,15}$/;
const SECONDS = /^\d{1,12}$/;

export function wholeNumber(
  about: string,
  options: Pick<Parameter, "otherwise" | "example"> & { readonly least?: number; readonly most?: number } = {},
): Parameter {
  const { least = 0, most = Infinity, ...rest } = options;
  const wanted = most === Infinity ? "a whole number" : `${least} to ${most}`;
  const accepts = (value: string): boolean => NUMBER.test(value) && Number(value) >= least && Number(value) <= most;
  return { about, wanted, accepts, ...rest };
}

export function oneOf(about: string, values: readonly string[], otherwise?: string): Parameter {
  return {
    about,
    wanted: `one of ${values.join(", ")}`,
    accepts: (value) => values.includes(value),
    ...(otherwise === undefined ? {} : { otherwise }),
  };
}

export function matching(
  about: string,
  { pattern, ...rest }: Pick<Parameter, "wanted" | "example"> & { readonly pattern: RegExp },
): Parameter {
  return { about, accepts: (value) => pattern.test(value), ...rest };
}

export function anyText(about: string): Parameter {
  return { about, wanted: `at most ${MAXIMUM_LENGTH} characters`, accepts: () => true };
}

function time(about: string): Parameter {
  return {
    about,
    wanted: "a time like 2026-12-22 or 2026-12-22T08:00Z",
    accepts: (value) => SECONDS.test(value) || parseTime(value) !== undefined,
  };
}

/**
 * Converts a time parameter to seconds since 1970.
 * @param value accepted by `time`
 */
export function secondsOf(value: string): number {
  return parseTime(value) ?? Number(value);
}

/** Takes an example from the newest event with a name. */
export function fromEvent(name: string, ...path: string[]): (database: Database) => string | undefined {
  return (database) => {
    const value = textOf(newest(database, name)?.args ?? {}, ...path);
    return value === "" ? undefined : value.toLowerCase();
  };
}

function address(about: string, options: Pick<Parameter, "example"> = {}): Parameter {
  const wanted = "an address, 0x and 40 hexadecimal digits";
  return matching(about, { wanted, pattern: /^0x[0-9a-f]{40}$/i, ...options });
}

export const VALIDATOR = address("account of the validator", { example: fromEvent("ValidatorAdmitted", "account") });
export const TENANT = address("account of the registrar", { example: fromEvent("GrantGiven", "registrar") });
export const ADDRESS = address("any address", { example: fromEvent("GrantGiven", "registrar") });
export const DEVICE = wholeNumber("index of the device", { example: fromEvent("BatchAppended", "base") });
export const FLEET = wholeNumber("number of the fleet", { example: fromEvent("FleetRegistered", "fleetId") });
export const GRANT = wholeNumber("number of the grant", { example: fromEvent("GrantGiven", "grantId") });
export const EPOCH = wholeNumber("number of the epoch", { example: fromEvent("OfficeTaken", "epoch") });
export const CEREMONY = wholeNumber("number of the ceremony", { example: fromEvent("CeremonyStarted", "ceremony") });
export const TRANSACTION = matching("hash of the transaction", {
  wanted: "a hash, 0x and 64 hexadecimal digits",
  pattern: /^0x[0-9a-f]{64}$/i,
  example: (database) =>
    database.get<Pick<Source, "hash">>("SELECT hash FROM transactions ORDER BY id DESC LIMIT 1")?.hash,
});

export function contractName(about: string): Parameter {
  return {
    about: `${about}, by its name in Solidity or its short key`,
    wanted: `one of ${Object.values(SOLIDITY_NAMES).join(", ")}`,
    accepts: (value) => contractKey(value) !== undefined,
  };
}

export const SHOW = oneOf(
  "`notable` leaves out routine: the heads, rotations and measurements of a healthy mesh",
  ["all", "notable"],
  "all",
);

/** The sort orders and filters that a list supports. */
export interface ListOptions {
  /** Additional sort orders: maps each name to a column that has a database index. */
  readonly sorts?: Readonly<Record<string, string>>;
  readonly filters?: readonly ListFilter[];
  /** Default: newest first. */
  readonly isOldestFirst?: boolean;
  /** Maximum number of items on a page, if they are expensive. */
  readonly most?: number;
}

const DEFAULT_LIMIT = 50;
export const MAXIMUM_LIMIT = 200;
const FILTERS: Readonly<Record<ListFilter, Parameter>> = {
  account: address("validator or registrar that the entry concerns"),
  fleet: wholeNumber("fleet that the entry concerns"),
};

const refused = (wanted: string): Parameter => ({ about: "", wanted, accepts: () => false });

/** Parameters of routes that return no list. */
export const NO_LIST: Parameters = { format: refused("absent: this is not a list") };

/** Parameters of a list. */
export function listParameters({ sorts = {}, filters = [], isOldestFirst = false, most }: ListOptions): Parameters {
  const columns = Object.keys(sorts);
  const natural = isOldestFirst ? "asc" : "desc";
  return {
    limit: wholeNumber(`number of items on a page${most === undefined ? "" : `; this list returns at most ${most}`}`, {
      least: 1,
      most: MAXIMUM_LIMIT,
      otherwise: String(Math.min(most ?? Infinity, DEFAULT_LIMIT)),
    }),
    cursor: wholeNumber("`next` of the previous page"),
    q: anyText("words that an entry contains"),
    from: time("start of the period; a date begins at 00:00 UTC, and seconds since 1970 are accepted too"),
    to: time("end of the period, which is excluded"),
    ...Object.fromEntries(
      Object.entries(FILTERS).map(([name, filter]) => [
        name,
        filters.includes(name as ListFilter) ? filter : refused("absent: this list cannot be filtered by it"),
      ]),
    ),
    sort:
      columns.length === 0 ? refused("absent: this list has one order") : oneOf("column that sorts the list", columns),
    order: oneOf(`direction; ${natural}${columns.length === 0 ? "" : ", and desc with a column"} by default`, [
      "asc",
      "desc",
    ]),
    format: oneOf("returns all entries as a file, at most 100,000", ["csv", "json"]),
  };
}

/** Whether a parameter is unsupported on this route, and defined only so that using it gives a clear error. */
export function isRefused({ about }: Parameter): boolean {
  return about === "";
}
