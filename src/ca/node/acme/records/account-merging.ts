/**
 * Combines the histories of one account that members report. Signatures show what the client has asked for, but not when. The rules here
 * hold against f members that also have an old key of the account, or the MAC key of an expired credential.
 */
import type { Quorum } from "../../../../base/statements/quorum.js";
import type { Grant } from "../grants.js";
import { type Change, type History, NO_KEY, grantsOf, historyOf, stepsAt } from "./account-history.js";

/**
 * @param reports at most one of each member @param now seconds since 1970
 * @returns undefined if there is no reason to believe in the account
 */
export function mergeHistories(
  own: History | undefined,
  reports: readonly History[],
  { f, t }: Quorum,
  now: number,
): History | undefined {
  const count = (has: (report: History) => boolean): number => reports.filter(has).length;
  // An honest member has seen the credential in use while it was valid.
  const isTimely = ({ name, expiry }: Grant): boolean => {
    const has = (one: History): boolean => grantsOf(one).some((grant) => grant.name === name);
    return expiry > now || (own !== undefined && has(own)) || count(has) > f;
  };
  const support = (one: History): number => count(({ digest }) => digest === one.digest);
  let sources = [...(own === undefined ? [] : [own]), ...reports.toSorted((a, b) => support(b) - support(a))];
  const [first] = sources;
  if (first === undefined || !isTimely(first.origin)) return undefined;

  const changes: Change[] = [];
  for (let position = 0; sources.length > 0; position++) {
    const at = (one: History): Change[] => one.changes.filter((change) => change.position === position);
    const stepsOf = (one: History): Change[] => stepsAt(one.changes, position);
    const follows = (one: History, { next }: Change): boolean =>
      stepsOf(one).length === 1 && stepsOf(one)[0]?.next === next;
    const all = stepsAt(sources.flatMap(at), position);
    const voters = sources.slice(own !== undefined && sources[0] === own ? 1 : 0);
    const agreed = all.find((step) => voters.filter((one) => follows(one, step)).length >= t);
    // A member never exchanges a successor for another, unless t members have that: only one successor can have as many.
    const known = own !== undefined && sources[0] === own ? stepsOf(own) : [];
    const steps = agreed !== undefined ? [agreed] : known.length > 0 ? known : all.slice(0, 2);
    const [step] = steps;
    if (step === undefined) {
      changes.push(...sources.flatMap(at));
      break;
    }
    // A key that has a successor changes nothing more, so its other requests come from one source.
    const source = sources.find((one) => stepsOf(one).some(({ next }) => next === step.next)) as History;
    changes.push(...at(source).filter(({ next }) => next === undefined), ...steps);
    sources = steps.length > 1 || step.next === NO_KEY ? [] : sources.filter((one) => follows(one, step));
  }
  return historyOf(
    first.creation,
    changes.filter(({ grant }) => grant === undefined || isTimely(grant)),
  );
}
