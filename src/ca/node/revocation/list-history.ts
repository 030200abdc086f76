/**
 * The recent changes of a published CRL, from which clients update their copy. Only the changes are kept, in memory,
 * and not the earlier CRLs.
 */
import { HttpError } from "../../../base/net/error-body.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { when } from "../../../base/statements/time.js";
import { editsBetween } from "../../client/list-edits.js";
import {
  CHANGES_LIMITS,
  type ListParts,
  contentTag,
  encodeListChanges,
  encodeStep,
  listName,
  splitList,
} from "../../core/x509/list-changes.js";

interface Step {
  /** The truncated hash of the CRL entries to which this step applies. */
  readonly from: string;
  readonly encoded: Uint8Array;
}

export interface ListHistory extends ListParts {
  readonly name: string;
  /** The truncated hash of the current CRL's entries. */
  readonly tag: string;
  /** The oldest step comes first. */
  readonly steps: readonly Step[];
}

/** Returns the history for a new CRL, which adds the changes since `previous`. @param list a verified CRL, DER */
export async function historyOf(list: Uint8Array, previous?: ListHistory): Promise<ListHistory> {
  const split = splitList(list);
  const parts = { ...split, name: listName(split, nativeSha256) };
  const tag = contentTag(parts.entries, nativeSha256);
  if (previous === undefined || previous.tag === tag) return { ...parts, tag, steps: previous?.steps ?? [] };
  const step = { from: previous.tag, encoded: encodeStep(await editsBetween(previous.entries, parts.entries)) };
  const steps = [...previous.steps, step].slice(-CHANGES_LIMITS.steps);
  let room = Math.min(list.length, CHANGES_LIMITS.stepBytes);
  const tooOld = steps.findLastIndex(({ encoded }) => (room -= encoded.length) < 0);
  return { ...parts, tag, steps: steps.slice(tooOld + 1) };
}

/**
 * Returns the encoded changes, or no bytes if the client has the current list.
 * @param since the `listName` of the client's list
 * @throws HttpError `bad-request`; `head-rollback` if the client's list is newer, so that it asks another server
 */
export function changesSince(history: ListHistory, since: string): Uint8Array {
  const [, time, tag] = /^(\d{1,11})-([0-9a-f]{32})-[0-9a-f]{32}$/.exec(since) ?? [];
  if (time === undefined) {
    throw new HttpError(`${JSON.stringify(since.slice(0, 60))} does not name a revocation list`, {
      status: 400,
      kind: "usage",
      code: "bad-request",
      advice: "Leave out the parameter `since` to get the whole list.",
    });
  }
  if (Number(time) > history.issued) {
    throw new HttpError(`this validator's revocation list of ${when(history.issued)} is older than the client's`, {
      status: 409,
      kind: "refused",
      code: "head-rollback",
      advice: "Ask another validator.",
    });
  }
  if (since === history.name) return new Uint8Array();
  const first = tag === history.tag ? history.steps.length : history.steps.findLastIndex(({ from }) => from === tag);
  // The client's CRL is not in the history. Tell it to fetch the whole CRL instead of sending that here, or HTTP caches
  // would store a copy for each value of `since`.
  if (first < 0) return encodeListChanges(null);
  return encodeListChanges({ ...history, steps: history.steps.slice(first).map(({ encoded }) => encoded) });
}
