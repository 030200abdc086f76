function noSchemas(): never {
  throw new RangeError("routes have no JSON schemas");
}

/** Fastify's `schemaController` for a server without JSON schemas. Fastify's own compilers are about 200 modules. */
export const WITHOUT_SCHEMAS = { compilersFactory: { buildValidator: noSchemas, buildSerializer: noSchemas } };
