/**
 * Signs and uploads pages of per-device values, such as serial numbers (docs/protocol/est.md, section 6). Changing
 * one value means signing its whole page again, so the registrar keeps its own copy of all values.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";

import { encodeCbor } from "../base/encoding/cbor.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import type { Validators } from "../ca/client/swarm-signature.js";
import {
  type DevicePage,
  MAXIMUM_DEVICE_PAGE_LENGTH,
  PAGES_AT_ONCE,
  PAGE_DEVICES,
  type PageKind,
  encodeDevicePage,
  encodePageValues,
  pageOf,
} from "../ca/core/names/device-page.js";
import { deliverPatiently } from "./deliveries.js";
import type { RegistrarFolder } from "./registrar-folder.js";
import { signByAccount } from "./registrar.js";
import { type ValueSource, storeChange, storeUnsentPages, storedSerials, unsentPages } from "./serial-file.js";

export interface PageChange {
  readonly kind: PageKind;
  readonly fleetId: number;
  /** New values by device index. An empty string removes a value; devices that are not listed are unchanged. */
  readonly changed: ReadonlyMap<number, string>;
  /** Stored for later batches. */
  readonly source?: ValueSource;
  /** Pages to send even if none of their values has changed. */
  readonly resent?: Iterable<number>;
}

/** Returns the values of the statement `HostNameRule` by which a registrar signs a page. */
export function pageStatement(page: Omit<DevicePage, "signature">, kind: PageKind) {
  return { fleetId: page.fleetId, ruleHash: keccak_256(encodePageValues(page, kind)), issued: page.issued };
}

/**
 * Stores a change, and sends the pages of the changed devices and those that an earlier call has left unsent.
 * @param committee called once the change is stored, if there is a page to send
 * @returns the accounts of members that lack a page, which they will fetch from the others
 * @throws SwarmkeepError `too-few-validators`
 */
export async function givePages(
  ledger: MeshLedger,
  committee: () => Validators | Promise<Validators>,
  { folder, wallet }: Pick<RegistrarFolder, "folder" | "wallet">,
  { kind, fleetId, changed, source = {}, resent = [] }: PageChange,
): Promise<string[]> {
  const stored = await storedSerials(folder.path, fleetId, kind);
  const ascending = (all: Iterable<number>): number[] => [...new Set(all)].sort((a, b) => a - b);
  const revised = ascending([...resent, ...[...changed.keys()].map(pageOf)]);
  const pages = ascending([...(await unsentPages(folder.path, fleetId, kind)), ...revised]);
  const signedUpTo =
    stored.lastPage ?? [...stored.serials.keys()].reduce((last, one) => Math.max(last, pageOf(one)), -1);
  // Only a new version of a page needs a later time. Several new batches in each second would otherwise push the
  // time ahead of the validators' clocks.
  const isReplacing = (revised[0] ?? Infinity) <= signedUpTo;
  const issued =
    pages.length === 0 ? stored.issued : Math.max(Math.floor(Date.now() / 1000), stored.issued + Number(isReplacing));
  const lastPage = Math.max(signedUpTo, pages.at(-1) ?? -1);
  await storeUnsentPages(folder.path, fleetId, kind, pages);
  await storeChange(folder.path, fleetId, kind, stored, { changed, source, issued, lastPage });

  const valueOf = (index: number): string => changed.get(index) ?? stored.serials.get(index) ?? "";
  const signed = async (page: number): Promise<Uint8Array> => {
    const values = Array.from({ length: PAGE_DEVICES }, (_, i) => valueOf(page * PAGE_DEVICES + i));
    const statement = pageStatement({ fleetId, issued, page, values }, kind);
    const signature = await signByAccount(ledger, wallet, "fleets", "HostNameRule", statement);
    return encodeDevicePage({ fleetId, issued, page, values, signature });
  };
  const missed = new Set<string>();
  const { maximumLength = MAXIMUM_DEVICE_PAGE_LENGTH } = kind;
  for (let next = 0; next < pages.length;) {
    const part: Uint8Array[] = [];
    let room = PAGES_AT_ONCE * MAXIMUM_DEVICE_PAGE_LENGTH;
    while (next < pages.length && part.length < PAGES_AT_ONCE && room >= maximumLength) {
      const page = await signed(pages[next++] as number);
      part.push(page);
      room -= page.length;
    }
    const body = encodeCbor(part);
    const given = await deliverPatiently(ledger, await committee(), kind.path, body, kind.what);
    for (const { account, error } of given) if (error !== undefined) missed.add(account);
  }
  await storeUnsentPages(folder.path, fleetId, kind, []);
  return [...missed];
}
