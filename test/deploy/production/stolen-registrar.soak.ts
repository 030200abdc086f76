/** Scenario: a thief floods the ledger from the registrar's machine, and the operators follow "Respond to a theft". */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

import { expect } from "chai";
import { getAddress, toQuantity } from "ethers";

import { guarded } from "../../e2e/processes.js";
import { TYPESCRIPT } from "../../tools.js";
import { MACHINES, SITES } from "../production-page.js";
import { TerminalSession } from "../terminal-session.js";
import { committeeAfter, doctorsRemarks, expectNobodyUnreachable, memberOf, statusOn } from "./checks.js";
import { Device, expectIssuanceAndRevocation } from "./devices.js";
import { openPort } from "./firewall.js";
import { Founding, installOn } from "./founding.js";
import { Guide } from "./guide.js";
import { blockAt, blockOn, expectCutOff, passBlocks } from "./ledger.js";
import { ProductionMesh } from "./mesh.js";

const CLEAN = "registrar2";
const SITES_FOLDER = "/var/lib/swarmkeep-validator/validator";
/** The fleet that is revoked as a whole. */
const DEPOT = { number: 3, devices: 5_000, name: "depot --scope grp:devices/depot" };
/** A tenth of the disk that the page plans. */
const MOST_MEGABYTES = 2_000;
/** Only the flood uses this much gas in a block. */
const FULL_GAS = 20_000_000;
/** Less than one transaction of the flood. */
const HONEST_GAS = 2_000_000;

