/** Scenario: a factory line adds devices with codes, and its process is killed at each step of each operation. */
import { spawn } from "node:child_process";
import { once as event } from "node:events";
import { mkdir, readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import {
  type AddedDevice,
  type RegistrarSession,
  type WritingOperations,
  add,
  hold,
  once,
  openRegistrar,
  provision,
  register,
  release,
} from "../../src/api/registrar.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { openInventory } from "../../src/fleet/inventory/inventory.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { storedSerials } from "../../src/fleet/serial-file.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { codeOf } from "../errors.js";
import { IS_LONG_RUN } from "../long-run.js";
import { BUILT_SOURCES } from "../tools.js";
import { LINE_FAILPOINTS } from "./crashes.js";
import { SCOPE, untilRead } from "./devices.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { guarded } from "./processes.js";
import { PASSPHRASE, eventually } from "./waiting.js";

const CHILD = fileURLToPath(new URL("line-child.ts", import.meta.url));
const AROUND = ["idempotency.after-note", "idempotency.before-answer", "idempotency.after-answer"];

describe("a factory line on a mesh", () => {
  let mesh: ScenarioMesh;
  let session: RegistrarSession;
  let [fleet, count] = [0, 0];
  tellLogsOnFailure(() => mesh);

  const path = (...names: string[]): string => join(mesh.folder, "line", ...names);
  const newName = (): string => `SN-${++count}`;
  const batches = async (): Promise<number> => Number((await mesh.ledger.contracts.fleets.fleetOf(fleet)).batches);
  const nonce = (): Promise<number> => mesh.ledger.endpoint.provider.getTransactionCount(session.account);
  const withCode = (serialNumber: string) => ({ fleet, devices: [{ serialNumber }], withCodes: true });
  const newDevice = async (): Promise<AddedDevice> => (await add(session, withCode(newName()))).devices[0]!;

  async function done(folder: string, ...words: string[]): Promise<string> {
    const outcome = await swarmkeepInProcess([`--data=${path(folder)}`, ...words], {
      SWARMKEEP_PASSPHRASE: PASSPHRASE,
    });
    expect(outcome.code, outcome.stderr).to.equal(0);
    return outcome.stdout;
  }

  /** Has an agent enrol with nothing but an answer's provisioning file and code. */
  async function enrol({ index, code, provisioning }: Omit<AddedDevice, "serialNumber">): Promise<void> {
    await writeFile(path("code"), code ?? "");
    await writeFile(path("provisioning"), provisioning ?? "");
    await done(`${index}`, "device", "init", `--provisioning=${path("provisioning")}`, `--code-file=${path("code")}`);
    const enrolled = () => done(`${index}`, "device", "run", "--once", `--out=${path(`tls-${index}`)}`);
    // A device is certified once a revocation head covers its index.
    const output = await eventually(`device ${index} enrols`, () => enrolled().catch(() => undefined));
    expect(output).to.include(`device ${index} is certified`);
  }

  /** Kills a backend at a step of its request. @returns a function that repeats the request in this process */
  async function killed<Name extends keyof WritingOperations>(
    step: string,
    operation: Name,
    request: WritingOperations[Name]["request"],
  ) {
    const key = newName();
    const words = [...BUILT_SOURCES, CHILD, session.folder, key, operation, JSON.stringify(request)];
    const env = { ...process.env, SWARMKEEP_PASSPHRASE: PASSPHRASE, SWARMKEEP_FAILPOINT: step };
    const child = spawn(process.execPath, words, { env, stdio: "inherit" });
    guarded(child);
    expect((await event(child, "close"))[1], step).to.equal("SIGKILL");
    const repeat = () => once(session, { caller: "line", key }, operation, request);
    return async () => {
      const answer = await repeat();
      expect(await repeat()).to.deep.equal(answer);
      return answer;
    };
  }

  before(async () => {
    mesh = await sharedMesh("four");
    await mkdir(path());
    await (await createRegistrarFolder(path("registrar"), PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
    await writeAccountKeystore(path("registrar", "account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
    session = await openRegistrar(path("registrar"), PASSPHRASE);
    const devices = [{ serialNumber: newName() }];
    await provision(session, { batch: "first", scope: SCOPE, lifetimeSeconds: 600, devices, firstBoot: "agent" });
    ({ fleet } = await register(session, { batch: "first", terms: { allowOverlap: true, newFleet: true } }));
    await untilRead(mesh, await mesh.ledger.endpoint.newestBlock());
    await done("registrar", "fleet", "serials", `${fleet}`);
  });
  after(() => session.close());

  it("gives 16 devices their codes and serial numbers with one transaction, and stores no readable code", async () => {
    const before = await nonce();
    // In a host name, this serial number would equal the first device's.
    const serials = [...Array.from({ length: 16 }, newName), "SN.1"];
    const sent = serials.map((serial) => add(session, withCode(serial)));
    expect(await codeOf(sent.pop() as Promise<unknown>)).to.equal("bad-serials");
    const devices = (await Promise.all(sent)).flatMap((answer) => answer.devices);
    expect([await nonce(), new Set(devices.map(({ code }) => code)).size]).to.deep.equal([before + 1, 16]);
    await enrol(devices[15]!);
    expect((await storedSerials(session.folder, fleet)).serials.get(devices[15]!.index)).to.equal(serials[15]);

    const { code } = (await once(session, { caller: "line", key: "kept" }, "add", withCode(newName()))).devices[0]!;
    for (const entry of await readdir(session.folder, { recursive: true, withFileTypes: true })) {
      if (entry.isFile()) expect(await readFile(join(entry.parentPath, entry.name), "latin1")).not.to.include(code);
    }
  });

  for (const step of IS_LONG_RUN ? [...LINE_FAILPOINTS, "batch.before-rename"] : ["line.after-codes"]) {
    it(`registers a device once, with a code that enrols it, after a kill at ${step}`, async () => {
      const [serial, before] = [newName(), await batches()];
      const device = (await (await killed(step, "add", withCode(serial)))()).devices[0]!;
      const found = await (await openInventory(session.folder)).find(serial);
      expect([await batches(), ...found.map((one) => one.device.index)]).to.deep.equal([before + 1, device.index]);
      await enrol(device);
    });
  }

  if (!IS_LONG_RUN) return;

  it("sends more lists of codes at once than the limit of its address allows", async () => {
    for (let i = 0; i < 30; i++) expect((await add(session, withCode(newName()))).missed).to.deep.equal([]);
  });

  it("has the same answer after a backup is restored and its passphrase is changed", async () => {
    const [id, request] = [{ caller: "line", key: "restored" }, withCode(newName())];
    const answer = await once(session, id, "add", request);
    await done("registrar", "backup", `--out=${path("backup")}`);
    await done("restored", "restore", path("backup"));
    await writeFile(path("next"), "another passphrase", { mode: 0o600 });
    await done("restored", "passphrase", "change", `--new-passphrase-file=${path("next")}`);
    const restored = await openRegistrar(path("restored"), "another passphrase");
    expect(await once(restored, id, "add", request).finally(() => restored.close())).to.deep.equal(answer);
  });

  for (const step of AROUND) {
    const hasActed = step !== "idempotency.after-note";

    it(`provisions and registers one batch after kills at ${step}`, async () => {
      const [batch, before] = [newName(), await nonce()];
      const made = await (
        await killed(step, "provision", { batch, scope: SCOPE, lifetimeSeconds: 600, identityKeys: 2 })
      )();
      const registered = await (await killed(step, "register", { batch, fleet }))();
      expect([registered.base, registered.count, await nonce()]).to.deep.equal([made.base, 2, before + 1]);
    });

    it(`gives a code that enrols its device after a kill at ${step}`, async () => {
      const device = await newDevice();
      const { codes } = await (await killed(step, "code", { device: device.serialNumber }))();
      await enrol({ ...device, ...codes[0] });
    });

    it(`holds and releases once after kills at ${step}, and undoes no later order`, async () => {
      const { index } = await newDevice();
      const [request, isListed] = [{ devices: [index] }, () => mesh.ledger.contracts.revocations.isRevoked(index)];
      const holdAgain = await killed(step, "hold", request);
      await release(session, request);
      // A hold that has not acted yet does so now.
      expect([(await holdAgain()).held, await isListed()]).to.deep.equal([[index], !hasActed]);
      await hold(session, request);
      const releaseAgain = await killed(step, "release", request);
      await hold(session, request);
      expect([(await releaseAgain()).released, await isListed()]).to.deep.equal([[index], hasActed]);
    });

    it(`revokes only the device that had the serial number before a kill at ${step}`, async () => {
      const { index, serialNumber } = await newDevice();
      const again = await killed(step, "revoke", { devices: [serialNumber] });
      const next = hasActed ? (await add(session, withCode(serialNumber))).devices : [];
      expect(await again()).to.deep.include({ revoked: [index], already: [] });
      for (const one of next) expect(await mesh.ledger.contracts.revocations.isRevoked(one.index)).to.equal(false);
    });
  }
});
