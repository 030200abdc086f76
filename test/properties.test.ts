/** `fc.assert` of fast-check returns a promise. A test that does not await it passes whatever the property finds. */
import { globSync, readFileSync } from "node:fs";

import { expect } from "chai";

describe("the property tests", () => {
  it("await each assertion of fast-check", () => {
    const calls = globSync("test/**/*.ts").flatMap((file) =>
      [...readFileSync(file, "utf8").matchAll(/(await )?fc\.assert\(/g)].map(([, waits]) => ({ file, waits })),
    );
    expect(calls).to.have.length.above(50);
    expect(calls.filter(({ waits }) => waits === undefined).map(({ file }) => file)).to.deep.equal([]);
  });
});
