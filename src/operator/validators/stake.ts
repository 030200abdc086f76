/**
 * A validator's operations on its stake: increase, exit, withdraw, and leave jail (docs/protocol/committee.md, section
 * 1). All amounts are in wei.
 */
import type { Receipt, TransactionSender } from "../../ledger/sender.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { formatEther } from "../../base/statements/ether.js";
import { when } from "../../base/statements/time.js";
import { type MeshLedger, VALIDATOR_STATES, blockTime } from "../../committee/client/ledger.js";
import { seatNotes } from "./seats.js";

const HOW_TO: Readonly<Record<"active" | "exiting", string>> = {
  active: "A validator is active once `swarmkeep validator run` has registered it, until it exits.",
  exiting: "Stake can be withdrawn once, after `swarmkeep validator exit`.",
};

/** Returns the sender's entry. @throws SwarmkeepError `wrong-state` unless its state is `expected` */
async function ownEntry(
  { contracts }: MeshLedger,
  { address }: TransactionSender,
  expected: "active" | "exiting",
): Promise<{ readonly stake: bigint; readonly withdrawable: number; readonly jailedUntil: number }> {
  const { state, stake, withdrawable, jailedUntil } = await contracts.registry.validator(address);
  const found = VALIDATOR_STATES[Number(state)] ?? "none";
  if (found === expected) return { stake, withdrawable: Number(withdrawable), jailedUntil: Number(jailedUntil) };
  const is = found === "none" ? "is not a validator of this mesh" : `is ${found}`;
  throw new SwarmkeepError(`the account ${address} ${is}, but this command requires the state ${expected}`, {
    kind: "usage",
    code: "wrong-state",
    advice: HOW_TO[expected],
    details: { account: address, state: found, expected },
  });
}

/**
 * Adds `amount` to an active validator's stake.
 * @throws SwarmkeepError `wrong-state`, and ledger errors
 */
export async function addStake(
  ledger: MeshLedger,
  sender: TransactionSender,
  amount: bigint,
): Promise<{ readonly stake: bigint; readonly receipt: Receipt }> {
  const { stake } = await ownEntry(ledger, sender, "active");
  const { contracts, addresses } = ledger;
  const data = contracts.registry.interface.encodeFunctionData("addStake");
  const receipt = await sender.send({ to: addresses.registry, data, value: amount, action: "add stake" });
  // The stake that was read may already include a continued payment.
  return { stake: receipt.isContinued ? (await ownEntry(ledger, sender, "active")).stake : stake + amount, receipt };
}

/** Describes what `startExit` will do. @throws SwarmkeepError `wrong-state` */
export async function exitInWords(ledger: MeshLedger, sender: TransactionSender): Promise<readonly string[]> {
  const { stake } = await ownEntry(ledger, sender, "active");
  const { unbondingSeconds } = await ledger.contracts.anchor.parameters();
  return [
    `about to end the validator ${sender.address} permanently: this account can never register again`,
    `Its stake of ${formatEther(stake)} can be withdrawn ${unbondingSeconds} s after its last seat.`,
    ...(await seatNotes(ledger, sender.address)),
  ];
}

/**
 * Exits permanently. @returns when the stake can be withdrawn, seconds since 1970; 0 if a seat binds it, so that
 * unbonding has not started @throws SwarmkeepError `wrong-state`, and ledger errors
 */
export async function startExit(
  ledger: MeshLedger,
  sender: TransactionSender,
): Promise<{ readonly withdrawable: number; readonly receipt: Receipt }> {
  await ownEntry(ledger, sender, "active");
  const { contracts, addresses } = ledger;
  const data = contracts.registry.interface.encodeFunctionData("exit");
  const receipt = await sender.send({ to: addresses.registry, data, action: "exit" });
  const { withdrawable } = await ownEntry(ledger, sender, "exiting");
  return { withdrawable, receipt };
}

/**
 * Result of a withdrawal: the paid amount, or the time from which it can be paid (seconds since 1970) if unbonding had
 * not started before.
 */
export type Withdrawal = ({ readonly amount: bigint } | { readonly withdrawable: number }) & {
  readonly receipt: Receipt;
};

/**
 * Withdraws an exiting validator's stake, or starts its unbonding if that has not begun.
 * @throws SwarmkeepError `wrong-state`, `still-bonded`, and ledger errors, `InOffice` if a seat still binds the stake
 */
export async function withdrawStake(ledger: MeshLedger, sender: TransactionSender): Promise<Withdrawal> {
  const { stake, withdrawable } = await ownEntry(ledger, sender, "exiting");
  if ((await blockTime(ledger.endpoint)) < withdrawable) {
    throw new SwarmkeepError(`the stake of ${formatEther(stake)} is bonded until ${when(withdrawable)}`, {
      kind: "usage",
      code: "still-bonded",
      advice: "Wait until then: offences of this validator may still be reported.",
      details: { account: sender.address, withdrawable },
    });
  }
  const { contracts, addresses } = ledger;
  const data = contracts.registry.interface.encodeFunctionData("withdraw");
  const receipt = await sender.send({ to: addresses.registry, data, action: "withdraw the stake" });
  if (withdrawable !== 0) return { amount: stake, receipt };
  const started = await ownEntry(ledger, sender, "exiting");
  return { withdrawable: started.withdrawable, receipt };
}

/**
 * Makes a validator eligible again after its jail term.
 * @throws SwarmkeepError `wrong-state`, `not-jailed`, `still-jailed`, and ledger errors
 */
export async function leaveJail(ledger: MeshLedger, sender: TransactionSender): Promise<{ readonly receipt: Receipt }> {
  const { jailedUntil } = await ownEntry(ledger, sender, "active");
  if (jailedUntil === 0) {
    throw new SwarmkeepError(`the account ${sender.address} is not jailed`, {
      kind: "usage",
      code: "not-jailed",
      advice: "No action is needed: `swarmkeep validator history` shows why it is not drawn.",
      details: { account: sender.address },
    });
  }
  if ((await blockTime(ledger.endpoint)) < jailedUntil) {
    throw new SwarmkeepError(`the account ${sender.address} is jailed until ${when(jailedUntil)}`, {
      kind: "usage",
      code: "still-jailed",
      advice: "Wait until then, and find out how its key signed two statements with the same number.",
      details: { account: sender.address, jailedUntil },
    });
  }
  const { contracts, addresses } = ledger;
  const data = contracts.registry.interface.encodeFunctionData("unjail");
  return { receipt: await sender.send({ to: addresses.registry, data, action: "leave jail" }) };
}
