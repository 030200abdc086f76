/** Reads and formats times for people. */

const ISO_TIME = /^(\d{4}-\d\d-\d\d)(?:T(\d\d:\d\d)(?:(:\d\d)(?:\.\d+)?)?(Z|[+-]\d\d:\d\d))?$/;

/**
 * Parses a date (the start of that day in UTC) or a time with its zone, in ISO 8601, and drops fractions of a second.
 * Does without `Temporal`, since this file also runs in browsers.
 * @returns seconds since 1970; undefined for any other text, and for a day or time that does not exist
 */
export function parseTime(text: string): number | undefined {
  const [, day, minute = "00:00", second = ":00", zone = "Z"] = ISO_TIME.exec(text) ?? [];
  const local = `${day}T${minute}${second}`;
  // `Date.parse` reads 30 February as a day in March, and 24:00 as the next day.
  const exists = when(Date.parse(`${local}Z`) / 1_000) === `${local}Z`;
  const seconds = Date.parse(local + zone) / 1_000;
  return exists && !Number.isNaN(seconds) ? seconds : undefined;
}

/** Formats seconds since 1970 in UTC (ISO 8601); values that are not valid times are returned as numbers. */
export function when(seconds: number): string {
  const time = new Date(1_000 * seconds);
  return Number.isNaN(time.getTime()) ? String(seconds) : time.toISOString().replace(".000Z", "Z");
}

/** Formats seconds in the largest unit that divides them, as options take them. */
export function durationText(seconds: number): string {
  const units = [
    [86_400, "d"],
    [3_600, "h"],
    [60, "m"],
  ] as const;
  const [size, unit] = units.find(([size]) => seconds % size === 0) ?? [1, "s"];
  return `${seconds / size}${unit}`;
}

/** Formats a remaining time, rounded down: "40 s", "29 min", "24 h 20 min". */
export function timeLeftText(seconds: number): string {
  const minutes = Math.floor(seconds / 60);
  if (minutes < 2) return `${Math.floor(seconds)} s`;
  return minutes < 120 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}
