/** Loads `node:http` without its client for WebSocket. */
import { createRequire } from "node:module";

/** Getters since Node 22.5, each of which loads the library undici: 11 MB that this program does not use. */
const LAZY = ["WebSocket", "CloseEvent", "MessageEvent"];

/**
 * The first `import` of a built-in module reads all its exports, also by libraries. Afterwards, these three are undefined
 * for `import`, and unchanged for `require` and as globals. So only the program calls this, not the package's exports.
 */
export async function loadHttpAlone(): Promise<void> {
  const http = createRequire(import.meta.url)("node:http") as object;
  const getters = Object.entries(Object.getOwnPropertyDescriptors(http)).filter(
    ([name, { configurable }]) => LAZY.includes(name) && configurable === true,
  );
  for (const [name] of getters) Object.defineProperty(http, name, { value: undefined });
  try {
    await import("node:http");
  } finally {
    Object.defineProperties(http, Object.fromEntries(getters));
  }
}
