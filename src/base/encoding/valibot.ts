/**
 * Re-exports the functions of valibot that are in use. The build bundles their code into this module, so that users
 * need not install the package, which takes 1.9 MB.
 */
export {
  array,
  boolean,
  check,
  custom,
  exactOptional,
  fallback,
  forward,
  literal,
  looseObject,
  nullable,
  nullish,
  number,
  object,
  optional,
  pipe,
  record,
  safeParse,
  strictObject,
  string,
  transform,
  tuple,
  tupleWithRest,
  union,
  unknown,
} from "valibot";
export type {
  BaseIssue,
  GenericSchema,
  InferOutput,
  LooseObjectSchema,
  ObjectEntries,
  ObjectSchema,
  StrictObjectSchema,
} from "valibot";
