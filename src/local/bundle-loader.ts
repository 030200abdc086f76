/**
 * Loads parts of the bundled program into another one. The build replaces the modules of `swarmkeep/local` by calls of
 * `loadBundled` (scripts/tooling/program.config.ts).
 */
import { readFileSync } from "node:fs";
import { createRequire, registerHooks } from "node:module";

import { keepCompiledCode } from "./compile-cache.js";

const BUNDLE = new URL("../program/", import.meta.url).href;

// The bundle's files bypass the loaders that were registered earlier. Hardhat's TypeScript loader would parse each of
// them again and compute source maps, which takes four times as long as loading them.
registerHooks({
  resolve: (specifier, context, next) =>
    specifier.startsWith("./") && context.parentURL?.startsWith(BUNDLE)
      ? { url: new URL(specifier, context.parentURL).href, format: "module", shortCircuit: true }
      : next(specifier, context),
  load: (url, context, next) =>
    url.startsWith(BUNDLE)
      ? { format: "module", source: readFileSync(new URL(url), "utf8"), shortCircuit: true }
      : next(url, context),
});

/** Returns the exports of an entry of the bundle. */
export function loadBundled(name: string): unknown {
  keepCompiledCode();
  return createRequire(BUNDLE)(`./${name}.js`);
}
