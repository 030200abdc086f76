/** The version of this program. */
import { readFileSync } from "node:fs";

import * as v from "../encoding/schema.js";
import { PACKAGE_FOLDER } from "./package-folder.js";

export function packageVersion(): string {
  const content = readFileSync(new URL("package.json", PACKAGE_FOLDER));
  return v.readJson(v.object({ version: v.string() }), content, v.unexpected("package.json")).version;
}
