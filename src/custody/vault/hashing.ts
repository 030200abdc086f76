/** Hash functions by Vault's names, and the routes that need no key: `hash` and `random`. */
import { createHash, randomBytes } from "node:crypto";

import { agreed, filled, integer, oneOf, text, unset } from "./parameters.js";
import { type Call, type Route, answerWith, route } from "./route.js";
import { TransitError, decodeBase64, quoted, shortened } from "./values.js";

export const DEFAULT_HASH = "sha2-256";
export const HASHES = [
  "sha1",
  ...["sha2", "sha3"].flatMap((family) => [224, 256, 384, 512].map((bits) => `${family}-${bits}`)),
];
/** Pattern for the optional algorithm name at the end of a path. */
export const ALGORITHM = "(?:/(?<urlalgorithm>[\\w.-]+))?";

/**
 * Hashes the input with an algorithm given by its name in Vault.
 * @param algorithm one of `HASHES`
 */
export function digestOf(algorithm: string, input: Uint8Array): Buffer {
  return createHash(algorithm.replace("sha2-", "sha")).update(input).digest();
}

const FORMATS = ["hex", "base64"] as const;
const MAXIMUM_RANDOM_BYTES = 10 << 20;

const hash = route(
  { method: "POST", path: `hash${ALGORITHM}`, needs: "token" },
  {
    input: text,
    algorithm: filled,
    format: oneOf(FORMATS, (given) => `unsupported encoding format ${shortened(given)}; must be "hex" or "base64"`),
  },
  ({ parts }: Call, { input, algorithm, format = "hex" }) => {
    if (input === undefined) throw new TransitError("input missing");
    const bytes = decodeBase64(input, "unable to decode input as base64: ");
    const name = agreed({ "the path": parts["urlalgorithm"], algorithm }) ?? DEFAULT_HASH;
    if (name === "sha1" || !HASHES.includes(name)) throw new TransitError(`unsupported algorithm ${shortened(name)}`);
    return answerWith({ sum: digestOf(name, bytes).toString(format) });
  },
);

const SOURCES = ["platform", "seal", "all"];

/** Returns random bytes from the agent's operating system. */
const random = route(
  { method: "POST", path: "random(?:/(?<first>[\\w.-]+))?(?:/(?<second>[\\w.-]+))?", needs: "token" },
  {
    bytes: integer,
    source: filled,
    format: oneOf(FORMATS, (given) => `unsupported encoding format ${quoted(given)}; must be "hex" or "base64"`),
    drbg: unset("bytes come from the operating system"),
  },
  ({ parts: { first, second } }: Call, { bytes, source, format = "base64" }) => {
    const hasSource = second !== undefined || SOURCES.includes(first ?? "");
    const [named, digits] = hasSource ? [first, second] : [undefined, first];
    if (digits !== undefined && !/^-?[0-9]{1,15}$/.test(digits)) {
      throw new TransitError(
        `error parsing url-set byte count: strconv.Atoi: parsing ${quoted(digits)}: invalid syntax`,
      );
    }
    const count = agreed({ "the path": digits === undefined ? undefined : Number(digits), bytes }) ?? 32;
    if (count < 1) throw new TransitError('"bytes" cannot be less than 1');
    if (count > MAXIMUM_RANDOM_BYTES) throw new TransitError(`"bytes" must be less than ${MAXIMUM_RANDOM_BYTES}`);
    const chosen = agreed({ "the path": named, source }) ?? "platform";
    if (!SOURCES.includes(chosen)) {
      throw new TransitError(`unsupported entropy source ${quoted(chosen)}; must be "platform" or "seal", or "all"`);
    }
    const warnings = chosen === "seal" ? ["no seal/entropy augmentation available, using platform entropy source"] : [];
    return answerWith({ random_bytes: randomBytes(count).toString(format) }, { warnings });
  },
);

export const HASHING_ROUTES: readonly Route[] = [hash, random];
