/** Shards after a restore, on a chain in this process that goes back with the backup of a local mesh. */
import { cp, mkdir, readFile, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { openDataFolder } from "../../../../src/base/runtime/data-folder.js";
import { checkShards } from "../../../../src/commands/doctor/shard-checks.js";
import type { RegistrarDaemon } from "../../../../src/commands/fleet/daemon-task.js";
import { shardsTask } from "../../../../src/commands/fleet/shards-task.js";
import { withLedger } from "../../../../src/committee/client/ledger.js";
import type { LocalMesh } from "../../../../src/local/local-mesh.js";
import { repeatShardChanges } from "../../../../src/local/local-shards.js";
import { rotateShards } from "../../../../src/registrar/operations/rotate-shards.js";
import { type RegistrarSession, openRegistrar } from "../../../../src/registrar/session.js";
import { FIRST_JOINT_ORDER, readOwnOrder, saveOwnOrder } from "../../../../src/shards/client/registrar/joint/order.js";
import { masterCode } from "../../../../src/shards/core/master-approval.js";
import { approveMaster } from "../../../../src/shards/node/approved-masters.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { answered } from "../../../cli/at-terminal.js";
import { PASSPHRASE, expectSentence } from "../../../cli/command-line.js";
import { swarmkeepInProcess } from "../../../cli/in-process.js";
import { shellWords } from "../../../cli/parsed.js";
import { json, passphraseFile } from "../../../commands/folders/roles.js";
import { withConsent } from "../../../cli/permanent-commands.js";
import { withTool } from "../../../tools.js";
import { type ShardWorld, openShardWorld } from "./shard-world.js";

describe("a registrar's shards over time", () => {
  let world: ShardWorld;
  let [top, mesh, registrar, first, second] = ["", "", "", "", ""];
  let [start, backedUp]: unknown[] = [];
  const chain = (method: string, ...params: unknown[]) => world.mesh.on.provider.request({ method, params });
  const words = (line: string): string[] => ["shards", ...line.split(" "), "--fleet", "1", "--data", registrar];
  const shards = (line: string) => json(words(line));
  const mapOf = (version: number) => world.mesh.shards.mapOf(1, 0, version);
  const newKey = async (name: string) =>
    (await json<{ publicKey: string }>(["shards", "owner-key", "--out", join(top, name)])).publicKey;

  before(async () => void (world = await openShardWorld()));
  beforeEach(async () => {
    [start, top] = [await chain("evm_snapshot"), await scratchFolder()];
    [mesh, registrar] = [join(top, "mesh"), join(top, "mesh", "registrar")];
    await (await openDataFolder(mesh, "own-mesh")).close();
    await passphraseFile(join(mesh, "passphrase"), PASSPHRASE);
    await cp(world.path, registrar, { recursive: true });
    [first, second] = [await newKey("first.key"), await newKey("second.key")];
  });
  afterEach(() => chain("evm_revert", start));
  after(() => world.close().then(removeScratchFolders));

  async function backUp(folder = mesh): Promise<void> {
    await json(["backup", "--data", folder, "--out", join(top, "backup")]);
    backedUp = await chain("evm_snapshot");
  }
  /** Returns the printed steps. */
  async function restore(folder = mesh): Promise<string[]> {
    const { next } = await json<{ next: string[] }>(["restore", join(top, "backup"), "--data", folder, "--replace"]);
    if (folder === mesh) backedUp = await chain("evm_revert", backedUp).then(() => chain("evm_snapshot"));
    return next;
  }
  /** Runs the step of `up`, and returns its messages. */
  async function up(): Promise<string[]> {
    const workspace = { passphrase: PASSPHRASE, folder: { file: (...names: string[]) => join(mesh, ...names) } };
    const said: string[] = [];
    await withLedger(world.file, (ledger) =>
      repeatShardChanges({ workspace, ledger } as LocalMesh, (text) => void said.push(text)),
    );
    return said;
  }
  async function inSession<T>(work: (session: RegistrarSession) => Promise<T>): Promise<T> {
    const session = await openRegistrar(registrar, PASSPHRASE);
    return work(session).finally(() => session.close());
  }
  const alert = () => inSession((session) => rotateShards(session, { fleet: 1 }));
  const findings = async (): Promise<string[]> =>
    (await withLedger(world.file, (ledger) => checkShards(ledger, world.mesh.registrar.address, registrar))).map(
      ({ level, code }) => `${level} ${code}`,
    );
  async function paste(lines: readonly string[]): Promise<void> {
    for (const line of lines.filter((one) => one.startsWith("  swarmkeep ")))
      await json(withConsent(shellWords(line.trim().replace("--out ", `--out ${top}/`)).slice(1)));
  }

  it("keeps an invalidation and a change of owner when a local mesh is restored", async () => {
    await shards(`generate --joint --owner ${first}`);
    await backUp();
    await shards(`generate --owner ${second}`);
    await shards("invalidate --version 1 --yes");
    expect((await restore()).join()).to.contain(`fleet 1, for ${second}`);
    expect(await findings()).to.deep.equal(["warning withdrawal-lost", "warning joint-version-lost"]);
    expectSentence(await swarmkeepInProcess(words("check")), "refused", "joint-version-lost");
    expect(await up()).to.have.length(2);
    expect((await mapOf(1)).invalidated).to.equal(true);
    expect(await shards("check")).to.include({ version: 3, owner: second });
    expect([await up(), await findings()]).to.deep.equal([[], []]);
  });

  it("keeps the end of a version after an alert, also over two restores", async () => {
    await shards(`generate --joint --owner ${first}`);
    await backUp();
    await alert();
    const { validUntil } = (await mapOf(1)).terms;
    await restore();
    await restore();
    await up();
    const { terms } = await mapOf(1);
    expect([terms.validUntil, terms.graceSeconds]).to.deep.equal([validUntil, 0n]);
    expect(await shards("check")).to.include({ version: 3, owner: first });
  });

  it("ends on an alert also the grace periods of earlier versions", async () => {
    for (const _ of [1, 2, 3]) await shards(`generate --joint --owner ${first}`);
    expect(await alert()).to.include({ version: 4, endedVersion: 3 });
    const graces = await Promise.all([1, 2, 3, 4].map(async (version) => (await mapOf(version)).terms.graceSeconds));
    expect(graces).to.deep.equal([0n, 0n, 0n, 3_600n]);
  });

  it("gives no keys after a restore if the lost newest version was withdrawn", async () => {
    await shards(`generate --joint --owner ${first}`);
    await backUp();
    await shards(`generate --owner ${second}`);
    await shards("shorten --version 2 --lifetime 1s");
    await restore();
    expect((await up()).join()).to.contain("shards generate --joint --fleet 1");
    expect((await mapOf(1)).terms.graceSeconds).to.equal(0n);
    expect(await world.mesh.shards.latestVersion(1, 0)).to.equal(1n);
    expect(await shards("generate --joint")).to.include({ version: 3, owner: second });
  });

  it("records at the start of a local mesh what an earlier program has invalidated", async () => {
    await shards(`generate --joint --owner ${first}`);
    await backUp();
    await world.mesh.shards.connect(world.mesh.registrar).invalidate(1, 0, 1);
    await up();
    await restore();
    await up();
    expect((await mapOf(1)).invalidated).to.equal(true);
  });

  it("asks to repeat invalidations if the replaced folder has no record of them", async () => {
    await shards(`generate --joint --owner ${first}`);
    await backUp();
    expect((await restore()).join()).to.contain("no record of invalidations");
    await up();
    expect((await restore()).join()).not.to.contain("no record of invalidations");
  });

  it("forgets the owner of a fleet that the restored chain lacks", async () => {
    await backUp();
    const order = { ...FIRST_JOINT_ORDER, fleetId: 3, owner: new Uint8Array(32).fill(9) };
    await saveOwnOrder(join(registrar, "shards"), { version: 1, order, followsOthers: false });
    await restore();
    expect(await up()).to.deep.equal([]);
    expect(await readOwnOrder(join(registrar, "shards"), 3)).to.equal(undefined);
  });

  it("lists commands that continue the registrar's own shards after their lost versions", async () => {
    await shards("generate --no-joint --one-time-keys 1");
    await shards(`generate --joint --owner ${first}`);
    await backUp();
    await shards("generate --no-joint --shards 4");
    const steps = await restore();
    await up();
    await paste(steps);
    expect(await shards("check")).to.include({ version: 4 });
    expect((await mapOf(4)).terms.shards).to.equal(4n);
  });

  it("lists the command that replaces a master again", async () => {
    await shards("generate --no-joint --one-time-keys 1");
    await backUp();
    const code = async () => (await json(["shards", "master-code", "--data", registrar]))["code"];
    const stolen = await code();
    await json(["shards", "replace-master", "--yes", "--data", registrar]);
    await shards("generate");
    const steps = await restore();
    await up();
    await paste(steps);
    expect(await code()).not.to.equal(stolen);
    expect(await shards("generate")).to.include({ version: 3 });
  });

  it("keeps a later owner in a replaced registrar's folder, so that the next alert works", async () => {
    await backUp(registrar);
    await shards(`generate --joint --owner ${second}`);
    await restore(registrar);
    expect(await alert()).to.include({ version: 2 });
  });

  it("warns in `doctor` and `fleet run` if a restored registrar lacks the owner", async () => {
    await shards(`generate --joint --owner ${first}`);
    await backUp(registrar);
    await shards(`generate --owner ${second}`);
    await writeFile(join(registrar, "shards", "joint-1.json"), "damaged");
    expect((await restore(registrar)).join()).to.contain("shards of fleet 1 are damaged");
    expect(await findings()).to.deep.equal(["warning owner-needed"]);
    const [stop, { write }] = [new AbortController(), process.stderr];
    process.stderr.write = (text) => (stop.abort(text), true);
    await inSession((session) =>
      shardsTask(1)({ context: { globals: {} }, registrar: session.registrar, signal: stop.signal } as RegistrarDaemon),
    ).finally(() => (process.stderr.write = write));
    expect(stop.signal.reason).to.match(/^warning: .*\(owner-needed\)/);
  });

  it("carries no owner from the registrar of another mesh", async () => {
    await backUp(registrar);
    await shards(`generate --joint --owner ${first}`);
    const file = join(registrar, "mesh.json");
    await writeFile(file, (await readFile(file, "utf8")).replace(world.mesh.meshId.slice(2), "7".repeat(64)));
    await restore(registrar);
    expect(await readOwnOrder(join(registrar, "shards"), 1)).to.equal(undefined);
  });

  it("keeps a validator's approvals that are later than the backup, and no others", async () => {
    const [validator, codeOf] = [join(top, "validator"), (fill: number) => masterCode(new Uint8Array(32).fill(fill))];
    const approvals = join(validator, "approvals");
    const path = (fleetId: number): string => join(approvals, `shard-master-${fleetId}`);
    await (await openDataFolder(validator, "validator")).close();
    await mkdir(approvals);
    for (const fleetId of [1, 2, 3]) await approveMaster(approvals, fleetId, codeOf(1));
    await backUp(validator);
    for (const fleetId of [1, 2, 4]) await approveMaster(approvals, fleetId, codeOf(2));
    await utimes(path(2), 1, 1);
    await writeFile(path(3), "damaged");
    expect((await restore(validator)).join()).to.contain(`${codeOf(2)} for fleet 1`);
    await restore(validator);
    const codes = await Promise.all([1, 2, 3, 4].map((fleetId) => readFile(path(fleetId), "utf8")));
    expect(codes).to.deep.equal([2, 1, 1, 2].map(codeOf));
  });

  it("shows the fleets and versions that an owner's backup matches", async () => {
    const check = (name: string, ...more: string[]) =>
      swarmkeepInProcess(["shards", "check-key", join(top, name), "--mesh", join(registrar, "mesh.json"), ...more]);
    const unused = await check("first.key");
    expect(unused.stdout).to.contain(first);
    expectSentence({ ...unused, stdout: "" }, "refused", "owner-key-differs");
    for (const owner of [first, first, second, first, second]) await shards(`generate --joint --owner ${owner}`);
    expect((await check("first.key")).stdout).to.match(/fleet 1 +versions 1 to 2, 4; only earlier data/);
    expect(await check("first.key", "--fleet", "1")).to.include({ code: 4 });
    expect(await check("second.key", "--fleet", "2"))
      .to.include({ code: 4 })
      .and.to.have.property("stderr")
      .that.contains("fleet 2 has no shards");
    const { code, stdout } = await check("second.key", "--fleet", "1", "--json");
    const fleets = [{ fleetId: 1, versions: [3, 5], isNewest: true, newest: 5, comparedFrom: 1 }];
    expect({ ...JSON.parse(stdout), code }).to.deep.include({ code: 0, publicKey: second, fleets });
  });

  it("a fleet gets the registrar's way only on request, keeps it, and is told which keys open data after a change", async () => {
    const run = (line: string) => swarmkeepInProcess(words(line));
    expect((await run("generate --one-time-keys 1")).stderr).to.match(/owner-needed[^]*--no-joint/);
    expect(await run("generate --no-joint --one-time-keys 1")).to.include({ code: 0, stderr: "" });
    expect(await run("generate")).to.include({ code: 0, stderr: "" });
    expect((await run(`generate --owner ${first}`)).stderr).to.contain("option-unused");
    expect((await run(`generate --joint --owner ${first}`)).stderr).to.contain("open no data from version 3 on");
    const { stdout } = await run(`delegate --out ${join(top, "delegated")}`);
    expect(stdout).to.contain("only with the owner's key").and.not.contain("later versions");
  });

  withTool("script", "at a terminal", () => {
    it("asks before an invalidation", async () => {
      await shards(`generate --joint --owner ${first}`);
      const isVoidAfter = async (answer: string): Promise<boolean> => {
        const { shown } = await answered(answer, words("invalidate --version 1"), { SWARMKEEP_PASSPHRASE: PASSPHRASE });
        expect(shown).to.contain("about to invalidate version 1 of fleet 1");
        return (await mapOf(1)).invalidated;
      };
      expect([await isVoidAfter("n"), await isVoidAfter("y")]).to.deep.equal([false, true]);
    });
  });
});
