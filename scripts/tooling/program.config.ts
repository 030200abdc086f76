/**
 * Bundles the two commands, which would otherwise spend half of their time on loading up to 900 files. The bundle
 * replaces the compiler's entries in `dist/src/cli`, and its other files are in `dist/src/program`: at the same depth,
 * so that addresses such as `../cli/main.js` stay valid. The library of local meshes, which runs these commands' code in
 * Hardhat's process, and the processes that it starts are further entries.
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
const COMPILE_CACHE = path("dist/compile-cache");
const COMMANDS = ["src/cli/main.ts", "src/cli/age-plugin.ts"].map(path);
/** The entries of the processes that a local mesh starts. */
const LOCAL_PROGRAMS = ["src/local/host-main.ts", "src/local/sample-main.ts"].map(path);
/** The modules of `swarmkeep/local`. */
const LOCAL_LIBRARIES = ["src/local/library.ts", "src/local/sample-swarm.ts"].map(path);

function folderOf(entry: string): string {
  if (COMMANDS.includes(entry)) return "cli";
  return LOCAL_PROGRAMS.includes(entry) ? "local" : "program";
}

const isOfEthers = (id: string): boolean => id.includes("/node_modules/ethers/");

function needOf(id: string): string | undefined {
  if (id === BLST) return "blst";
  return isOfEthers(id) ? "ethers" : EXTERNAL.find((name) => name === id);
}

function removePrevious(): void {
  for (const folder of [path("dist/src/program"), COMPILE_CACHE]) rmSync(folder, { recursive: true, force: true });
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

/** Replaces the compiler's files of the libraries by modules with the same exports from the bundle. */
const bundledLibraries: Plugin = {
  name: "bundled-libraries",
  generateBundle(_, files) {
    for (const file of Object.values(files)) {
      if (file.type !== "chunk" || !file.isEntry || !LOCAL_LIBRARIES.includes(file.facadeModuleId ?? "")) continue;
      const source = `import { loadBundled } from "./bundle-loader.js";
export const { ${file.exports.join(", ")} } = loadBundled("${file.name}");
`;
      this.emitFile({ type: "asset", fileName: `src/local/${file.name}.js`, source });
    }
  },
};

export default defineConfig({
  logLevel: "warn",
  plugins: [{ name: "previous-bundle", renderStart: removePrevious }, sharedErrors, bundledLibraries],
  build: {
    ...libraries.build,
    license: { fileName: "src/program/licenses.md" },
    rolldownOptions: {
      input: [...COMMANDS, ...LOCAL_PROGRAMS, ...LOCAL_LIBRARIES],
      preserveEntrySignatures: "allow-extension",
      output: {
        entryFileNames: ({ facadeModuleId }) => `src/${folderOf(facadeModuleId ?? "")}/[name].js`,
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
