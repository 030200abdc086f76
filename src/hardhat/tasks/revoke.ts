/** `hardhat swarm revoke` */
import type { RevocationReasonName } from "../../base/statements/revocation-reason.js";
import { visibleText } from "../../base/statements/text.js";
import { meshAction } from "./mesh-action.js";

export default meshAction<{ device: string; reason: string }>(async (mesh, { device, reason }) => {
  // The registrar checks the reason.
  const transaction = await mesh.revoke(device, reason as RevocationReasonName);
  if (transaction === undefined) console.log(`${visibleText(device)} was already revoked.`);
  else console.log(`${visibleText(device)} is revoked.\n\ntransaction  ${mesh.link(`/tx/${transaction}`)}`);
  return transaction;
});
