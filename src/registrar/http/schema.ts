/**
 * Builders of JSON Schemas (draft 7, in the subset that OpenAPI 3.1 reads alike). Each schema carries its TypeScript
 * type, so the compiler checks that a route's schemas fit its operation.
 */
export interface JsonSchema {
  readonly type: string | readonly string[];
  /** Names the schema among the components of the OpenAPI description, and so in generated clients. */
  readonly title?: string;
  readonly description?: string;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
  readonly items?: JsonSchema;
  readonly enum?: readonly unknown[];
  readonly [keyword: string]: unknown;
}

declare const VALUE: unique symbol;
export type Schema<T> = JsonSchema & { readonly [VALUE]?: T };

type Fields = Readonly<Record<string, Schema<unknown>>>;
type ValueOf<S> = S extends Schema<infer T> ? T : never;
type ObjectOf<Required extends Fields, Optional extends Fields> = {
  readonly [Name in keyof Required]: ValueOf<Required[Name]>;
} & { readonly [Name in keyof Optional]?: ValueOf<Optional[Name]> };

export function integer(description: string, minimum = 0, maximum = Number.MAX_SAFE_INTEGER): Schema<number> {
  return { type: "integer", description, minimum, maximum };
}

export function boolean(description: string): Schema<boolean> {
  return { type: "boolean", description };
}

/** A text of an answer. */
export function string(description: string): Schema<string> {
  return { type: "string", description };
}

/** A text of a request, which has a limit. */
export function text(description: string, maxLength: number, pattern?: string): Schema<string> {
  return { type: "string", description, minLength: 1, maxLength, ...(pattern !== undefined && { pattern }) };
}

export function oneOf<const T extends string>(description: string, values: readonly T[]): Schema<T> {
  return { type: "string", description, enum: values };
}

/** @param maxItems the limit of a request's list, which must not be empty */
export function list<T>(description: string, items: Schema<T>, maxItems?: number): Schema<readonly T[]> {
  return { type: "array", description, items, ...(maxItems !== undefined && { minItems: 1, maxItems }) };
}

/** An object with any names. @param limits keywords such as `maxProperties` */
export function record<T>(description: string, values: Schema<T>, limits = {}): Schema<Readonly<Record<string, T>>> {
  return { type: "object", description, additionalProperties: values, ...limits };
}

/** A request with another field is refused, and an answer's other fields are left out. */
export function object<Required extends Fields, Optional extends Fields = Record<never, never>>(
  required: Required,
  optional?: Optional,
): Schema<ObjectOf<Required, Optional>> {
  const properties = { ...required, ...optional };
  return { type: "object", properties, required: Object.keys(required), additionalProperties: false };
}

export function named<T>(title: string, schema: Schema<T>): Schema<T> {
  return { title, ...schema };
}

export function nullable<T>(schema: Schema<T>): Schema<T | null> {
  return { ...schema, type: [schema.type, "null"].flat(), ...(schema.enum && { enum: [...schema.enum, null] }) };
}
