/** Stands in for daemons that cannot start yet: others can try their ports, and a port that is in use shows early. */
import { type Endpoint, parseEndpoint } from "../base/net/endpoint.js";
import { type HttpLimits, type HttpListener, plainServer } from "../base/net/http-listener.js";
import type { NodeFolder } from "../chain/node-folder.js";
import { portsOfNode } from "./messages.js";

const HELD_PORT: HttpLimits = {
  connections: 256,
  connectionsPerAddress: 16,
  headerBytes: 1_024,
  headerMilliseconds: 1_000,
  requestMilliseconds: 1_000,
  silenceMilliseconds: 1_000,
};

export function listeningPortsOf({ settings }: NodeFolder): Endpoint[] {
  return [...portsOfNode(settings.listen).map(parseEndpoint), { host: "127.0.0.1", port: settings.rpcPort }];
}

/**
 * Accepts connections on `addresses` until `work` has ended.
 * @throws SwarmkeepError `port-in-use`, `port-forbidden`, `address-unknown`
 */
export async function holdingPorts<T>(addresses: readonly Endpoint[], work: () => Promise<T>): Promise<T> {
  const held: HttpListener[] = [];
  try {
    for (const { host, port } of addresses)
      held.push(await plainServer(HELD_PORT, (_, response) => response.destroy()).listen(host, port));
    return await work();
  } finally {
    await Promise.all(held.map((one) => one.close()));
  }
}
