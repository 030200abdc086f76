// Lets Node run the TypeScript of this repository, whose imports name files by the extension that the build gives them.
// Node removes the types itself and keeps all positions, so that no compiler and no source map is loaded.
import { existsSync } from "node:fs";
import { registerHooks } from "node:module";

const ROOT = new URL("../../", import.meta.url).href;
const isSource = (url) => url.endsWith(".ts") && url.startsWith(ROOT);

registerHooks({
  resolve(specifier, context, next) {
    if (!/^(\.|file:).*\.js$/.test(specifier) || !isSource(context.parentURL ?? "")) return next(specifier, context);
    const source = new URL(specifier.replace(/js$/, "ts"), context.parentURL);
    if (!existsSync(source)) return next(specifier, context);
    return { url: source.href, format: "module-typescript", shortCircuit: true };
  },
});
