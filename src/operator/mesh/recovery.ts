/**
 * Recovery: the root CA requests new group keys if those in office are lost or compromised (docs/protocol/committee.md,
 * section 1.8). Also executes the next step of a recovery.
 */
import { AbiCoder, keccak256 } from "ethers";

import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { INTERFACES } from "../../ledger/contracts.js";
import { LedgerError } from "../../ledger/errors.js";
import { type LedgerEvent, eventDecoder } from "../../ledger/events.js";
import { RECOVERY_STAGE } from "../../ledger/open-recovery.js";
import type { Receipt, TransactionSender } from "../../ledger/sender.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { retry } from "../../base/runtime/retry.js";
import { statementDigest } from "../../base/statements/eip712.js";
import { when } from "../../base/statements/time.js";
import { expectUndissolved } from "../../committee/client/key-standing.js";
import { RELEASES } from "../../ledger/release.js";
import { type AttestedFleet, restoreAttestedFleet } from "./attested-fleet.js";
import { type RecentGrants, recentGrants } from "./recent-grants.js";
import type { GenesisMember } from "./genesis.js";
import { type MeshLedger, blockTime } from "../../committee/client/ledger.js";
import type { RootAuthority } from "./root-ca.js";

export interface RecoveryRequest {
  /** Counts from 1 in a mesh. */
  readonly number: bigint;
  /** Generation of the keys to replace. */
  readonly generation: bigint;
  /** Whether the keys are compromised, not lost. */
  readonly isCompromised: boolean;
  /** The next committee, ascending by account. */
  readonly members: readonly GenesisMember[];
}

/** The argument of the contract's function. */
function requestStruct({ members, ...fields }: RecoveryRequest) {
  return { ...fields, members: members.map((member) => ({ ...member })) };
}

/** Returns the digest that the root CA signs, 32 bytes. @param recovery EIP-712 domain separator of the Recovery */
export function recoveryDigest(request: RecoveryRequest, recovery: Uint8Array): Uint8Array {
  const { number, generation, isCompromised } = request;
  const parts = INTERFACES.recovery.getFunction("requestRecovery")?.inputs[0]?.components ?? [];
  const types = parts.filter(({ name }) => name === "members");
  const members = AbiCoder.defaultAbiCoder().encode(types, [requestStruct(request).members]);
  const membersHash = fromHex0x(keccak256(members));
  return statementDigest(recovery, "Recovery", {
    number,
    generation,
    membersHash,
    isCompromised: isCompromised ? 1 : 0,
  });
}

/**
 * Requests new keys for these members with a signature of the root CA, and submits the request. @throws SwarmkeepError
 * `root-signature-needed`, and ledger errors
 */
export async function requestRecovery(
  ledger: MeshLedger,
  root: RootAuthority,
  sender: TransactionSender,
  { members, isCompromised }: Pick<RecoveryRequest, "members" | "isCompromised">,
): Promise<{ readonly request: RecoveryRequest; readonly receipt: Receipt }> {
  const { contracts, addresses } = ledger;
  await expectUndissolved(ledger);
  const { number } = await contracts.recovery.standing();
  const request: RecoveryRequest = {
    number: number + 1n,
    generation: await contracts.groupKeys.generation(),
    isCompromised,
    members: members.toSorted((a, b) => (a.account.toLowerCase() < b.account.toLowerCase() ? -1 : 1)),
  };
  const signature = await root.sign(
    `recovery-${request.number}`,
    recoveryDigest(request, ledger.placeSeparator("recovery")),
  );
  const data = contracts.recovery.interface.encodeFunctionData("requestRecovery", [
    requestStruct(request),
    toHex0x(signature.subarray(0, 32)),
    toHex0x(signature.subarray(32)),
  ]);
  const receipt = await sender.send({ to: addresses.recovery, data, action: "request new group keys" });
  return { request, receipt };
}

/** One step of a recovery. */
export interface RecoveryStep {
  readonly number: bigint;
  readonly step: "begun" | "started";
  readonly transaction: string;
  /** Candidates that this step has removed, because the stolen keys may have admitted them. */
  readonly removed?: readonly string[];
  /** Grants that the stolen keys may have given. */
  readonly recent?: RecentGrants;
  /** Set if the stolen keys may have chosen the fleet of attested validators. */
  readonly attestedFleet?: AttestedFleet;
}

/**
 * Executes the next step for the newest request: begins the recovery once the committee's time to cancel it is over, or
 * once enough members have declared the keys compromised. The step after that starts its key ceremony.
 * @throws SwarmkeepError `no-recovery`, `window-lasts`, `mesh-dissolved`; ledger errors, with the missing requirement
 */
