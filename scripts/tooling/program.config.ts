/**
 * Bundles the two commands, which would otherwise spend half of their time on loading up to 900 files. The bundle
 * replaces the compiler's entries in `dist/src/cli`, and its other files are in `dist/src/program`: at the same depth,
 * so that addresses such as `../cli/main.js` stay valid.
 *
 * The code is not minified. Stack traces have the names of functions, and a comment above each module names its source.
 */
import { rmSync } from "node:fs";
import { fileURLToPath } from "node:url";

import { defineConfig, normalizePath } from "vite";

import manifest from "../../package.json" with { type: "json" };
import libraries from "./bundle.config.js";
import { chunkNames } from "./program-chunks.js";

const path = (name: string): string => normalizePath(fileURLToPath(new URL(`../../${name}`, import.meta.url)));

/** Packages that users install themselves, and large ones for servers. Those that `require` loads stay outside too. */
const EXTERNAL = [...Object.keys(manifest.peerDependencies), "fastify", "pino", "pkijs", "ws"];
/** Loads a binary that some platforms lack. */
const BLST = path("src/base/runtime/blst.ts");

const isOfEthers = (id: string): boolean => id.includes("/node_modules/ethers/");

function needOf(id: string): string | undefined {
  if (id === BLST) return "blst";
  return isOfEthers(id) ? "ethers" : EXTERNAL.find((name) => name === id);
}

export default defineConfig({
  logLevel: "warn",
  plugins: [
    { name: "previous-bundle", renderStart: () => rmSync(path("dist/src/program"), { recursive: true, force: true }) },
  ],
  build: {
    ...libraries.build,
    license: { fileName: "src/program/licenses.md" },
    rolldownOptions: {
      input: [path("src/cli/main.ts"), path("src/cli/age-plugin.ts")],
      preserveEntrySignatures: "allow-extension",
      output: {
        entryFileNames: "src/cli/[name].js",
        // With the hash, a process that outlives an update cannot mix the files of two builds.
        chunkFileNames: "src/program/[name].[hash].js",
        comments: false,
        codeSplitting: { includeDependenciesRecursively: false, groups: [{ name: chunkNames(path, needOf) }] },
        // Without the optional packages, a command for servers has to fail when it loads (`package-missing`), not midway.
        intro: ({ moduleIds }) => (moduleIds.some(isOfEthers) ? 'import.meta.resolve("ethers");' : ""),
      },
      checks: { bundlerTimings: false },
    },
  },
  ssr: { noExternal: true, external: EXTERNAL },
});
