/**
 * Loads the bundled library of local meshes into another program. The build replaces `library.js` by a call of this
 * module (scripts/tooling/program.config.ts).
 */
import { readFileSync } from "node:fs";
import { createRequire, registerHooks } from "node:module";

const BUNDLE = new URL("../program/", import.meta.url).href;

/**
 * Returns the library's exports. Its files bypass the loaders that were registered earlier: Hardhat's TypeScript loader
 * would parse each of them again and compute source maps, which takes four times as long as loading them.
 */
export function loadBundledLibrary(): unknown {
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
  return createRequire(BUNDLE)("./library.js");
}
