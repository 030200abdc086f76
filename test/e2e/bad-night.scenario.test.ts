/**
 * Scenario: all validators and the chain stop for a whole outage budget (docs/operate/deadlines-and-clocks.md). The mesh
 * has a consortium's times and the fleet its defaults. Time passes while no process runs, so agents and servers also
 * have to start without the mesh.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { seconds, systemClock } from "../../src/base/runtime/clock.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { splitList } from "../../src/ca/core/x509/list-changes.js";
import type { Health } from "../../src/explorer/views/overview/view.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { newestCeremony } from "../../src/ledger/newest-ceremony.js";
import { CHAIN_PARAMETERS } from "../../src/committee/client/chains.js";
import { IS_LONG_RUN } from "../long-run.js";
import { withShiftedClock } from "../shifted-clock.js";
import { run, withTool } from "../tools.js";
import { storeApprovals } from "./approvals.js";
import { SCOPE } from "./devices.js";
import { endEpoch, rotate, rotateUntil, skipToProbationHead } from "./epochs.js";
import { type MeshOptions, ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { JoinedDevice } from "./joined-device.js";
import { PHASE } from "./phases.js";
import { command, daemon, succeed } from "./processes.js";
import { Programs } from "./tls-programs.js";
import { PASSPHRASE, eventually } from "./waiting.js";

const HOUR = 3_600;
const BUDGET = 24 * HOUR;
/** Age of the mesh at the outage. Certificates of 92 hours are not due for renewal before it, and all are after it. */
const AGE = 41 * HOUR;
const PARAMETERS = { committeeSize: 4, finalityBlocks: 1, epochSeconds: AGE + BUDGET / 2 };
const NGINX = readFileSync(new URL("../../examples/nginx.conf", import.meta.url), "utf8");
const EXPLORER_UNIT = readFileSync(new URL("../../deploy/systemd/swarmkeep-explorer.service", import.meta.url), "utf8");

/** The devices of one issuer. The gateway runs the servers. */
interface Site {
  readonly issuer: string;
  readonly gateway: JoinedDevice;
  readonly lamps: JoinedDevice[];
  revoked?: JoinedDevice;
}

