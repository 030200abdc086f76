/** A factory line: stations add one device after another by the registrar's API, while its daemon is killed once. */
import { readFile } from "node:fs/promises";

import { expect } from "chai";

import { inParallel } from "../../src/base/runtime/in-parallel.js";
import { readMeshState } from "../../src/committee/client/mesh-state.js";
import { openInventory } from "../../src/fleet/inventory/inventory.js";
import type { AddedDevice } from "../../src/registrar/operations/add-types.js";
import { expectNoSecret } from "../secrets.js";
import type { RegistrarDaemon } from "./registrar-daemon.js";

export interface Line {
  readonly registrar: RegistrarDaemon;
  readonly fleet: number;
  readonly devices: number;
  readonly stations: number;
  /** Number of devices that enrol with their codes. */
  readonly enrolments: number;
  /** Adds a device with a code, with its serial number as idempotency key. Returns undefined if the connection fails. */
  add(serialNumber: string): Promise<AddedDevice | undefined>;
}

/** Runs the line, and checks that every device is registered exactly once. Returns the number of repeated requests. */
export async function runLine(line: Line): Promise<number> {
  const { registrar, fleet, devices, stations } = line;
  const serials = Array.from({ length: devices }, (_, i) => `LINE-${i}`);
  const before = await indexesOnLedger(line);
  const answers = new Map<string, AddedDevice>();
  const repeated: string[] = [];
  let restarted: Promise<void> | undefined;
  await inParallel(serials, stations, async (serial) => {
    if (answers.size >= devices / 3) restarted ??= killAfterTransaction(registrar);
    let answer = await line.add(serial);
    if (answer === undefined) {
      repeated.push(serial);
      await restarted;
      answer = (await line.add(serial)) ?? expect.fail(`${serial} got no answer from the restarted daemon`);
    }
    answers.set(serial, answer);
  });
  expect(repeated, "the requests that the kill has interrupted").not.to.be.empty;

  const byIndex = (one: { index: number }, other: { index: number }): number => one.index - other.index;
  const answered = [...answers.values()].toSorted(byIndex);
  expect(await indexesOnLedger(line), "the ledger").to.deep.equal([...before, ...answered.map(({ index }) => index)]);
  const stored: string[] = [];
  for await (const { index, serial, fleetId } of (await openInventory(registrar.folder)).devices())
    if (fleetId === fleet && !before.includes(index)) stored.push(`${index} ${serial}`);
  expect(stored, "the inventory").to.deep.equal(answered.map(({ index, serialNumber }) => `${index} ${serialNumber}`));

  // The first device was answered by the killed process, and the last one by its successor.
  const samples = [...new Set([repeated[0], serials[0], serials.at(-1), ...repeated])] as string[];
  for (const serial of samples) expect(await line.add(serial), serial).to.deep.equal(answers.get(serial));
  for (const serial of samples.slice(0, line.enrolments)) {
    const { index, provisioning, code } = answers.get(serial) as AddedDevice;
    expect(await registrar.enrol(provisioning ?? "", code ?? "")).to.contain(`device ${index} is certified`);
  }
  const codes = samples.map((serial) => answers.get(serial)?.code ?? "");
  expectNoSecret(await readFile(registrar.logFile), codes, "the log");
  return repeated.length;
}

/** Kills the daemon at the worst moment: when the ledger has devices of which no station has been told. */
async function killAfterTransaction(registrar: RegistrarDaemon): Promise<void> {
  const { ledger, registrar: account } = registrar.mesh;
  const sent = (): Promise<unknown> => ledger.endpoint.send("eth_getTransactionCount", [account.address, "latest"]);
  const before = await sent();
  while ((await sent()) === before);
  expect(await registrar.stop("SIGKILL")).to.equal("SIGKILL");
  await registrar.run();
}

async function indexesOnLedger({ registrar, fleet }: Line): Promise<number[]> {
  const { projection } = await readMeshState(registrar.mesh.ledger);
  return (projection.fleets.get(BigInt(fleet))?.batches ?? []).flatMap(({ base, count }) =>
    Array.from({ length: Number(count) }, (_, i) => Number(base) + i),
  );
}
