/** Lists what a client of the registrar's API can rely on: each route's parameters, fields, types and values, one on a line. */
import { readFileSync } from "node:fs";

import type { Json } from "../registrar/http/client.js";

/** test/docs.medium.test.ts compares this file with the routes. */
const DOCUMENT = "docs/reference/registrar-openapi.json";

export function apiSurface(): string[] {
  const { paths, components } = JSON.parse(readFileSync(DOCUMENT, "utf8"));
  const linesOf = (place: string, schema: Json): string[] => {
    if (schema.$ref) return linesOf(place, components.schemas[schema.$ref.split("/").at(-1)]);
    if (schema.anyOf) return schema.anyOf.flatMap((one: Json) => linesOf(place, one));
    return [
      ...(schema.enum ?? [schema.type].flat()).map((value: unknown) => `${place} ${value}`),
      ...(schema.items ? linesOf(`${place}[]`, schema.items) : []),
      ...Object.entries(schema.properties ?? {}).flatMap(([name, field]) =>
        linesOf(`${place}.${name}${schema.required?.includes(name) ? "" : "?"}`, field),
      ),
    ];
  };
  const bodyOf = (place: string, body: Json): string[] =>
    body ? linesOf(place, body.content["application/json"].schema) : [];
  const routes = Object.entries<Json>(paths).flatMap(([path, methods]) =>
    Object.entries<Json>(methods).flatMap(([method, { operationId: id, parameters = [], requestBody, responses }]) => [
      `${id} ${method.toUpperCase()} ${path}`,
      ...parameters.flatMap((one: Json) =>
        linesOf(`${id} request:${one.in}.${one.name}${one.required ? "" : "?"}`, one.schema),
      ),
      ...bodyOf(`${id} request`, requestBody),
      ...bodyOf(`${id} answer`, responses["200"]),
    ]),
  );
  return [...routes, ...bodyOf("any refusal", components.responses["400"])];
}
