/** The slots of the port for firmware, on flash whose erased state is not 0xff (embedded/test/flash/kinds.c). */
import { expect } from "chai";

import { tokenWith } from "../../scripts/tooling/docs/vectors/tokens.js";
import { run, withTool } from "../tools.js";
import { builtTarget } from "./build.js";

withTool("cmake", "the port for firmware", () =>
  describe("erased flash", function () {
    this.timeout(600_000);
    let program: string;
    before(() => void (program = builtTarget("swarmkeep-flash", "test/swarmkeep-flash")));

    for (const kind of ["ones", "zeros", "encrypted", "faulting"]) {
      it(`firmware tells a new chip from a torn write and from a damaged state, on flash of the kind ${kind}`, async () => {
        const { code, stdout, stderr } = await run(program, [kind, tokenWith()]);
        expect(code, stderr).to.equal(0);
        const starts = stdout.trim().split("\n");
        expect(starts).to.have.length.above(15);
        const changes = starts.filter((line, at) => line !== starts[at - 1]);
        expect(changes).to.deep.equal(["not-joined 0", "ok 1", "ok 2", "ok 3", "state-damaged 0"]);
      });
    }
  }),
);
