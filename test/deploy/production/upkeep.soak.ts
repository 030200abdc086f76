/** Scenario: a mesh that the newest released packages have founded is upgraded, gets its yearly care, and loses a disk. */
import { expect } from "chai";

import { LASTING_EXPIRY } from "../../../src/base/statements/grant-term.js";
import { output } from "../../../scripts/tooling/packages/files.js";
import { IN_PRODUCTION } from "../../docs/guides/pages.js";
import { LAST_RELEASE } from "../../e2e/released-program.js";
import { MACHINES, SITES, pageCommand } from "../production-page.js";
import { releasedPackages } from "../released-packages.js";
import {
  committeeAfter,
  doctorsRemarks,
  expectNobodyUnreachable,
  expectSigningWithout,
  expectSitesWorking,
  memberOf,
  statusOn,
} from "./checks.js";
import { Device, RENEWING_FLEET, expectIssuanceAndRevocation } from "./devices.js";
import { Founding, GUESTS, installOn } from "./founding.js";
import { Guide } from "./guide.js";
import { ProductionMesh } from "./mesh.js";
import { roleOf } from "./roles.js";

const { version: FORMER, commit: COMMIT } = LAST_RELEASE;
const SERVERS = ["founder", ...GUESTS];
const LOST = "west";
const OTHER_SITES = SITES.filter((name) => name !== LOST);

/** A row of `fleet grants --json`. */
type Grant = Record<"grant" | "devices" | "left" | "expires", number> & { fleets: number[] };

