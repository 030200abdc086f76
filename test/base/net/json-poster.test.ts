import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

import { expect } from "chai";

import { JsonPoster } from "../../../src/base/net/json-poster.js";

describe("a poster of JSON", () => {
  it("gives up a connection that is still being opened when it is closed, so that the process can exit", async () => {
    const server = createServer((_, response) => response.end("{}"));
    await once(server.listen(0, "127.0.0.1"), "listening");
    // For a name, Node's agent learns of the connection only when it is open.
    const poster = new JsonPoster(`http://localhost:${(server.address() as AddressInfo).port}`, {}, 100);
    const outcome = () => poster.post({}, 10_000).then(({ status }) => status, String);
    try {
      const opening = outcome();
      poster.close();
      expect(await opening).to.match(/abort/i);
      expect(await outcome(), "a repeat opens no new connection").to.match(/abort/i);
    } finally {
      server.close().closeAllConnections();
    }
  });
});
