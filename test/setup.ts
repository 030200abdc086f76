/** Mocha loads this file in each of its processes, before any test (`mocha` in package.json). */
import { enableCompileCache } from "node:module";
import { relative, sep } from "node:path";

import { BACKUP_VARIABLES } from "./backup-key.js";
import { IS_LONG_RUN } from "./long-run.js";
import { COMPILE_CACHE, SCRYPT_CACHE_OPTION } from "./program-caches.js";
import "./property-seed.js";

/**
 * Files in a part's folder run with test/fast-cryptography.ts, except for these: scenarios, measurements, and tests of
 * the cryptography itself.
 */
const REAL_CRYPTOGRAPHY = ["e2e/", "bench/", "base/", "attestation/anonymous/scheme.", "contracts/BLS12381."];
/** The addresses and names of test networks. */
const UNPROXIED =
  "localhost,127.0.0.1,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,192.0.2.0/24,198.18.0.0/15,fc00::/7,.test,.invalid,.internal";
/** Longer than the timers and idle connections that end by themselves. */
const EXIT_MILLISECONDS = 90_000;

// Without `--parallel`, Mocha loads the test files before the global setup. Cached code makes coverage imprecise.
if (process.env["NODE_V8_COVERAGE"] === undefined) enableCompileCache(COMPILE_CACHE);

/** Sets the variables that Mocha's workers and the programs of tests inherit. */
export function mochaGlobalSetup(): void {
  const { env } = process;
  env["NODE_ENV"] ??= "test";
  Object.assign(env, BACKUP_VARIABLES);
  env["NODE_COMPILE_CACHE"] = COMPILE_CACHE;
  env["NODE_OPTIONS"] = `${env["NODE_OPTIONS"] ?? ""} ${SCRYPT_CACHE_OPTION}`;
  // The proxy of this machine remains for package managers.
  if (Object.keys(env).some((name) => /^https?_proxy$/i.test(name)))
    env["no_proxy"] = env["NO_PROXY"] = `${UNPROXIED},${env["no_proxy"] ?? env["NO_PROXY"] ?? ""}`;
}

/** Fails a run whose process stays alive, since one forgotten socket would make it wait for ever. */
export function mochaGlobalTeardown(): void {
  setTimeout(() => {
    console.error(`error: the process still runs after its last test, with ${process.getActiveResourcesInfo().join()}`);
    // Mocha has a listener that sets the code to its number of failures.
    process.on("exit", () => (process.exitCode = 1)).exit();
  }, EXIT_MILLISECONDS).unref();
}

function allowsFastCryptography({ file = "" }: Mocha.Suite): boolean {
  const path = relative("test", file).replaceAll(sep, "/");
  return /^\w+\//.test(path) && !REAL_CRYPTOGRAPHY.some((start) => path.startsWith(start));
}

let restore: (() => void) | undefined;

/** With `--parallel` these enclose each file, and otherwise all files together. */
export const mochaHooks: Mocha.RootHookObject = {
  async beforeAll(this: Mocha.Context) {
    if (IS_LONG_RUN || !this.test?.parent?.suites.every(allowsFastCryptography)) return;
    const fast = await import("./fast-cryptography.js");
    fast.startFastCryptography();
    restore = fast.endFastCryptography;
  },
  afterAll() {
    restore?.();
    restore = undefined;
  },
};
