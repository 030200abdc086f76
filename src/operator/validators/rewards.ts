/**
 * Payments to and from the reward pool, by registrars and validators (docs/protocol/committee.md, section 3). All
 * amounts are in wei.
 */
import { paysRewards } from "../../ledger/reward-projection.js";
import type { Receipt, TransactionSender } from "../../ledger/sender.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { formatEther } from "../../base/statements/ether.js";
import { keyStanding } from "../../committee/client/key-standing.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { grantOf } from "../../fleet/grants.js";

export interface PaidIn {
  readonly grantId: bigint;
  readonly amount: bigint;
  /** Balance for future epochs, after the payment. */
  readonly unallotted: bigint;
  readonly receipt: Receipt;
}

/**
 * Pays into the pool, for a grant of the sender's account.
 * @throws SwarmkeepError `rewards-off`, `no-grant`, and ledger errors
 */
export async function payIntoPool(
  ledger: MeshLedger,
  sender: TransactionSender,
  { amount, grantId }: { readonly amount: bigint; readonly grantId: bigint | undefined },
): Promise<PaidIn> {
  await expectRewards(ledger);
  const grant = await grantOf(ledger, sender.address, grantId);
  const { contracts, addresses } = ledger;
  const data = contracts.rewards.interface.encodeFunctionData("payIn", [grant.grantId]);
  const receipt = await sender.send({ to: addresses.rewards, data, value: amount, action: "pay into the reward pool" });
  return { grantId: grant.grantId, amount, unallotted: await contracts.rewards.unallotted(), receipt };
}

/** Pays out the rewards owed to the sender's account. @throws SwarmkeepError `nothing-owed`, and ledger errors */
export async function claimRewards(
  ledger: MeshLedger,
  sender: TransactionSender,
): Promise<{ readonly amount: bigint; readonly receipt: Receipt }> {
  const { contracts, addresses } = ledger;
  const amount = await contracts.rewards.owed(sender.address);
  if (amount === 0n) {
    throw new SwarmkeepError(`the account ${sender.address} has no rewards to claim`, {
      kind: "usage",
      code: "nothing-owed",
      advice:
        "Members are paid for measured epochs in office, from the registrars' payments: see `swarmkeep validator history`.",
      details: { account: sender.address, unallotted: formatEther(await contracts.rewards.unallotted()) },
    });
  }
  const data = contracts.rewards.interface.encodeFunctionData("claim");
  const receipt = await sender.send({ to: addresses.rewards, data, action: "claim rewards" });
  return { amount, receipt };
}

/** Pays the rest of a dissolved mesh's pool to its beneficiary. @throws SwarmkeepError `nothing-owed`, and ledger errors */
export async function claimRest(ledger: MeshLedger, sender: TransactionSender): ReturnType<typeof claimRewards> {
  const account = sender.address;
  if ((await ledger.contracts.rewards.owed(account)) !== 0n) return claimRewards(ledger, sender);
  const { beneficiary } = await keyStanding(ledger);
  const [why, advice] =
    beneficiary === undefined
      ? ["the mesh is not dissolved", "The rest of the pool is paid only after `swarmkeep mesh dissolve`."]
      : beneficiary === account
        ? ["the rest of the pool was claimed already, or was zero", "Nothing is left to do."]
        : [
            `the beneficiary is ${beneficiary}`,
            `That account calls claim() of the contract ${ledger.addresses.rewards}.`,
          ];
  throw new SwarmkeepError(`the account ${account} has nothing to claim: ${why}`, {
    kind: "usage",
    code: "nothing-owed",
    advice,
    details: { account, unallotted: formatEther(await ledger.contracts.rewards.unallotted()) },
  });
}

/** Refuses payments to a mesh without rewards, like its contract, since they could never leave the pool. */
async function expectRewards({ contracts }: MeshLedger): Promise<void> {
  if (paysRewards(await contracts.anchor.parameters())) return;
  throw new SwarmkeepError("this mesh was founded without rewards", {
    kind: "refused",
    code: "rewards-off",
    advice:
      "Its parameter rewardBps, epochSeconds or probesPerEpoch is 0. Only `swarmkeep mesh migrate` can change parameters.",
  });
}
