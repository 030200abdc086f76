/** The version of this program. */
import { readFileSync } from "node:fs";

import { PACKAGE_FOLDER } from "./package-folder.js";

export function packageVersion(): string {
  return (JSON.parse(readFileSync(new URL("package.json", PACKAGE_FOLDER), "utf8")) as { version: string }).version;
}
