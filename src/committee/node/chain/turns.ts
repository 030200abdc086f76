/**
 * Turns for transactions that any member may send: the first one sends and pays, and the next one only if the first
 * does not, so that no single member is required.
 */
import { ZeroAddress } from "ethers";

import type { Office, Projection } from "../../../ledger/projection.js";

export class Turns {
  readonly #seconds: number;
  /** The due transaction, and the ledger time since which it is due. */
  #dueSince: { readonly name: string; readonly time: number } | undefined;

  /** @param seconds between the turns of two members */
  constructor(seconds: number) {
    this.#seconds = seconds;
  }

  /** Returns whether it is this member's turn to send the due transaction. @param turn 0 for the first member */
  hasCome(name: string, turn: number, now: number): boolean {
    if (this.#dueSince?.name !== name) this.#dueSince = { name, time: now };
    return now >= this.#dueSince.time + turn * this.#seconds;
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
export function turnOf(projection: Projection, office: Office, own: string, isProbation = false): number | undefined {
  const before = isProbation ? projection.takeoverOf(office)?.before?.committee : undefined;
  const inOffice = rotated(office.committee, Number(office.epoch));
  const accounts = [...new Set([...inOffice, ...(before ?? [])])].filter((account) => account !== ZeroAddress);
  const turn = accounts.findIndex((account) => account.toLowerCase() === own.toLowerCase());
  return turn < 0 ? undefined : turn;
}

function rotated<T>(items: readonly T[], by: number): T[] {
  const at = by % items.length;
  return [...items.slice(at), ...items.slice(0, at)];
}
