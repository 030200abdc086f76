/**
 * Certificate revocation lists for TLS software, created with every head (docs/protocol/certificates.md, section 4.1)
 * from the ledger at the head's block, the agreed serials and the agreed set of individually revoked certificates, so
 * that all members build the same bytes. The complete list has the head's number and times; the delta CRL has the
 * changes since an earlier scheduled head.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { Pace } from "../../../base/runtime/pace.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import type { DrlHead } from "../../core/drl.js";
import { type CrlEntry, crlEntryPieces, crlOfPieces } from "../../core/x509/x509-crl.js";
import type { TickClock } from "../../../ledger/ticks.js";
import { type ListedDevice, crlEntries, datedEntries, deltaBase, listChanges } from "../../core/crl.js";
import { type Ordinals, encodeOrdinals } from "../../core/crl-reports.js";
import { FROST_KIND } from "../../../committee/core/member-messages.js";
import { neededAuthority } from "../issuing/authority.js";
import type { FinalisedBlock } from "../../../committee/node/published.js";
import type { Listed } from "./list-agreement.js";
import { type LedgerTimes, ListedDevices, STATE } from "./listed-devices.js";

export type ListKind = typeof FROST_KIND.crl | typeof FROST_KIND.deltaCrl;

/**
 * Seconds by which the revocation time of a single certificate may predate the first CRL that lists it, to allow for
 * clock skew and replication.
 */
const LATE_SECONDS = 300;
const NONE: Listed = { records: [], digest: undefined };

export interface RevocationFilesOptions extends LedgerTimes {
  readonly ticks: TickClock;
  readonly generation: number;
  readonly meshId: Uint8Array;
}

export class RevocationFiles {
  readonly #options: RevocationFilesOptions;
  /** Caches the latest CRLs, since members request each several times. */
  readonly #made = new BoundedMap<string, Promise<Uint8Array | undefined>>(4);

  constructor(options: RevocationFilesOptions) {
    this.#options = options;
  }

  /**
   * Returns the TBSCertList of a head; undefined for a delta CRL whose base would be before the mesh began. @throws
   * SwarmkeepError `no-bundle` before the root has certified the group keys
   * @param ordinals the devices' serials; by default all possible ones
   */
  toSign(
    kind: ListKind,
    head: DrlHead,
    finalised: FinalisedBlock,
    single = NONE,
    ordinals?: Ordinals,
  ): Promise<Uint8Array | undefined> {
    const digests = [single.digest, ordinals && nativeSha256(encodeOrdinals(ordinals))];
    const name = [kind, head.number, ...digests.map((digest) => digest && bytesToHex(digest))].join();
    return this.#made.remember(name, () => {
      const list = this.#make(kind, head, finalised, single, ordinals);
      // Do not cache failures.
      list.catch(() => this.#made.delete(name));
      return list;
    });
  }

  /** Returns the devices that a head's lists can have. */
  async devicesOf(head: DrlHead, finalised: FinalisedBlock): Promise<ListedDevices> {
    const base = deltaBase(head.number, this.#options.ticks.parameters);
    const baseBlock = base === undefined ? undefined : await this.#options.ticks.referenceBlock(base, finalised);
    return new ListedDevices(this.#options, head, baseBlock);
  }

  async #make(
    kind: ListKind,
    head: DrlHead,
    finalised: FinalisedBlock,
    single: Listed,
    ordinals: Ordinals | undefined,
  ): Promise<Uint8Array | undefined> {
    const { projection, generation, meshId, ticks } = this.#options;
    const { authority } = neededAuthority(projection, generation);
    const { number, issued: thisUpdate, expires: nextUpdate } = head;
    const base = kind === FROST_KIND.crl ? undefined : deltaBase(number, ticks.parameters);
    if (kind === FROST_KIND.deltaCrl && base === undefined) return undefined;
    const listed =
      base === undefined ? new ListedDevices(this.#options, head, undefined) : await this.devicesOf(head, finalised);
    const { times } = listed;
    const [added, removed]: [ListedDevice[], ListedDevice[]] = [[], []];
    for await (const { word, devices } of listed.selected(ordinals)) {
      const before = base === undefined ? [] : await listed.atBase(word);
      const after = devices.filter(({ state }) => state !== STATE.released);
      const released = devices.filter(({ state }) => state === STATE.released);
      const changes = listChanges({ before, after, released }, thisUpdate, times);
      added.push(...changes.added);
      removed.push(...changes.removed);
    }
    const entriesOf = (devices: readonly ListedDevice[], reason?: "removeFromCRL"): Iterable<CrlEntry> =>
      crlEntries(meshId, devices, thisUpdate, times, reason, nativeSha256);
    const since = base === undefined ? 0 : thisUpdate - (number - base) * ticks.parameters.tickSeconds - LATE_SECONDS;
    const entries = withSingle([entriesOf(added), entriesOf(removed, "removeFromCRL")], single, since);
    const pieces = await new Pace("urgent").collect(crlEntryPieces(datedEntries(entries, thisUpdate, times)));
    return crlOfPieces({ number, thisUpdate, nextUpdate, base }, pieces, authority);
  }
}

/**
 * Appends the certificates that were individually revoked from `since` on. Their serials are removed from the device
 * entries, since a serial may appear only once, and releasing a hold must not unrevoke it.
 */
function* withSingle(
  ofDevices: readonly Iterable<CrlEntry>[],
  { records }: Listed,
  since: number,
): Generator<CrlEntry> {
  const serials = new Set(records.map(({ serial }) => bytesToHex(serial)));
  for (const entries of ofDevices) {
    for (const entry of entries) if (serials.size === 0 || !serials.has(bytesToHex(entry.serial))) yield entry;
  }
  // Omit the reason code: verifiers in the field accept only the reasons for holds.
  for (const { serial, revoked } of records) if (revoked >= since) yield { serial, revoked, reason: undefined };
}
