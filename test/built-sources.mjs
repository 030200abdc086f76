// Preloaded in programs of tests that start often (`BUILT_SOURCES` in tools.ts): they import the compiled files of `dist` in
// place of `src`, and Node removes the types from their own. So they start without a compiler of TypeScript.
import { existsSync } from "node:fs";
import { registerHooks } from "node:module";

const ROOT = new URL("../", import.meta.url).href;

registerHooks({
  resolve(specifier, context, next) {
    if (!specifier.startsWith(".") || !context.parentURL?.startsWith(`${ROOT}test/`)) return next(specifier, context);
    const { href } = new URL(specifier, context.parentURL);
    if (!href.startsWith(`${ROOT}test/`)) return next(href.replace(ROOT, `${ROOT}dist/`), context);
    return next(existsSync(new URL(href)) ? href : href.replace(/\.js$/, ".ts"), context);
  },
});
