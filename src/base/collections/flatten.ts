const ANY_TEXT = /^/;

/**
 * Makes V8 store a string in one piece. Call it for strings that are kept for long. A string that was built with `+=`, as
 * noble and ethers build hexadecimal text, otherwise keeps a heap object of 32 bytes for each piece, even as a key of a Map.
 */
export function flatten(value: unknown): void {
  // V8 joins the pieces before it runs a regular expression.
  if (typeof value === "string") ANY_TEXT.test(value);
}
