/**
 * Closes the gaps in this member's record of certificates when the members that were absent at a handover answer again
 * (docs/protocol/committee.md, section 2.7).
 */
import { pause } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import { officeName } from "../../../committee/node/published.js";
import type { Office } from "../../../ledger/projection.js";
import type { Gap } from "../../record/gaps.js";
import { Handover, type HandoverOptions, mayReadBefore, startOfTerm } from "./handover.js";

export const FILLING_MILLISECONDS = 300_000;

export interface GapFillingOptions extends Omit<HandoverOptions, "before" | "own"> {
  /** Returns `HandoverOptions.own`. */
  readonly ownRecord: () => HandoverOptions["own"];
  readonly log: Logger;
}

/** Runs until the signal is aborted. Never rejects. */
export async function keepFillingGaps(options: GapFillingOptions): Promise<void> {
  const { issued, office, clock, log, signal } = options;
  /** The ends of the gaps for which asking again in this term cannot help. */
  const settled = new Set<number>();
  for (;;) {
    await pause(FILLING_MILLISECONDS, signal, clock);
    if (signal.aborted) return;
    if (issued.state.isLost || issued.state.known !== officeName(office)) continue;
    try {
      for (const gap of issued.state.gaps) if (!settled.has(gap[1]) && (await fill(options, gap))) settled.add(gap[1]);
    } catch (error) {
      if (!signal.aborted) log.warn({ error }, "a gap in the record of certificates was not filled; trying again");
    }
  }
}

/** Reads the committee that was in office at the end of a gap. @returns false if too few of its members answer */
async function fill(options: GapFillingOptions, gap: Gap): Promise<boolean> {
  const { signingStatus, office, log } = options;
  const later: Office[] = [office];
  for (let next = office; next === office || mayReadBefore(signingStatus.projection, next); later.push(next)) {
    const before = signingStatus.projection.takeoverOf(next)?.before;
    const start = before && (await startOfTerm(options, before));
    if (before === undefined || start === undefined) break;
    next = before;
    if (start >= gap[1]) continue;
    const over = new AbortController();
    const signal = AbortSignal.any([options.signal, over.signal]);
    const handover = new Handover({ ...options, before, own: options.ownRecord(), signal }, { gap, later });
    const isRead = await handover.fillGap().finally(() => (over.abort(), handover.close()));
    if (isRead) log.info({ certificates: handover.taken.certificates }, "certificates of a gap taken over");
    return isRead;
  }
  return true;
}
