/**
 * Writes the built program with its libraries as one file into the folder of the first argument (program.ts has the
 * reason); a second argument names another entry than the program's. Modules keep the address of their built file,
 * from which they find the package's other files.
 */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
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

const { output } = await build({
  root,
  configFile: false,
  logLevel: "error",
  plugins: [addresses],
  build: {
    ssr: true,
    write: false,
    copyPublicDir: false,
    target: "node20",
    rolldownOptions: {
      input: { program: process.argv[3] ?? join(root, "dist/src/cli/main.js") },
      output: { codeSplitting: false, keepNames: true, comments: false },
    },
  },
  ssr: { noExternal: true, external: Object.keys(peerDependencies) },
});

/** Returns the statement that replaces an import of one of Node's modules, which loads none of that module's lazy exports. */
function required(line) {
  const [, whole, named, name] = /^import (?:(?:\* as )?([\w$]+),? )?(?:(\{.*\}) )?(?:from )?("[^"]+");$/.exec(line);
  const targets = [whole, named?.replaceAll(" as ", ": ")].filter((target) => target !== undefined);
  return [`__load(${name});`, ...targets.map((target) => `const ${target} = __load(${name});`)].join(" ");
}

/** Converts the module into a function in ASCII, which start-program.cjs reads without decoding and compiles as a script. */
function asScript(code) {
  const [head, imports] = /^(?:#!.*\n)?((?:import .*\n)*)/.exec(code);
  const body = code
    .slice(head.length)
    .replace(/^export \{[^}]*\};\s*$/m, "")
    .replaceAll("import.meta.url", "__address")
    .replace(/(?<![.\w$])import(?=\((?:"[^"]+"|\w+)\)(?! \{))/g, "__import")
    .replace(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
  const statements = imports.trimEnd().split("\n").map(required).join("\n");
  return `(async function (__load, __import, __address) { "use strict";\n${statements}\n${body}\n})`;
}

mkdirSync(outDir);
for (const name of ["compiled", "scrypt"]) mkdirSync(join(outDir, "..", name));
writeFileSync(join(outDir, "program.js"), asScript(output[0].code));
writeFileSync(join(outDir, "package.json"), '{ "type": "commonjs" }\n');
copyFileSync(new URL("start-program.cjs", import.meta.url), join(outDir, "main.js"));
copyFileSync(new URL("cached-scrypt.cjs", import.meta.url), join(outDir, "cached-scrypt.cjs"));
