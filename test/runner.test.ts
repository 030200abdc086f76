/** A test that hangs, or leaves something open, ends its run with a message. */
import { expect } from "chai";

// @ts-expect-error scripts have no types
import { runWatched } from "../scripts/watched-process.mjs";

const node = (code: string, silenceSeconds = 60): Promise<{ ok: boolean; text: string }> =>
  runWatched(process.execPath, ["--no-warnings", "--input-type=module", "-e", code], { silenceSeconds });

/** Runs `code` as the tests of a run with the exit check. */
const checked = (code: string) =>
  node(`
    process.env.SWARMKEEP_EXIT_GRACE_SECONDS = "0.2";
    globalThis.after = (_title, hook) => hook();
    ${code}
    await import(${JSON.stringify(new URL("exit-check.ts", import.meta.url).href)});`);

describe("the runner of tests", () => {
  it("kills a process that prints nothing", async () => {
    const { ok, text } = await node("for (;;);", 0.2);
    expect(ok).to.equal(false);
    expect(text).to.contain("printed nothing for 0.2 s");
  });

  it("fails a run that leaves a server open, and names it", async () => {
    const { ok, text } = await checked(`(await import("node:net")).createServer().listen(0, "127.0.0.1");`);
    expect(ok).to.equal(false);
    expect(text).to.contain("TCPServerWrap").and.to.contain('"type":"tcp"');
  });

  it("passes a run that leaves nothing open", async () => {
    expect(await checked(`console.log("done");`)).to.include({ ok: true, text: "done\n" });
  });
});
