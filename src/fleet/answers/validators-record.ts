/** Reads the certificates and refused requests that validators have recorded for a registrar's fleets, by device. */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { Account } from "../../ledger/account.js";
import { type Served, type ServedHistory, earliestEnd } from "../../ca/core/company/company-history.js";
import type { Clone } from "../../ca/record/clones.js";
import { isEnrolment } from "../../ca/record/notes.js";
import { isSecondHolder } from "../../ca/record/second-holder.js";
import { when } from "../../base/statements/time.js";
import { type MeshLedger, withLedger } from "../../committee/client/ledger.js";
import {
  type DeviceRefusal,
  FleetRecord,
  type IssuedCertificate,
  type RecordAnswer,
  clonesIn,
} from "../fleet-record.js";
import type { RegistrarFolder } from "../registrar-folder.js";
import type { CertificateEntry, IndexRange, RefusalEntry } from "./answers.js";
import { type DeviceRecord, NO_RECORD, isDemand, refusedUpTo } from "./device-state.js";
import { type FleetLedger, readFleetLedger } from "./fleet-ledger.js";
import type { KeptTallies } from "./kept-tallies.js";
import type { CountedRecord, RecordSource } from "./registrar-answers.js";
import { type ChainEnds, type Ending, endByIssuer } from "./chain-ends.js";
import { rootServedUntil } from "./root-ends.js";

export type OpenRecord = Pick<
  FleetRecord,
  "certificates" | "lastCertificates" | "refusals" | "certificateWith" | "close"
>;

/** Maximum number of devices named in a warning. */
const NAMED_DEVICES = 10;
/** Number of a tally's devices whose certificates are objects at one time. */
const DEVICES_AT_ONCE = 4_096;

export class ValidatorsRecord implements RecordSource {
  readonly #ledger: FleetLedger;
  readonly #records: ReadonlyMap<number, OpenRecord>;
  readonly #warnings = new Map<string, string>();
  readonly #ends: ChainEnds | undefined;
  #chain: ReturnType<ChainEnds["issuerChain"]> | undefined;
  #company: Promise<ServedHistory> | undefined;

  /** @param ends without it, only the ends in the record count */
  constructor(ledger: FleetLedger, open: (fleetId: number) => OpenRecord, ends?: ChainEnds) {
    this.#ends = ends;
    this.#ledger = ledger;
    this.#records = new Map(ledger.fleets.map(({ fleetId }) => [Number(fleetId), open(Number(fleetId))]));
  }

