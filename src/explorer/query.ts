/** Values of a request's parameters, checked by their definitions. Errors name the invalid one. */
import { HttpError } from "../base/net/error-body.js";
import type { Labels } from "./labels.js";
import { type ListOptions, MAXIMUM_LENGTH, NO_LIST, type Parameters, listParameters, secondsOf } from "./parameters.js";

export function badParameter(name: string, wanted: string, found: string | undefined): HttpError {
  const shown = found === undefined ? "nothing" : JSON.stringify(found.slice(0, 80));
  return new HttpError(`${name} must be ${wanted}, not ${shown}`, {
    status: 400,
    kind: "usage",
    code: "bad-parameter",
    advice: `Give ${wanted}.`,
    details: { name },
  });
}

export function notFound(what: string): HttpError {
  return new HttpError(`there is no ${what}`, {
    status: 404,
    kind: "usage",
    code: "not-found",
    advice: "Check the value. New data appears when its block is indexed.",
  });
}

/** The part of a route that defines its parameters. */
export interface Parametrized {
  readonly parameters?: Parameters;
  /** Set for lists, which have further parameters. */
  readonly list?: ListOptions;
}

/** All parameters of a route by name. */
export function parametersOf({ parameters = {}, list }: Parametrized): Parameters {
  // The route's own parameters come last, so that a path parameter overrides a list filter with the same name.
  return { ...(list === undefined ? NO_LIST : listParameters(list)), ...parameters };
}

export interface QueryOptions {
  readonly body?: unknown;
  readonly labels?: Labels;
}

export class Query {
  readonly #route: Parametrized;
  readonly #parameters: Parameters;
  readonly #values: Readonly<Record<string, string>>;
  /** Body of a POST; otherwise undefined. */
  readonly body: unknown;
  /** The operator's display names for accounts and fleets, which a search also matches. */
  readonly labels: Labels;

  constructor(
    route: Parametrized,
    values: Readonly<Record<string, string>>,
    { body, labels = new Map() }: QueryOptions = {},
  ) {
    this.#route = route;
    this.#parameters = parametersOf(route);
    this.#values = values;
    this.body = body;
    this.labels = labels;
  }

  /** The same request with other values. */
  with(values: Readonly<Record<string, string>>): Query {
    return new Query(this.#route, { ...this.#values, ...values }, { body: this.body, labels: this.labels });
  }

  get list(): ListOptions {
    return this.#route.list ?? {};
  }

  /** The value, or its default. @throws Error if the route does not define the parameter */
  text(name: string): string | undefined {
    const definition = this.#parameters[name];
    if (definition === undefined) throw new Error(`the route does not define the parameter ${name}`);
    const value = this.#values[name];
    if (value === undefined || value === "") return definition.otherwise;
    if (value.length > MAXIMUM_LENGTH) throw badParameter(name, `at most ${MAXIMUM_LENGTH} characters`, value);
    if (!definition.accepts(value)) throw badParameter(name, definition.wanted, value);
    return value;
  }

  required(name: string): string {
    const value = this.text(name);
    if (value === undefined) throw badParameter(name, this.#parameters[name]?.wanted ?? "given", value);
    return value;
  }

  number(name: string): number {
    return Number(this.required(name));
  }

  optionalNumber(name: string): number | undefined {
    return this.text(name) === undefined ? undefined : this.number(name);
  }

  /** Returns a time parameter in seconds since 1970. */
  time(name: string): number | undefined {
    const value = this.text(name);
    return value === undefined ? undefined : secondsOf(value);
  }

  /** An address or hash in lower case. */
  hex(name: string): string {
    return this.required(name).toLowerCase();
  }

  get limit(): number {
    return Math.min(this.number("limit"), this.list.most ?? Infinity);
  }

  /** The pagination cursor: the key of the previous page's last row. */
  get cursor(): number | undefined {
    return this.optionalNumber("cursor");
  }
}

/** Parses the number in a search text: "12", "1,200,000", or "fleet 12" if `noun` is "fleet". */
export function numberIn(text: string, noun: string, digits = 9): number | undefined {
  const found = /^(?:([a-z]+)\s*)?(\d+|\d{1,3}(?:,\d{3})+)$/i.exec(text);
  const number = String(found?.[2]).replaceAll(",", "");
  if (found === null || (found[1] ?? noun).toLowerCase() !== noun || number.length > digits) return undefined;
  return Number(number);
}
