import { spawn } from "node:child_process";
import { once } from "node:events";
import { chown, mkdir, readFile, readdir, stat, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { MAXIMUM_KNOWN_PROOFS, MAXIMUM_LISTINGS, markOfHead, mergeMarks } from "../../../src/ca/core/head-mark.js";
import { openHeadMemory } from "../../../src/device/revocation/head-file.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { codeOf, codeOfCall } from "../../errors.js";
import { BUILT_SOURCES } from "../../tools.js";

const CHILD = fileURLToPath(new URL("head-child.ts", import.meta.url));

describe("the memory of heads on disk", () => {
  const [statement, root] = [new Uint8Array(1), new Uint8Array(32)];
  let path = "";
  beforeEach(async () => {
    path = join(await scratchFolder(), "head.json");
  });
  after(removeScratchFolders);

  /** Returns the words that a process has reported as stored, and the signal that ended it. */
  async function run(first: number, count: number, failpoint = ""): Promise<{ stored: number[]; signal: unknown }> {
    const child = spawn(process.execPath, [...BUILT_SOURCES, CHILD, path, `${first}`, `${count}`], {
      env: { ...process.env, SWARMKEEP_FAILPOINT: failpoint },
      stdio: ["ignore", "pipe", "inherit"],
    });
    let output = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => (output += text));
    const [, signal] = (await once(child, "close")) as [unknown, unknown];
    return { stored: output.split("\n").slice(0, -1).map(Number), signal };
  }
  const listed = async (): Promise<number[]> =>
    (await openHeadMemory(path)).mark?.list?.listings.map(({ position }) => position) ?? [];

  it("keeps every revocation that concurrent processes have stored", async () => {
    const runs = await Promise.all([100, 200, 300].map((first) => run(first, 60)));
    const stored = runs.flatMap((one) => one.stored);
    expect(stored).to.have.length(180);
    expect(await listed()).to.have.members(stored);
    expect((await openHeadMemory(path)).mark).to.include({ number: 359 });
  });

  it("keeps every revocation of a process that is killed while it writes", async () => {
    const stored: number[] = [];
    const places = ["head-file.before-rename:3", "head-file.before-rename:4", "head-file.after-mark:2"];
    for (const [round, failpoint] of places.entries()) {
      const killed = await run(10 * (round + 1), 5, failpoint);
      expect(killed).to.deep.equal({ stored: [10 * (round + 1)], signal: "SIGKILL" });
      stored.push(...killed.stored);
      expect(await listed()).to.include.members(stored);
    }
    (await openHeadMemory(path)).remember({ number: 99, issued: 99, root }, statement);
    expect(await readdir(`${path}.d`), "what the killed processes left is removed").to.have.length(1);
  });

  it("shows an open memory what another one has stored, and keeps both", async () => {
    const [one, other] = [await openHeadMemory(path), await openHeadMemory(path)];
    other.remember({ number: 9, issued: 90, root }, statement);
    expect(codeOfCall(() => one.checkOrder({ number: 8, issued: 80 }))).to.equal("head-rollback");
    one.remember({ number: 8, issued: 80, root }, statement);
    expect((await openHeadMemory(path)).mark).to.include({ number: 9, issued: 90 });
  });

  it("reads the newest head from a summary alone, which cannot lower it", async () => {
    await writeFile(path, '{"number":7,"issued":70}\n');
    const memory = await openHeadMemory(path);
    expect(memory.mark).to.deep.equal({ number: 7, issued: 70 });
    memory.remember({ number: 8, issued: 80, root }, statement);
    expect(await readFile(path, "utf8")).to.equal('{"number":8,"issued":80}\n');
    await writeFile(path, '{"number":7,"issued":70}\n');
    expect((await openHeadMemory(path)).mark).to.include({ number: 8 });
    await writeFile(path, '{"number":9,"issued":90}\n');
    const older = { number: 8, issued: 80, expires: 500, root };
    expect(codeOfCall(() => memory.checkShown({ head: older }))).to.equal("head-rollback");
  });

  it("reads the largest mark, and refuses a larger or damaged file", async () => {
    const time = Number.MAX_SAFE_INTEGER;
    const proof = { word: new Uint8Array(32).fill(1), path: new Uint8Array(32 * 32) };
    const full = Array.from({ length: MAXIMUM_LISTINGS + 1 }, (_, position) =>
      markOfHead({ number: time, issued: time, root }, { ...proof, index: 2 ** 31 + 256 * position }),
    ).reduce((all, mark) => mergeMarks(all, mark));
    expect(full.list?.proofs).to.have.length(MAXIMUM_KNOWN_PROOFS);
    const entry = join(`${path}.d`, `${"0".repeat(24)}.json`);
    await mkdir(`${path}.d`);
    await writeFile(entry, JSON.stringify(full));
    expect((await openHeadMemory(path)).mark).to.deep.equal(full);
    for (const content of ["", '{"number":1,"issued":1,"list":{}}', JSON.stringify(full).padEnd(300_001)]) {
      await writeFile(entry, content);
      expect(await codeOf(openHeadMemory(path))).to.equal("head-file-damaged");
    }
  });

  it("leaves its files to the owner of the device's folder, also if root writes them", async () => {
    const folder = dirname(path);
    if (process.geteuid?.() === 0) await chown(folder, 4_321, 4_321);
    (await openHeadMemory(path)).remember({ number: 1, issued: 1, root }, statement);
    const names = await readdir(folder, { recursive: true });
    const owners = await Promise.all(names.map(async (name) => (await stat(join(folder, name))).uid));
    expect(owners).to.deep.equal(Array(3).fill((await stat(folder)).uid));
  });

  it("does not write through a link in place of its folder", async () => {
    const elsewhere = await scratchFolder();
    await symlink(elsewhere, `${path}.d`);
    const memory = await openHeadMemory(path);
    expect(() => memory.remember({ number: 1, issued: 1, root }, statement)).to.throw(path);
    expect(await readdir(elsewhere)).to.deep.equal([]);
  });
});
