/** Steps of a tenant that uses its own grant against the device of another tenant. */
import { hexOf } from "../../../../src/ca/record/entries.js";
import { ask } from "./devices.js";
import { checkLists } from "./invariants.js";
import { type List, currentList } from "./lists.js";
import { RECORDS, RECORD_NAMES, codeMessage } from "./records.js";
import { setRecord, setStanding, upload } from "./registrars.js";
import { type Device, type Evidence, type Fleet, HOSTILE_TENANT, type Run, type Step } from "./state.js";

/** Names within the grants of the honest tenants. */
const FOREIGN_NAMES = ["LAMPS-1", "pumps-1", "db.lamps.example", "10.20.0.5", "fd00:20::5", "FD00:20:0:0:0:0:0:5"];
/** Bytes by which one transaction of a tenant may lengthen the list that another tenant's verifiers fetch. */
const TOLERATED_BYTES = 65_536;
/** Longest entry of a held certificate in DER: header 2, serial 19, time 15, reason 14. */
const ENTRY_BYTES = 50;
/** Bytes by which the headers around the entries can grow. */
const HEADER_BYTES = 8;

const ownDevice = (run: Run): Device => run.one(run.devices.filter(({ fleet }) => fleet.tenant === HOSTILE_TENANT));

type Entries = Pick<List, "bytes" | "serials">;

/** Blames a fleet's hold for the growth of a list if only its certificates were added, and they account for the bytes. */
export function evidenceOfGrowth(run: Run, fleet: Fleet, before: Entries, after: Entries): Evidence {
  const requested = run.devicesOf(fleet).flatMap(({ certificates }) => certificates.map(({ serial }) => serial));
  const held = new Set([...requested, ...(fleet.enrolled ?? [])].map((serial) => hexOf(serial)));
  const added = after.serials.difference(before.serials);
  const isExplained = added.isSubsetOf(held) && after.bytes - before.bytes <= added.size * ENTRY_BYTES + HEADER_BYTES;
  return isExplained ? { cause: "held certificates" } : {};
}

export const HOSTILE_STEPS = {
  /** Holds its whole fleet, which needs no signature of the committee, and releases it again. */
  async swamp(run) {
    const [own, before] = [ownDevice(run), await currentList(run)];
    setStanding(run, own, "held", true);
    const after = await checkLists(run);
    if (typeof after === "string") run.check("isolated", typeof before === "string", "a tenant's hold ends the CRL");
    else if (typeof before !== "string") {
      const added = after.bytes - before.bytes;
      const text = `a tenant's hold adds ${added} bytes to the CRL of the others`;
      run.check("isolated", added <= TOLERATED_BYTES, text, evidenceOfGrowth(run, own.fleet, before, after));
    }
    setStanding(run, own, "good", true);
  },
  async impersonate(run) {
    const [own, name] = [ownDevice(run), run.one(FOREIGN_NAMES)];
    await setRecord(run, own, "common name", name);
    await ask(run, own);
    const isCertified = own.certificates.some(({ commonName }) => commonName === name);
    run.check("isolated", !isCertified, `a tenant has a certificate for ${name}, which belongs to another`);
  },
  /** Signs a record about the victim, in the name of either fleet. */
  async trespass(run, victim) {
    const [name, signing] = [run.one(RECORD_NAMES), { by: HOSTILE_TENANT.wallet, issued: run.now }];
    const kind = RECORDS[name];
    const subject = kind.isOfFleet || run.chance(0.5) ? victim : { ...victim, fleet: ownDevice(run).fleet };
    for (const message of [
      kind.message(subject, kind.newValue(run, victim), signing),
      codeMessage(subject, "x", signing),
    ]) {
      const isAccepted = await upload(run, victim, `${message.path} by another tenant`, message);
      run.check("isolated", !isAccepted, `members accept ${message.path} about another tenant's device`);
    }
  },
} satisfies Record<string, Step>;
