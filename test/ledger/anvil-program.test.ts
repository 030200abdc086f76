import { writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { anvilProblem, expectAnvil } from "../../src/ledger/anvil-program.js";
import { errorOf } from "../errors.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";

const failing = (text: string): string => `#!/bin/sh\necho "${text}" >&2; exit 1\n`;

describe("the embedded anvil", () => {
  after(removeScratchFolders);

  it("has no problem where it runs", async () => {
    expect(await anvilProblem()).to.equal(undefined);
  });

  for (const [system, script, cause] of [
    ["an old glibc", failing("anvil: /lib64/libm.so.6: version \\`GLIBC_2.35' not found"), "glibc 2.35 or newer"],
    ["a system without glibc's loader", "#!/lib64/no-such-loader\n", "musl"],
    ["musl with a compatibility layer", failing("Error relocating anvil: __res_init: symbol not found"), "musl"],
    ["any other failure", failing("out of memory"), "out of memory"],
  ] as const) {
    it(`names the cause and the other chains for ${system}`, async () => {
      const program = join(await scratchFolder(), "anvil");
      writeFileSync(program, script, { mode: 0o700 });
      const { message, advice } = await errorOf(expectAnvil(program));
      expect(message).to.contain(cause);
      expect(advice).to.contain("up --rpc").and.contain("up --node geth");
    });
  }
});
