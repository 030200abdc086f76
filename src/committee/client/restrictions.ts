/**
 * Sends revocations, holds and restrictions of shard maps. These are allowed during a move, and the old contracts
 * accept them even after it, where they no longer have any effect (docs/protocol/ledger.md, section 1.9).
 */
import { ZeroAddress } from "ethers";

import { type ContractName, type MeshContracts, contractsAt } from "../../ledger/contracts.js";
import { LedgerError } from "../../ledger/errors.js";
import { addressesOf } from "../../ledger/places.js";
import type { Receipt, TransactionSender } from "../../ledger/sender.js";
import type { MeshLedger } from "./ledger.js";

export interface Restriction {
  readonly contract: ContractName;
  readonly data: string;
  /** Description in the infinitive, for messages. */
  readonly action: string;
  /** Returns whether contracts that refuse the call have its effect already, because it was copied to them. */
  readonly isInForce?: (contracts: MeshContracts) => Promise<boolean>;
}

/**
 * Sends a restriction, and sends it to the new contracts too if the mesh has moved since `ledger` was opened. A
 * restriction that is mined before the move is copied by the members.
 * @throws LedgerError, also if only the old contracts have accepted it
 */
export async function sendRestriction(
  { addresses, contracts, mesh, endpoint: { provider } }: MeshLedger,
  sender: Pick<TransactionSender, "send">,
  { contract, isInForce, ...call }: Restriction,
): Promise<Receipt> {
  const receipt = await sender.send({ to: addresses[contract], ...call });
  if ((await contracts.anchor.successor()).anchor === ZeroAddress) return receipt;
  const current = await addressesOf(mesh.anchor, provider, mesh);
  if (current.anchor === addresses.anchor) return receipt;
  const action = `${call.action} at the contracts to which the mesh has just moved`;
  return sender.send({ to: current[contract], data: call.data, action }).catch(async (error: unknown) => {
    const isRefused = error instanceof LedgerError && error.code === "reverted";
    if (isRefused && (await isInForce?.(contractsAt(current, provider))) === true) return receipt;
    throw error;
  });
}
