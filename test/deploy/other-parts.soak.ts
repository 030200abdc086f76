/**
 * Scenario: administrators and customers follow "Custodians on attested machines" and "Turn on the other parts" by their
 * literal commands, on the mesh of "Go to production". It needs the same as production.soak.ts, so only
 * `npm run soak -- --other-parts` runs it.
 */
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { scratchFolder } from "../base/runtime/scratch.js";
import { KEEPER } from "../custody/client/keeper.js";
import { ATTESTED_CUSTODY, MORE_PARTS } from "../docs/guides/pages.js";
import { eventually } from "../e2e/waiting.js";
import { run } from "../tools.js";
import { ContainerTpm, offerTpmToAgent } from "./container-tpm.js";
import { MACHINES, SITES } from "./production-page.js";
import { doctorsRemarks } from "./production/checks.js";
import { openPort } from "./production/firewall.js";
import { Founding, installOn } from "./production/founding.js";
import { Guide } from "./production/guide.js";
import { ProductionMesh } from "./production/mesh.js";

/** The workstation of "Custodians on attested machines", which reaches the ledger. */
const CUSTOMER = "workstation";
/** The workstation of "Turn on the other parts", which does not. */
const OWNER = "workstation2";
const SENSOR = "device2";
const WITH_TPM: readonly string[] = [...SITES, SENSOR];
const ALL = [...MACHINES, CUSTOMER, OWNER, SENSOR];
/** The site that boots unapproved software. */
const CHANGED = "south";
const CUSTODIAN_PORT = 7450;
/** The port on which a site's end of a tunnel listens, in place of SSH. */
const TUNNEL_PORT = 8600;

/** A part of `keys show --json`. */
interface Shown {
  readonly custodians: readonly { readonly attestation: { readonly state: string } }[];
}

function valueIn(screen: string | undefined, label: string): string {
  return new RegExp(`^${label} +([^\\s;,]+)`, "m").exec(screen ?? "")?.[1] ?? expect.fail(`no ${label} in ${screen}`);
}

