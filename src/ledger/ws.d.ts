/** Types of the package `ws` that are used here; the package contains none. */
declare module "ws" {
  import type { Agent, IncomingMessage } from "node:http";
  import type { Duplex } from "node:stream";

  interface Options {
    /** Size limit of messages; the connection closes if one is larger. */
    readonly maxPayload?: number;
    readonly agent?: Agent;
    readonly headers?: Readonly<Record<string, string>>;
    readonly perMessageDeflate?: boolean;
  }

  export class WebSocket {
    static readonly OPEN: number;
    readonly readyState: number;
    /** Bytes that were not sent yet. */
    readonly bufferedAmount: number;
    constructor(url: string, options?: Options);
    addEventListener(type: "message", listener: (event: { readonly data: unknown }) => void): void;
    addEventListener(type: "open" | "close" | "error", listener: () => void): void;
    /** Reports an answer other than the switch of protocols. The listener has to close the connection. */
    once(type: "unexpected-response", listener: (request: unknown, answer: IncomingMessage) => void): void;
    send(text: string): void;
    /** Closes the connection with a closing handshake. */
    close(): void;
    /** Closes the connection immediately. */
    terminate(): void;
  }

  export class WebSocketServer {
    constructor(options: Options & { readonly noServer: true });
    handleUpgrade(
      request: IncomingMessage,
      connection: Duplex,
      head: Buffer,
      opened: (socket: WebSocket) => void,
    ): void;
  }
}