export async function continueRecovery(ledger: MeshLedger, sender: TransactionSender): Promise<RecoveryStep> {
  await expectUndissolved(ledger);
  // This comes first, and at every stage, because any account may have taken the other steps.
  const attestedFleet = await restoreAttestedFleet(ledger, sender);
  return { ...(await takeStep(ledger, sender)), ...(attestedFleet && { attestedFleet }) };
}

async function takeStep(ledger: MeshLedger, sender: TransactionSender): Promise<RecoveryStep> {
  const { contracts, addresses, endpoint } = ledger;
  const { number, generation, until, isCompromised, stage } = await contracts.recovery.standing();
  const current = await contracts.groupKeys.generation();
  if (stage === RECOVERY_STAGE.expired) {
    throw new SwarmkeepError(`request ${number} expired at ${when(Number(await contracts.recovery.expiry()))}`, {
      kind: "usage",
      code: "no-recovery",
      advice: "If the keys still have to be replaced, request a recovery again with --member <file...>.",
      details: { number, generation, current },
    });
  }
  if (stage === RECOVERY_STAGE.none || stage === RECOVERY_STAGE.cancelled || generation !== current) {
    const cancelled = stage === RECOVERY_STAGE.cancelled;
    const why = cancelled ? `: the committee cancelled request ${number}` : "";
    throw new SwarmkeepError(`there is no request to recover the current keys${why}`, {
      kind: "usage",
      code: "no-recovery",
      advice: cancelled
        ? "The committee can sign: replace the keys with `swarmkeep mesh rekey`."
        : "Request a recovery with --member <file...>, signed by the root CA.",
      details: { number, generation, current },
    });
  }
  const now = await blockTime(endpoint, "latest");
  if (stage === RECOVERY_STAGE.requested && !isCompromised && now <= Number(until)) {
    throw new SwarmkeepError(`the committee may cancel request ${number} until ${when(Number(until))}`, {
      kind: "usage",
      code: "window-lasts",
      advice: "Run this command again after that.",
      details: { number, until },
    });
  }
  const abi = contracts.recovery.interface;
  const send = async (data: string, action: string): Promise<string> =>
    (await sender.send({ to: addresses.recovery, data, action })).transactionHash;
  if (stage !== RECOVERY_STAGE.requested) {
    const start = abi.encodeFunctionData("startRecovery", [number]);
    return { number, step: "started", transaction: await send(start, "start the ceremony for new group keys") };
  }
  const begin = () => send(abi.encodeFunctionData("beginRecovery", [number]), "begin the recovery");
  if (!isCompromised || !RELEASES[await ledger.release()].disablesKeys) {
    return { number, step: "begun", transaction: await begin() };
  }
  const removed = new Set<string>();
  for (;;) {
    // Each call removes a limited number of candidates, and the last one begins the recovery.
    const transaction = await begin();
    const events = await eventsOf(ledger, transaction);
    for (const { name, args } of events) {
      if (name === "ValidatorRemoved") removed.add(args.account);
      else if (name === "ValidatorReinstated") removed.delete(args.account);
    }
    if (!events.some(({ name }) => name === "RecoveryBegun")) continue;
    return { number, step: "begun", transaction, removed: [...removed], recent: await recentGrants(ledger, now) };
  }
}

async function eventsOf({ endpoint, addresses }: MeshLedger, hash: string): Promise<readonly LedgerEvent[]> {
  const receipt = await endpoint.provider.getTransactionReceipt(hash);
  if (receipt === null) throw new LedgerError("behind", `the node has no receipt of the transaction ${hash}`, { hash });
  const decode = eventDecoder(addresses);
  return receipt.logs.map((log) => decode({ ...log, address: log.address.toLowerCase(), logIndex: log.index }));
}

/**
 * Declares, as a member in office or a witness, that the keys are compromised, as the newest request states. Members do
 * so at about the same time, and the declaration that disables the keys costs more than one that was estimated before
 * the others were mined. So a declaration that runs out of gas is sent again.
 */
export async function declareCompromise(ledger: MeshLedger, sender: TransactionSender): Promise<Receipt> {
  const { number } = await ledger.contracts.recovery.standing();
  const data = ledger.contracts.recovery.interface.encodeFunctionData("declareCompromise", [number]);
  const call = { to: ledger.addresses.recovery, data, action: "declare the group keys compromised" };
  return retry(() => sender.send(call), {
    attempts: 3,
    delayAfter: (error) => (error instanceof LedgerError && error.details["isOutOfGas"] === true ? 0 : undefined),
  });
}
