/** The refusal to found a fleet twice, on a ledger in this process. */
import { rename, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { type OnboardRequest, hold, onboard, once, provision, register, revoke } from "../../../src/api/registrar.js";
import { checkMissingFleets } from "../../../src/commands/doctor/missing-fleets.js";
import { serversOf } from "../../../src/local/local-acme.js";
import type { LocalMesh } from "../../../src/local/local-mesh.js";
import { placeFor } from "../../../src/local/single-fleet.js";
import { openBatch } from "../../../src/registrar/batches.js";
import { ONBOARD } from "../../../src/registrar/http/onboard-route.js";
import { PASSPHRASE } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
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
  const loseFleet = () => rename(join(session.folder, "batches", "meters"), beside("lost"));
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