  async read(fleet: number, index?: number, within?: IndexRange): Promise<ReadonlyMap<number, DeviceRecord>> {
    const record = this.#records.get(fleet) as OpenRecord;
    const range = index === undefined ? undefined : { from: index, to: index + 1 };
    const longest = this.#ledger.longestFromPeriod(fleet);
    const subject = `unconfirmed ${fleet} ${index ?? within?.from ?? ""}`;
    const doubtful: number[] = [];
    const devices = new Map<number, DeviceRecord>();
    const clones = new Map<number, Clone>();
    const reenrolments = new Map<number, IssuedCertificate>();
    const secondHolders = new Map<number, number>();
    for await (const part of range === undefined ? record.lastCertificates(within) : record.certificates(range)) {
      for (const device of part.doubtful ?? []) doubtful.push(device);
      for (const [device, clone] of part.clones ?? clonesIn(part.items)) clones.set(device, clone);
      for (const one of part.reenrolments ?? part.items) if (one.isReenrolment) reenrolments.set(one.index, one);
      for (const { index: device, account, seat } of (range && part.splitSerials) ?? []) {
        const warning = `signers report conflicting requests from the validator ${account} (seat ${seat}) for device ${device}, which use up its quota`;
        this.#warnings.set(warning, warning);
      }
      const chainEndOf = await this.#chainEnds(part.items);
      for (const one of this.#items(part)) {
        if (one.isUnconfirmed) {
          const request = `the request of device ${one.index} for the certificate ${one.serial} from ${when(one.notBefore)}`;
          const senders = (one.forwardedBy ?? []).map(
            ({ seat, account }) => `; forwarded by seat ${seat}, validator ${account}`,
          );
          this.#warnings.set(
            subject,
            `${request} is not counted: too few validators report that they signed it${senders.join("")}`,
          );
          continue;
        }
        this.#warnings.delete(subject);
        const { certificates } = devices.get(one.index) ?? NO_RECORD;
        devices.set(one.index, {
          certificates: [{ ...entryOf(one, longest, chainEndOf(one)), ...(range && originOf(one)) }, ...certificates],
          lastRefusal: null,
        });
      }
    }
    if (doubtful.length > 0) this.#warnings.set(subject, notCounted(doubtful));
    for await (const part of record.refusals(range ?? within)) {
      for (const one of this.#items(part)) {
        const { certificates, lastRefusal } = devices.get(one.index) ?? NO_RECORD;
        if (isMetDemand(one, certificates[0])) continue;
        if (isSecondHolder(one) && one.isConfirmed) {
          secondHolders.set(one.index, one.time);
          continue;
        }
        // A refusal of an unauthenticated request must not hide why the device itself is still being refused.
        const isKept = lastRefusal?.isProven && !one.isProven && lastRefusal.time >= (certificates[0]?.notBefore ?? 0);
        if (!isKept) devices.set(one.index, { certificates, lastRefusal: refusalOf(one) });
      }
    }
    for (const [device, clone] of clones) devices.set(device, { ...(devices.get(device) ?? NO_RECORD), clone });
    for (const [device, reenrolment] of reenrolments)
      devices.set(device, { ...(devices.get(device) ?? NO_RECORD), reenrolment });
    for (const [device, secondHolder] of secondHolders)
      devices.set(device, { ...(devices.get(device) ?? NO_RECORD), secondHolder });
    return devices;
  }

  async count(fleet: number, tallies: KeptTallies, now: number): Promise<CountedRecord> {
    const batches = (this.#ledger.fleets.find(({ fleetId }) => Number(fleetId) === fleet)?.batches ?? [])
      .map(({ base, count }) => ({ from: Number(base), to: Number(base + count) }))
      .toSorted((a, b) => a.from - b.from);
    const record = this.#records.get(fleet) as OpenRecord;
    const tally = await tallies.read(fleet, { record, batches, now, onPart: (part) => void this.#items(part) });
    const doubtful = tally.all("doubtful", now);
    if (doubtful.length > 0) this.#warnings.set(`unconfirmed ${fleet} `, notCounted(doubtful));
    const longest = this.#ledger.longestFromPeriod(fleet);
    return {
      tally,
      eachNewest: async ({ from, to }, visit) => {
        for (let first = from; first < to; first += DEVICES_AT_ONCE) {
          const all: (Ending | undefined)[] = [];
          for (let index = first; index < Math.min(to, first + DEVICES_AT_ONCE); index++) all.push(tally.newest(index));
          const chainEndOf = await this.#chainEnds(all.filter((one) => one !== undefined));
          all.forEach((one, i) =>
            visit(first + i, one ? { notBefore: one.notBefore, expires: endOf(one, longest, chainEndOf(one)) } : null),
          );
        }
      },
    };
  }

  /** Returns the index of the device that got a certificate, in any of the fleets. */
  async deviceOf(serial: Uint8Array): Promise<number | undefined> {
    for (const record of this.#records.values()) {
      const found = await record.certificateWith(bytesToHex(serial));
      if (found !== undefined) return found.index;
    }
    return undefined;
  }

  warnings(): readonly string[] {
    return [...this.#warnings.values()];
  }

  close(): void {
    for (const record of this.#records.values()) record.close();
  }

  /** Returns a function for the earliest end of the CAs above each of these certificates. */
  async #chainEnds(certificates: readonly Ending[]): Promise<(one: Ending) => number> {
    const ends = this.#ends;
    if (ends === undefined) return () => Infinity;
    const chain = certificates.some(({ hasTwin }) => hasTwin) ? await (this.#chain ??= ends.issuerChain()) : undefined;
    const company = certificates.length > 0 ? await (this.#company ??= ends.company?.()) : undefined;
    const { served = [], unknownUntil = 0 } = company ?? {};
    if (certificates.some(({ notBefore, expires = Infinity }) => notBefore <= unknownUntil && expires > ends.now)) {
      const warning = `no validator has the company chain from before ${when(unknownUntil)}: certificates from before then may fail earlier than shown, so have their devices renew`;
      this.#warnings.set("company", warning);
    }
    // CoAP clients get no company chain, but are not exempt: one member can mark any EST certificate as theirs.
    const all = [...(await this.#earlierRoots(certificates, ends)), ...served];
    return (one) =>
      Math.min(
        ends.root + 1,
        earliestEnd(all, one.notBefore) + 1,
        chain && one.hasTwin ? endByIssuer(chain, one, ends.now) : Infinity,
      );
  }

  /** Returns the earlier roots that any of these certificates outlasts. */
  async #earlierRoots(certificates: readonly Ending[], { earlierRoots = [], now }: ChainEnds): Promise<Served[]> {
    const served: Served[] = [];
    for (const notAfter of earlierRoots) {
      const after = Math.max(notAfter + 1, now);
      if (!certificates.some(({ notBefore, expires = Infinity }) => notBefore <= notAfter && expires > after)) continue;
      const until = await rootServedUntil(this.#ledger, notAfter);
      if (until !== undefined) served.push({ until, notAfter });
      else {
        const warning = `a certificate from before the root's renewal fails by ${when(notAfter)}, even if a later end is shown`;
        this.#warnings.set(warning, warning);
      }
    }
    return served;
  }

  #items<Item>({ items, missing, begins }: RecordAnswer<Item>): readonly Item[] {
    for (const { account, problem } of missing) {
      this.#warnings.set(account, `the result comes from a quorum without the validator ${account}: ${problem}`);
    }
    if (begins > 0) {
      const warning = `the record begins at ${when(begins)}: a device without a certificate since then counts as never enrolled`;
      this.#warnings.set("begins", warning);
    }
    return items;
  }
}

function isMetDemand(one: DeviceRefusal, newest: CertificateEntry | undefined): boolean {
  return isDemand(one) && newest !== undefined && newest.notBefore > refusedUpTo(one);
}

function notCounted(devices: readonly number[]): string {
  const more = devices.length > NAMED_DEVICES ? ` and ${devices.length - NAMED_DEVICES} more` : "";
  const named = `${devices.length === 1 ? "device" : "devices"} ${devices.slice(0, NAMED_DEVICES).join(", ")}${more}`;
  return `the last request of ${named} is not counted: it failed, or one of its signers does not report it`;
}

/** @param longest seconds from the start of a period until all its certificates have ended */
function endOf({ notBefore, expires, twinEnd = Infinity }: Ending, longest: number, chainEnd: number): number {
  return Math.min(expires ?? notBefore + longest, twinEnd, chainEnd);
}

function entryOf(one: IssuedCertificate, longest: number, chainEnd: number): CertificateEntry {
  return { serial: one.serial, kind: one.way, notBefore: one.notBefore, expires: endOf(one, longest, chainEnd) };
}

function originOf({ details, forwardedBy }: IssuedCertificate): Pick<CertificateEntry, "enrolledBy" | "forwardedBy"> {
  return {
    ...(details && isEnrolment(details.proof) && { enrolledBy: details.proof }),
    ...(forwardedBy && { forwardedBy }),
  };
}

function refusalOf({ time, code, message, advice, isProven, isConfirmed }: DeviceRefusal): RefusalEntry {
  return { time, code, reason: message, remedy: advice, isProven, isConfirmed };
}

export function openValidatorsRecord(
  ledger: MeshLedger,
  wallet: Account,
  fleets: FleetLedger,
  ends?: ChainEnds,
): ValidatorsRecord {
  return new ValidatorsRecord(fleets, (fleetId) => new FleetRecord({ ledger, wallet, fleetId }), ends);
}

/** Returns the index of the registrar's device that got a certificate. @throws LedgerError; errors of `FleetRecord` */
export function deviceOfCertificate(
  { mesh, wallet, address }: RegistrarFolder,
  serial: Uint8Array,
  fleets?: readonly number[],
): Promise<number | undefined> {
  return withLedger(mesh, async (ledger) => {
    const record = openValidatorsRecord(ledger, wallet, await readFleetLedger(ledger, address, [], fleets));
    return record.deviceOf(serial).finally(() => record.close());
  });
}
