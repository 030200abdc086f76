/** The Python example runs the published vectors. */
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { PYTHON, run, withTool } from "../../tools.js";

const FOLDER = fileURLToPath(new URL("../../../examples/python", import.meta.url));

describe("the vectors, in the Python example", () => {
  withTool(PYTHON, "the example", () => {
    it("have their results, and no forgery is accepted where it lacks a feature", async () => {
      const { code, stderr } = await run(
        "env",
        ["-C", FOLDER, PYTHON, "-B", "-m", "unittest", "test_vectors"],
        "",
        300,
      );
      expect(code, stderr).to.equal(0);
      expect(stderr).to.match(/Ran 11 tests/);
    });
  });
});
