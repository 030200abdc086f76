/**
 * Scenario: all validators and the chain stop for a whole outage budget (docs/operate/deadlines-and-clocks.md). The mesh
 * has a consortium's times and the fleet its defaults. Time passes while no process runs, so agents and servers also
 * have to start without the mesh.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { seconds, systemClock } from "../../src/base/runtime/clock.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { newestCeremony } from "../../src/ledger/newest-ceremony.js";
import { IS_LONG_RUN } from "../long-run.js";
import { withShiftedClock } from "../shifted-clock.js";
import { run, withTool } from "../tools.js";
import { SCOPE } from "./devices.js";
import { endEpoch, rotate } from "./epochs.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { JoinedDevice } from "./joined-device.js";
import { PHASE } from "./phases.js";
import { succeed } from "./processes.js";
import { Programs } from "./tls-programs.js";
import { PASSPHRASE, eventually } from "./waiting.js";

const HOUR = 3_600;
const BUDGET = 24 * HOUR;
/** Age of the mesh at the outage. Certificates of 74 hours are not due for renewal before it, and all are after it. */
const AGE = 41 * HOUR;
const NGINX = readFileSync(new URL("../../examples/nginx.conf", import.meta.url), "utf8");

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
  const programs = new Programs();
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
    for (const device of goodDevices()) {
      await device.until(
        "can survive another outage",
        () => Date.parse(device.certificate.validTo) > Date.now() + 1_000 * BUDGET,
      );
    }
    await revokeLamps();
    await expectOnlyRevokedRefused();
  }

  beforeEach(async function () {
    this.timeout(900_000);
    mesh = await ScenarioMesh.found({
      validators: 4,
      init: ["--chain=consortium", "--survive-outage=24h"],
      parameters: { finalityBlocks: 1, epochSeconds: AGE + BUDGET / 2 },
      grantSeconds: 365 * 24 * HOUR,
      skipsWaits: true,
    });
    await succeed(["mesh", "issuer", "add", "--yes", `--data=${file("operator")}`]);
    await (await createRegistrarFolder(file("registrar"), PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
    await writeAccountKeystore(file("registrar/account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
    sites = ["ed25519", "p256"].map((issuer) => ({
      issuer,
      gateway: new JoinedDevice(mesh.folder, `gateway-${issuer}`, issuer),
      lamps: [],
    }));
    await enrol([...goodDevices(), ...newLamps(), ...newLamps()]);
  });

  afterEach(async () => {
    await programs.stop();
    await Promise.all(goodDevices().map((device) => device.stop()));
    await mesh?.close();
  });

  it("keeps nginx and mosquitto working for the outage budget across the end of an epoch, and recovers by itself", async () => {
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
    const { groupKeys, registry } = mesh.ledger.contracts;
    await revokeLamps();
    await rotate(mesh);
    expect(await groupKeys.inProbation()).to.equal(true);
    await surviveOutage(async () => !(await groupKeys.inProbation()));
    expect(await registry.totalBurnt()).to.equal(0n);
  }).timeout(900_000);
}

withShiftedClock("an outage of all validators and the chain", () =>
  withTool("nginx", "nginx", () => withTool("mosquitto_pub", "mosquitto", scenario)),
);
