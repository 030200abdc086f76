// Starts the bundle that bundle-program.mjs writes beside a copy of this file. V8's compiled code is saved after a run, so
// that it has the functions that a group of commands calls: Node's own cache has only those that are compiled at load.
"use strict";
const { existsSync, readFileSync, renameSync, writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { pathToFileURL } = require("node:url");
const { cachedDataVersionTag, setFlagsFromString } = require("node:v8");
const { Script } = require("node:vm");

const { cacheScrypt } = require("./cached-scrypt.cjs");

/** Node's exit code for a module whose top-level `await` never ends. */
const UNSETTLED = 13;

/** V8's defaults of the flags that daemons set (src/base/runtime/memory.ts). Compiled code is valid for one set of flags. */
const DEFAULT_FLAGS = ["--semi-space-growth-factor=2", "--heap-growing-percent=0"];

const tag = cachedDataVersionTag();
const compiled = (name) => join(__dirname, "..", "compiled", `${tag}-${name}`);
const words = process.argv.slice(2).filter((word) => /^[a-z]+$/.test(word));
const group = words.slice(0, words[1] === "run" ? 2 : 1).join("-") || "none";
const own = compiled(group);
const found = [own, compiled("none")].find((path) => existsSync(path));
const filename = join(__dirname, "program.js");
const script = new Script(readFileSync(filename).toString("latin1"), {
  filename,
  cachedData: found && readFileSync(found),
});

if (found !== own) {
  process.once("exit", (code) => {
    for (const flag of DEFAULT_FLAGS) setFlagsFromString(flag);
    if (code !== 0 || cachedDataVersionTag() !== tag) return;
    try {
      writeFileSync(`${own}.${process.pid}`, script.createCachedData());
      renameSync(`${own}.${process.pid}`, own);
    } catch {
      // A test may limit the size of files; a later process then writes this one.
    }
  });
}

cacheScrypt(join(__dirname, "..", "scrypt"));

const unsettled = () => (process.exitCode ??= UNSETTLED);
process.once("beforeExit", unsettled);
void script
  .runInThisContext()(require, (name) => import(name), pathToFileURL(filename).href)
  .then(() => process.off("beforeExit", unsettled));
