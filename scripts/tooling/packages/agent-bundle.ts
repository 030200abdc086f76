/**
 * Bundles the program for devices. It has the same entry as the whole program, and lacks each lazily loaded module that
 * needs a server's library. Loading such a module fails as in an npm installation without the optional packages, which the
 * program reports as `package-missing`.
 */
import { join } from "node:path";

import { type Plugin, build } from "vite";

import manifest from "../../../package.json" with { type: "json" };
import { COMMANDS, chunkNames, reachable } from "../program-chunks.js";
import { CHECKOUT } from "./files.js";

const OF_SERVERS = ["ethers", "fastify", "pino", "ws"];
/** Commands that devices need, although they use ethers or ws. The bundle has the used parts of these two. */
const KEPT = ["src/commands/doctor/doctor.ts", "src/commands/attestation/attest.ts"];
/** A name that no installed package can have. */
const ABSENT = "_not-in-the-agent";

const path = (name: string): string => join(CHECKOUT, name);

/** @param folder the package's root; without it, nothing is written */
async function bundle(plugin: Plugin, folder?: string): Promise<void> {
  const unbundled = folder === undefined ? OF_SERVERS : [];
  const external = [...Object.keys(manifest.peerDependencies), ...unbundled];
  const commands = Object.fromEntries(["main", "help", "device"].map((name) => [name, COMMANDS[name] ?? []]));
  const needOf = (id: string): string | undefined => (id === path("src/base/runtime/blst.ts") ? "blst" : undefined);
  await build({
    configFile: false,
    root: CHECKOUT,
    logLevel: "warn",
    plugins: [plugin],
    build: {
      ssr: true,
      write: folder !== undefined,
      outDir: join(folder ?? CHECKOUT, "dist"),
      emptyOutDir: false,
      copyPublicDir: false,
      target: "node26",
      license: { fileName: "licenses.md" },
      rolldownOptions: {
        input: path("src/cli/main.ts"),
        preserveEntrySignatures: "allow-extension",
        output: {
          entryFileNames: "src/cli/[name].js",
          chunkFileNames: "src/program/[name].[hash].js",
          comments: false,
          // Functions keep their names, for stack traces.
          minify: { mangle: { keepNames: true }, compress: false },
          codeSplitting: {
            includeDependenciesRecursively: false,
            groups: [{ name: chunkNames(path, needOf, commands) }],
          },
        },
        checks: { bundlerTimings: false },
      },
    },
    ssr: { noExternal: true, external },
  });
}

/** Returns the paths of the modules that the agent lacks. */
export async function serverModules(): Promise<Set<string>> {
  const found = new Set<string>();
  await bundle({
    name: "find-server-modules",
    buildEnd() {
      const imports = new Map([...this.getModuleIds()].map((id) => [id, this.getModuleInfo(id)?.importedIds ?? []]));
      const lazy = new Set([...imports.keys()].flatMap((id) => this.getModuleInfo(id)?.dynamicallyImportedIds ?? []));
      for (const id of lazy) {
        const needs = reachable([id], (one) => imports.get(one) ?? []);
        if (!KEPT.map(path).includes(id) && OF_SERVERS.some((name) => needs.has(name))) found.add(id);
      }
    },
  });
  return found;
}

/** Writes `dist` into `folder`. */
export async function bundleAgent(folder: string): Promise<void> {
  const omitted = await serverModules();
  const omit: Plugin = {
    name: "omit-server-modules",
    enforce: "pre",
    async resolveId(source, importer, { kind }) {
      if (kind !== "dynamic-import") return undefined;
      const resolved = await this.resolve(source, importer);
      return omitted.has(resolved?.id ?? "") ? { id: ABSENT, external: true } : undefined;
    },
  };
  await bundle(omit, folder);
}
