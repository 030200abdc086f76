/** A network namespace whose kernel counts the bytes of IP, with Unix sockets that lead from it to the validators. */
import { readFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";

import { parseEndpoint } from "../../src/base/net/endpoint.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";

export interface Relay {
  readonly port: number;
  readonly path: string;
}

const LINK = 'ip link set lo up mtu 1500 gso_max_segs 1 && exec "$@"';
/** The words for `unshare` before a command. */
export const IN_NAMESPACE: readonly string[] = ["-rn", "sh", "-c", LINK, "sh"];

/** Listens on a Unix socket for each member. */
export async function openRelays(local: LocalMesh): Promise<{ relays: Relay[]; close(): void }> {
  const relays = (await local.validators()).members.map(({ endpoint }, i) => ({
    port: parseEndpoint(endpoint).port,
    path: local.workspace.folder.file(`relay-${i}`),
  }));
  const servers = relays.map(({ port, path }) =>
    createServer((near) =>
      pipeline(near, connect({ host: "127.0.0.1", port, noDelay: true }), near, () => undefined),
    ).listen(path),
  );
  return { relays, close: () => servers.forEach((server) => server.close()) };
}

/** Both ends of each connection are in this namespace, so the sent bytes are those of both directions. */
export function sentBytes(): number {
  const lines = readFileSync("/proc/self/net/netstat", "utf8").split("\n");
  const [names = [], values = []] = lines.filter((line) => line.startsWith("IpExt:")).map((line) => line.split(" "));
  return Number(values[names.indexOf("OutOctets")]);
}
