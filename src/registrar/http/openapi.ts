/** Describes the API in OpenAPI 3.1, from the schemas that check its requests and write its answers. */
import { ERROR, STATUS_MEANINGS } from "./errors.js";
import { type Route, WRITING_HEADERS } from "./route.js";
import type { JsonSchema } from "./schema.js";
import { PENDING } from "./waiting.js";

export const DESCRIPTION_PATH = "/v1/openapi.json";
const WRITING_STATUSES = ["413", "415"];

/** The header fields of answers. One without `statuses` can come with any status. */
const HEADERS: readonly { name: string; description: string; type?: string; statuses?: readonly string[] }[] = [
  { name: "X-Request-Id", description: "Names the request in the daemon's log" },
  { name: "Cache-Control", description: "`no-store`" },
  { name: "X-Content-Type-Options", description: "`nosniff`" },
  { name: "Vary", description: "`Prefer`, in the answer to a POST" },
  { name: "Preference-Applied", description: "`respond-async`", statuses: ["202"] },
  { name: "Retry-After", description: "Seconds before a repetition", type: "integer", statuses: ["202", "429", "503"] },
  { name: "WWW-Authenticate", description: "The challenge of RFC 6750", statuses: ["401", "403"] },
  { name: "Allow", description: "The methods of the path", statuses: ["405"] },
];

export function openApiText(routes: readonly Route[]): string {
  const schemas: Record<string, unknown> = {};
  const json = (schema: JsonSchema) => ({ "application/json": { schema: withReferences(schema, schemas) } });
  const response = (status: string, description: string, schema: JsonSchema) => ({
    description,
    headers: headersOf(status),
    content: json(extensible(schema)),
  });
  const paths: Record<string, Record<string, unknown>> = {};
  for (const { operation, method, url, summary, params, query, body, answer } of routes) {
    const statuses = Object.keys(STATUS_MEANINGS).filter((one) => body ?? !WRITING_STATUSES.includes(one));
    (paths[url.replaceAll(/:(\w+)/g, "{$1}")] ??= {})[method.toLowerCase()] = {
      operationId: operation,
      summary,
      parameters: [
        ...parameters("path", params),
        ...parameters("query", query),
        ...parameters("header", body && WRITING_HEADERS),
      ],
      requestBody: body && { required: true, content: json(body) },
      responses: {
        200: response("200", "The result", answer),
        202:
          body && response("202", "Only with `Prefer: respond-async`: repeat the request to get the result", PENDING),
        ...Object.fromEntries(statuses.map((status) => [status, { $ref: `#/components/responses/${status}` }])),
      },
    };
  }
  const responses = Object.entries(STATUS_MEANINGS).map(([status, description]) => [
    status,
    response(status, description, ERROR),
  ]);
  const description = {
    openapi: "3.1.0",
    info: {
      title: "Swarmkeep registrar",
      version: "1",
      description: "Served by `swarmkeep fleet run --api`. Times are seconds since 1970. Answers may gain fields.",
    },
    security: [{ token: [] }],
    paths,
    components: {
      securitySchemes: {
        token: { type: "http", scheme: "bearer", description: "From `swarmkeep fleet token create`" },
      },
      responses: Object.fromEntries(responses),
      headers: Object.fromEntries(
        HEADERS.map(({ name, description, type = "string" }) => [name, { description, schema: { type } }]),
      ),
      schemas,
    },
  };
  return `${JSON.stringify(description, undefined, 2)}\n`;
}

function parameters(place: string, { properties = {}, required = [] }: Partial<JsonSchema> = {}): object[] {
  return Object.entries(properties).map(([name, { description, ...schema }]) => ({
    name,
    in: place,
    description,
    required: required.includes(name),
    schema,
  }));
}

function headersOf(status: string): object {
  const sent = HEADERS.filter(({ statuses }) => statuses?.includes(status) ?? true);
  return Object.fromEntries(sent.map(({ name }) => [name, { $ref: `#/components/headers/${name}` }]));
}

/** Permits further fields at every depth, so that a client that validates answers works with later versions. */
function extensible(schema: JsonSchema): JsonSchema {
  const { properties, items } = schema;
  if (items !== undefined) return { ...schema, items: extensible(items) };
  if (properties === undefined) return schema;
  const fields = Object.entries(properties).map(([name, one]) => [name, extensible(one)]);
  return { ...schema, properties: Object.fromEntries(fields), additionalProperties: undefined };
}

/** Moves each schema with a title into `components`, and leaves a reference. */
function withReferences(schema: JsonSchema, components: Record<string, unknown>): object {
  const { title, properties, items, type } = schema;
  const inner = (one: JsonSchema): object => withReferences(one, components);
  const whole = {
    ...schema,
    properties: properties && Object.fromEntries(Object.entries(properties).map(([name, one]) => [name, inner(one)])),
    items: items && inner(items),
  };
  if (title === undefined) return whole;
  const [own, orNull] = [type].flat();
  components[title] = { ...whole, type: own };
  const reference = { $ref: `#/components/schemas/${title}` };
  return orNull === undefined ? reference : { anyOf: [reference, { type: orNull }] };
}
