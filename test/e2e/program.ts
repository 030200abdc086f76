/**
 * The program that tests run: the built files, bundled into one with V8's compiled code beside it. Tests start
 * it a thousand times, and Node takes longer to load its thousand modules than most commands take to run. The package has
 * no bundle, which would not fit a device; test/package, `npm start` and the users of `MAIN` run the files as they are shipped.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, renameSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const BUNDLER = fileURLToPath(new URL("./bundle-program.mjs", import.meta.url));
const STARTERS = ["start-program.cjs", "cached-scrypt.cjs"].map((name) => join(ROOT, "test", "e2e", name));
const BUNDLES = join(ROOT, "cache", "program");
/** Age from which the bundle of another build is removed: no run of tests uses it any more. */
const STALE_MILLISECONDS = 6 * 3_600_000;

let main: string | undefined;

/** Returns the path of the program, which is bundled once for each build. Several processes may call this at once. */
export function program(): string {
  if (main !== undefined) return main;
  const folder = join(BUNDLES, digestOfBuild());
  if (!existsSync(folder)) bundleInto(folder);
  main = join(folder, "cli", "main.js");
  return main;
}

function digestOfBuild(): string {
  const built = ["src", "deploy", "typechain-types"].flatMap((name) => {
    const folder = join(ROOT, "dist", name);
    return readdirSync(folder, { recursive: true, encoding: "utf8" }).map((file) => join(folder, file));
  });
  const hash = createHash("sha256");
  for (const path of [
    BUNDLER,
    ...STARTERS,
    join(ROOT, "package-lock.json"),
    ...built.filter((file) => file.endsWith(".js")).sort(),
  ]) {
    hash.update(path).update(readFileSync(path));
  }
  return hash.digest("hex").slice(0, 16);
}

function bundleInto(folder: string): void {
  mkdirSync(BUNDLES, { recursive: true });
  for (const path of readdirSync(BUNDLES).map((name) => join(BUNDLES, name))) {
    const age = Date.now() - (statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Infinity);
    if (age > STALE_MILLISECONDS) rmSync(path, { recursive: true, force: true });
  }
  const draft = mkdtempSync(`${folder}-`);
  try {
    execFileSync(process.execPath, [BUNDLER, draft]);
    // Writes the compiled code with which each group of commands begins.
    execFileSync(process.execPath, [join(draft, "cli", "main.js"), "--version"]);
    renameSync(draft, folder);
  } catch (error) {
    rmSync(draft, { recursive: true, force: true });
    // Another process may have been faster.
    if (!existsSync(folder)) throw error;
  }
}
