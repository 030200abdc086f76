import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { mkdir, readFile, readdir, rename, writeFile } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { Server } from "node:net";
import { join } from "node:path";
import { mock } from "node:test";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { isKernelLockHeld } from "../../../src/base/runtime/kernel-lock.js";
import { lockHolder, takeLock, waitForLock } from "../../../src/base/runtime/lock.js";
import { LeaseStore } from "../../../src/committee/node/signing/lease-store.js";
import { formatMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { MAIN, PASSPHRASE, expectSentence } from "../../cli/command-line.js";
import { ROLES, filesOf, json, passphraseFile } from "../../commands/folders/roles.js";
import { codeOf } from "../../errors.js";
import { BUILT_SOURCES, run } from "../../tools.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";
import { TEST_MESH } from "./test-mesh-file.js";

const CHILD = fileURLToPath(new URL("durable-child.ts", import.meta.url));
const CONTAINER = [
  ...(process.getuid?.() === 0 ? [] : ["--map-root-user"]),
  "--pid",
  "--net",
  "--mount-proc",
  "--kill-child",
];

describe("the lock of a folder", () => {
  let [top, folder] = ["", ""];
  const { platform } = process;
  beforeEach(async () => {
    top = await scratchFolder();
    // Longer than the address of a socket.
    folder = join(top, "long".repeat(50));
    await mkdir(folder);
  });
  afterEach(() => {
    Object.defineProperty(process, "platform", { value: platform });
    mock.reset();
    syncBuiltinESMExports();
  });
  after(removeScratchFolders);

  const claimOf = async (number: number) => JSON.parse(await readFile(join(folder, `lock.${number}`), "utf8"));
  const plant = (claim: object) => writeFile(join(folder, "lock.7"), JSON.stringify(claim));

  const refuse = (name: "rename" | "truncate") =>
    mock.method(fs.promises, name, () => Promise.reject(Object.assign(new Error(), { code: "ENOSPC" })));

  it("a lock is released for other processes although no file can be written", async () => {
    const lock = await takeLock(folder);
    refuse("rename");
    syncBuiltinESMExports();
    await lock.release();
    expect(await readFile(join(folder, "lock.1"), "utf8")).to.equal("");
  });

  it("is taken again by a process that could not release it", async () => {
    const lock = await takeLock(folder);
    const full = [refuse("rename"), refuse("truncate")];
    syncBuiltinESMExports();
    expect(await codeOf(lock.release())).to.equal("disk-full");
    for (const one of full) one.mock.restore();
    syncBuiltinESMExports();
    await (await takeLock(folder)).release();
  });

  it("has one holder at a time among many rivals, and leaves one file", async () => {
    let holders = 0;
    const rivals = Array.from({ length: 12 }, async () => {
      const lock = await waitForLock(folder, 60_000);
      expect(++holders).to.equal(1);
      const { kernelLock } = await claimOf((await lockHolder(folder))?.number ?? 0);
      expect(await isKernelLockHeld(folder, kernelLock)).to.equal(true);
      holders--;
      await lock.release();
    });
    await Promise.all(rivals);
    expect(await readdir(folder)).to.deep.equal(["lock.12"]);
  });

  it("follows a renamed folder, and does not release the one that has its name now", async () => {
    const lock = await takeLock(folder);
    await rename(folder, join(top, "aside"));
    expect(await codeOf(takeLock(join(top, "aside")))).to.equal("folder-locked");
    await mkdir(folder);
    const next = await takeLock(folder);
    for (let i = 0; i < 2; i++) await lock.release();
    expect(await codeOf(takeLock(folder))).to.equal("folder-locked");
    await next.release();
  });

  it("writes and respects the claims of Swarmkeep 0.3.0", async () => {
    const started = (await readFile("/proc/self/stat", "utf8")).split(") ").at(-1)?.split(" ")[19];
    const boot = (await readFile("/proc/sys/kernel/random/boot_id", "utf8")).trim();
    const running = { pid: process.pid, started, boot };
    await plant(running);
    expect(await codeOf(takeLock(folder))).to.equal("folder-locked");
    await plant({ ...running, started: "1" });
    const lock = await takeLock(folder);
    expect(await claimOf(8)).to.include(running);
    await lock.release();
    expect(await claimOf(8)).to.include({ ...running, pid: 0 });
  });

  it("respects another container's claim until the next boot, on a file system without sockets", async () => {
    mock.method(Server.prototype, "listen", () => {
      throw Object.assign(new Error("no sockets"), { code: "ENOTSUP" });
    });
    await takeLock(folder);
    expect(await codeOf(takeLock(folder))).to.equal("folder-locked");
    const foreign = { ...(await claimOf(1)), pid: 1, namespace: "pid:[1]" };
    await plant(foreign);
    expect(await takeLock(folder).catch(({ advice }) => advice)).to.include(`remove ${join(folder, "lock.7")}`);
    await plant({ ...foreign, boot: "earlier" });
    await takeLock(folder);
  });

  it("ends with its process although the id is in use again, under the rules of macOS", async () => {
    const [O_NONBLOCK, O_SHLOCK, O_EXLOCK] = [0x4, 0x10, 0x20];
    const [{ openSync }, locked] = [fs, new Set<string>()];
    mock.method(fs, "openSync", (path: string, flags: number, mode?: number) => {
      if (flags & (O_SHLOCK | O_EXLOCK) && locked.has(path)) {
        throw Object.assign(new Error("locked"), { code: flags & O_NONBLOCK ? "EAGAIN" : "EDEADLK" });
      }
      if (flags & O_EXLOCK) locked.add(path);
      return openSync(path, flags, mode);
    });
    syncBuiltinESMExports();
    Object.defineProperty(process, "platform", { value: "darwin" });
    const killed = await takeLock(folder);
    expect(await codeOf(takeLock(folder))).to.equal("folder-locked");
    locked.clear();
    await (await takeLock(folder)).release();
    expect(await readdir(folder)).to.deep.equal(["lock.2"]);
    await killed.release();
  });

  describe("between containers", () => {
    let container: ChildProcess | undefined;
    before(async function () {
      if ((await run("unshare", [...CONTAINER, "true"])).code !== 0) this.skip();
    });
    afterEach(() => void container?.kill("SIGKILL"));

    /** Starts a holder that has the folder as a volume at another path. Returns its id outside the container. */
    async function hold(): Promise<number> {
      const volume = await scratchFolder();
      const mounting = ["sh", "-c", 'mount --bind "$0" "$1" && shift && exec "$@"', folder, volume];
      const child = spawn("unshare", [
        ...CONTAINER,
        ...mounting,
        process.execPath,
        ...BUILT_SOURCES,
        CHILD,
        "lock",
        volume,
      ]);
      container = child;
      expect(String(await Promise.race([once(child.stdout, "data"), once(child.stderr, "data")]))).to.equal("1\n");
      return Number.parseInt(await readFile(`/proc/${child.pid}/task/${child.pid}/children`, "utf8"));
    }

    it("lasts while its holder is paused, ends at kill -9, and is not copied", async () => {
      const pid = await hold();
      process.kill(pid, "SIGSTOP");
      const { kernelLock } = await claimOf(1);
      // More than the socket's backlog.
      for (let i = 0; i < 600; i++) expect(await isKernelLockHeld(folder, kernelLock)).to.equal(true);
      expect(await takeLock(folder).catch(({ message }) => message)).to.include("process 1 of another container");
      execFileSync("cp", ["-a", folder, join(top, "copy")]);
      expect(await lockHolder(join(top, "copy"))).to.equal(undefined);

      process.kill(pid, "SIGKILL");
      await once(container as ChildProcess, "exit");
      await hold();
      expect(await readdir(folder)).to.have.members(["folder.json", "lock.2", (await claimOf(2)).kernelLock]);
    });

    it("stops a change of the passphrase and a second validator, and tells a backup", async () => {
      await ROLES["validator"]?.make(folder);
      const lease = await LeaseStore.open(join(folder, "presence.cbor"));
      for (let i = 0; i < 5; i++) await lease.next();
      const [mesh, archive, restored] = [join(top, "mesh.json"), join(top, "backup.tgz"), join(top, "restored")];
      await writeFile(mesh, formatMeshFile(TEST_MESH));
      const next = await passphraseFile(join(top, "next"), "another passphrase of some length");
      const program = ["env", `SWARMKEEP_PASSPHRASE=${PASSPHRASE}`, process.execPath, MAIN];
      const beside = (...words: string[]) => run("unshare", [...CONTAINER, ...program, ...words, "--data", folder]);
      await hold();
      const before = await filesOf(folder);
      expectSentence(
        await beside("passphrase", "change", "--new-passphrase-file", next),
        "environment",
        "folder-locked",
      );
      expectSentence(await beside("validator", "run", "--mesh", mesh), "environment", "folder-locked");
      expect(await filesOf(folder)).to.deep.equal(before);

      expect(JSON.parse((await beside("--json", "backup", "--out", archive)).stdout).leftOut).to.deep.equal([]);
      await json(["restore", archive, "--data", restored]);
      expect((await LeaseStore.open(join(restored, "presence.cbor"))).number, "marked as old").to.equal(3);
    });
  });
});