describe(`the upkeep of a mesh that ${FORMER} has founded`, function () {
  this.timeout(2_400_000);
  this.bail(true);
  let mesh: ProductionMesh;

  const versions = async (): Promise<Record<string, unknown>> => {
    const { members } = await statusOn(mesh, "north");
    return Object.fromEntries(members.map(({ operatorName, version }) => [operatorName, version]));
  };

  before(async () => {
    mesh = await ProductionMesh.create(MACHINES);
  });

  afterEach(function () {
    return mesh.report(this.currentTest);
  });

  after(() => mesh?.close());

  it("founds the mesh by the page and with the packages of that version", async () => {
    const page = output("git", ["show", `${COMMIT}:${IN_PRODUCTION}`]);
    await new Founding(mesh, page).followAll(await releasedPackages(["server", "agent", "engines"]));
    expect(Object.values(await versions())).to.deep.equal(SITES.map(() => FORMER));
  });

  it("upgrades one site at a time, and fails no renewal of a device meanwhile", async () => {
    const device = await Device.enrol(mesh, "R-001", RENEWING_FLEET);
    const guideFor = (sites: string[]): Guide => new Guide(mesh, "upgrade", "Software", { "each site": sites });
    for (const name of MACHINES) mesh.machines.deliverPackages(name);
    for (const [done, name] of SITES.entries()) {
      await device.renewDuring(() => guideFor([name]).followThrough("mesh status"));
      await expectSitesWorking(mesh, [name]);
      const former = Object.entries(await versions()).filter(([, version]) => version === FORMER);
      expect(former.map(([site]) => site)).to.have.members(SITES.slice(done + 1));
    }
    await guideFor([]).followThrough();
    for (const name of MACHINES) expect(await mesh.on(name).run("swarmkeep --version"), name).not.to.contain(FORMER);
  });

  it("keeps the revoked device out, and issues and revokes after the upgrade", async () => {
    expect(await mesh.on("device").until(pageCommand("curl").text, mesh.variables)).to.contain("SSL certificate error");
    await expectIssuanceAndRevocation(mesh, "M-002");
  });

  it("shows nobody as unreachable behind the page's firewalls", () => expectNobodyUnreachable(mesh, SERVERS));

  it("renews the registrar's grant, which then pays for the fleet's new devices", async () => {
    const grants = async (): Promise<Grant[]> =>
      JSON.parse(await mesh.on("registrar").run("swarmkeep-as registrar fleet grants --json")).grants;
    const [former] = (await grants()).filter(({ fleets }) => fleets.includes(1)) as [Grant];
    await new Guide(mesh, "govern-a-mesh", "Grant a registrar").followThrough();
    await expectIssuanceAndRevocation(mesh, "M-003");
    const [renewed] = (await grants()).filter(({ fleets }) => fleets.includes(1)) as [Grant];
    expect(renewed.grant).to.be.above(former.grant);
    expect(renewed.expires).to.equal(LASTING_EXPIRY);
    expect(renewed.left).to.be.below(renewed.devices);
  });

  it("checks the backups of that version and new ones while the roles run, and leaves nothing behind", async () => {
    const traces = `find /root /tmp /var/tmp /dev/shm /etc/swarmkeep -xdev ! -path '*cache*' | sort
      find /var/lib/swarmkeep-* -maxdepth 2 ! -name 'lock*' ! -name '*.tmp' | sort
      systemctl show -p Id,MainPID 'swarmkeep-*' | sort`;
    const state = () => Promise.all(SERVERS.map((name) => mesh.on(name).run(traces)));
    mesh.bringBackupKey("north");
    const before = await state();
    // A backup of that version needs the passphrase of its machine.
    for (const [name, role] of SERVERS.map((one) => [one, roleOf(one)] as const))
      expect(await mesh.on(name).run(`cd; swarmkeep-as ${role} restore --check - < ${role}.backup`)).to.contain(
        "is good",
      );
    expect(await state()).to.deep.equal(before);

    await new Guide(mesh, "backups", "Make a backup").followThrough();
    mesh.carry("operator.backup", "founder", ["north"]);
    const withNew = await state();
    await new Guide(mesh, "backups", "Check a backup", { "your computer": ["north"] }).followThrough();
    expect(await state()).to.deep.equal(withNew);
  });

  it("fails the check of a backup that is cut short, or whose key is not given", async () => {
    const scripts = {
      "bad-backup":
        "head -c 3000 validator.backup | swarmkeep-as validator restore --check - --identity-file backup.key",
      "identity-missing": "swarmkeep-as validator restore --check - < validator.backup",
    };
    for (const [error, script] of Object.entries(scripts)) {
      const { code, stdout } = await mesh.on("north").attempt(`cd; ${script} --json 2>&1`);
      expect(stdout).to.contain(`"${error}"`);
      expect(code).not.to.equal(0);
    }
  });

  it("has a site sign again after the loss of its disk, with its whole stake", async () => {
    // The site signs after its backup, and so forgets something.
    await Device.enrol(mesh, "M-004");
    const before = await statusOn(mesh, "north");
    mesh.carry("validator.backup", LOST, ["founder"]);
    await mesh.machines.erase(LOST);
    await mesh.machines.addClean(LOST);
    await installOn(mesh, LOST);
    mesh.carry("validator.backup", "founder", [LOST]);
    mesh.bringBackupKey(LOST);

    const cast = { "restored site": [LOST], "each other site": OTHER_SITES };
    await new Guide(mesh, "recover", "A data folder", cast).followThrough("systemctl enable");
    const { account } = memberOf(before, LOST);
    await mesh.on(LOST).until(`{ swarmkeep-as validator doctor || true; } | grep ${account}`);
    mesh.variables["RESTORED"] = account;
    await new Guide(mesh, "recover", "Let a restored validator sign again", cast).followThrough();
    const after = await committeeAfter(mesh, "north", before.office.epoch);
    for (const name of SITES) expect(memberOf(after, name).stake, name).to.equal(memberOf(before, name).stake);
    await expectSitesWorking(mesh);
    expect(await doctorsRemarks(mesh, LOST)).to.deep.equal([]);
    await expectNobodyUnreachable(mesh, SERVERS);
  });

  it("issues and revokes with the restored site in the quorum", () => expectSigningWithout(mesh, "south", "M-005"));
});
