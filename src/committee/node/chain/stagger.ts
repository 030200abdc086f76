/**
 * Staggers transactions that any member may send: the first one sends and pays, and the next one only if the first
 * does not, so that no single member is required.
 */
import { ZeroAddress } from "ethers";

import type { Office, Projection } from "../../../ledger/projection.js";

export class Stagger {
  readonly #seconds: number;
  /** The due transaction, and the ledger time since which it is due. */
  #dueSince: { readonly name: string; readonly time: number } | undefined;

  /** @param seconds between the attempts of two members */
  constructor(seconds: number) {
    this.#seconds = seconds;
  }

  /** Returns whether this member's delay for the due transaction is over. @param position 0 for the first member */
  isDue(name: string, position: number, now: number): boolean {
    if (this.#dueSince?.name !== name) this.#dueSince = { name, time: now };
    return now >= this.#dueSince.time + position * this.#seconds;
  }

  /** Resets the waiting time. Called when no transaction is due. */
  rest(): void {
    this.#dueSince = undefined;
  }
}

/**
 * Returns the position of account `own` in the sending order, or undefined if it takes no part. Current members come
 * first, followed during a probation by the previous committee.
 */
export function staggerPositionOf(
  projection: Projection,
  office: Office,
  own: string,
  isProbation = false,
): number | undefined {
  const before = isProbation ? projection.takeoverOf(office)?.before?.committee : undefined;
  const inOffice = rotated(office.committee, Number(office.epoch));
  const accounts = [...new Set([...inOffice, ...(before ?? [])])].filter((account) => account !== ZeroAddress);
  const position = accounts.findIndex((account) => account.toLowerCase() === own.toLowerCase());
  return position < 0 ? undefined : position;
}

function rotated<T>(items: readonly T[], by: number): T[] {
  const at = by % items.length;
  return [...items.slice(at), ...items.slice(0, at)];
}
