import { expect } from "chai";
import { spawn } from "node:child_process";
import { once } from "node:events";

describe("a process that gets a stop signal", () => {
  it("exits within seconds, also with an open socket", async () => {
    const module = new URL("../../../src/base/runtime/signals.ts", import.meta.url).href;
    const program = `
      import { createServer } from "node:net";
      import { stopOnSignal } from ${JSON.stringify(module)};
      stopOnSignal(() => console.log("stopping"), 100);
      createServer().listen(0, "127.0.0.1", () => console.log("ready"));
    `;
    const child = spawn(process.execPath, ["--no-warnings", "--input-type=module", "--eval", program], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    const [ready] = await once(child.stdout, "data");
    child.kill("SIGTERM");
    const [[said], [code]] = await Promise.all([once(child.stdout, "data"), once(child, "exit")]);
    expect([String(ready), String(said), code]).to.deep.equal(["ready\n", "stopping\n", 0]);
  });
});
