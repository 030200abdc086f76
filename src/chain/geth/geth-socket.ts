/** JSON-RPC over geth's Unix socket, which has all of its interfaces: one request and one answer on each line. */
import { once } from "node:events";
import { connect } from "node:net";
import { createInterface } from "node:readline";

import * as v from "../../base/encoding/schema.js";
import { LedgerError } from "../../ledger/errors.js";

export interface GethSocket {
  /**
   * One request at a time. There is no time limit: the chain stands still while geth does.
   * @throws LedgerError `node-ended`, with the detail `rpcCode` if geth has answered with an error
   */
  send(method: string, ...params: readonly unknown[]): Promise<unknown>;
  close(): void;
}

const ANSWER = v.object({
  result: v.optional(v.unknown()),
  error: v.optional(v.object({ code: v.number(), message: v.string() })),
});

/** Results of the Engine API. */
export const PAYLOAD_STATUS = v.object({ status: v.string(), validationError: v.nullish(v.string(), null) });
export const FORK_CHOICE = v.object({ payloadStatus: PAYLOAD_STATUS, payloadId: v.nullish(v.string(), null) });
export const BLOBS_BUNDLE = v.object({ commitments: v.strings });

/** Sends a request, and checks its result. */
export async function askGeth<T>(
  geth: Pick<GethSocket, "send">,
  schema: v.Schema<T>,
  method: string,
  ...params: readonly unknown[]
): Promise<T> {
  return v.read(schema, await geth.send(method, ...params), v.unexpected(`geth's answer to ${method}`));
}

export async function openGethSocket(path: string): Promise<GethSocket> {
  const socket = connect(path);
  await once(socket, "connect").catch((cause: unknown) => {
    throw new LedgerError("node-ended", `the local geth node does not answer at ${path}`, {}, cause);
  });
  const reader = createInterface({ input: socket });
  const lines = reader[Symbol.asyncIterator]();
  // An error closes the socket, which ends the request.
  reader.on("error", () => undefined);
  socket.on("error", () => undefined).once("close", () => reader.close());
  return {
    async send(method: string, ...params: readonly unknown[]): Promise<unknown> {
      socket.write(`${JSON.stringify({ jsonrpc: "2.0", id: 1, method, params })}\n`);
      const line = await lines.next().catch(() => undefined);
      if (line?.done !== false) throw new LedgerError("node-ended", `the local geth node did not answer ${method}`);
      const { result, error } = v.readJson(ANSWER, line.value, v.unexpected(`geth's answer to ${method}`));
      if (error === undefined) return result;
      throw new LedgerError("node-ended", `the local geth node refused ${method}: ${error.message}`, {
        method,
        rpcCode: error.code,
      });
    },
    close: () => void socket.destroy(),
  };
}

/** Opens the port for JSON-RPC. geth starts without it, so that no client sees the chain before it is complete. */
export async function serveOnLoopback(geth: Pick<GethSocket, "send">, port: number): Promise<void> {
  const interfaces = "eth,net,web3";
  await geth.send("admin_startHTTP", "127.0.0.1", port, null, interfaces, "localhost");
  await geth.send("admin_startWS", "127.0.0.1", port, null, interfaces);
}
