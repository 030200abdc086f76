/**
 * Selects free loopback ports for servers that start later.
 *
 * Port 0 yields a port in the ephemeral range, which an outgoing connection may take before the server starts. The
 * ports chosen here lie below that range on every common system (it starts at 32768 on Linux, see ip(7), and at 49152
 * in RFC 6335, section 6).
 *
 * A server may start a minute later, or restart. On Linux, chosen ports are therefore reserved against other Swarmkeep
 * processes. Elsewhere collisions are rare, because the ports are consecutive.
 */
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { type Server, createServer } from "node:net";

import { systemCode } from "../runtime/errors.js";

/**
 * The port range, with an exclusive end. `fetch` blocks some ports up to 10080 (WHATWG Fetch, port blocking). Ports
 * below 12000 are reserved for the first stored test mesh, whose ports are fixed.
 */
const RANGE = [12_000, 32_768] as const;
const ATTEMPTS = 100;

/** Ports that this process has reserved. */
const reserved = new Set<number>();

/**
 * Finds `count` consecutive ports that are not in use, and that no earlier call has returned. `first` chooses where the
 * search starts, in [low, high).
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
    if (!ports.some((port) => reserved.has(port)) && (await reservePorts(ports))) return ports;
  }
  throw new Error(`no ${count} ports in a row are free between ${low} and ${high - 1}`);
}

/** Returns `ports` if they are all free, and otherwise the same number of other free ports. */
export async function portsOrFree(ports: readonly number[]): Promise<readonly number[]> {
  return (await reservePorts(ports)) ? ports : freePorts(ports.length);
}

/** Reserves ports for this process. @returns false if one is in use, or reserved by another process */
export async function reservePorts(ports: readonly number[]): Promise<boolean> {
  // In order, so that two processes cannot each get a part. The check comes last, since it occupies the ports briefly.
  for (const port of ports) if (!(await reserve(port))) return false;
  return areFree(ports);
}

/**
 * Reserves a port until this process exits, by binding an abstract Unix socket (unix(7)). The kernel removes that
 * socket even after a crash, and scopes it to the network namespace, like the port.
 * @returns false if another process has reserved the port
 */
async function reserve(port: number): Promise<boolean> {
  if (process.platform === "linux" && !reserved.has(port)) {
    const marker = createServer((socket) => socket.destroy()).unref();
    try {
      await once(marker.listen(`\0swarmkeep-port-${port}`), "listening");
    } catch (error) {
      // A sandbox may forbid such sockets.
      if (systemCode(error) === "EADDRINUSE") return false;
    }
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
