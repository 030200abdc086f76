/** Describes all routes from their definitions, with examples from the index. */
import type { Database } from "../../database.js";
import { BODY_BYTES, REQUESTS } from "../../limits.js";
import { type Parameter, type Parameters, isRefused, listParameters } from "../../parameters.js";
import type { RouteDefinition, ViewServer } from "../../view.js";
import { type ApiDescription, type ApiErrorLine, type ApiParameter, type ApiRoute, manifest } from "./view.js";

/** Errors of all routes. */
const COMMON: readonly ApiErrorLine[] = [
  { status: 400, code: "bad-parameter", when: "a parameter is missing or invalid; `details.name` is its name" },
  { status: 404, code: "not-found", when: "the path does not exist" },
  {
    status: 429,
    code: "too-many-requests",
    when: "the client sent too many requests; Retry-After has the seconds to wait",
  },
  { status: 503, code: "mesh-unknown", when: "the explorer has not found the mesh on the ledger yet" },
];
/** Parameters of lists whose definition does not depend on the list. */
const OF_ALL_LISTS: ReadonlySet<string> = new Set(["limit", "cursor", "q", "from", "to", "format"]);
/** Number of items that the example request for a list asks for. */
const EXAMPLE_ITEMS = 2;

function line(path: string, [name, { about, wanted, otherwise }]: readonly [string, Parameter]): ApiParameter {
  const isInPath = path.split("/").includes(`:${name}`);
  return { name, isInPath, about, wanted, ...(otherwise === undefined ? {} : { otherwise }) };
}

/** An example path, filled with values from this mesh; undefined if there is none for a required parameter. */
function exampleOf(database: Database, { path, parameters = {}, list }: RouteDefinition): string | undefined {
  let filled = path;
  const query = new URLSearchParams(list === undefined ? {} : { limit: String(EXAMPLE_ITEMS) });
  for (const [name, { example }] of Object.entries(parameters)) {
    const isInPath = path.includes(`:${name}`);
    const value = example?.(database);
    if (value === undefined && isInPath) return undefined;
    if (isInPath) filled = filled.replace(`:${name}`, encodeURIComponent(String(value)));
    else if (value !== undefined) query.set(name, value);
  }
  return `${filled}${query.size === 0 ? "" : `?${query.toString()}`}`;
}

function routeOf(database: Database, route: RouteDefinition): ApiRoute {
  const { path, about, method = "GET", parameters = {}, list, body, missing, asksNode = false } = route;
  const own = Object.entries(list === undefined ? {} : listParameters(list)).filter(
    ([name, definition]) => !OF_ALL_LISTS.has(name) && !isRefused(definition) && !(name in parameters),
  );
  const example = exampleOf(database, route);
  return {
    method,
    path,
    about,
    parameters: [...Object.entries(parameters), ...own].map((one) => line(path, one)),
    isList: list !== undefined,
    errors: [
      ...(missing === undefined ? [] : [{ status: 404, code: "not-found", when: missing }]),
      ...(asksNode
        ? [{ status: 503, code: "timeout, refused, …", when: "the node does not answer this request" }]
        : []),
    ],
    ...(body === undefined ? {} : { body }),
    ...(example === undefined ? {} : { example }),
  };
}

export const view: ViewServer = {
  manifest,
  routes: [
    {
      path: "/routes",
      about: "This description: all routes with their parameters, errors and examples",
      answer({ database, routes }): ApiDescription {
        const common: Parameters = listParameters({});
        return {
          groups: routes.map(({ title, routes: some }) => ({
            title,
            routes: some.map((route) => routeOf(database, route)),
          })),
          lists: Object.entries(common)
            .filter(([name]) => OF_ALL_LISTS.has(name))
            .map((one) => line("", one)),
          errors: COMMON,
          refused: "/blocks?limit=0",
          limits: { requests: REQUESTS.most, seconds: REQUESTS.seconds, bodyBytes: BODY_BYTES },
        };
      },
    },
  ],
};
