/**
 * Selects free loopback ports for servers that start later.
 *
 * Ports that the system assigns for port 0 come from the ephemeral range, which outgoing connections use too, so such a
 * port may be taken when its server starts. The ports here lie below that range on every common system (from 32768 on
 * Linux, see ip(7); from 49152 according to RFC 6335, section 6). They are consecutive, so two programs that choose at
 * the same moment rarely collide.
 */
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { type Server, createServer } from "node:net";

/**
 * First port, and the end of the range (exclusive). `fetch` refuses ports up to 10080 (WHATWG Fetch, port blocking).
 * Ports below 12000 are left to the stored mesh of the tests, which can run on no others.
 */
const RANGE = [12_000, 32_768] as const;
const ATTEMPTS = 100;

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
    if (await areFree(ports)) return ports;
  }
  throw new Error(`no ${count} ports in a row are free between ${low} and ${high - 1}`);
}

/** Returns the port if it is free, otherwise another one. */
export async function portOrFree(port: number): Promise<number> {
  if (await areFree([port])) return port;
  const [other = 0] = await freePorts(1);
  return other;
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
