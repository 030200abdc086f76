/**
 * Bundles the two commands, which would otherwise spend half of their time on loading up to 900 files. The bundle
 * replaces the compiler's entries in `dist/src/cli`, and its other files are in `dist/src/program`: at the same depth,
 * so that addresses such as `../cli/main.js` stay valid. The library of local meshes, which runs these commands' code in
 * Hardhat's process, is a further entry.
 *
 * The code is not minified. Stack traces have the names of functions, and a comment above each module names its source.
 */
import { rmSync } from "node:fs";
import { fileURLToPath } from "node:url";

import { type Plugin, defineConfig, normalizePath } from "vite";

import manifest from "../../package.json" with { type: "json" };
import libraries from "./bundle.config.js";
import { chunkNames } from "./program-chunks.js";

const path = (name: string): string => normalizePath(fileURLToPath(new URL(`../../${name}`, import.meta.url)));

/** Packages that users install themselves, and large ones for servers. Those that `require` loads stay outside too. */
const EXTERNAL = [...Object.keys(manifest.peerDependencies), "fastify", "pino", "pkijs", "ws"];
/** Loads a binary that some platforms lack. */
const BLST = path("src/base/runtime/blst.ts");

/** Stays outside, so that the errors of the bundled library are instances of the class that the other libraries export. */
const ERRORS = "src/base/statements/errors";
const LIBRARY = path("src/local/library.ts");

const isOfEthers = (id: string): boolean => id.includes("/node_modules/ethers/");

function needOf(id: string): string | undefined {
  if (id === BLST) return "blst";
  return isOfEthers(id) ? "ethers" : EXTERNAL.find((name) => name === id);
}

const sharedErrors: Plugin = {
  name: "shared-errors",
  enforce: "pre",
  async resolveId(source, importer) {
    if (!source.endsWith("/errors.js")) return undefined;
    const isShared = (await this.resolve(source, importer))?.id === path(`${ERRORS}.ts`);
    return isShared ? { id: ERRORS, external: true } : undefined;
  },
};

/** Replaces the compiler's `library.js` by a module with the same exports from the bundle. */
const bundledLibrary: Plugin = {
  name: "bundled-library",
  generateBundle(_, files) {
    const entry = Object.values(files).find((file) => file.type === "chunk" && file.facadeModuleId === LIBRARY);
    if (entry?.type !== "chunk") throw new Error("the bundle lacks the library of local meshes");
    const source = `import { loadBundledLibrary } from "./bundle-loader.js";
export const { ${entry.exports.join(", ")} } = loadBundledLibrary();
`;
    this.emitFile({ type: "asset", fileName: "src/local/library.js", source });
  },
};

export default defineConfig({
  logLevel: "warn",
  plugins: [
    { name: "previous-bundle", renderStart: () => rmSync(path("dist/src/program"), { recursive: true, force: true }) },
    sharedErrors,
    bundledLibrary,
  ],
  build: {
    ...libraries.build,
    license: { fileName: "src/program/licenses.md" },
    rolldownOptions: {
      input: [path("src/cli/main.ts"), path("src/cli/age-plugin.ts"), LIBRARY],
      preserveEntrySignatures: "allow-extension",
      output: {
        entryFileNames: ({ facadeModuleId }) => `src/${facadeModuleId === LIBRARY ? "program" : "cli"}/[name].js`,
        paths: { [ERRORS]: `../../${ERRORS}.js` },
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
