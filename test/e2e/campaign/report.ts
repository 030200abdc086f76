/** The figures of a campaign. */
import { owedRequests, recoveriesOf, violationsOf } from "./checker.js";
import { type History, eventsOf } from "./history.js";

function tally(names: readonly string[]): Record<string, number> {
  return Object.fromEntries(
    [...new Set(names)].sort().map((name) => [name, names.filter((one) => one === name).length]),
  );
}

function spread(seconds: readonly number[]): { median: number; longest: number } {
  const sorted = seconds.map((value) => Number(value.toFixed(1))).sort((a, b) => a - b);
  return { median: sorted[sorted.length >> 1] ?? 0, longest: sorted.at(-1) ?? 0 };
}

export function reportOf(history: History) {
  const [requests, owed, recoveries] = [eventsOf(history, "request"), owedRequests(history), recoveriesOf(history)];
  const lists = new Map(eventsOf(history, "list").map(({ form, issued }) => [`${form} ${issued}`, form]));
  return {
    minutes: Math.round(((history.at(-1)?.at ?? 0) - (history[0]?.at ?? 0)) / 60),
    faults: tally(eventsOf(history, "fault").map(({ kind }) => kind)),
    acknowledged: tally(requests.flatMap(({ operation, error }) => (error === undefined ? operation : []))),
    requests: { all: requests.length, withAtMostOneFaultySite: owed.length },
    seconds: {
      ofThoseRequests: spread(owed.map(({ began, at }) => at - began)),
      untilServiceReturned: spread(recoveries.map(({ ofService }) => ofService)),
      untilSiteWorked: spread(recoveries.map(({ ofSite }) => ofSite)),
    },
    lists: tally([...lists.values()]),
    rotations: eventsOf(history, "rotated").length,
    slashings: tally(eventsOf(history, "slashed").map(({ offence }) => offence)),
    violations: violationsOf(history),
  };
}
