/** Texts that stand for values of ABI types, for the forms of the page and the checks of the server. */

interface Expectation {
  /** Valid texts, for people: "a whole number below 2^64". */
  readonly wanted: string;
  accepts(text: string): boolean;
}

const WHOLE = /^(\d{1,78}|0x[0-9a-f]{1,64})$/i;
const SIGNED = /^-?\d{1,78}$/;

function hex(bytes: number): RegExp {
  return new RegExp(`^0x[0-9a-f]{${2 * bytes}}$`, "i");
}

/**
 * Returns the description and check of valid input for an ABI type.
 * @param type as in an ABI: "uint64", "address[]", "tuple(uint64 a, bool b)"
 */
export function expectationOf(type: string): Expectation {
  const [, kind = type, digits = ""] = /^([a-z]+)(\d*)$/.exec(type) ?? [];
  const size = Number(digits);
  if (kind === "uint")
    return {
      wanted: `a whole number below 2^${size || 256}`,
      accepts: (text) => WHOLE.test(text) && BigInt(text) < 1n << BigInt(size || 256),
    };
  if (kind === "int")
    return {
      wanted: `a whole number from -2^${(size || 256) - 1} to 2^${(size || 256) - 1} - 1`,
      accepts(text) {
        const half = 1n << BigInt((size || 256) - 1);
        return SIGNED.test(text) && BigInt(text) >= -half && BigInt(text) < half;
      },
    };
  if (kind === "address")
    return { wanted: "an address: 0x and 40 hexadecimal digits", accepts: (text) => hex(20).test(text) };
  if (kind === "bytes" && size > 0)
    return { wanted: `0x and ${2 * size} hexadecimal digits`, accepts: (text) => hex(size).test(text) };
  if (kind === "bytes")
    return { wanted: "0x and pairs of hexadecimal digits", accepts: (text) => /^0x([0-9a-f]{2})*$/i.test(text) };
  if (kind === "bool") return { wanted: "true or false", accepts: (text) => text === "true" || text === "false" };
  if (kind === "string") return { wanted: "a text", accepts: () => true };
  const isList = type.endsWith("]");
  return {
    wanted: isList ? 'a list as JSON, such as ["1", "2"]' : "an object as JSON, with a value for each field",
    accepts(text) {
      try {
        const value: unknown = JSON.parse(text);
        return isList ? Array.isArray(value) : typeof value === "object" && value !== null;
      } catch {
        return false;
      }
    },
  };
}
