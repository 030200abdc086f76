/** Opens and closes the port of a plain HTTP server. */
import type { Server } from "node:http";
import type { AddressInfo } from "node:net";

import { listenError } from "./server-errors.js";

export interface HttpListener {
  readonly host: string;
  readonly port: number;
  /** Closes the port and all connections. */
  close(): Promise<void>;
}

/** @param port 0 for any free one. @throws SwarmkeepError `port-in-use`, `port-forbidden`, `address-unknown` */
export async function listen(server: Server, host: string, port: number): Promise<HttpListener> {
  await new Promise<void>((resolve, reject) => {
    server.once("error", (error) => reject(listenError(host, port, error)));
    server.listen(port, host, resolve);
  });
  const bound = server.address() as AddressInfo;
  return {
    host: bound.address,
    port: bound.port,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}
