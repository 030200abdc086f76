/** Finds the devices whose certificates differ between members (docs/protocol/committee.md, section 2.8). */
import { quorumOf } from "../../../base/statements/quorum.js";
import type { Office } from "../../../ledger/projection.js";
import { differingGroups } from "../../record/digests.js";
import { END_OF_INDEXES } from "../../record/entries.js";
import type { RecordReader, RecordSource } from "../../record/merging.js";
import type { DeviceRange, HandoverRequest, RecordPage } from "../../record/pages.js";
import type { PreviousMember } from "./previous-members.js";

interface Comparison {
  readonly office: Office;
  readonly before: Office;
  /** This member's account, and the reader of its own records. */
  readonly account: string;
  readonly own: (request: HandoverRequest) => Promise<RecordPage>;
  /** The other members of `before`. */
  readonly members: readonly PreviousMember[];
  readonly reader: RecordReader;
  /** Time to wait for them, in milliseconds. */
  readonly patience: number;
  readonly signal: AbortSignal;
}

/** The result of comparing one page of digests. */
export interface Compared {
  /** The devices whose certificates have to be copied. */
  readonly differing: readonly DeviceRange[];
  readonly end: number;
}

/** Compares the digests of the first groups from a device on. @returns undefined without those of n - f members */
export async function compareDigests(
  comparison: Comparison,
  since: number,
  from: number,
): Promise<Compared | undefined> {
  const { office, before, account, own, members, reader, patience, signal } = comparison;
  const { n, f } = quorumOf(before.committee.length);
  const request = { ceremony: Number(office.ceremony), table: "digests", since } as const;
  const self: RecordSource = { name: account, read: (part) => own({ ...request, ...part }) };
  const sources = [self, ...members.map((member) => member.source(request))];
  const waiting = { f, needed: n - f, patience, signal };
  const { end, reports } = await reader.round(sources, { from, to: END_OF_INDEXES }, waiting);
  const mine = reports.find(({ name }) => name === account);
  if (mine === undefined || reports.length < n - f) return undefined;
  return { differing: differingGroups(mine, reports, f), end };
}
