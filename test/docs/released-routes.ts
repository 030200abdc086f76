/** Paths that the last release serves. A line leaves the list only with a line in the upgrade checklist. */
import { readFileSync } from "node:fs";

/** Those of the explorer are below `/api`. */
export function releasedRoutes(server: "daemon" | "explorer"): string[] {
  const lines = readFileSync(new URL("released-routes.txt", import.meta.url), "utf8").split("\n");
  return lines.filter((line) => line.startsWith(`${server} `)).map((line) => line.slice(server.length + 1));
}
