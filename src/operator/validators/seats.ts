/** Checks before a validator joins or leaves: whether the registry would accept it, and whether committees can still be drawn. */
import { ZeroAddress, toUtf8Bytes } from "ethers";

import { toHex0x } from "../../base/encoding/hex.js";
import { RELEASES } from "../../ledger/release.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { keyStanding } from "../../committee/client/key-standing.js";
import { type MeshLedger, VALIDATOR_STATES } from "../../committee/client/ledger.js";

/** Prefix of operators that the contracts assign (contracts/libraries/Operators.sol). */
const RESERVED = toHex0x(toUtf8Bytes("swarmkeep "));

/** Counts the candidates that can be drawn next, stopping at `enough`. @param except an account to leave out */
export async function weightedCandidates(
  { registry, rotation }: MeshLedger["contracts"],
  enough: number,
  except?: string,
): Promise<number> {
  const count = Number(await registry.candidateCount());
  let found = 0;
  for (let from = 0; from < count && found < enough; from += MAXIMUM_COMMITTEE) {
    const ranks = Array.from({ length: Math.min(MAXIMUM_COMMITTEE, count - from) }, (_, i) => from + i);
    const weights = await Promise.all(ranks.map((rank) => rotation.currentWeightOf(rank)));
    found += weights.filter(({ account, weight }) => weight > 0n && account !== except).length;
  }
  return found;
}

/** Returns whether an account has a seat in a mesh that never rotates its committee. */
export async function hasPermanentSeat({ contracts }: MeshLedger, account: string): Promise<boolean> {
  const { epochSeconds } = await contracts.anchor.parameters();
  return epochSeconds === 0n && (await contracts.groupKeys.seatOf(account)) !== 0n;
}

/** Describes what becomes of the committee when an account is no longer drawn. */
export async function seatNotes(ledger: MeshLedger, account: string): Promise<readonly string[]> {
  const { contracts } = ledger;
  if ((await contracts.groupKeys.seatOf(account)) === 0n) return [];
  const { canDissolve } = RELEASES[await ledger.release()];
  if (canDissolve && !(await contracts.groupKeys.isBound(account))) {
    const isDissolved = (await keyStanding(ledger)).beneficiary !== undefined;
    return [`${isDissolved ? "The mesh was dissolved: its" : "Its"} seat no longer binds the stake.`];
  }
  if (await hasPermanentSeat(ledger, account)) {
    const limit = canDissolve ? " until the mesh is dissolved, or has posted no head for 90 days" : "";
    return [`This mesh has no epochs: the account keeps its seat, which binds its stake${limit}.`];
  }
  const seats = Number(await contracts.rotation.seats());
  const others = await weightedCandidates(contracts, seats, account);
  return [
    "The account keeps its seat and its share until the next committee takes office.",
    ...(others >= seats ? [] : [`That needs ${seats} registered candidates, and there are ${others} others.`]),
  ];
}

/**
 * Checks that the registry would admit an account.
 * @param replaced the operator's candidate, if it is removed in the same transaction
 * @throws SwarmkeepError `account-known`, `bad-operator`, `operator-taken`
 */
export async function expectAdmissible(
  ledger: MeshLedger,
  account: string,
  operator: string,
  replaced = ZeroAddress,
): Promise<void> {
  const { registry } = ledger.contracts;
  const state = VALIDATOR_STATES[Number((await registry.validator(account)).state)];
  if (state !== "none") {
    throw new SwarmkeepError(`the account ${account} is known to the registry, as ${state}`, {
      kind: "refused",
      code: "account-known",
      advice: "An account is admitted once. Create another one: `swarmkeep validator init` in an empty folder.",
      details: { account, state },
    });
  }
  if (BigInt(operator) === 0n || operator.startsWith(RESERVED)) {
    throw new SwarmkeepError(`the operator ${operator} is reserved for gateways and recoveries`, {
      kind: "refused",
      code: "bad-operator",
      advice: "Admit the validator under the name of its operator: `swarmkeep validator init --operator`.",
      details: { operator },
    });
  }
  const candidate = await registry.candidateOf(operator);
  if (candidate === replaced) return;
  const remedy = RELEASES[await ledger.release()].hasRemedies
    ? "To replace that validator, propose `swarmkeep mesh remove` with the same --member."
    : "Use another operator name, or move the mesh with `swarmkeep mesh migrate` and then use `swarmkeep mesh remove`.";
  throw new SwarmkeepError(`the operator ${operator} already has the validator ${candidate}`, {
    kind: "refused",
    code: "operator-taken",
    advice: `An operator can have only one validator until that validator has withdrawn its stake. ${remedy}`,
    details: { operator, candidate },
  });
}
