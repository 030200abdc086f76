/** `hardhat swarm status` */
import { errorResult, successfulResult } from "hardhat/utils/result";

import { visibleText } from "../../base/statements/text.js";
import type { LocalStatus } from "../../local/local-status.js";
import { meshAction } from "./mesh-action.js";

function describeFleet({ fleet, scopes, states }: LocalStatus["fleets"][number]): string {
  const counts = Object.entries(states).flatMap(([state, count]) => (count === 0 ? [] : `${count} ${state}`));
  return `  fleet ${String(fleet).padEnd(3)} ${scopes.join(", ").padEnd(24)} ${counts.join(", ")}`;
}

export default meshAction(async (mesh) => {
  const status = await mesh.status();
  const { epoch, canSign, signing, validators, fleets } = status;
  console.log(`explorer  ${mesh.link("/")}\nanchor    ${mesh.anchor}\n`);
  console.log(`The committee of epoch ${epoch} ${canSign ? "signs" : "cannot sign"}: ${signing}.`);
  for (const { account, seat, problem } of validators.toSorted((a, b) => (a.seat ?? Infinity) - (b.seat ?? Infinity)))
    console.log(`  ${(seat ? `seat ${seat}` : "spare").padEnd(9)} ${account}  ${visibleText(problem ?? "ready")}`);
  if (!canSign) return errorResult(status);
  console.log(fleets.length === 0 ? "\nNo devices yet. Add one with `npx hardhat swarm add NAME`." : "\nDevices:");
  for (const fleet of fleets) console.log(describeFleet(fleet));
  return successfulResult(status);
});
