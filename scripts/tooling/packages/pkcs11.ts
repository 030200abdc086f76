/** The binding to PKCS#11 tokens. Its publisher has no binaries, and the packages' targets have no compiler. */
import { existsSync, mkdtempSync } from "node:fs";
import { join } from "node:path";

import { NODE, PKCS11, unpack } from "./downloads.js";
import { CACHE, copy, output } from "./files.js";
import { HOME } from "./program.js";

const BINARY = "build/Release/pkcs11.node";

/** Adds the binding for amd64. Other architectures would need a cross compiler. */
export function addPkcs11(root: string): void {
  const source = mkdtempSync(`${root}-pkcs11-`);
  unpack(PKCS11, source);
  const compiled = join(CACHE, `${PKCS11.name}-${PKCS11.version}-${NODE.amd64.version}.node`);
  if (!existsSync(compiled)) {
    unpack(NODE.amd64, join(source, "node"));
    // The sources and the definition are those of its binding.gyp.
    const sources = ["src/dl.cpp", "src/common.cpp", "src/main.cpp", "-DNAPI_DISABLE_CPP_EXCEPTIONS"];
    const flags = ["-shared", "-fPIC", "-O2", "-s", "-std=gnu++23", "-fstack-protector-strong", "-Wl,-z,relro"];
    output("g++", [...flags, "-Iincludes", "-Inode/include/node", ...sources, "-o", compiled], source);
  }
  const folder = join(root, HOME, "node_modules", PKCS11.name);
  for (const file of ["package.json", "index.js", "LICENSE"]) copy(join(source, file), join(folder, file));
  copy(compiled, join(folder, BINARY));
}
