/** Defaults for the addresses of a machine that takes part in a founding. */
import { createSocket } from "node:dgram";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { isIPv6 } from "node:net";

import { formatEndpoint } from "../base/net/endpoint.js";
import { SwarmkeepError } from "../base/runtime/errors.js";

export const DEFAULT_PORTS = { invitations: 7400, validator: 7401, node: 7410, side: 9464 } as const;

/** Returns the address that listens on all interfaces of the family of `host`. */
export function listeningFor(host: string, port: number): string {
  return formatEndpoint({ host: isIPv6(host) ? "::" : "0.0.0.0", port });
}

/**
 * Returns this machine's IP address on its route to `host`. A machine's own name would often resolve to loopback.
 * @param option the one that gives the address instead
 * @throws SwarmkeepError `no-route`
 */
export async function addressTowards(host: string, option: string): Promise<string> {
  try {
    const found = await lookup(host, { all: true });
    const { address, family } = found.find((one) => one.family === 4) ?? (found[0] as (typeof found)[number]);
    const socket = createSocket(family === 4 ? "udp4" : "udp6");
    try {
      // Connecting a UDP socket selects a route, and sends nothing.
      socket.connect(DEFAULT_PORTS.validator, address);
      await once(socket, "connect");
      return socket.address().address;
    } finally {
      socket.close();
    }
  } catch (cause) {
    throw new SwarmkeepError(
      `this machine has no route to ${host}: ${cause instanceof Error ? cause.message : cause}`,
      {
        kind: "network",
        code: "no-route",
        advice: `Check that name and the network, or give this machine's address with ${option}.`,
        cause,
      },
    );
  }
}
