/** Endings of a run in which every device of a fleet has a certificate. */
import { nativeSha256 } from "../../../../src/base/runtime/sha256.js";
import { meshSerials } from "../../../../src/ca/core/mesh-serials.js";
import { certificateEntry, digits, hexOf } from "../../../../src/ca/record/entries.js";
import { meshId } from "../../core/fixtures.js";
import { ask } from "./devices.js";
import { HOSTILE_STEPS } from "./hostile-tenant.js";
import { checkLists } from "./invariants.js";
import { DAY, FIRST_BATCH } from "./ledger.js";
import { MESH_STEPS, wait } from "./mesh-steps.js";
import { addFleet, setStanding } from "./registrars.js";
import { type Fleet, HONEST_TENANTS, HOSTILE_TENANT, type Run } from "./state.js";

/** Writes the signers' entries for a fleet's second batch, since signing would take an hour. @returns the serials */
async function enrolAll(run: Run, fleet: Fleet): Promise<Uint8Array[]> {
  const { fleetId, base, count, lifetime } = fleet;
  const [serialOf, period, first] = [
    meshSerials(meshId, nativeSha256),
    run.mesh.ledger.periodOf(base),
    base + FIRST_BATCH,
  ];
  const serials = Array.from({ length: count - FIRST_BATCH }, (_, i) => serialOf(first + i, period, 0));
  const common = { notBefore: run.now, expires: run.now + lifetime, key: digits(0, 32), way: "est" } as const;
  const entries = serials.map((serial, i) => certificateEntry({ ...common, index: first + i, serial: hexOf(serial) }));
  for (const number of run.honest) await run.mesh.at(number).issued.certificates.store(entries);
  fleet.enrolled = serials;
  run.note(`all devices of fleet ${fleetId} enrol`);
  return serials;
}

/** Revokes 100,000 year-long devices. @param follows also checks their last second, under another committee */
export async function revokeEnrolledFleet(run: Run, follows: boolean): Promise<void> {
  const device = run.one(addFleet(run, run.one(HONEST_TENANTS), { count: 100_000, lifetime: 365 * DAY, quota: 4 }));
  await ask(run, device);
  const [serials, end] = [await enrolAll(run, device.fleet), run.now + device.fleet.lifetime];
  setStanding(run, device, "revoked", true);
  await checkLists(run, serials);
  if (!follows) return;
  await MESH_STEPS.rotate(run, device);
  await wait(run, end - 1 - run.now);
  await checkLists(run, serials);
}

/** Lets the hostile tenant enrol all its devices before it holds them. */
export async function holdEnrolledFleet(run: Run): Promise<void> {
  await enrolAll(run, run.one(run.devices.filter(({ fleet }) => fleet.tenant === HOSTILE_TENANT)).fleet);
  await HOSTILE_STEPS.swamp(run);
}
