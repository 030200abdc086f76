/** The validators table, with a row for each change. A validator's current row has a null `until`. */
import { deviceOfOperator } from "../../../base/statements/device-operator.js";
import { inGwei } from "../../fees.js";
import type { Database } from "../../database.js";
import { newest, numberOf, textOf } from "../../records.js";
import type { IndexedEvent } from "../../view.js";
import { ether, utc } from "../../words.js";
import { isListed } from "../revocation/table.js";
import { NEWCOMER, restoreRatings } from "../service/table.js";
import type { ValidatorState } from "./view.js";

export const TABLES = `
CREATE TABLE IF NOT EXISTS validators (
  id INTEGER PRIMARY KEY, account TEXT NOT NULL, position INTEGER NOT NULL, block INTEGER NOT NULL, time INTEGER NOT NULL,
  hash TEXT NOT NULL, until INTEGER, state TEXT NOT NULL, operator TEXT NOT NULL, stake TEXT NOT NULL, gwei INTEGER NOT NULL,
  endpoint TEXT NOT NULL, scope TEXT NOT NULL, tlsPin TEXT NOT NULL, withdrawable INTEGER NOT NULL,
  jailedUntil INTEGER NOT NULL, quality INTEGER NOT NULL, reputation INTEGER NOT NULL, seen INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS validatorsByAccount ON validators (account, id);
CREATE INDEX IF NOT EXISTS validatorsNow ON validators (position) WHERE until IS NULL;
CREATE INDEX IF NOT EXISTS validatorsNowByState ON validators (state, position) WHERE until IS NULL;
CREATE INDEX IF NOT EXISTS validatorsNowByAccount ON validators (account, position) WHERE until IS NULL;
CREATE INDEX IF NOT EXISTS validatorsNowByStake ON validators (gwei, position) WHERE until IS NULL;
CREATE INDEX IF NOT EXISTS validatorsNowByEndpoint ON validators (endpoint, position) WHERE until IS NULL;
CREATE INDEX IF NOT EXISTS validatorsNowByQuality ON validators (quality, position) WHERE until IS NULL;
CREATE INDEX IF NOT EXISTS validatorsNowByReputation ON validators (reputation, position) WHERE until IS NULL;
CREATE INDEX IF NOT EXISTS validatorsNowBySeen ON validators (seen, position) WHERE until IS NULL;
CREATE INDEX IF NOT EXISTS validatorsNowByPin ON validators (tlsPin) WHERE until IS NULL;
CREATE INDEX IF NOT EXISTS validatorsByBlock ON validators (block);
CREATE INDEX IF NOT EXISTS validatorsByUntil ON validators (until) WHERE until IS NOT NULL;
`;

export interface ValidatorRow {
  readonly id: number;
  readonly account: string;
  readonly position: number;
  readonly block: number;
  readonly time: number;
  readonly hash: string;
  readonly state: ValidatorState;
  readonly operator: string;
  readonly stake: string;
  readonly endpoint: string;
  readonly scope: string;
  readonly tlsPin: string;
  readonly withdrawable: number;
  /** Seconds since 1970; 0 if it is not jailed. */
  readonly jailedUntil: number;
  /** Quality and reputation, from 0 to 15. Up to date only in the validator's current row. */
  readonly quality: number;
  readonly reputation: number;
  /**
   * Row id of the validator's newest transaction; 0 if there is none. Up to date only in the validator's current row.
   */
  readonly seen: number;
}

/** Current state of a validator. */
export function validatorNow(database: Database, account: string): ValidatorRow | undefined {
  return database.get<ValidatorRow>("SELECT * FROM validators WHERE account = ? ORDER BY id DESC LIMIT 1", account);
}

/** State at the end of `block`. */
export function validatorAt(database: Database, account: string, block: number): ValidatorRow | undefined {
  return database.get<ValidatorRow>(
    "SELECT * FROM validators WHERE account = ? AND block <= ? ORDER BY id DESC LIMIT 1",
    account,
    block,
  );
}

/** Account of the validator with a TLS key. @param pin SHA-256 of the key, with `0x` */
export function validatorWithPin(database: Database, pin: string): string | undefined {
  const sql = "SELECT account FROM validators WHERE tlsPin = ? AND until IS NULL LIMIT 1";
  return database.get<{ account: string }>(sql, pin)?.account;
}

/** Minimum stake in wei; half of it is enough to remain eligible. */
export function minimumStake(database: Database): bigint {
  const genesis = newest(database, "GenesisAccepted");
  return BigInt(genesis === undefined ? 0 : textOf(genesis.args, "parameters", "minimumStake") || 0);
}

