/** Turns on a registrar's folder. Another session, or the bare lock, stands for another process. */
import { existsSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { observeDelays } from "../../src/base/runtime/activity.js";
import { lockHolder } from "../../src/base/runtime/lock.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import type { SwarmkeepError } from "../../src/base/statements/errors.js";
import { changePassphrase } from "../../src/commands/folders/passphrase-change.js";
import { createRegistrarFolder, lockRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { type RegistrarSession, openRegistrar } from "../../src/registrar/session.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { TEST_MESH } from "../base/runtime/test-mesh-file.js";
import { codeOf, errorOf } from "../errors.js";

const PASSPHRASE = "correct horse battery staple";
const nothing = async (): Promise<void> => undefined;

function gate(): { readonly opened: Promise<void>; open(): void } {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}

describe("a registrar's session", () => {
  let path: string;
  const sessions: RegistrarSession[] = [];

  async function open(waitSeconds?: number): Promise<RegistrarSession> {
    sessions.push(await openRegistrar(path, PASSPHRASE, { waitSeconds }));
    return sessions.at(-1) as RegistrarSession;
  }

  beforeEach(async () => {
    path = join(await scratchFolder(), "registrar");
    await (await createRegistrarFolder(path, PASSPHRASE, TEST_MESH, LIGHT_KDF)).close();
  });
  afterEach(async () => {
    observeDelays(undefined);
    await Promise.all(sessions.splice(0).map((one) => one.close()));
  });
  after(removeScratchFolders);

  it("runs the turns of two sessions one at a time, and those of each in order", async () => {
    const both = [await open(), await open()];
    const done: number[][] = [[], []];
    let inside = 0;
    const turn = (i: number): Promise<void> =>
      both[i % 2]!.inTurn(async () => {
        expect(++inside).to.equal(1);
        expect(await lockHolder(path)).to.include({ pid: process.pid });
        done[i % 2]!.push(i);
        inside--;
      });
    await Promise.all([0, 1, 2, 3, 4, 5].map(turn));
    expect(done).to.deep.equal([
      [0, 2, 4],
      [1, 3, 5],
    ]);
    expect(await lockHolder(path)).to.equal(undefined);
  });

  it("says once that it waits for another process, and continues after it", async () => {
    const other = await lockRegistrarFolder(path);
    const [warnings, warned] = [[] as SwarmkeepError[], gate()];
    observeDelays((warning) => (warnings.push(warning), warned.open()));
    let isDone = false;
    const waiting = (await open()).inTurn(async () => (isDone = true));
    await warned.opened;
    expect(isDone).to.equal(false);
    await other.close();
    await waiting;
    expect(warnings.map(({ code }) => code)).to.deep.equal(["waiting-for-turn"]);
    expect(warnings[0]?.message).to.contain(`process ${process.pid}`);
    expect(warnings[0]?.advice).to.contain("600 s");
  });

  it("gives up at its limit, behind another process and behind its own turn, and never runs that work", async () => {
    const [session, other] = [await open(0), await lockRegistrarFolder(path)];
    let runs = 0;
    const count = async (): Promise<number> => runs++;
    expect(await errorOf(session.inTurn(count))).to.deep.include({
      code: "folder-locked",
      details: { folder: path, pid: process.pid },
    });
    await other.close();
    expect(await session.inTurn(() => codeOf(session.inTurn(count)))).to.equal("folder-locked");
    await session.inTurn(nothing);
    expect(runs).to.equal(0);
    expect(await codeOf(open(86_401))).to.equal("bad-number");
  });

  it("runs nested work in the same turn, and takes a new turn once that is over", async () => {
    const session = await open(0);
    const over = await session.inTurn(async (turn) => turn.inTurn(async () => turn));
    const other = await lockRegistrarFolder(path);
    expect(await codeOf(over.inTurn(nothing))).to.equal("folder-locked");
    await other.close();
  });

  it("lets another process in while it always has further work", async () => {
    const [busy, other] = [await open(), await open(60)];
    const begun = gate();
    const state = { isServed: false };
    const work = async (): Promise<void> => {
      while (!state.isServed) await busy.inTurn(async () => begun.open());
    };
    const working = Promise.all([work(), work()]);
    await begun.opened;
    await other.inTurn(nothing).finally(() => (state.isServed = true));
    await working;
  });

  it("frees the folder after a failed turn, and removes what a killed process has left", async () => {
    const session = await open(0);
    const left = [join(path, ".x.0123456789ab.tmp"), join(path, "batches", ".lamps.unfinished")] as const;
    await writeFile(left[0], "");
    await mkdir(left[1], { recursive: true });
    expect(await codeOf(session.inTurn(() => Promise.reject(new Error("failed"))))).to.equal("Error: failed");
    expect(left.filter(existsSync)).to.deep.equal([]);
    await mkdir(left[1]);
    await session.inTurn(nothing);
    expect(left.filter(existsSync)).to.deep.equal([]);
  });

  it("writes nothing after the passphrase was changed", async () => {
    const session = await open();
    await changePassphrase(path, { old: async () => PASSPHRASE, next: "another passphrase of some length" });
    expect(await codeOf(session.inTurn(nothing))).to.equal("passphrase-changed");
  });

  it("keeps its keys until the turns in progress are over, and refuses later ones", async () => {
    const [session, resumed] = [await open(), gate()];
    const turn = session.inTurn(async ({ registrar }) =>
      resumed.opened.then(() => registrar.sealer.seal("x", Buffer.of())),
    );
    const closed = session.close();
    expect(await codeOf(session.inTurn(nothing))).to.equal("session-closed");
    resumed.open();
    await Promise.all([turn, closed]);
    expect(await codeOf(() => session.registrar.sealer.seal("x", Buffer.of()))).to.equal("sealer-closed");
  });
});
