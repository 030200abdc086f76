// Lets the program's processes share results of scrypt, since each command on a data folder derives the same key again.
// test/setup.ts preloads this file. The keys are stored in the clear, which suits only the passphrases of tests.
"use strict";
const crypto = require("node:crypto");
const { mkdir, readFile, rename, writeFile } = require("node:fs/promises");
const { join } = require("node:path");
const { promisify } = require("node:util");

/** The cost N of a device's keystore; that of a server is higher. Probes, whose duration validators measure, have a lower one. */
const LEAST_COST = 1 << 14;

function cacheScrypt(folder) {
  const { scrypt } = crypto;
  async function derive(password, salt, length, options) {
    const name = crypto
      .createHash("sha256")
      .update(JSON.stringify([password, salt, length, options]))
      .digest("hex");
    const [path, draft] = [join(folder, name), join(folder, crypto.randomUUID())];
    const known = await readFile(path).catch(() => undefined);
    if (known !== undefined) return known;
    const key = await promisify(scrypt)(password, salt, length, options);
    // A test may limit the size of files.
    await mkdir(folder, { recursive: true })
      .then(() => writeFile(draft, key, { mode: 0o600 }))
      .then(() => rename(draft, path))
      .catch(() => undefined);
    return key;
  }
  crypto.scrypt = (password, salt, length, options, done) => {
    if (!(options.N >= LEAST_COST)) return scrypt(password, salt, length, options, done);
    // Copies, since the caller may erase its bytes at once.
    derive(Buffer.from(password), Buffer.from(salt), length, options).then((key) => done(null, key), done);
  };
}

if (process.argv[1]?.startsWith(join(__dirname, "..", "dist", "src", "cli")))
  cacheScrypt(join(__dirname, "..", "cache", "scrypt"));
