import { expect } from "chai";

import { TYPESCRIPT, run } from "../../tools.js";

describe("child processes", () => {
  it("end with their parent, which does not warn of a dozen", async () => {
    const children = new URL("../../../src/base/runtime/children.ts", import.meta.url).href;
    // They inherit its output, so that `run` ends only after them. One that lives to its end says so.
    const script = `const { killAtExit } = await import("${children}");
      const { spawn } = await import("node:child_process");
      const waits = ["-e", "setTimeout(() => console.log('survived'), 20_000)"];
      for (let i = 0; i < 12; i++) killAtExit(spawn(process.execPath, waits, { stdio: "inherit" }));
      setImmediate(() => process.exit(0));`;
    const { stdout, stderr } = await run(process.execPath, [...TYPESCRIPT, "--input-type=module", "-e", script]);
    expect(stdout).to.equal("");
    expect(stderr).not.to.include("MaxListenersExceededWarning");
  });
});
