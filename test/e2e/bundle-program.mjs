/**
 * Writes the built program with its libraries as one file into the folder of the first argument (program.ts has the
 * reason). Modules keep the address of their built file, from which they find the package's other files.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

import { build } from "vite";

const root = fileURLToPath(new URL("../../", import.meta.url));
const outDir = join(process.argv[2], "cli");
const { peerDependencies } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

/** A module that starts the program again gets the bundle's address, so that its children run the bundle too. */
const addresses = {
  name: "addresses",
  transform: (code, path) =>
    code.includes("import.meta.url") && !code.includes('"../cli/main.js"')
      ? code.replaceAll("import.meta.url", JSON.stringify(pathToFileURL(path).href))
      : undefined,
};

await build({
  root,
  configFile: false,
  logLevel: "error",
  plugins: [addresses],
  build: {
    ssr: true,
    outDir,
    copyPublicDir: false,
    target: "node20",
    rolldownOptions: {
      input: { program: join(root, "dist/src/cli/main.js") },
      output: { codeSplitting: false, keepNames: true },
    },
  },
  ssr: { noExternal: true, external: Object.keys(peerDependencies) },
});
writeFileSync(
  join(outDir, "main.js"),
  `import module from "node:module";
import { fileURLToPath } from "node:url";

module.enableCompileCache?.(fileURLToPath(new URL("../compiled", import.meta.url)));
await import("./program.js");
`,
);
