/** Gives grants in the local mesh. */
import { randomBytes } from "node:crypto";

import { getAddress } from "ethers";

import { toHex0x } from "../base/encoding/hex.js";
import { LASTING_EXPIRY } from "../base/statements/grant-term.js";
import { withSender } from "../committee/client/ledger.js";
import { GRANT, type GrantProposal } from "../operator/proposals/kinds/grant.js";
import { approveIn } from "./local-approvals.js";
import { type LocalMesh, patiently } from "./local-mesh.js";
import { validatorFolder, validatorName } from "./validator-folders.js";

/** Approves a grant for each validator, and submits it. It lasts as long as the root. */
export async function giveLocalGrant(
  local: LocalMesh,
  fields: Pick<GrantProposal, "registrar" | "scopes" | "indexes" | "candidates">,
): Promise<void> {
  const { workspace, operator, ledger, mesh, running } = local;
  const grant: GrantProposal = {
    meshId: toHex0x(mesh.meshId),
    chainId: mesh.chainId,
    fleets: getAddress(ledger.addresses.fleets),
    ...fields,
    expiry: BigInt(LASTING_EXPIRY),
    salt: toHex0x(randomBytes(32)),
  };
  const folders = workspace.validatorPorts.flatMap((_, i) =>
    running.validators.some(({ name }) => name === validatorName(i + 1)) ? validatorFolder(workspace, i + 1) : [],
  );
  await approveIn(folders, GRANT.proposed(grant));
  // The committee may change during the request.
  await patiently(async () => {
    const validators = await local.validators();
    return withSender(ledger.endpoint, operator.wallet, (sender) => GRANT.submit(ledger, validators, sender, grant));
  });
}
