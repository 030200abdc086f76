/** Tests whether ports accept TCP connections. */
import { connect } from "node:net";

import { parseEndpoint } from "./endpoint.js";

const PROBE_MILLISECONDS = 3_000;

export function accepts(endpoint: string, milliseconds: number = PROBE_MILLISECONDS): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ ...parseEndpoint(endpoint), timeout: milliseconds });
    const end = (isOpen: boolean) => (): void => {
      socket.destroy();
      resolve(isOpen);
    };
    socket.once("connect", end(true)).once("error", end(false)).once("timeout", end(false));
  });
}

/** Tries all endpoints at once, and returns those that accept no connection. */
export async function closedAmong(endpoints: readonly string[]): Promise<string[]> {
  const areOpen = await Promise.all(endpoints.map((endpoint) => accepts(endpoint)));
  return endpoints.filter((_, i) => !areOpen[i]);
}
