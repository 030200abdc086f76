/**
 * Bundles libraries of which the program uses a small part, after the TypeScript compiler has written its files. Each
 * entry is a file of `src` that exports only the functions in use.
 */
import { fileURLToPath } from "node:url";

import { defineConfig } from "vite";

const ENTRIES = [
  "src/fleet/inventory/csv",
  "src/fleet/inventory/zip-xml",
  "src/operator/mesh/ignition",
  "src/base/encoding/valibot",
  "src/base/runtime/eip2335",
  "src/base/runtime/prometheus",
];

const path = (name: string): string => fileURLToPath(new URL(`../../${name}`, import.meta.url));

export default defineConfig({
  logLevel: "warn",
  build: {
    ssr: true,
    outDir: path("dist"),
    emptyOutDir: false,
    copyPublicDir: false,
    target: "node26",
    // Licence texts of the bundled packages (MIT, Apache-2.0).
    license: { fileName: "licenses.md" },
    rolldownOptions: {
      input: Object.fromEntries(ENTRIES.map((name) => [name, path(`${name}.ts`)])),
      output: { entryFileNames: "[name].js", chunkFileNames: "src/[name].js" },
      checks: { bundlerTimings: false },
    },
  },
  ssr: { noExternal: true, external: ["ethers"] },
});
