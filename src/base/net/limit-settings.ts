/** Reads the limits that an operator sets for a server. */
import { SwarmkeepError } from "../statements/errors.js";

export type LimitRanges = Readonly<Record<string, readonly [least: number, most: number]>>;
type Chosen<Ranges> = { [Name in keyof Ranges]?: number };

/** Reads the values of `--limit`. @throws SwarmkeepError `bad-limit` */
export function parseLimits<Ranges extends LimitRanges>(words: readonly string[], ranges: Ranges): Chosen<Ranges> {
  return checkedLimits(Object.fromEntries(words.map((word) => word.split(/=(.*)/s, 2))), ranges);
}

/** Reads an object of a settings file. @throws SwarmkeepError `bad-limit` */
export function checkedLimits<Ranges extends LimitRanges>(given: unknown, ranges: Ranges): Chosen<Ranges> {
  const badLimit = (problem: string): SwarmkeepError =>
    new SwarmkeepError(`a limit is invalid: ${problem}`, {
      kind: "usage",
      code: "bad-limit",
      advice: `Give --limit NAME=NUMBER with one of these names: ${Object.keys(ranges).join(", ")}.`,
    });
  if (typeof given !== "object" || given === null) throw badLimit("the setting `limits` is not an object");
  const entries = Object.entries(given).map(([name, value]) => {
    const range = Object.hasOwn(ranges, name) ? ranges[name] : undefined;
    if (range === undefined) throw badLimit(`${JSON.stringify(name.slice(0, 40))} is unknown`);
    const [[least, most], text] = [range, String(value ?? "")];
    if (/^[0-9]+$/.test(text) && Number(text) >= least && Number(text) <= most) return [name, Number(text)];
    throw badLimit(`${name} must be between ${least} and ${most}, not ${JSON.stringify(text.slice(0, 40))}`);
  });
  return Object.fromEntries(entries) as Chosen<Ranges>;
}