/** Whether a validator can be selected for the committee, by the same rule as in the registry contract. */
export function isEligible(
  database: Database,
  { state, stake, jailedUntil, operator }: Pick<ValidatorRow, "state" | "stake" | "jailedUntil" | "operator">,
  minimum: bigint,
): boolean {
  const device = deviceOfOperator(operator);
  if (device !== undefined && isListed(database, device)) return false;
  return state === "active" && jailedUntil === 0 && 2n * BigInt(stake) >= minimum;
}

/** Why a validator was not eligible at the end of `block`; undefined if it was. */
export function obstacleAt(database: Database, account: string, block: number): string | undefined {
  const then = validatorAt(database, account, block);
  if (then === undefined) return "it was not a candidate yet";
  const { state, stake, jailedUntil, operator } = then;
  if (state === "admitted") return "it had not registered with a stake yet";
  if (state !== "active") return "it was leaving";
  if (jailedUntil !== 0) return `it was jailed until ${utc(jailedUntil)}`;
  const device = deviceOfOperator(operator);
  if (device !== undefined && isListed(database, device, block)) return `its device ${device} was revoked or held`;
  const minimum = minimumStake(database);
  if (2n * BigInt(stake) < minimum)
    return `its stake of ${ether(stake)} was below half of the minimum, ${ether(minimum)}`;
  return undefined;
}

type Change = Partial<
  Pick<ValidatorRow, "state" | "operator" | "stake" | "endpoint" | "scope" | "tlsPin" | "withdrawable" | "jailedUntil">
>;

/** Returns the fields of a validator that an event changes; undefined if it changes none. */
function changeBy({ name, args }: IndexedEvent, state: string | undefined): Change | undefined {
  const contact = { endpoint: textOf(args, "endpoint"), scope: textOf(args, "scope"), tlsPin: textOf(args, "tlsPin") };
  switch (name) {
    case "ValidatorAdmitted":
      return { operator: textOf(args, "operator") };
    case "ValidatorRemoved":
      // Only a validator that never registered exits at once. An active validator has just begun to exit.
      return state === "admitted" ? { state: "exited" } : undefined;
    case "ValidatorReinstated":
      return {
        state: state === "exiting" ? "active" : "admitted",
        operator: textOf(args, "operator"),
        withdrawable: 0,
      };
    case "ValidatorRegistered":
      return { state: "active", stake: textOf(args, "stake"), ...contact };
    case "ValidatorUpdated":
      return contact;
    case "StakeAdded":
    case "Slashed":
      return { stake: textOf(args, "stake") };
    case "Jailed":
      return { jailedUntil: numberOf(args, "until") };
    case "Unjailed":
      return { jailedUntil: 0 };
    case "ExitStarted":
      return { state: "exiting", withdrawable: numberOf(args, "withdrawable") };
    case "StakeWithdrawn":
      return { state: "exited", stake: "0" };
    default:
      return undefined;
  }
}

export function applyToValidators(database: Database, event: IndexedEvent): void {
  if (event.contract !== "registry") return;
  const { id, block, time, hash } = event;
  const account = textOf(event.args, "account").toLowerCase();
  const known = validatorNow(database, account);
  const change = changeBy(event, known?.state);
  if (change === undefined) return;
  const before = known ?? {
    position: id,
    state: "admitted",
    operator: "",
    stake: "0",
    endpoint: "",
    scope: "",
    tlsPin: "",
    withdrawable: 0,
    jailedUntil: 0,
    seen: 0,
    ...NEWCOMER,
  };
  const { position, state, operator, stake, endpoint, scope, tlsPin, withdrawable, jailedUntil } = {
    ...before,
    ...change,
  };
  // Reset `seen` in the superseded row, so that history does not depend on how many blocks were indexed at once.
  database.run("UPDATE validators SET until = ?, seen = 0 WHERE account = ? AND until IS NULL", block, account);
  database.run(
    "INSERT INTO validators VALUES (?, ?, ?, ?, ?, ?, NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
    id,
    account,
    position,
    block,
    time,
    hash,
    state,
    operator,
    stake,
    inGwei(BigInt(stake)),
    endpoint,
    scope,
    tlsPin,
    withdrawable,
    jailedUntil,
    before.quality,
    before.reputation,
    before.seen,
  );
}

export function noteSenders(database: Database, newest: ReadonlyMap<string, number>): void {
  for (const [account, id] of newest)
    database.run("UPDATE validators SET seen = ? WHERE account = ? AND until IS NULL", id, account);
}

export function forgetValidatorsAbove(database: Database, block: number): void {
  database.run("DELETE FROM validators WHERE block > ?", block);
  database.run("UPDATE validators SET until = NULL WHERE until > ?", block);
  database.run(
    "UPDATE validators SET seen = coalesce((SELECT max(id) FROM transactions WHERE sender = account), 0) WHERE until IS NULL",
  );
  restoreRatings(database, block);
}
