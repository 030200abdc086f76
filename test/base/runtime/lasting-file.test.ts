import { execFile } from "node:child_process";
import { promisify } from "node:util";

import { expect } from "chai";

import { PACKAGE_FOLDER } from "../../../src/base/runtime/package-folder.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";

/** Runs statements in a scratch folder, collects their garbage, and returns the value of `last`. */
async function afterCollection(statements: string, last: string): Promise<string> {
  const script = `
    const load = (name) => import(new URL(\`dist/src/base/runtime/\${name}.js\`, ${JSON.stringify(PACKAGE_FOLDER)}));
    await (async () => { ${statements} })();
    for (let round = 0; round < 3; round++) await gc({ type: "major", execution: "async" });
    setImmediate(() => process.stdout.write(String(${last})));
  `;
  const words = ["--expose-gc", "--input-type=module", "-e", script];
  return (await promisify(execFile)(process.execPath, words, { cwd: await scratchFolder() })).stdout;
}

describe("a file that stays open", () => {
  after(removeScratchFolders);

  for (const [what, opening] of Object.entries({
    journal: `await (await load("journal")).openJournal("journal");`,
    database: `await (await load("sqlite-store")).SqliteStore.open("records.db", "CREATE TABLE IF NOT EXISTS t (a)");`,
  })) {
    it(`lets a process go on that has dropped an open ${what}`, async () => {
      expect(await afterCollection(opening, `"alive"`)).to.equal("alive");
    });
  }

  it("frees a handle that is closed", async () => {
    const closing = `
      const handle = await (await load("lasting-file")).openLasting("file", "w");
      globalThis.weak = new WeakRef(handle);
      await handle.close();
    `;
    expect(await afterCollection(closing, "weak.deref()")).to.equal("undefined");
  });
});
