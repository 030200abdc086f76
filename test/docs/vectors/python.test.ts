/** The Python example runs the published vectors. Skipped with a message if its packages are not installed. */
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { run } from "../../tools.js";

const FOLDER = fileURLToPath(new URL("../../../examples/python", import.meta.url));
/** Debian's interpreter, for which its packages are. */
const PYTHON = "/usr/bin/python3";
const INSTALLED = "import sys, importlib.util as u; sys.exit(not all(map(u.find_spec, sys.argv[1:])))";

describe("the vectors, in the Python example", () => {
  if (spawnSync(PYTHON, ["-c", INSTALLED, "cbor2", "Cryptodome", "cryptography", "nacl"]).status !== 0) {
    it.skip("install the packages of examples/python/README.md to run the vectors in Python");
    return;
  }

  it("have their results, and no forgery is accepted where it lacks a feature", async () => {
    const { code, stderr } = await run("env", ["-C", FOLDER, PYTHON, "-B", "-m", "unittest", "test_vectors"], "", 300);
    expect(code, stderr).to.equal(0);
    expect(stderr).to.match(/Ran 11 tests/);
  });
});
