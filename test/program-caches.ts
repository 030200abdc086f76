/** The caches that the processes of all tests share. */
import { fileURLToPath } from "node:url";

import { IS_LONG_RUN } from "./long-run.js";

const pathOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

/** For `NODE_COMPILE_CACHE`. It cuts the start of a program by a fifth, and the loading of TypeScript by half. */
export const COMPILE_CACHE: string = pathOf("../cache/node");

/** For `NODE_OPTIONS`: each key is derived from its passphrase once. */
export const SCRYPT_CACHE_OPTION: string = IS_LONG_RUN
  ? ""
  : `--require ${JSON.stringify(pathOf("cached-scrypt.cjs"))}`;
