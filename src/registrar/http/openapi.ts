/** Describes the API in OpenAPI 3.1, from the schemas that check its requests and write its answers. */
import { ERROR, STATUS_MEANINGS } from "./errors.js";
import { type Route, WRITING_HEADERS } from "./route.js";
import type { JsonSchema } from "./schema.js";

export const DESCRIPTION_PATH = "/v1/openapi.json";
const WRITING_STATUSES = ["413", "415"];

export function openApiText(routes: readonly Route[]): string {
  const schemas: Record<string, unknown> = {};
  const json = (schema: JsonSchema) => ({ "application/json": { schema: withReferences(schema, schemas) } });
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
        200: { description: "The result", content: json(answer) },
        ...Object.fromEntries(statuses.map((status) => [status, { $ref: `#/components/responses/${status}` }])),
      },
    };
  }
  const responses = Object.entries(STATUS_MEANINGS).map(([status, description]) => [
    status,
    { description, content: json(ERROR) },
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
