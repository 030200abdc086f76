/**
 * Ports for servers that stop and start again. A port from `listen(0)` does not suit them: while the server is down, the
 * system can give it to any connection or server.
 */
import { freePorts } from "../src/base/net/free-ports.js";

/** Thousands of scattered ports would leave no range for a mesh, which needs up to 22 in a row. */
const BLOCK = 32;
const unused: number[] = [];

/** Returns a port that stays reserved until this process ends. */
export async function lastingPort(): Promise<number> {
  while (unused.length === 0) unused.push(...(await freePorts(BLOCK)));
  return unused.shift() as number;
}
