/** Submits the swarm's admission of a gateway as a candidate, from the gateway's account. */
import { fromHex0x, toHex0x } from "../base/encoding/hex.js";
import type { Agent } from "./agent.js";
import { signatureStruct } from "../ledger/points.js";
import type { Receipt, TransactionSender } from "../ledger/sender.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { batchOfDevice } from "../fleet/registrar.js";

export interface Applied {
  /** Index of the device in the mesh. */
  readonly index: number;
  readonly receipt: Receipt;
}

/**
 * Requests the swarm's admission of the sender's account as the gateway's candidate, and submits it. @throws
 * SwarmkeepError `wrong-mesh`, and those of `Agent.stand`; LedgerError
 */
export async function applyAsCandidate(
  ledger: MeshLedger,
  agent: Pick<Agent, "provisioning" | "stand">,
  sender: TransactionSender,
  signal?: AbortSignal,
): Promise<Applied> {
  const { mesh, contracts, addresses } = ledger;
  const { index, meshId } = agent.provisioning;
  if (toHex0x(meshId) !== toHex0x(mesh.meshId)) {
    throw new SwarmkeepError(`device ${index} belongs to mesh ${toHex0x(meshId)}, not to ${toHex0x(mesh.meshId)}`, {
      kind: "usage",
      code: "wrong-mesh",
      advice: "Use the mesh file of the device's mesh.",
      details: { index },
    });
  }
  const batch = await batchOfDevice(ledger, index);
  const account = fromHex0x(sender.address);
  const admission = await agent.stand(account, { ...(signal && { signal }) });
  const data = contracts.registry.interface.encodeFunctionData("admitDevice", [
    batch,
    index,
    admission.expiry,
    signatureStruct(admission.signature),
  ]);
  const receipt = await sender.send({ to: addresses.registry, data, action: "admit the gateway as a candidate" });
  return { index, receipt };
}
