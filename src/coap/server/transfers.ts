/** Block-wise transfers (RFC 7959) of one session: collects the body of a request, and divides that of its response. */
import { createHash } from "node:crypto";

import { type Block, CODE, type CoapMessage, OPTION, blockOption, uintOption } from "../messages.js";
import { MAXIMUM_BLOCK_SIZE, type RequestOptions, requestOptions } from "./options.js";
import { CoapError, type Reply, type Representation, type Router, errorReply } from "./resource.js";

/** Bytes of a diagnostic payload that every client gets, whatever its block size: enough for any code. */
const MINIMUM_DIAGNOSTIC = 32;
const MAXIMUM_DIAGNOSTIC = 384;
/** Maximum size in bytes of a response without its payload. */
const OVERHEAD = 64;
const NOTHING = new Uint8Array();

export interface TransferOptions {
  readonly router: Router;
  readonly maximumBodyBytes: number;
  /** Longest message that the session carries. */
  readonly maximumRecordBytes: number;
  /** Called with unexpected router errors, whose details are hidden from the client. */
  readonly onFault: (error: unknown) => void;
}

export class Transfers {
  readonly #options: TransferOptions;
  /** The blocks of the current request that have arrived so far. */
  #upload: { readonly target: string; readonly body: Uint8Array } | undefined;
  /** Caches the latest response, so that all its blocks come from one result and a POST is executed only once. */
  #download: (Representation & { readonly target: string }) | undefined;

  constructor(options: TransferOptions) {
    this.#options = options;
  }

  /** Never rejects. The caller waits for one reply before it passes the next request. */
  async reply(message: CoapMessage): Promise<Reply> {
    let size = Math.min(MAXIMUM_BLOCK_SIZE, 2 ** Math.floor(Math.log2(this.#options.maximumRecordBytes - OVERHEAD)));
    try {
      const request = requestOptions(message);
      // A client that sends small blocks cannot receive larger ones either.
      size = Math.min(size, request.block2?.size ?? request.block1?.size ?? size);
      return await this.#reply(request, message.payload, size);
    } catch (error) {
      if (!(error instanceof CoapError)) this.#options.onFault(error);
      const length = Math.min(MAXIMUM_DIAGNOSTIC, Math.max(MINIMUM_DIAGNOSTIC, size));
      return errorReply(error instanceof CoapError ? error : fault(), length);
    }
  }

  async #reply(request: RequestOptions, payload: Uint8Array, size: number): Promise<Reply> {
    const { method, path, query, block1, block2 } = request;
    const target = JSON.stringify([method, path, query]);
    const code = method === CODE.get ? CODE.content : CODE.changed;
    const wanted = block2 === undefined ? 0 : (block2.number * block2.size) / size;
    if (wanted > 0 && this.#download?.target === target) return blockReply(code, this.#download, wanted, size);
    if (wanted > 0 && method !== CODE.get) throw incomplete(`block ${wanted} of a response without its request`);
    const operation = this.#options.router(request);
    const body = this.#collect(target, request, payload);
    const confirmed = block1 === undefined ? [] : [blockOption(OPTION.block1, block1)];
    if (body === undefined) return { code: CODE.continue, options: confirmed, payload: NOTHING };
    this.#download = undefined;
    this.#download = { ...(await operation(body)), target };
    const reply = blockReply(code, this.#download, wanted, size);
    return { ...reply, options: [...reply.options, ...confirmed] };
  }

  /** Returns the body once it is complete. */
  #collect(target: string, { block1, size1 = 0 }: RequestOptions, payload: Uint8Array): Uint8Array | undefined {
    const { maximumBodyBytes } = this.#options;
    const offset = block1 === undefined ? 0 : block1.number * block1.size;
    const length = Math.max(size1, offset + payload.length);
    if (length > maximumBodyBytes) {
      throw new CoapError(`the body has ${length} bytes or more, above the limit of ${maximumBodyBytes}`, {
        response: CODE.tooLarge,
        code: "body-too-large",
        advice: "Send a shorter one.",
        options: [uintOption(OPTION.size1, maximumBodyBytes)],
      });
    }
    if (block1 === undefined) return payload;
    expectLength(block1, payload.length);
    const before = offset > 0 && this.#upload?.target === target ? this.#upload.body : NOTHING;
    if (before.length !== offset) throw incomplete(`block ${block1.number} of a request after ${before.length} bytes`);
    const body = Buffer.concat([before, payload]);
    this.#upload = block1.more ? { target, body } : undefined;
    return block1.more ? undefined : body;
  }
}

function expectLength({ number, more, size }: Block, length: number): void {
  if (more ? length === size : length <= size) return;
  throw new CoapError(`block ${number} has ${length} bytes, but the block size is ${size}`, {
    response: CODE.badRequest,
    code: "bad-block",
    advice: "Fill every block but the last one exactly.",
  });
}

function blockReply(code: number, { format, body }: Representation, number: number, size: number): Reply {
  const options = [uintOption(OPTION.contentFormat, format)];
  if (number === 0 && body.length <= size) return { code, options, payload: body };
  if (number * size >= body.length) {
    throw new CoapError(`the response has ${body.length} bytes, and so no block ${number} of ${size} bytes`, {
      response: CODE.badOption,
      code: "bad-block",
      advice: "Stop after the block whose M (more) flag is not set.",
    });
  }
  const end = (number + 1) * size;
  options.push(
    [OPTION.etag, createHash("sha256").update(body).digest().subarray(0, 4)],
    blockOption(OPTION.block2, { number, more: end < body.length, size }),
    ...(number === 0 ? [uintOption(OPTION.size2, body.length)] : []),
  );
  return { code, options, payload: body.subarray(number * size, end) };
}

function incomplete(what: string): CoapError {
  return new CoapError(`the server did not expect ${what}`, {
    response: CODE.incomplete,
    code: "block-missing",
    advice: "Send the request again, from block 0 on and in order.",
  });
}

function fault(): CoapError {
  return new CoapError("the server failed", {
    response: CODE.internalError,
    code: "internal",
    advice: "Report it to the operator, whose log has the cause.",
  });
}
