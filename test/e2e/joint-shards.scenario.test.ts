/**
 * Scenario: four validators generate the keys of devices. The lamps have the default settings but for a short period,
 * and their registrar's folder is deleted before any of them has a key. Commands run in this process, to save time.
 */
import { randomUUID } from "node:crypto";
import { cp, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { OPERATIONS } from "../../src/registrar/http/tokens.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { callerOf } from "../registrar/http/client.js";
import { storeApprovals } from "./approvals.js";
import { SCOPE, untilRead } from "./devices.js";
import { ON_DEMAND, rotate, skipToProbationHead } from "./epochs.js";
import { RARE_HEADS, ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { succeed } from "./processes.js";
import { RegistrarDaemon, makeRegistrarFolder } from "./registrar-daemon.js";
import { PASSPHRASE, eventually } from "./waiting.js";

interface Device {
  readonly folder: string;
  readonly index: number;
  readonly fleet: number;
}

/** A file that contains its own path, beside its signature and its sealed form. */
interface Reading {
  readonly path: string;
  readonly device: Device;
}

/** The result of `shards verify`. */
interface Signer {
  readonly generation: number;
  readonly version: number;
  readonly period: number;
  readonly turn: number;
  readonly from: number;
  readonly until: number;
  readonly root: string;
}

/** Runs a command with `--json`. @throws Error with its output */
async function run<T = object>(folder: string, words: string, ...more: string[]): Promise<T> {
  const line = ["--json", `--data=${folder}`, ...words.split(" "), ...more];
  const { code, stdout, stderr } = await swarmkeepInProcess(line, { SWARMKEEP_PASSPHRASE: PASSPHRASE });
  if (code !== 0) throw new Error(`${words}: ${stderr}${stdout}`);
  return JSON.parse(stdout) as T;
}

async function expectRefusal(attempt: Promise<unknown>, code: string): Promise<void> {
  const outcome = await attempt.then(() => "it worked", String);
  expect(outcome, outcome).to.include(`"code":"${code}"`);
}

describe("joint shards in a swarm of processes", function () {
  this.timeout(900_000);
  let mesh: ScenarioMesh;
  let backend: RegistrarDaemon | undefined;
  let owner: string;
  let lamp: Device;
  let stolen: Device;
  const readings: Reading[] = [];
  tellLogsOnFailure(() => mesh);

  const file = (name: string): string => join(mesh.folder, name);
  const settle = async (): Promise<void> => untilRead(mesh, await mesh.ledger.endpoint.newestBlock());
  const trust = (): string[] => [`--root=${bytesToHex(mesh.mesh.rootFingerprint)}`, `--memory=${file("memory")}`];
  const bundle = (): string[] => [`--bundle=${file("bundle")}`, ...trust()];

  async function addDevice(registrar: string, fleetName: string): Promise<Device> {
    const serial = randomUUID();
    const [folder, tokens] = [file(serial), file(`${fleetName}.csv`)];
    await writeFile(file("list.csv"), `serial\n${serial}\n`);
    const files = [`--inventory=${file("list.csv")}`, `--out=${tokens}`, "--new-fleet"];
    const { fleet } = await run<Device>(registrar, `fleet add ${fleetName} --scope ${SCOPE}/${fleetName}`, ...files);
    const [, token = ""] = new RegExp(`^"${serial}","(.*)"`, "m").exec(await readFile(tokens, "utf8")) ?? [];
    await writeFile(file("token"), token, { mode: 0o600 });
    const { index } = await run<Device>(folder, "device join --token-file", file("token"));
    return { folder, index, fleet };
  }

  async function generate(registrar: string, { fleet }: Device, ...settings: string[]): Promise<void> {
    await run(registrar, `shards generate --joint --fleet ${fleet} --owner ${owner}`, ...settings);
    await settle();
  }

  async function verifyOffline({ path, device }: Reading, ...more: string[]): Promise<Signer> {
    const validator = `--validator=127.0.0.1:${mesh.validator(2).place.port}`;
    const files = [`--out=${file("proof")}`, `--bundle-out=${file("bundle")}`];
    await eventually("a validator has the device's revocation proof", () =>
      run(file("courier"), `drl proof --device ${device.index}`, validator, ...files, ...trust()),
    );
    return verify({ path, device }, `--proof=${file("proof")}`, ...bundle(), ...more);
  }

  const verifyOnLedger = (reading: Reading, ...more: string[]): Promise<Signer> =>
    verify(reading, `--mesh=${mesh.meshFile}`, ...more);
  const inTime = ({ from }: Signer): string => `--received-at=${from}`;
  const verify = ({ path, device }: Reading, ...against: string[]): Promise<Signer> =>
    run(file("verifier"), `shards verify --device ${device.index}`, path, `--signature=${path}.sig`, ...against);

  /** Signs and seals a new file, and verifies the signature offline. */
  async function record(device: Device): Promise<Reading & Signer> {
    const path = file(randomUUID());
    await writeFile(path, path);
    await run(device.folder, "device sign", path, `--out=${path}.sig`);
    await run(device.folder, "device seal", path, `--out=${path}.sealed`);
    readings.push({ path, device });
    return { ...(await verifyOffline({ path, device })), path, device };
  }

  async function untilServing(): Promise<void> {
    await settle();
    await Promise.all(mesh.validators.filter(({ isUp }) => isUp).map((one) => one.inOffice()));
  }

  /** Lets the period of a reading end, and expects another key for the next reading. */
  async function recordAfter(previous: Reading & Signer): Promise<Reading & Signer> {
    await mesh.skipPast(previous.until);
    await untilServing();
    const next = await record(previous.device);
    expect(next.period, "the period").to.be.above(previous.period);
    expect(next.root).not.to.equal(previous.root);
    expect(next).to.include({ version: 1, turn: 0 });
    return next;
  }

  async function expectOwnerOpensAll(): Promise<void> {
    const options = [`--key=${file("owner.key")}`, `--out=${file("opened")}`, ...bundle()];
    for (const { path, device } of readings) {
      const opened = await run(file("owner"), "shards open", `${path}.sealed`, ...options);
      expect(opened).to.include({ device: device.index, origin: "proven" });
      expect(await readFile(file("opened"), "utf8")).to.equal(path);
    }
  }

  async function rekey(): Promise<void> {
    const { groupKeys } = mesh.ledger.contracts;
    await skipToProbationHead(mesh);
    await eventually("the probation is over", async () => !(await groupKeys.inProbation()) || undefined, 240);
    await untilServing();
    await run(file("operator"), "mesh rekey --out", file("rekey.json"));
    await storeApprovals(mesh.validators, file("rekey.json"));
    await run(file("operator"), "mesh rekey --yes --statement", file("rekey.json"));
    await eventually("the new keys are in office", async () => (await groupKeys.generation()) === 2n || undefined, 400);
    await mesh.certify();
  }

  before(async () => {
    mesh = await ScenarioMesh.found({ validators: 4, parameters: { ...ON_DEMAND, ...RARE_HEADS }, skipsWaits: true });
    owner = (await run<{ publicKey: string }>(file("owner"), "shards owner-key --out", file("owner.key"))).publicKey;
    const registrar = await makeRegistrarFolder(mesh);
    stolen = await addDevice(registrar, "lamps");
    await generate(registrar, stolen, "--period=20s");
    // The version has to serve a device that is added after it.
    lamp = await addDevice(registrar, "lamps");
    await rm(registrar, { recursive: true });
  });
  after(async () => {
    await backend?.stop("SIGKILL");
    await mesh?.close();
  });

  it("gives a device a new key in each of three periods, without the registrar and one of four validators", async () => {
    await mesh.validator(1).kill();
    try {
      const first = await record(lamp);
      await verifyOnLedger(await recordAfter(await recordAfter(first)));
      await expectOwnerOpensAll();
      const open = ["open", `${first.path}.sealed`, "--out=-"];
      expect(await succeed(["device", ...open, `--data=${lamp.folder}`])).to.equal(first.path);
      expect(await succeed(["shards", ...open, `--key=${file("owner.key")}`])).to.equal(first.path);
    } finally {
      await mesh.validator(1).restart();
    }
  });

  it("keeps a device signing and sealing across a handover and a re-key, and its owner opens all of it", async () => {
    const first = await record(lamp);
    await rotate(mesh);
    // Skipping a period that began before the handover would not show that the new committee made the key.
    await untilServing();
    const handedOver = await recordAfter(await record(lamp));
    await rekey();
    const rekeyed = await recordAfter(handedOver);
    expect([handedOver.generation, rekeyed.generation]).to.deep.equal([1, 2]);
    await verifyOffline(first, inTime(first));
    for (const reading of [first, rekeyed]) await verifyOnLedger(reading, inTime(reading));
    await expectOwnerOpensAll();
  });

  it("gives a revoked device no new key, and refuses its earlier signature", async () => {
    const last = await record(stolen);
    // A copy asks for the revocation, so that only the members can tell the device of it.
    await cp(stolen.folder, file("copy"), { recursive: true });
    await run(file("copy"), "device revoke --yes --reason keyCompromise");
    await eventually("the revocation is in a head", () =>
      expectRefusal(verifyOffline(last, inTime(last)), "revoked").then(() => true),
    );
    await mesh.skipPast(last.until);
    await untilServing();
    await expectRefusal(run(stolen.folder, "device reconstruct"), "revoked");
    await expectRefusal(run(stolen.folder, "device seal", last.path, `--out=${file("refused")}`), "revoked");
    await expectRefusal(verifyOnLedger(last, inTime(last)), "revoked");
    await expectOwnerOpensAll();
  });

  it("replaces a spent key within the fleet's limit, and any key after an alert by the registrar's API", async () => {
    const registrar = (backend = await RegistrarDaemon.start(mesh));
    const meter = await addDevice(registrar.folder, "meters");
    await generate(registrar.folder, meter, "--one-time-keys=1", "--turns=2");
    const first = await record(meter);
    expect(first).to.include({ version: 1, period: 0, turn: 0 });
    expect(await record(meter)).to.include({ version: 1, period: 0, turn: 1 });
    await expectRefusal(record(meter), "budget-spent");

    async function alert(name: string, rights: readonly string[]) {
      const token = await registrar.command(`fleet token create ${name} --all-fleets --allow ${rights.join(" ")}`);
      return callerOf(registrar.url, token)(`POST /v1/fleets/${meter.fleet}/rotate-shards`, {});
    }
    const otherRights = OPERATIONS.filter((one) => one !== "rotate-shards");
    expect((await alert("backend", otherRights)).status).to.equal(403);
    expect((await alert("monitor", ["rotate-shards"])).body).to.include({ version: 2, endedVersion: 1 });
    await settle();
    expect(await record(meter)).to.include({ version: 2, turn: 0 });
    await expectRefusal(verifyOnLedger(first), "key-ended");
    expect(await verifyOnLedger(first, inTime(first))).to.include({ version: 1, status: "active" });
    await expectOwnerOpensAll();
  });
});
