/** Counts the requests of agents, and the bytes of their TCP streams in both directions, which include TLS. */
import { connect } from "node:net";
import { Duplex } from "node:stream";

import { createClient } from "../../src/base/net/client.js";
import { openConnection } from "../../src/base/net/connection.js";
import { type Endpoint, parseEndpoint } from "../../src/base/net/endpoint.js";
import type { Transport } from "../../src/device/mesh/transport.js";

export class TrafficMeter {
  bytes = 0;
  requests = 0;

  transportFrom(localAddress: string): Transport {
    return (endpoint, trust, credentials) => {
      const client = createClient({
        endpoint: parseEndpoint(endpoint),
        trust,
        ...(credentials && { credentials }),
        open: (to, expected, signal, shown) =>
          openConnection(to, expected, signal, shown, this.#stream(to, localAddress)),
      });
      return {
        ...client,
        request: (request) => {
          this.requests++;
          return client.request(request);
        },
      };
    };
  }

  #stream(endpoint: Endpoint, localAddress: string): Duplex {
    const socket = connect({ ...endpoint, localAddress, noDelay: true });
    const stream = new Duplex({
      read: () => undefined,
      write: (chunk: Buffer, _encoding, done) => {
        this.bytes += chunk.length;
        socket.write(chunk, () => done());
      },
      destroy: (error, done) => {
        socket.destroy();
        done(error);
      },
    });
    socket.on("data", (chunk) => {
      this.bytes += chunk.length;
      stream.push(chunk);
    });
    socket.on("error", () => undefined).on("close", () => stream.push(null));
    return stream;
  }
}
