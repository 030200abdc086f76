/** Lists devices, a page at a time. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText } from "../../base/statements/text.js";
import { DEVICE_STATES, type DeviceFilter, type DeviceStatus } from "../../fleet/answers/answers.js";
import { withAnswers } from "../answers.js";
import { type Confined, expectChoice, expectWhole } from "../requests.js";
import type { RegistrarSession } from "../session.js";

export const PAGE_LIMIT = { default: 100, maximum: 1_000 } as const;

export interface ListRequest extends Confined, Omit<DeviceFilter, "from"> {
  /** `next` of the previous page. */
  readonly cursor?: string | undefined;
  /** The most devices in the page: from 1 to 1,000, and 100 by default. */
  readonly limit?: number | undefined;
}

export type ListResult = {
  /** In the order of their indexes. */
  readonly devices: readonly DeviceStatus[];
  /** The cursor of the next page; null on the last one. */
  readonly next: string | null;
  /** Why the list may be incomplete, such as a validator that did not answer. */
  readonly warnings: readonly string[];
};

/**
 * Returns a page of the registered devices that match all given conditions. A cursor does not expire. New devices get
 * higher indexes, so a registration between two pages neither repeats nor hides a device.
 * @throws SwarmkeepError `bad-cursor`, `bad-number`, `unknown-fleet`, `no-batch`, `no-such-column`; errors of the ledger
 * @example
 * ```ts
 * const first = await list(session, { fleet, search: "SN-", limit: 3 });
 * first.devices.map(({ serialNumber }) => serialNumber); // => ["SN-1", "SN-2", "SN-3"]
 * const second = await list(session, { fleet, search: "SN-", cursor: first.next ?? undefined });
 * [second.devices[0]?.serialNumber, second.next]; // => ["SN-4", null]
 * ```
 */
export async function list(session: RegistrarSession, request: ListRequest = {}): Promise<ListResult> {
  const limit = expectWhole(request.limit ?? PAGE_LIMIT.default, "limit", PAGE_LIMIT.maximum, 1);
  const from = indexAt(request.cursor ?? "0");
  for (const state of request.states ?? []) expectChoice(state, "a state", DEVICE_STATES);
  if (request.expiresWithin !== undefined) expectWhole(request.expiresWithin, "expiresWithin");
  return withAnswers(session, request, async (answers) => {
    const devices: DeviceStatus[] = [];
    for await (const device of answers.firstDevices({ ...request, from }, limit + 1)) {
      if (devices.length === limit) return { devices, next: String(device.index), warnings: answers.warnings() };
      devices.push(device);
    }
    return { devices, next: null, warnings: answers.warnings() };
  });
}

function indexAt(cursor: string): number {
  if (/^[0-9]{1,13}$/.test(cursor)) return Number(cursor);
  throw new SwarmkeepError(`${quotedText(String(cursor))} is not a cursor of a list`, {
    kind: "usage",
    code: "bad-cursor",
    advice: "Give `next` of the previous page, or no cursor for the first page.",
  });
}
