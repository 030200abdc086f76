import { EventEmitter } from "node:events";

import { expect } from "chai";

import { ConnectionTable } from "../../../src/base/net/connection-table.js";
import { DEFAULT_SERVER_LIMITS } from "../../../src/base/net/server-limits.js";

describe("a second request on a connection", () => {
  for (const isAnswered of [true, false]) {
    it(
      isAnswered ? "is held once the previous answer has left" : "is not held beside an unanswered request",
      async () => {
        const server = new EventEmitter();
        const table = new ConnectionTable(server as never, DEFAULT_SERVER_LIMITS, () => undefined);
        const socket = Object.assign(new EventEmitter(), { remoteAddress: "127.0.0.1", setTimeout: () => undefined });
        const previous = Object.assign(new EventEmitter(), { writableEnded: isAnswered });
        server.emit("connection", socket);
        for (const response of [previous, new EventEmitter()]) server.emit("request", { socket }, response);
        let isHeld = false;
        const holding = table.hold(socket as never, async () => void (isHeld = true));
        previous.emit("close");
        await holding;
        expect(isHeld).to.equal(isAnswered);
      },
    );
  }
});
