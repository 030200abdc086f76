/** Decoded values in JSON. */
export type Json = string | number | boolean | null | readonly Json[] | { readonly [name: string]: Json };

/** Arguments of an event or call by name. */
export type Args = Readonly<Record<string, Json>>;

/** Explanations of decoded values that would mislead without them, by the name of their field at any depth. */
export type Remarks = Readonly<Record<string, string>>;