function scenario(): void {
  let mesh: ScenarioMesh;
  let sites: Site[] = [];
  let chainPort: number;
  let lampCount = 0;
  let explorer: ReturnType<typeof daemon> | undefined;
  const [programs, mirrors] = [new Programs(), new Programs()];
  tellLogsOnFailure(() => mesh);

  const file = (name: string): string => join(mesh.folder, name);
  const asRegistrar = (...words: string[]): Promise<string> => succeed([...words, `--data=${file("registrar")}`]);
  const goodDevices = (): JoinedDevice[] => sites.flatMap(({ gateway, lamps }) => [gateway, ...lamps]);

  /** Adds a lamp to each site. It still has to join. */
  function newLamps(): JoinedDevice[] {
    return sites.map(({ issuer, lamps }) => {
      const lamp = new JoinedDevice(mesh.folder, `lamp-${++lampCount}-${issuer}`, issuer);
      lamps.push(lamp);
      return lamp;
    });
  }

  async function enrol(devices: readonly JoinedDevice[]): Promise<void> {
    const [list, tokens] = [file("devices.csv"), file("tokens.csv")];
    writeFileSync(list, ["serial", ...devices.map(({ name }) => name), ""].join("\n"));
    await asRegistrar("fleet", "add", "lamps", `--inventory=${list}`, `--out=${tokens}`, `--scope=${SCOPE}`);
    await Promise.all(devices.map((device) => device.join(readFileSync(tokens, "utf8"))));
  }

  /** Revokes a lamp of each site, and waits until the running agents have that list. */
  async function revokeLamps(): Promise<void> {
    const stolen = sites.map((site) => (site.revoked = site.lamps.pop() as JoinedDevice));
    await Promise.all(stolen.map((lamp) => lamp.stop()));
    await asRegistrar("revoke", "--device", ...stolen.map(({ name }) => name), "--reason=keyCompromise");
    for (const { gateway, lamps, revoked } of sites) {
      const serial = Buffer.from((revoked as JoinedDevice).certificate.serialNumber, "hex");
      for (const device of [gateway, ...lamps])
        await device.until("has the revocation", () => device.crl.includes(serial));
    }
  }

  /** Starts both servers of each site with the present files, and connects with each device. */
  async function expectOnlyRevokedRefused(): Promise<void> {
    for (const { gateway, lamps, revoked } of sites) {
      const web = `${gateway.commonName}:${await programs.nginx(gateway.file(), NGINX)}`;
      const broker = await programs.mosquitto(gateway.file());
      for (const device of [gateway, ...lamps, revoked as JoinedDevice]) {
        const own = [device.file("ca.crt"), "--cert", device.file("tls.crt"), "--key", device.file("tls.key")];
        const crl = device === revoked ? [] : ["--crlfile", device.file("crl.pem")];
        const place = ["--noproxy", "*", "--resolve", `${web}:127.0.0.1`, `https://${web}/`];
        const page = await run("curl", ["-sS", "--cacert", ...own, ...crl, ...place]);
        expect(page.stdout + page.stderr, device.name).to.include(
          device === revoked ? "400 The SSL certificate error" : "welcome",
        );
        // The broker has a device's certificate, which has no address.
        const message = `-h 127.0.0.1 -p ${broker.port} --insecure -q 1 -m on -t devices/${device.commonName}/state`;
        const { code, stderr } = await run("mosquitto_pub", ["--cafile", ...own, ...message.split(" ")]);
        expect(code === 0, `mosquitto accepts ${device.name}: ${stderr}`).to.equal(device !== revoked);
      }
      expect(Date.parse(String(revoked?.certificate.validTo)), "refused before its expiry").to.be.above(Date.now());
    }
    await programs.stop();
  }

  /** Kills the validators, stops the chain, and starts only the agents again after that time. */
  async function stopFor(time: number): Promise<void> {
    await Promise.all(mesh.validators.map((validator) => validator.kill()));
    chainPort = await mesh.stopNode();
    await Promise.all(goodDevices().map((device) => device.stop()));
    mesh.clock?.rest(time);
    for (const device of goodDevices()) device.start();
  }

  async function restart(): Promise<void> {
    await mesh.startNode(chainPort);
    // Unlike a real node, anvil continues with the time of its last block.
    await mesh.ledger.endpoint.send("evm_setTime", [seconds(systemClock)]);
    await mesh.startAll();
    await Promise.all(mesh.validators.map((validator) => validator.inOffice(240)));
  }

  /** @param isBack whether the committee has completed the step that the outage has delayed */
  async function surviveOutage(isBack: () => Promise<boolean>): Promise<void> {
    await stopFor(BUDGET);
    for (const device of goodDevices()) await device.until("misses the mesh", () => device.log !== "");
    await expectOnlyRevokedRefused();
    await restart();
    await eventually("the committee has caught up", async () => (await isBack()) || undefined, 300);
    // A certificate that is due for renewal can still cover one budget, but not two.
    for (const device of goodDevices()) {
      await device.until(
        "has no renewal due",
        () => Date.parse(device.certificate.validTo) > Date.now() + 2_000 * BUDGET,
      );
    }
    await revokeLamps();
    await expectOnlyRevokedRefused();
  }

  /** @param gatewayOptions further options of the gateways' agents */
  async function found(options: Partial<MeshOptions> = {}, ...gatewayOptions: string[]): Promise<void> {
    mesh = await ScenarioMesh.found({
      validators: 4,
      init: ["--chain=consortium"],
      parameters: PARAMETERS,
      grantSeconds: 365 * 24 * HOUR,
      skipsWaits: true,
      ...options,
    });
    await succeed(["mesh", "issuer", "add", "--yes", `--data=${file("operator")}`]);
    await (await createRegistrarFolder(file("registrar"), PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
    await writeAccountKeystore(file("registrar/account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
    sites = ["ed25519", "p256"].map((issuer) => ({
      issuer,
      gateway: new JoinedDevice(mesh.folder, `gateway-${issuer}`, issuer, ...gatewayOptions),
      lamps: [],
    }));
    await enrol([...goodDevices(), ...newLamps(), ...newLamps()]);
  }

  afterEach(async () => {
    await Promise.all([programs.stop(), mirrors.stop()]);
    explorer?.child.kill();
    await Promise.all(goodDevices().map((device) => device.stop()));
    await mesh?.close();
  });

  it("keeps nginx and mosquitto working for the outage budget across the end of an epoch, and recovers by itself", async () => {
    await found();
    const { groupKeys, registry } = mesh.ledger.contracts;
    await stopFor(AGE);
    await restart();
    await revokeLamps();
    const serials = new Map(goodDevices().map((device) => [device, device.certificate.serialNumber]));
    expect(await groupKeys.epoch()).to.equal(1n);
    await surviveOutage(async () => (await groupKeys.epoch()) === 2n);
    for (const [{ certificate, name }, serial] of serials) expect(certificate.serialNumber, name).not.to.equal(serial);
    expect(await registry.totalBurnt()).to.equal(0n);
  }).timeout(900_000);

  if (!IS_LONG_RUN) return;

  it("survives an outage during a dealing, which costs each missing dealer some stake", async () => {
    await found();
    const { anchor, ceremony, groupKeys, registry } = mesh.ledger.contracts;
    await revokeLamps();
    const status = async () => (await newestCeremony(ceremony))?.status;
    const seats = (bits = 0n): number => bits.toString(2).replaceAll("0", "").length;
    // The dealing begins with the last acceptance, so the other members are gone by then.
    await mesh.validator(4).signal("SIGSTOP");
    await endEpoch(mesh);
    await eventually(
      "three members have accepted",
      async () => seats((await status())?.accepted) === 3 || undefined,
      300,
    );
    await Promise.all([1, 2, 3].map((number) => mesh.validator(number).kill()));
    await mesh.validator(4).signal("SIGCONT");
    await eventually("one member has dealt", async () => seats((await status())?.dealt) === 1 || undefined, 300);
    expect((await status())?.phase).to.equal(PHASE.deal);
    await surviveOutage(async () => (await groupKeys.epoch()) === 2n);
    const { minimumStake, slashBps } = await anchor.parameters();
    expect(await registry.totalBurnt()).to.equal((3n * minimumStake * slashBps) / 10_000n / 20n);
  }).timeout(900_000);

  it("survives an outage during a probation, which costs no stake", async () => {
    await found();
    const { groupKeys, registry } = mesh.ledger.contracts;
    await revokeLamps();
    await rotate(mesh);
    expect(await groupKeys.inProbation()).to.equal(true);
    await surviveOutage(async () => !(await groupKeys.inProbation()));
    expect(await registry.totalBurnt()).to.equal(0n);
  }).timeout(900_000);

  it("moves to a budget, and brings each list to all ports, a mirror and agents, also after a member has lost its seat", async () => {
    const ports = await freePorts(5);
    const mirror = await mirrors.mirror(ports);
    const settings = (number: number) => ({ crlListen: `127.0.0.1:${ports[number - 1]}` });
    const { headLifetimeSeconds, unbondingSeconds } = CHAIN_PARAMETERS.consortium;
    const parameters = { ...PARAMETERS, headLifetimeSeconds, unbondingSeconds };
    await found({ validators: 5, parameters, settings }, `--mirror=${mirror}`);
    const servers = [mirror, ...ports.map((port) => `http://127.0.0.1:${port}`)];
    /** Returns the lifetimes of the lists that have reached everybody. */
    async function revokeEverywhere(): Promise<number[]> {
      await enrol(newLamps());
      await revokeLamps();
      const { revoked } = sites[0] as Site;
      const serial = Buffer.from((revoked as JoinedDevice).certificate.serialNumber, "hex");
      const lists = goodDevices().map(({ crl }) => crl);
      for (const server of servers) {
        const served = await eventually(`${server} serves the revocation`, async () => {
          const list = Buffer.from(await (await fetch(server + CA_PATH.crl)).arrayBuffer());
          return list.includes(serial) ? list : undefined;
        });
        lists.push(served);
      }
      return [...new Set(lists.map(splitList).map(({ issued, expires }) => expires - issued))];
    }
    expect(await revokeEverywhere()).to.deep.equal([1_800]);

    const first = [...(await mesh.ledger.contracts.groupKeys.committee())];
    await rotateUntil(mesh, "a member has lost its seat", async () =>
      (await mesh.ledger.contracts.groupKeys.committee()).some((account) => !first.includes(account)),
    );
    expect(await revokeEverywhere()).to.deep.equal([1_800]);

    await skipToProbationHead(mesh);
    const [proposal, founder] = [file("successor.json"), `--data=${file("operator")}`];
    const moving = command(["mesh", "migrate", "--confirmations=1", `--out=${proposal}`, founder]);
    await eventually("the proposal is written", async () => existsSync(proposal) || undefined);
    const [approver, ...others] = mesh.validators;
    const approval = ["validator", "approve", `--data=${approver?.place.folder}`, `--statement=${proposal}`, "--yes"];
    expect(await succeed([...approval, `--mesh=${mesh.meshFile}`]))
      .to.include("each other for 1d")
      .and.to.include("revoked device for up to 31h")
      .and.to.include("pass for 30h longer than now");
    await storeApprovals(others, proposal);
    const { code, stdout, stderr } = await moving.ended;
    expect(code, stderr).to.equal(0);
    expect(stdout + stderr).to.include("can expire 8h into an outage");
    await mesh.validator(1).restart();
    expect(await revokeEverywhere()).to.deep.equal([1.25 * BUDGET + 1_801]);
    // The fleet is from before the move, so its certificates cover only 8 hours.
    await stopFor(7 * HOUR);
    await expectOnlyRevokedRefused();
  }).timeout(1_800_000);

  it("names the operators of a lost quorum, and the time left, in an explorer with the options of its unit", async () => {
    await found();
    const [port] = await freePorts(1);
    const words = (/^ExecStart=.* swarmkeep (.*)$/m.exec(EXPLORER_UNIT)?.[1] ?? "")
      .replace("/etc/swarmkeep/mesh.json", mesh.meshFile)
      .replace("${STATE_DIRECTORY}", mesh.folder)
      .replace(":8480", `:${port}`);
    explorer = daemon(words.split(" "), file("explorer.log"));
    const untilHealth = (what: string, isSo: (health: Health) => boolean): Promise<Health> =>
      eventually(`the explorer ${what}`, async () => {
        const health = (await (await fetch(`http://127.0.0.1:${port}/api/health`)).json()) as Health;
        return isSo(health) ? health : undefined;
      });
    await untilHealth("has asked the validators", ({ validatorsAsked, level }) => validatorsAsked && level !== "bad");
    await Promise.all([mesh.validator(2).kill(), mesh.validator(3).signal("SIGSTOP")]);
    const health = await untilHealth("shows the outage", ({ words }) => words.includes("The committee cannot sign"));
    await mesh.validator(3).signal("SIGCONT");
    expect(health.words).to.include("operator 2").and.to.include("operator 3");
    expect(health.timeLeft?.ends).to.be.above(seconds(systemClock) + BUDGET);
  }).timeout(900_000);
}

withShiftedClock("an outage of all validators and the chain", () =>
  withTool("nginx", "nginx", () => withTool("mosquitto_pub", "mosquitto", scenario)),
);
