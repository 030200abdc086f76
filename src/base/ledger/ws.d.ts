/** Types of the package `ws` that are used here; the package contains none. */
declare module "ws" {
  interface Options {
    /** Size limit of messages; the connection closes if one is larger. */
    readonly maxPayload?: number;
    readonly perMessageDeflate?: boolean;
  }

  export class WebSocket {
    static readonly OPEN: number;
    readonly readyState: number;
    constructor(url: string, options?: Options);
    addEventListener(type: "message", listener: (event: { readonly data: unknown }) => void): void;
    addEventListener(type: "open" | "close" | "error", listener: () => void): void;
    send(text: string): void;
    /** Closes the connection with a closing handshake. */
    close(): void;
    /** Closes it immediately. */
    terminate(): void;
  }
}
