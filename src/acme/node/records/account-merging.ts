/**
 * Combines the histories of one account that members report. Signatures show what the client has asked for, but not
 * when. The rules here hold against f members that also have an old key of the account, or the MAC key of an expired
 * credential.
 */
import type { Grant } from "../grants.js";
import { type Change, type History, NO_KEY, grantsOf, historyOf, stepsAt } from "./account-history.js";
import { SETTINGS, mergeSettings, settingOf, settingsAt } from "./account-settings.js";
import type { Votes } from "./record-store.js";

const NO_VOTES = { f: Infinity, t: Infinity } as const;

/**
 * Merges this member's history of an account with those that others report.
 * @param reports at most one from each member
 * @param now seconds since 1970
 * @returns undefined if neither this member's record nor the reports establish that the account exists
 */
export function mergeHistories(
  own: History | undefined,
  reports: readonly History[],
  { f, t, staying }: Votes,
  now: number,
): History | undefined {
  const count = (has: (report: History) => boolean): number => reports.filter(has).length;
  // Accept an expired credential only if an honest member saw it in use while it was valid.
  const isTimely = ({ name, expiry }: Grant): boolean => {
    const has = (one: History): boolean => grantsOf(one).some((grant) => grant.name === name);
    const isStaying = reports.some((one) => staying?.has(one) && has(one));
    return expiry > now || isStaying || (own !== undefined && has(own)) || count(has) > f;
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
    const held = sources[0] === own ? own : undefined;
    const voters = sources.slice(held === undefined ? 0 : 1);
    const agreed = all.find((step) => voters.filter((one) => follows(one, step)).length >= t);
    // Replace a stored key rollover only by one that t members report. At most one rollover can have t reports.
    const known = held === undefined ? [] : stepsOf(held);
    const steps = agreed !== undefined ? [agreed] : known.length > 0 ? known : all.slice(0, 2);
    // The reports of an ousted committee may all be false, so start from the credential and contacts that this member,
    // or another one still in office, stores. The other reports may only add later changes.
    const inOffice = held === undefined ? voters.filter((one) => staying?.has(one)) : [held];
    const isFinal = inOffice.some((one) => stepsOf(one).length > 0);
    for (const setting of SETTINGS) {
      const of = (one: History): Change[] => settingsAt(one, position, setting);
      let kept = held && of(held);
      if (inOffice.length > 0) kept ??= mergeSettings(undefined, inOffice.map(of), { f, t }, false);
      changes.push(...mergeSettings(kept, voters.map(of), kept && staying ? NO_VOTES : { f, t }, isFinal));
    }
    // Merge the requests that change nothing and only prove use of the account. For a retired key, take them from one
    // source only, so that no further ones can be added with that key.
    const uses = (steps.length === 0 ? sources : sources.slice(0, 1)).flatMap(at);
    changes.push(...uses.filter((one) => one.next === undefined && settingOf(one) === undefined), ...steps);
    const [step] = steps;
    if (step === undefined) break;
    sources = steps.length > 1 || step.next === NO_KEY ? [] : sources.filter((one) => follows(one, step));
  }
  return historyOf(
    first.creation,
    changes.filter(({ grant }) => grant === undefined || isTimely(grant)),
  );
}

/**
 * Maps each retired key to the account that retired it according to t members. A member that reports several such
 * accounts has no vote. Fewer votes do not suffice: f dishonest members and one that missed the change could all name a
 * thief's account.
 */
export function agreedAccounts(reports: readonly (readonly History[])[], { t }: Votes): Map<string, string> {
  const [counts, agreed] = [new Map<string, number>(), new Map<string, string>()];
  for (const report of reports) {
    const accounts = new Map<string, string | undefined>();
    for (const { id, givenUp } of report)
      for (const key of givenUp) accounts.set(key, accounts.has(key) ? undefined : id);
    for (const [key, id] of accounts) {
      if (id === undefined) continue;
      const count = (counts.get(id + key) ?? 0) + 1;
      counts.set(id + key, count);
      if (count >= t) agreed.set(key, id);
    }
  }
  return agreed;
}

/**
 * Removes reported accounts that use a key which another account has retired, since a thief of that key may have
 * created them. To decide which account is genuine, a member believes its own records, or t members. Without either it
 * keeps all such accounts, and serves none of them.
 * @param reports one list of each member
 * @param heldWith returns this member's accounts that have or had a key
 * @param agreed the result of `agreedAccounts`
 */
export function withoutRivals(
  reports: readonly (readonly History[])[],
  heldWith: (key: string) => readonly History[],
  agreed: ReadonlyMap<string, string>,
): History[][] {
  const isRival = (id: string, key: string): boolean => {
    const believed = heldWith(key)
      .flatMap((one) => (one.givenUp.includes(key) ? [one.id] : []))
      .concat(agreed.get(key) ?? []);
    return believed.length > 0 && !believed.includes(id);
  };
  return reports.map((report) => report.filter(({ id, keys }) => !keys.some((key) => isRival(id, key))));
}
