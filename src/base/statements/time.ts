/** Formats times for people. */

/** Formats seconds since 1970 in UTC (ISO 8601); values that are not valid times are returned as numbers. */
export function when(seconds: number): string {
  const time = new Date(1_000 * seconds);
  return Number.isNaN(time.getTime()) ? String(seconds) : time.toISOString().replace(".000Z", "Z");
}
