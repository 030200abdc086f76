/** Steps of honest registrars. */
import { ManifestTree, manifestLeaf } from "../../../../src/ca/core/manifest.js";
import { PAGE_DEVICES } from "../../../../src/ca/core/names/device-page.js";
import { codeOf } from "../../../errors.js";
import { seed } from "../../core/fixtures.js";
import { clientKey } from "./est-client.js";
import { QUORUM } from "./issuing-mesh.js";
import { DAY, FIRST_BATCH, type FleetTerms } from "./ledger.js";
import { CODE_SECONDS, RECORDS, RECORD_NAMES, type RecordName, codeMessage } from "./records.js";
import { type Device, type Fleet, HONEST_TENANTS, type Message, type Run, type Step, type Tenant } from "./state.js";

/** Seconds by which the clocks of a registrar's machines are wrong. */
const CLOCK_ERRORS = [0, 0, 0, -30, 30, -3_600];

/** Registers a fleet. Two of its devices make requests, and are returned. */
export function addFleet(run: Run, tenant: Tenant, terms: FleetTerms): Device[] {
  const [{ ledger }, { count }] = [run.mesh, terms];
  const base = ledger.nextBase;
  const leaves = Buffer.alloc(32 * FIRST_BATCH);
  const entries = [0, PAGE_DEVICES].map((position) => {
    const firstKey = clientKey(`device ${base + position}`);
    const entry = { index: base + position, salt: seed("salt"), key: firstKey.key, deviceClass: 0 };
    leaves.set(manifestLeaf(entry), 32 * position);
    return { entry, firstKey };
  });
  const tree = new ManifestTree(leaves);
  const fleetId = ledger.register(tenant.wallet.address, terms, tree.root());
  const fleet: Fleet = { ...terms, fleetId, base, tenant, standing: run.isMoving ? "late" : "registered" };
  run.note(
    `${tenant.name} registers fleet ${fleetId}: ${count} devices from ${base}, for ${terms.lifetime / DAY} days`,
  );
  for (const { entry, firstKey } of entries) {
    run.devices.push({
      index: entry.index,
      fleet,
      enrolsBy: run.one(["code", "first-boot code", "first-boot code", "manifest", "factory key"] as const),
      renewsBy: run.one(["simplereenroll", "simpleenroll", "gateway"] as const),
      sends: run.one(["the same request", "the same request", "a new request", "a new key"] as const),
      ...run.options.habits,
      firstKey,
      enrolment: {
        ...entry,
        fleetId,
        batch: 0,
        root: tree.root(),
        base,
        count: FIRST_BATCH,
        path: tree.path(entry.index - base),
      },
      standing: "good",
      reposted: [],
      lost: new Map(),
      codes: [],
      keys: new Set(),
      certificates: [],
      requests: [],
      forwarded: [],
      records: new Map(),
      leftBy: new Map(),
      uploads: [],
    });
  }
  return run.devicesOf(fleet);
}

/** Sends a message to the committee, of which one member may miss it. @returns whether t members acknowledge it */
export async function upload(run: Run, device: Device, what: string, message: Message): Promise<boolean> {
  const reached = run.draws.pick(run.mesh.committee, run.chance(0.2) ? QUORUM.t : QUORUM.n);
  const answers = await Promise.all(
    reached.map((number) => codeOf(run.mesh.at(number).request(message.path, message.body))),
  );
  const accepted = answers.filter((answer) => answer === "done").length;
  run.isSpreading ||= accepted > 0 && accepted < QUORUM.n;
  device.uploads.push(message);
  run.note(`device ${device.index}: ${what}, sent to ${reached.join()}: ${[...new Set(answers)].join()}`);
  return accepted >= QUORUM.t;
}

