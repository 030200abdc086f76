/** Checks and reads the options of a request (RFC 7252, section 5.4). */
import { type Block, CODE, type CoapMessage, OPTION, blockOf, uintOf } from "../messages.js";
import { CoapError, type CoapRequest } from "./resource.js";

export const MAXIMUM_BLOCK_SIZE = 1_024;

/** Lengths of the options that this server knows (RFC 7252, section 5.10; RFC 7959, sections 2.1 and 4). */
const KNOWN: ReadonlyMap<number, readonly [minimum: number, maximum: number, isRepeatable?: true]> = new Map([
  [OPTION.uriHost, [1, 255]],
  [OPTION.uriPort, [0, 2]],
  [OPTION.uriPath, [0, 255, true]],
  [OPTION.contentFormat, [0, 2]],
  [OPTION.uriQuery, [0, 255, true]],
  [OPTION.accept, [0, 2]],
  [OPTION.block2, [0, 3]],
  [OPTION.block1, [0, 3]],
  [OPTION.proxyUri, [1, 1_034]],
  [OPTION.proxyScheme, [1, 255]],
  [OPTION.size1, [0, 4]],
]);

export interface RequestOptions extends CoapRequest {
  readonly block1: Block | undefined;
  readonly block2: Block | undefined;
  /** Announced length of the body. */
  readonly size1: number | undefined;
}

/**
 * An option that is too long, too short or repeated counts as unknown, and is ignored unless it is critical.
 * @throws CoapError `bad-option`, `no-proxy`, `bad-block`
 */
export function requestOptions({ code: method, options }: CoapMessage): RequestOptions {
  const values = new Map<number, Uint8Array[]>();
  for (const [number, value] of options) {
    const [minimum = Infinity, maximum = 0, isRepeatable = false] = KNOWN.get(number) ?? [];
    const earlier = values.get(number) ?? [];
    if (value.length >= minimum && value.length <= maximum && (isRepeatable || earlier.length === 0)) {
      values.set(number, [...earlier, value]);
    } else if (number % 2 === 1) {
      throw new CoapError(`the critical option ${number} is unknown, repeated, or of a wrong length`, {
        response: CODE.badOption,
        code: "bad-option",
        advice: "Omit or correct the option.",
      });
    }
  }
  if (values.has(OPTION.proxyUri) || values.has(OPTION.proxyScheme)) {
    throw new CoapError("this server is not a proxy", {
      response: CODE.noProxy,
      code: "no-proxy",
      advice: "Omit Proxy-Uri and Proxy-Scheme.",
    });
  }
  const texts = (number: number): string[] => (values.get(number) ?? []).map((one) => Buffer.from(one).toString());
  const uint = (number: number): number | undefined => values.get(number)?.map(uintOf)[0];
  return {
    method,
    path: texts(OPTION.uriPath),
    query: texts(OPTION.uriQuery),
    format: uint(OPTION.contentFormat),
    accept: uint(OPTION.accept),
    block1: checkedBlock(uint(OPTION.block1)),
    block2: checkedBlock(uint(OPTION.block2)),
    size1: uint(OPTION.size1),
  };
}

function checkedBlock(value: number | undefined): Block | undefined {
  const block = value === undefined ? undefined : blockOf(value);
  if (block === undefined || block.size <= MAXIMUM_BLOCK_SIZE) return block;
  throw new CoapError("the block size has the reserved exponent 7", {
    response: CODE.badRequest,
    code: "bad-block",
    advice: "Use blocks of 16 to 1,024 bytes.",
  });
}
