/** Times of the week, in UTC, at which a policy permits the use of a key. */
import type { CborValue } from "../../base/encoding/cbor.js";
import { type Reader, list, tuple, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { SwarmkeepError } from "../../base/statements/errors.js";

export interface PermittedHours {
  /** Bit 0 is Monday, bit 6 Sunday. */
  readonly days: number;
  /** Minutes since midnight. If `until` is not later than `from`, the hours end on the next day. */
  readonly from: number;
  readonly until: number;
}

const DAYS = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
const EVERY_DAY = 0x7f;
const DAY_MINUTES = 1_440;
export const MAXIMUM_HOURS = 16;

const readOne = tuple<PermittedHours>({ days: uint(EVERY_DAY), from: uint(DAY_MINUTES - 1), until: uint(DAY_MINUTES) });

export const readHours: Reader<readonly PermittedHours[]> = (value, field) => {
  const all = list(readOne, 0, MAXIMUM_HOURS)(value, field);
  if (all.every(({ days, from, until }) => days !== 0 && from !== until && until !== 0)) return all;
  throw malformed(field, "has hours without a day or a minute");
};

export function hoursValue(all: readonly PermittedHours[]): CborValue {
  return all.map(({ days, from, until }) => [days, from, until]);
}

/** Whether a time is in one of the permitted hours; always if there are none. */
export function isPermittedHour(all: readonly PermittedHours[], seconds: number): boolean {
  const minutes = Math.floor(seconds / 60);
  const minute = minutes % DAY_MINUTES;
  // 1 January 1970 was a Thursday.
  const day = (Math.floor(minutes / DAY_MINUTES) + 3) % 7;
  return (
    all.length === 0 ||
    all.some(({ days, from, until }) => {
      const has = (one: number): boolean => ((days >> one) & 1) === 1;
      if (from < until) return has(day) && minute >= from && minute < until;
      return (has(day) && minute >= from) || (has((day + 6) % 7) && minute < until);
    })
  );
}

/** Formats hours in the syntax that `parseHours` reads. */
export function describeHours({ days, from, until }: PermittedHours): string {
  const time = (minute: number): string =>
    [Math.floor(minute / 60), minute % 60].map((part) => String(part).padStart(2, "0")).join(":");
  const names = DAYS.filter((_, day) => ((days >> day) & 1) === 1);
  return `${names.length === 7 ? "" : `${names.join(",")} `}${time(from)}-${time(until)}`;
}

/**
 * Parses the weekdays and the time range in which a key may be used.
 * @example
 * ```ts
 * parseHours("mon-fri 08:00-18:00"); // => { days: 31, from: 480, until: 1080 }
 * ```
 * @throws SwarmkeepError `bad-hours`
 */
export function parseHours(text: string): PermittedHours {
  const [, days = "", start = "", startMinute = "", end = "", endMinute = ""] =
    /^(?:([a-z,-]+)(?: |$))?(?:(\d\d):(\d\d)-(\d\d):(\d\d))?$/.exec(text.trim().toLowerCase()) ?? [];
  const from = Number(start) * 60 + Number(startMinute);
  const until = end === "" ? DAY_MINUTES : Number(end) * 60 + Number(endMinute);
  const isTime = from < DAY_MINUTES && until <= DAY_MINUTES && Number(startMinute) < 60 && Number(endMinute) < 60;
  const mask = days === "" ? EVERY_DAY : maskOf(days);
  if ((days !== "" || end !== "") && isTime && from !== until && until !== 0 && mask !== undefined) {
    return { days: mask, from, until };
  }
  throw new SwarmkeepError(`${JSON.stringify(text.slice(0, 80))} are not hours of the week`, {
    kind: "usage",
    code: "bad-hours",
    advice: 'Write days, times or both, in UTC: "mon-fri 08:00-18:00", "sat,sun", "22:00-06:00".',
    details: { text: text.slice(0, 80) },
  });
}

/** The bits of `mon-fri`, `sat,sun` or `fri-mon`; undefined for other texts. */
function maskOf(text: string): number | undefined {
  let mask = 0;
  for (const part of text.split(",")) {
    const [first = -1, last = first, ...rest] = part.split("-").map((name) => DAYS.indexOf(name));
    if (first < 0 || last < 0 || rest.length > 0) return undefined;
    for (let day = first; ; day = (day + 1) % 7) {
      mask |= 1 << day;
      if (day === last) break;
    }
  }
  return mask;
}
