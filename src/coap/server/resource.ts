/** Requests and responses of a CoAP server as its resources see them: whole, without blocks and retransmissions. */
import { CODE, type CoapMessage, type CoapOption, OPTION, uintOption } from "../messages.js";
import { type ErrorOptions, SwarmkeepError } from "../../base/statements/errors.js";

export interface CoapRequest {
  readonly method: number;
  readonly path: readonly string[];
  readonly query: readonly string[];
  /** Content format of the body, and the one that the client wants. */
  readonly format: number | undefined;
  readonly accept: number | undefined;
}

export interface Representation {
  readonly format: number;
  readonly body: Uint8Array;
}

/**
 * Selects the operation of a request, before its body has arrived.
 * @throws CoapError, as does the operation
 */
export type Router = (request: CoapRequest) => (body: Uint8Array) => Promise<Representation> | Representation;

/** The part of a message that does not depend on how it is transmitted. */
export type Reply = Pick<CoapMessage, "code" | "options" | "payload">;

export interface CoapErrorOptions extends Omit<ErrorOptions, "kind"> {
  /** One of `CODE`. */
  readonly response: number;
  /** Seconds until the next attempt. */
  readonly retryAfter?: number | undefined;
  readonly options?: readonly CoapOption[];
}

/** An error with its response code. */
export class CoapError extends SwarmkeepError {
  override readonly name = "CoapError";
  readonly response: number;
  readonly options: readonly CoapOption[];

  constructor(message: string, { response, retryAfter, options = [], ...rest }: CoapErrorOptions) {
    super(message, { ...rest, kind: response >= CODE.internalError ? "network" : "refused" });
    this.response = response;
    this.options = [...options, ...(retryAfter === undefined ? [] : [uintOption(OPTION.maxAge, retryAfter)])];
  }
}

/**
 * Returns an error's response. Its diagnostic payload (RFC 7252, section 5.5.2) cannot be sent block-wise, and is cut
 * to `maximumLength` bytes. The error code comes first, so that it survives the cut.
 */
export function errorReply({ response, options, code, message, advice }: CoapError, maximumLength: number): Reply {
  const payload = new Uint8Array(maximumLength);
  const { written } = new TextEncoder().encodeInto(`${code}: ${message}. ${advice}`, payload);
  return { code: response, options, payload: payload.subarray(0, written) };
}
