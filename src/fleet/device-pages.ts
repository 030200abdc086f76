/**
 * Signs and uploads pages of per-device values, such as serial numbers (docs/protocol/est.md, section 6). Changing
 * one value means signing its whole page again, and validators serve pages only to each other. The registrar therefore
 * keeps its own copy of all values.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";

import { encodeCbor } from "../base/encoding/cbor.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import type { Validators } from "../ca/client/swarm-signature.js";
import {
  PAGES_AT_ONCE,
  PAGE_DEVICES,
  type PageKind,
  encodeDevicePage,
  encodePageValues,
  pageOf,
} from "../ca/core/names/device-page.js";
import { deliverPagesToCandidates } from "./compat/candidate-deliveries.js";
import { deliverPatiently } from "./deliveries.js";
import type { RegistrarFolder } from "./registrar-folder.js";
import { signByAccount } from "./registrar.js";
import { storeSerials, storedSerials } from "./serial-file.js";

export interface PageChange {
  readonly kind: PageKind;
  readonly fleetId: number;
  /** New values by device index. An empty string removes a value; devices that are not listed are unchanged. */
  readonly changed: ReadonlyMap<number, string>;
  /** The template that generated the values. It is stored for later batches. */
  readonly pattern?: string | undefined;
}

/**
 * Stores a change, and sends the pages of the changed devices.
 * @returns the accounts of members that lack a page, which they will fetch from the others
 * @throws SwarmkeepError `too-few-validators`
 */
export async function givePages(
  ledger: MeshLedger,
  validators: Validators,
  { folder, wallet }: Pick<RegistrarFolder, "folder" | "wallet">,
  { kind, fleetId, changed, pattern }: PageChange,
): Promise<string[]> {
  const stored = await storedSerials(folder.path, fleetId, kind);
  const merged = new Map([...new Map([...stored.serials, ...changed])].filter(([, value]) => value !== ""));
  const issued = Math.max(Math.floor(Date.now() / 1000), stored.issued + 1);
  await storeSerials(folder.path, fleetId, { ...stored, issued, serials: merged, pattern }, kind);

  const signed = async (page: number): Promise<Uint8Array> => {
    const values = Array.from({ length: PAGE_DEVICES }, (_, i) => merged.get(page * PAGE_DEVICES + i) ?? "");
    const statement = { fleetId, ruleHash: keccak_256(encodePageValues({ page, values }, kind)), issued };
    const signature = await signByAccount(ledger, wallet, "fleets", "HostNameRule", statement);
    return encodeDevicePage({ fleetId, issued, page, values, signature });
  };
  const pages = [...new Set([...changed.keys()].map(pageOf))];
  const missed = new Set<string>();
  for (let first = 0; first < pages.length; first += PAGES_AT_ONCE) {
    const part: Uint8Array[] = [];
    for (const page of pages.slice(first, first + PAGES_AT_ONCE)) part.push(await signed(page));
    const body = encodeCbor(part);
    const given = await deliverPatiently(ledger, validators, kind.path, body, kind.what);
    await deliverPagesToCandidates(ledger, given, kind, body);
    for (const { account, error } of given) if (error !== undefined) missed.add(account);
  }
  return [...missed];
}