describe("the other parts, on the mesh of the packages", function () {
  this.timeout(1_800_000);
  this.bail(true);
  let mesh: ProductionMesh;
  const tpms: ContainerTpm[] = [];
  let manufacturer: string;

  const attestedCustody = (section: string): Guide => new Guide(mesh, ATTESTED_CUSTODY, section);
  const moreParts = (section: string): Guide =>
    new Guide(mesh, MORE_PARTS, section, { workstation: [OWNER], "one device": ["device"], "new device": [SENSOR] });
  const type = (name: string, line: string): Promise<string> => mesh.start(name, line).endsWith(0);
  const admit = (name: string, port: number, from: string): Promise<void> =>
    openPort(mesh.machines.hostOf(name), port, mesh.machines.hostOf(from));
  /** Extends the register of the boot loader and the kernel, as the firmware would. */
  const measure = (name: string, software: string): Promise<string> =>
    mesh.on(name).run(`tpm2_pcrextend "4:sha256=$(echo ${software} | sha256sum | head -c 64)"`);

  async function prepareTpm(name: string): Promise<void> {
    await offerTpmToAgent(mesh.on(name));
    await measure(name, "good");
  }

  /** Stops a machine's agent, and has the mesh refuse a renewal with other software. */
  async function failAttestation(name: string): Promise<void> {
    await mesh.on(name).run("systemctl stop swarmkeep-device");
    await measure(name, "unapproved");
    expect((await mesh.on(name).attempt("swarmkeep-as device device renew")).stderr).to.match(
      /pcr4 .*\(not-attested\)/,
    );
  }

  function listDevices(file: string, serials: readonly string[]): void {
    writeFileSync(mesh.pathOn("registrar", file), ["Serial number", ...serials, ""].join("\n"));
  }

  function deliverToken(file: string, serial: string, name: string): void {
    const rows = mesh.read("registrar", `/var/lib/swarmkeep-registrar/${file}`).split("\n");
    writeFileSync(mesh.pathOn(name, "token.txt"), `${rows.find((row) => row.includes(serial))}\n`);
  }

  /** Forwards a port of the customer's loopback to each site's ledger node, and lists them in its `mesh.json`. */
  async function openTunnels(): Promise<void> {
    const forward = (name: string, from: string, to: string): Promise<string> =>
      mesh.on(name).run(`systemd-run --socket-property=ListenStream=${from} /lib/systemd/systemd-socket-proxyd ${to}`);
    const rpc: string[] = [];
    for (const [i, site] of SITES.entries()) {
      const near = `127.0.0.1:${TUNNEL_PORT + 1 + i}`;
      await admit(site, TUNNEL_PORT, CUSTOMER);
      await forward(site, `${mesh.machines.hostOf(site).address}:${TUNNEL_PORT}`, "127.0.0.1:8545");
      await forward(CUSTOMER, near, `${site}.example:${TUNNEL_PORT}`);
      rpc.push(`http://${near}`);
    }
    const file = JSON.parse(mesh.read("north", "/etc/swarmkeep/mesh.json")) as object;
    writeFileSync(mesh.pathOn(CUSTOMER, "mesh.json"), JSON.stringify({ ...file, rpc, ownNode: false }));
  }

  async function attestationStates(): Promise<string[]> {
    const { custodians } = JSON.parse(await mesh.on(CUSTOMER).run("swarmkeep keys show vault --json")) as Shown;
    return custodians.map(({ attestation }) => attestation.state);
  }

  before(async () => {
    expect((await run("which", ["swtpm"])).code, "swtpm is missing").to.equal(0);
    manufacturer = await scratchFolder();
    mesh = await ProductionMesh.create(ALL);
    mesh.variables["KEEPER"] = KEEPER;
    for (const name of ALL) {
      const machine = await mesh.machines.addClean(name);
      if (!WITH_TPM.includes(name)) continue;
      await machine.stop();
      tpms.push(await ContainerTpm.attach(machine, manufacturer));
      await machine.boot();
    }
    const founding = new Founding(mesh);
    await founding.install();
    await installOn(mesh, SENSOR);
    for (const name of [CUSTOMER, OWNER]) {
      await type(name, "apt install -y ./swarmkeep_*.deb");
      mesh.on(name).variables["SWARMKEEP_PASSPHRASE"] = `typed at ${name}`;
    }
    await founding.found();
    await founding.addGatewayAndDevice();
  });

  afterEach(function () {
    return mesh.report(this.currentTest);
  });

  after(async () => {
    await mesh?.machines.close();
    for (const tpm of tpms) await tpm.stop();
    await mesh?.close();
  });

  describe('the page "Custodians on attested machines"', () => {
    it("creates and funds a client that reaches the ledger through tunnels", async () => {
      await openTunnels();
      const guide = attestedCustody("1. The client");
      const [created] = await guide.followThrough("keys init");
      Object.assign(mesh.variables, { ACCOUNT: valueIn(created, "account"), CLIENT: valueIn(created, "pin") });
      await guide.followThrough();
    });

    it("sets a policy that names the manufacturer of the four sites' TPMs", async () => {
      const guide = attestedCustody("2. The policy");
      await guide.followThrough("apt install");
      await Promise.all(SITES.map(prepareTpm));
      await guide.followThrough("attest evidence");
      for (const site of SITES) mesh.carry("site.evidence", site, ["registrar"], `${site}.evidence`);
      listDevices("custodians.csv", SITES);
      for (const name of ["registrar", ...SITES])
        copyFileSync(join(manufacturer, "authority.pem"), mesh.pathOn(name, "manufacturer.pem"));
      const [set] = await guide.followThrough("policy set");
      Object.assign(mesh.variables, { FLEET: valueIn(set, "fleet"), DIGEST: valueIn(set, "policy") });
      await guide.followThrough();
    });

    it("starts an agent and a custodian beside each validator", async () => {
      const guide = attestedCustody("3. The custodians");
      for (const site of SITES) {
        for (const other of [...SITES, CUSTOMER]) await admit(site, CUSTODIAN_PORT, other);
        deliverToken("custodian-tokens.csv", site, site);
        mesh.on(site).variables["HOST"] = `${site}.example`;
      }
      const screens = await guide.followThrough("custodian init");
      for (const [i, site] of SITES.entries())
        mesh.on(site).variables["PIN"] = mesh.variables[site.toUpperCase()] = valueIn(screens[i], "pin");
      await guide.followThrough();
    });

    it("creates a key that signs, with three vouched custodians and a standby", async () => {
      await attestedCustody("4. The key").followThrough();
      await type(CUSTOMER, "swarmkeep keys sign vault /etc/os-release --out release.sig");
      expect(await attestationStates()).to.deep.equal(["vouched", "vouched", "vouched"]);
    });

    it("keeps each device's private key out of the folder that its custodian reads", async () => {
      for (const site of SITES)
        expect(await mesh.on(site).attempt("grep -rl -e '-BEGIN [EC ]*PRIVATE KEY' /var/lib/swarmkeep-tls")).to.include(
          {
            code: 1,
          },
        );
    });

    it("shows a site as failed after it has attested other software", async () => {
      await failAttestation(CHANGED);
      // Only the agent replaces the voucher.
      await mesh.on(CHANGED).run("systemctl start swarmkeep-device");
      const expected = SITES.slice(0, 3).map((site) => (site === CHANGED ? "failed" : "vouched"));
      await eventually(
        "the client sees the failure",
        async () => expect(await attestationStates()).to.deep.equal(expected),
        300,
      );
    });
  });

  describe('the page "Turn on the other parts"', () => {
    it("gives a device its daily key from shards", async () => {
      const guide = moreParts("Key shards");
      const [created] = await guide.followThrough("owner-key");
      Object.assign(mesh.variables, { PUBLIC: valueIn(created, "public key"), CODE: valueIn(created, "owner's code") });
      await guide.followThrough();
      await mesh.on("registrar").until("journalctl -u swarmkeep-shards@plant | grep 'checks the shards of fleet'");
    });

    it("lets the owner open a file that the device has sealed", async () => {
      const guide = moreParts("Sealing");
      await guide.followThrough("device seal");
      mesh.carry("data.sealed", "device", [OWNER]);
      await guide.followThrough();
      expect(mesh.read(OWNER, "data.txt").trim()).to.equal(await mesh.on("device").run("cat /etc/os-release"));
    });

    it("signs with a key in the validators' custody, from a workstation without a ledger", async () => {
      const guide = moreParts("Custody");
      mesh.variables["CLIENT"] = valueIn((await guide.followThrough("keys init"))[0], "pin");
      const atEachSite = guide.takeThrough("validator doctor");
      for (const site of SITES) {
        const screens: string[] = [];
        for (const step of atEachSite) screens.push(...(await mesh.follow(step, [site])));
        expect(screens.at(-1)).to.contain(`${SITES.length} validators are ready to sign`);
        mesh.variables[site.toUpperCase()] = valueIn(screens.join("\n"), "pin");
      }
      await guide.followThrough();
    });

    it("gives a new device certificates only while it attests approved software", async () => {
      const guide = moreParts("Attestation");
      await guide.followThrough("apt install");
      await prepareTpm(SENSOR);
      await guide.followThrough("attest evidence");
      mesh.carry("good.evidence", SENSOR, ["registrar"]);
      listDevices("sensors.csv", ["S-001"]);
      await guide.followThrough("policy show");
      deliverToken("sensor-tokens.csv", "S-001", SENSOR);
      await guide.followThrough();
      await mesh.on(SENSOR).until("test -s /var/lib/swarmkeep-tls/tls.crt");
      expect(await doctorsRemarks(mesh, SENSOR)).to.deep.equal([]);
      await failAttestation(SENSOR);
    });
  });
});
