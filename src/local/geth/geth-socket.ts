/** JSON-RPC over geth's Unix socket, which has all of its interfaces: one request and one answer on each line. */
import { once } from "node:events";
import { connect } from "node:net";
import { createInterface } from "node:readline";

import { LedgerError } from "../../base/ledger/errors.js";

export interface GethSocket {
  /**
   * One request at a time. There is no time limit: the chain stands still while geth does.
   * @throws LedgerError `node-ended`
   */
  send<Result>(method: string, ...params: readonly unknown[]): Promise<Result>;
  close(): void;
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
    async send<Result>(method: string, ...params: readonly unknown[]): Promise<Result> {
      socket.write(`${JSON.stringify({ jsonrpc: "2.0", id: 1, method, params })}\n`);
      const line = await lines.next().catch(() => undefined);
      if (line?.done !== false) throw new LedgerError("node-ended", `the local geth node did not answer ${method}`);
      const { result, error } = JSON.parse(line.value) as { result: Result; error?: { message: string } };
      if (error === undefined) return result;
      throw new LedgerError("node-ended", `the local geth node refused ${method}: ${error.message}`, { method });
    },
    close: () => void socket.destroy(),
  };
}
