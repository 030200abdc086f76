/** Asks validators for their state at their registered addresses, as `mesh status` does. */
import { uplink } from "../base/net/link-speed.js";
import { askValidators, type Registration, namesIn } from "../operator/mesh/signing-check.js";
import type { Database } from "./database.js";
import type { Report } from "./health-reader.js";
import { listOf, newest } from "./records.js";
import { learnOperators } from "./labels.js";

/** Maximum number of validators without a seat that are loaded from the database. */
const CANDIDATES = 64;
const SELECT = "SELECT account, endpoint, tlsPin, operator FROM validators WHERE until IS NULL";
type Row = Registration & { readonly operator: string };

function watchedIn(database: Database): { readonly committee: string[]; readonly validators: Row[] } {
  const committee = listOf(newest(database, "OfficeTaken")?.args ?? {}, "committee").map((one) => one.toLowerCase());
  const members = committee.flatMap((account) => database.all<Row>(`${SELECT} AND account = ?`, account));
  const others = database
    .all<Row>(`${SELECT} AND state = 'active' ORDER BY position LIMIT ?`, CANDIDATES)
    .filter(({ account }) => !committee.includes(account));
  return { committee, validators: [...members, ...others] };
}

/** Labels validators with the operators' names that a side port has reported. */
export function nameMembers(database: Database, names: readonly string[], labels: Map<string, string>): void {
  learnOperators(labels, database, watchedIn(database).validators, names);
}

/**
 * Asks the committee's members and some other validators for their state, and returns a report for each.
 * @param now seconds since 1970
 * @param labels receives the operators' names
 */
export async function askMembers(database: Database, now: number, labels: Map<string, string>): Promise<Report[]> {
  const { committee, validators } = watchedIn(database);
  const replies = await uplink.promptly(() => askValidators(validators, committee));
  learnOperators(labels, database, validators, [...replies.values()].flatMap(namesIn));
  return validators.flatMap(({ account, endpoint: address }): Report | [] => {
    const reply = replies.get(account);
    if (reply === undefined) return [];
    if ("failure" in reply) return { address, account, awaySince: now, isRegistered: true };
    const { condition, nodes, headNumber, servedEnd } = reply;
    return {
      address,
      account,
      isRegistered: true,
      condition,
      nodes,
      headNumber,
      servedEnd,
    };
  });
}