describe("a stolen registrar that floods the ledger", function () {
  this.timeout(2_400_000);
  this.bail(true);
  let mesh: ProductionMesh;
  let flooding: ChildProcessWithoutNullStreams | undefined;
  let thief: TerminalSession;
  let ofDepot: Device;
  let [began, megabytesBefore] = [0, 0];

  const stolenAccount = (): string => accountOn("registrar");
  const accountOn = (name: string): string =>
    getAddress(JSON.parse(mesh.read(name, "/var/lib/swarmkeep-registrar/registrar/account.json")).address);
  const megabytes = async (): Promise<number> =>
    Number.parseInt((await mesh.on("north").attempt(`du -sk ${SITES_FOLDER}`)).stdout) / 1_000;
  const chainStatus = (): Promise<string> => mesh.on("north").run("swarmkeep-as validator chain status");

  async function note(event: string): Promise<void> {
    const [seconds, grown] = [(performance.now() - began) / 1_000, (await megabytes()) - megabytesBefore];
    console.log(`      ${event}: after ${seconds.toFixed()} s, when a site had grown by ${grown.toFixed()} MB`);
  }

  before(async () => {
    mesh = await ProductionMesh.create([...MACHINES, CLEAN]);
  });

  afterEach(function () {
    if (this.currentTest?.state === "failed") console.log(`--- the thief\n${thief?.screen}`);
    return mesh.report(this.currentTest);
  });

  after(async () => {
    flooding?.stdin.end();
    await mesh?.close();
  });

  it("founds the mesh by the page, and adds a large fleet", async () => {
    await new Founding(mesh).followAll();
    await mesh.on("registrar").run(`{ echo Serial number; seq -f D-%g 2 ${DEPOT.devices}; } |
      swarmkeep-as registrar fleet add ${DEPOT.name} --inventory - --out /var/lib/swarmkeep-registrar/depot.csv`);
    ofDepot = await Device.enrol(mesh, "D-1", DEPOT.name);
    // nginx accepts its certificate, and only then looks at the scope.
    expect(await ofDepot.call()).to.contain("not a device of the admitted scope");
    await new Guide(mesh, "backups", "Make a backup", { founder: [], "each site": [] }).followThrough();
    expect(await chainStatus()).not.to.match(/^flood/m);
  });

  it("names the registrar's account in chain status and in a site's metrics", async () => {
    [began, megabytesBefore] = [performance.now(), await megabytes()];
    const program = [process.execPath, ...TYPESCRIPT, fileURLToPath(new URL("thief.ts", import.meta.url))];
    const network = `--net=${mesh.machines.hostOf("registrar").namespace}`;
    flooding = spawn("nsenter", [network, ...program, mesh.on("registrar").root]);
    guarded(flooding);
    thief = new TerminalSession("the flood", flooding);

    const ACCOUNT = stolenAccount();
    await mesh.on("north").until('swarmkeep-as validator chain status | grep "^flood .*coin of $ACCOUNT"', { ACCOUNT });
    const metric = `swarmkeep_ledger_flood_info{source="${ACCOUNT}"`;
    await mesh.on("south").until('curl -sS http://127.0.0.1:9464/metrics | grep -F "$metric"', { metric });
    await note("named");
  });

  it("revokes a whole fleet and hands over while the thief outbids everybody", async () => {
    const before = await statusOn(mesh, "north");
    const handover = new Guide(mesh, "govern-a-mesh", "Hand over");
    await handover.followThrough("approve");
    const revoke = "swarmkeep-as validator mesh revoke";
    await mesh.start("south", `${revoke} --fleet ${DEPOT.number} --out - > revocation.json`).endsWith(0);
    mesh.carry("revocation.json", "south", SITES);
    for (const name of SITES)
      await mesh
        .start(name, "swarmkeep-as validator validator approve --statement - --yes < revocation.json")
        .endsWith(0);

    thief.type("pay\n");
    await blockAt(mesh, "north", ({ gasUsed }) => gasUsed > FULL_GAS);
    await note("the paid flood has filled a block");
    const revoking = async (): Promise<void> => {
      await mesh.start("south", `${revoke} --statement - --yes < revocation.json`).endsWith(0);
      await ofDepot.refusedByGateway();
      await note("nginx refuses the fleet");
    };
    const handingOver = async (): Promise<void> => {
      await handover.followThrough();
      const after = await committeeAfter(mesh, "north", before.office.epoch);
      for (const name of SITES) expect(memberOf(after, name).stake, name).to.equal(memberOf(before, name).stake);
      await note("the next committee signs");
    };
    await Promise.all([revoking(), handingOver()]);
    expect(await chainStatus()).to.match(/^flood/m);
  });

  it("lets the thief's coin run out before a site's disk has grown much, and then stops the growth", async () => {
    await note(await thief.shows(/broke.*/));
    const first = await passBlocks(mesh, "north", 10);
    await note("ten blocks later");
    expect((await megabytes()) - megabytesBefore).to.be.below(MOST_MEGABYTES);
    // The flood at the lowest tip goes on. The disk does not show that it is kept out, since geth still copies old blocks.
    for (let number = first + 1; number <= first + 10; number++)
      expect((await blockOn(mesh, "north", toQuantity(number)))?.gasUsed, `block ${number}`).to.be.below(HONEST_GAS);
  });

  it("takes the thief's node and grants away, and gives its fleets to a clean registrar", async () => {
    await mesh.machines.addClean(CLEAN);
    await installOn(mesh, CLEAN);
    mesh.carry("registrar.backup", "registrar", [CLEAN]);
    mesh.bringBackupKey(CLEAN);
    mesh.variables["ACCOUNT"] = stolenAccount();

    const guide = new Guide(mesh, "thefts", "A registrar's key", { "new registrar": [CLEAN] });
    const [cancelled = ""] = await guide.followThrough("cancel-grant --statement");
    await mesh.on("north").until("swarmkeep-as validator chain status > /run/status; ! grep registrar /run/status");
    await note("removed and cancelled");
    mesh.variables["GRANTS"] = /replace-registrar --grant ([\d ]*\d)/.exec(cancelled)?.[1] ?? cancelled;

    await openPort(mesh.machines.hostOf("north"), 7400, mesh.machines.hostOf(CLEAN));
    await guide.followThrough("mesh invite");
    await guide.running[0]?.shows(/^waiting/m);
    mesh.carry(`${SITES_FOLDER}/invitations/registrar.txt`, "north", [CLEAN], "invitation.txt");
    await guide.followThrough("fleet join");
    const [host, guest] = guide.running as [TerminalSession, TerminalSession];
    const ended = Promise.all([host.endsWith(0), guest.endsWith(0)]);
    await Promise.race([host.shows(/admission-registrar\.json/), ended]);
    const admission = mesh.read("north", `${SITES_FOLDER}/admission-registrar.json`);
    for (const name of SITES) writeFileSync(mesh.pathOn(name, "admission-registrar.json"), admission);
    const [shown] = await guide.followThrough("chain add");
    mesh.variables["NEW"] = await guest.shows(/^account +(\S+)/m);
    expect(shown)
      .to.contain(mesh.variables["NEW"])
      .and.contain(await guest.shows(/^node +(\S+)/m));
    await ended;
    await guide.followThrough();
    expect(accountOn(CLEAN)).to.equal(mesh.variables["NEW"]).and.not.equal(stolenAccount());
    await note("replaced");
  });

  it("has the clean registrar add and revoke a device", async () => {
    await expectIssuanceAndRevocation(mesh, "M-002", CLEAN);
    await expectNobodyUnreachable(mesh, ["founder", ...SITES, CLEAN]);
    expect(await doctorsRemarks(mesh, CLEAN)).to.deep.equal([]);
  });

  it("shows the clean registrar every device of the revoked fleet as revoked", async () => {
    const script = `swarmkeep-as registrar fleet devices --fleet ${DEPOT.number} --state revoked --csv | grep -c '"D-'`;
    expect(Number(await mesh.on(CLEAN).run(script))).to.equal(DEPOT.devices);
  });

  it("has cut the thief's node off from the ledger", () => expectCutOff(mesh, "registrar", "north"));
});