export async function setRecord(
  run: Run,
  device: Device,
  name: RecordName,
  value: string,
  clockError = 0,
): Promise<boolean> {
  const kind = RECORDS[name];
  const message = kind.message(device, value, { by: device.fleet.tenant.wallet, issued: run.now + clockError });
  if (!(await upload(run, device, `${name} "${value}" dated ${clockError} s`, message))) return false;
  for (const { records, leftBy } of kind.isOfFleet ? run.devicesOf(device.fleet) : [device]) {
    records.set(name, value);
    leftBy.get(device.fleet.tenant)?.delete(name);
  }
  return true;
}

function cancelCodes({ codes, fleet }: Device): void {
  for (const code of codes) {
    if (code.state !== "used") code.state = "void";
    if (code.leftBy === fleet.tenant) code.leftBy = undefined;
  }
}

/** Cancels the codes and records of a device whose fleet leaves its tenant, and remembers those that were in force. */
function leave({ codes, records, leftBy, fleet: { tenant } }: Device): void {
  for (const code of codes.filter(({ state }) => state === "open" || state === "shown")) {
    [code.state, code.leftBy] = ["void", tenant];
  }
  const inForce = [...records].filter(([, value]) => value !== "");
  leftBy.set(tenant, new Map([...(leftBy.get(tenant) ?? []), ...inForce]));
  for (const name of records.keys()) records.set(name, "");
}

export async function giveCode(run: Run, device: Device, clockError = 0): Promise<boolean> {
  const [characters, issued] = [`code-${run.unique()}`, run.now + clockError];
  const since = run.mesh.ledger.projection.registrarSince.get(BigInt(device.fleet.fleetId));
  const message = codeMessage(device, characters, { by: device.fleet.tenant.wallet, issued }, since);
  if (!(await upload(run, device, `${characters} dated ${clockError} s`, message))) return false;
  if (device.enrolsBy === "first-boot code") cancelCodes(device);
  device.codes.push({ characters, expiry: issued + CODE_SECONDS, state: "open" });
  return true;
}

/** Revokes, holds or releases a device, or its whole fleet. */
export function setStanding(run: Run, device: Device, standing: Device["standing"], isWholeFleet: boolean): void {
  const event = ({ good: "Released", held: "Held", revoked: "Revoked" } as const)[standing];
  run.mesh.ledger.list(event, isWholeFleet ? device.fleet : { base: device.index, count: 1 });
  for (const one of isWholeFleet ? run.devicesOf(device.fleet) : [device]) {
    if (one.standing !== "revoked") one.standing = standing;
  }
  run.note(`${event}: ${isWholeFleet ? `fleet ${device.fleet.fleetId}` : `device ${device.index}`}`);
}

export const REGISTRAR_STEPS = {
  async record(run, device) {
    const changed = RECORD_NAMES.filter((name) => device.records.has(name));
    const name = run.one([...RECORD_NAMES, "common name" as const, ...changed, ...changed, ...changed]);
    const value = device.records.get(name) && run.chance(0.6) ? "" : RECORDS[name].newValue(run, device);
    await setRecord(run, device, name, value, run.one(CLOCK_ERRORS));
  },
  async code(run, device) {
    if (device.enrolsBy.endsWith("code")) await giveCode(run, device, run.one(CLOCK_ERRORS));
  },
  async transfer(run, { fleet }) {
    await run.mesh.advance(1);
    for (const device of run.devicesOf(fleet)) leave(device);
    fleet.tenant = run.one(HONEST_TENANTS.filter((other) => other !== fleet.tenant));
    run.mesh.ledger.transfer(fleet.fleetId, fleet.tenant.wallet.address, run.options.hasUndatedTransfers !== true);
    run.note(`fleet ${fleet.fleetId} goes to ${fleet.tenant.name}`);
  },
  hold: (run, device) => setStanding(run, device, device.standing === "held" ? "good" : "held", false),
  revoke(run, device) {
    if (device.certificates.length > 0) setStanding(run, device, "revoked", run.chance(0.3));
  },
} satisfies Record<string, Step>;
