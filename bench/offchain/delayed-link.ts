/** A local TCP proxy that adds the latency of a long-distance link. */
import { type AddressInfo, type Server, type Socket, connect, createServer } from "node:net";

import { type Endpoint, formatEndpoint } from "../../src/base/net/endpoint.js";

export interface Link {
  /** The address on which the proxy listens. */
  readonly endpoint: string;
  close(): void;
}

/**
 * Forwards connections to `target` with a delay of half a round trip each way. Accepting takes one more round trip, for
 * TCP's handshake, which is immediate on loopback.
 */
export async function openLink(
  target: Endpoint,
  roundTrip: number,
  isSilent: () => boolean = () => false,
): Promise<Link> {
  const sockets = new Set<Socket>();
  const server: Server = createServer((near) => {
    const far = connect(target);
    const connected = performance.now() + roundTrip;
    for (const [from, to, ready] of [
      [near, far, connected],
      [far, near, 0],
    ] as const) {
      sockets.add(from);
      const later = (act: () => void): void => {
        const wait = Math.max(0, ready - performance.now()) + roundTrip / 2;
        setTimeout(() => isSilent() || act(), wait);
      };
      from.setNoDelay(true);
      from.on("data", (bytes) => later(() => to.write(bytes)));
      from.on("error", () => undefined);
      from.on("close", () => {
        sockets.delete(from);
        later(() => to.destroy());
      });
    }
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { address, port } = server.address() as AddressInfo;
  return {
    endpoint: formatEndpoint({ host: address, port }),
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
