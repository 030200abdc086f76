/** Loads `node:http` without its client for WebSocket. */
import { createRequire } from "node:module";

/** These exports are getters that load undici, which costs 11 MB and is not used here. */
const LAZY = ["WebSocket", "CloseEvent", "MessageEvent"];

/**
 * Imports `node:http` with the lazy getters hidden, because the first `import` of a built-in module reads all its
 * exports. The three names then stay undefined for `import`, but still work through `require` and as globals. This
 * affects the whole process, so only the CLI calls it, never the library.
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
