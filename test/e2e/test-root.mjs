/**
 * Preloaded with `--import`. Replaces the pinned root of Milan by TEST_ROOT in the program's code while it is loaded, since the
 * program itself has no option, variable or file that adds a root.
 */
import { registerHooks } from "node:module";

const MILAN = "69d063b45344d26a2e94e1f4210de49ef555308287d4c174445c95639a540bcd";

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    if (loaded.format !== "module") return loaded;
    return { ...loaded, source: Buffer.from(loaded.source).toString().replace(MILAN, process.env.TEST_ROOT) };
  },
});
