/** The folder of this program's package, which has `package.json`, `contracts`, `deploy/compiled` and `dist`. */
import { existsSync } from "node:fs";

function folderAbove(place: URL): URL {
  const above = new URL("..", place);
  return existsSync(new URL("package.json", place)) || above.href === place.href ? place : folderAbove(above);
}

/** The package root. It is found by searching upwards, because built files are one folder deeper than their sources. */
export const PACKAGE_FOLDER: URL = folderAbove(new URL(".", import.meta.url));
