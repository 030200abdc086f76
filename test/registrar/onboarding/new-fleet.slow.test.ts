/** The refusal to found a fleet twice, on a ledger in this process. */
import { readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { type OnboardRequest, hold, onboard, once, provision, register, revoke } from "../../../src/api/registrar.js";
import { checkFleetScopes } from "../../../src/commands/doctor/fleet-scopes.js";
import { checkMissingFleets } from "../../../src/commands/doctor/missing-fleets.js";
import { serversOf } from "../../../src/local/local-acme.js";
import type { LocalMesh } from "../../../src/local/local-mesh.js";
import { placeFor } from "../../../src/local/single-fleet.js";
import { openBatch } from "../../../src/registrar/batches.js";
import { ONBOARD } from "../../../src/registrar/http/onboard-route.js";
import { PASSPHRASE } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { word } from "../../contracts/mesh.js";
import { giveGrant, revoke as revokeOnLedger } from "../../contracts/move-fixture.js";
import { POLICY } from "../../contracts/shard-map-fixture.js";
import { codeOf, errorOf } from "../../errors.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { openWorld } from "../replacement/world.js";

const requestOf = (name: string, ...serials: string[]): OnboardRequest => ({
  name,
  scope: "geo:u33",
  allowOverlap: true,
  devices: serials.map((serialNumber) => ({ serialNumber })),
});

describe("a registrar's new fleet", () => {
  withoutDiskSynchronisation();
  let world: Awaited<ReturnType<typeof openWorld>>;
  let session: typeof world.session;
  beforeEach(async () => {
    ({ session } = world = await openWorld());
    await onboard(session, requestOf("meters", "M-1", "M-2"));
    await writeFile(beside("list.csv"), "Serial number\nN-1\nM-2\n");
  });
  afterEach(() => world.close());

  const beside = (name: string): string => join(session.folder, "..", name);
  const run = (line: string) => swarmkeepInProcess([...line.split(" "), `--data=${session.folder}`]);
  const loseFleet = (name = "meters") => rename(join(session.folder, "batches", name), beside("lost"));
  const doctor = () => session.connected(({ ledger }) => checkMissingFleets(ledger, session.account, session.folder));

  /** Expects the refusal from each command, and that only `--new-fleet` overrides it. */
  async function expectRefusals(name: string, refusal: RegExp): Promise<void> {
    const [list, nonce] = [`--inventory=${beside("list.csv")} --scope=geo:u33`, await world.mesh.registrar.getNonce()];
    await run(`fleet provision steps --first-boot=agent ${list}`);
    const add = `fleet add ${name} ${list} --out=${beside("tokens.csv")}`;
    const lines = [`${add} --dry-run`, add, "fleet register steps --rebase"];
    for (const line of lines) expect((await run(`${line} --allow-overlap`)).stderr, line).to.match(refusal);
    expect(await world.mesh.registrar.getNonce()).to.equal(nonce);
    for (const line of lines) expect(await run(`${line} --new-fleet`), line).to.include({ code: 0 });
    for (const line of lines) expect(await run(line), `a repetition of ${line}`).to.include({ code: 0 });
  }

  it("a registrar refuses a new fleet with a serial number of another, and names that fleet and its indexes", async () => {
    const error = await errorOf(onboard(session, requestOf("metres", "N-1", " m-2")));
    expect(error).to.include({ code: "serial-taken" });
    expect(error.message).to.contain("fleet 2 (meters, indexes 256 to 257), whose device 257");
    await expectRefusals("metres", /serial-taken[^]*fleet add meters[^]*--new-fleet/);
    expect((await run("revoke --device serial:M-2 --yes")).stderr).to.contain("ambiguous-device");
  });

  it("a held device keeps its serial number from a new fleet, and a revoked one gives it up", async () => {
    await hold(session, { devices: ["M-1"] });
    expect(await codeOf(onboard(session, requestOf("metres", "M-1")))).to.equal("serial-taken");
    await revoke(session, { devices: ["M-1"] });
    expect(await onboard(session, requestOf("metres", "M-1"))).to.include({ added: 1 });
  });

  it("a restored registrar refuses a new fleet while its folder lacks one, on every path", async () => {
    await loseFleet();
    const { registrar } = session;
    const order = { batch: "single.a", isNew: true, scope: "geo:u33", fleetId: undefined, allowOverlap: true };
    await session.connected(async ({ ledger }) => {
      const local = { ledger, workspace: { passphrase: PASSPHRASE } } as LocalMesh;
      expect(await codeOf(serversOf(local, registrar, "geo:u33"))).to.equal("fleet-missing");
      expect(await codeOf(placeFor(ledger, registrar, order))).to.equal("fleet-missing");
      expect((await placeFor(ledger, registrar, { ...order, newFleet: true })).words).to.include("--new-fleet");
    });
    expect(JSON.stringify(ONBOARD)).to.contain("newFleet");
    await expectRefusals("meters", /^(?=[^]*fleet-missing)[^]*fleet 2 \(geo:u33, indexes 256 to 257\)[^]*--new-fleet/);
  });

  it("doctor names a missing fleet with the command that revokes it, after which the fleet can be founded again", async () => {
    expect(await doctor()).to.deep.equal([]);
    await loseFleet();
    const [finding] = await doctor();
    expect(finding).to.include({ level: "warning" });
    expect(finding?.remedy).to.contain("swarmkeep revoke --device $(seq -f index:%.0f 256 257)");
    expect(await run("revoke --device index:256 --yes")).to.include({ code: 0 });
    expect(await doctor()).to.have.length(1);
    await run("revoke --device index:257 --yes");
    expect(await doctor()).to.deep.equal([]);
    expect(await onboard(session, requestOf("meters", "M-1"))).to.include({ fleet: 3 });
  });

  it("a lost fleet whose devices are revoked is added again under its name and group, and doctor is content", async () => {
    await giveGrant(world.mesh, session.account, { scopes: ["grp:yard"] });
    await writeFile(beside("list.csv"), "Serial number\nG-1\nG-2\n");
    const grant = await world.mesh.fleets.grantCount();
    const add = (name: string, out: string, more = "") =>
      run(`fleet add ${name} --grant=${grant} --inventory=${beside("list.csv")} --out=${beside(out)}${more}`);
    expect(await add("gates", "old.csv")).to.include({ code: 0 });
    const old = await readFile(beside("old.csv"), "utf8");
    await loseFleet("gates");
    await run("revoke --device index:512 --yes");
    expect((await add("gates", "new.csv", " --new-fleet")).stderr).to.contain("scope-overlap");
    await run("revoke --device index:513 --yes");
    // Validators still keep other fleets out of its group.
    expect((await add("yard", "new.csv", " --scope=grp:yard")).stderr).to.contain("scope-overlap");
    const { code, stderr } = await add("gates", "new.csv");
    expect(code, stderr).to.equal(0);
    const scopes = await session.connected(({ ledger }) => checkFleetScopes(ledger, session.account, session.folder));
    expect([...scopes, ...(await doctor())]).to.deep.equal([]);
    expect((await add("gates", "old.csv")).stderr).to.contain("founded again needs a new file");
    expect(await readFile(beside("old.csv"), "utf8")).to.equal(old);
  });

  it("a wholly revoked fleet of another registrar keeps its group", async () => {
    const [{ mesh }, scopes] = [world, ["grp:shared"]];
    await giveGrant(mesh, mesh.stranger.address, { scopes });
    await mesh.fleets
      .connect(mesh.stranger)
      .registerFleet(await mesh.fleets.grantCount(), scopes, { ...POLICY, scopes }, word(7), 512, 1);
    await revokeOnLedger(mesh, [2], [1n]);
    await giveGrant(mesh, session.account, { scopes });
    const grant = Number(await mesh.fleets.grantCount());
    const request = { ...requestOf("ours", "O-1"), scope: "grp:shared", grant, allowOverlap: false };
    expect(await codeOf(onboard(session, request))).to.equal("scope-overlap");
  });

  it("doctor names a missing batch by its indexes, until its devices are revoked", async () => {
    await onboard(session, requestOf("meters", "M-3"));
    await loseFleet();
    const [finding, ...others] = await doctor();
    expect([finding?.message, others]).to.deep.equal([
      "this folder lacks batches of fleet 2 (indexes 256 to 257), so any pre-shared keys in them are neither checked nor sent",
      [],
    ]);
    await run("revoke --device index:256 index:257 --yes");
    expect(await doctor()).to.deep.equal([]);
  });

  it("a mistyped name is reported as such while another fleet is missing", async () => {
    await onboard(session, requestOf("first", "F-1"));
    await loseFleet();
    expect(await codeOf(onboard(session, requestOf("frist", "F-1")))).to.equal("serial-taken");
  });

  it("a fleet whose founding was killed after its transaction is not missing, and keeps its serial numbers", async () => {
    await provision(session, { batch: "a", scope: "geo:u33", devices: [{ serialNumber: "A-1" }], firstBoot: "agent" });
    const { fleet } = await register(session, { batch: "a" });
    const batch = await openBatch(session.registrar, "a", {});
    await batch.save({ ...batch.facts, registered: undefined });
    expect(await codeOf(onboard(session, requestOf("b", "A-1")))).to.equal("serial-taken");
    await loseFleet();
    expect(await register(session, { batch: "a" })).to.include({ fleet, gasUsed: null });
  });

  it("a revocation by serial number reports no success while a missing fleet may have the real device", async () => {
    await loseFleet();
    const { fleet } = await onboard(session, { ...requestOf("meters", "M-1", "M-2"), newFleet: true });
    const { code, stdout, stderr } = await run("revoke --device serial:M-1 --yes");
    expect([code, stdout.split("\n")[0]]).to.deep.equal([4, "revoked      512"]);
    expect(stderr).to.match(/device 512 \(M-1\) may be only a copy.*fleet 2 \(geo:u33, indexes 256 to 257\)/);
    expect(await run("revoke --device index:512 --yes")).to.include({ code: 0 });
    const { warnings } = await hold(session, { devices: ["serial:M-2"], withinFleets: [fleet] });
    expect(warnings.join()).to.contain("may be only a copy").and.not.contain("256");
  });

  it("a replacement by serial number warns while a missing fleet may have the real device", async () => {
    await loseFleet();
    await onboard(session, { ...requestOf("meters", "M-1", "M-2"), newFleet: true });
    expect((await run("fleet replace M-1 --yes")).stderr).to.contain("device 512 (M-1) may be only a copy");
    const { warnings } = await once(session, { caller: "test", key: "repair" }, "replace", { device: "M-2" });
    expect(warnings.join()).to.contain("device 513 (M-2) may be only a copy");
  });
});
