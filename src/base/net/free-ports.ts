/**
 * Selects free loopback ports for servers that start later.
 *
 * Ports that the system assigns for port 0 come from the ephemeral range, which outgoing connections use too, so such a
 * port may be taken when its server starts. The ports here lie below that range on every common system (from 32768 on
 * Linux, see ip(7); from 49152 according to RFC 6335, section 6).
 *
 * A server may start a minute later, or restart. On Linux, other processes of this program therefore choose no port
 * that a running one has chosen. Elsewhere they rarely collide, since the ports are consecutive.
 */
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { type Server, createServer } from "node:net";

import { systemCode } from "../runtime/errors.js";

/**
 * First port, and the end of the range (exclusive). `fetch` refuses ports up to 10080 (WHATWG Fetch, port blocking).
 * Ports below 12000 are left to the stored mesh of the tests, which can run on no others.
 */
const RANGE = [12_000, 32_768] as const;
const ATTEMPTS = 100;

/** Ports that this process has reserved. */
const reserved = new Set<number>();

/**
 * Finds `count` consecutive ports that are not in use. `first` chooses where the search starts, in [low, high).
 * @throws Error after a hundred unsuccessful attempts
 */
export async function freePorts(
  count: number,
  first: (low: number, high: number) => number = randomInt,
): Promise<number[]> {
  const [low, high] = RANGE;
  for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
    const start = first(low, high - count + 1);
    const ports = Array.from({ length: count }, (_, index) => start + index);
    if (await choose(ports)) return ports;
  }
  throw new Error(`no ${count} ports in a row are free between ${low} and ${high - 1}`);
}

/** Returns the ports if all of them are free, otherwise as many others. */
export async function portsOrFree(ports: readonly number[]): Promise<readonly number[]> {
  return (await choose(ports)) ? ports : freePorts(ports.length);
}

async function choose(ports: readonly number[]): Promise<boolean> {
  return (await areFree(ports)) && (await Promise.all(ports.map(reserve))).every(Boolean);
}

/**
 * Reserves a port until this process ends, by a socket with an abstract name (unix(7)): the kernel removes it also
 * after a crash, and it has the scope of ports, a network namespace.
 * @returns false if another process has reserved the port
 */
async function reserve(port: number): Promise<boolean> {
  if (process.platform !== "linux" || reserved.has(port)) return true;
  const marker = createServer((socket) => socket.destroy()).unref();
  try {
    await once(marker.listen(`\0swarmkeep-port-${port}`), "listening");
  } catch (error) {
    // A sandbox may forbid such sockets.
    return systemCode(error) !== "EADDRINUSE";
  }
  reserved.add(port);
  return true;
}

/** Whether all of the ports are free. */
export async function areFree(ports: readonly number[]): Promise<boolean> {
  const attempts = await Promise.allSettled(ports.map(listenOn));
  const servers = attempts.flatMap((attempt) => (attempt.status === "fulfilled" ? [attempt.value] : []));
  await Promise.all(servers.map((server) => new Promise((closed) => server.close(closed))));
  return servers.length === ports.length;
}

async function listenOn(port: number): Promise<Server> {
  const server = createServer().listen(port, "127.0.0.1");
  await once(server, "listening");
  return server;
}
