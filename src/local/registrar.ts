/**
 * A registrar of the local mesh with a grant signed by the swarm. All operators are the same person, who approves it
 * for each.
 */
import { randomBytes } from "node:crypto";
import { join } from "node:path";

import { getAddress } from "ethers";

import { toHex0x } from "../base/encoding/hex.js";
import { fundFromNode } from "../committee/client/dev-account.js";
import {
  type RegistrarFolder,
  createRegistrarFolder,
  openRegistrarFolder,
} from "../ca/client/registrar/registrar-folder.js";
import { withSender } from "../committee/client/ledger.js";
import { GRANT, type GrantProposal } from "../committee/client/proposals/kinds/grant.js";
import { createMaster } from "../shards/client/registrar/shard-master.js";
import { makeFolder } from "../base/runtime/atomic-file.js";
import { hasDataFolder } from "../base/runtime/data-folder.js";
import { LIGHT_KDF } from "../base/runtime/sealed-file.js";
import { approve } from "../committee/node/signing/approvals.js";
import type { Progress } from "../cli/shared/progress.js";
import { type LocalMesh, patiently } from "./local-mesh.js";
import { validatorFolder } from "./validator-folders.js";
import { grantsOf } from "../committee/client/mesh/mesh-state.js";

const ETHER = 10n ** 18n;
const YEAR = 365 * 86_400;

/** Returns the registrar's data folder, which the session closes. */
export async function grantRegistrar(
  local: LocalMesh,
  scopes: readonly string[],
  progress: Progress,
): Promise<RegistrarFolder> {
  const { workspace, ledger, mesh, running } = local;
  return progress.step("grant", async () => {
    const path = workspace.folder.file("registrar");
    const exists = await hasDataFolder(path);
    const registrar = exists
      ? await openRegistrarFolder(path, workspace.passphrase)
      : await createRegistrarFolder(path, workspace.passphrase, mesh, LIGHT_KDF);
    running.closers.push(() => registrar.close());
    if (!exists) await createMaster(registrar);
    const given = await grantsOf(ledger, registrar.address);
    if (given.length > 0) return { detail: "as before", value: registrar };

    await fundFromNode(ledger.endpoint, [registrar.address], ETHER);
    await giveLocalGrant(local, { registrar: registrar.address, scopes, indexes: 1_000_000n, candidates: 2n }, YEAR);
    return {
      detail: `the committee permits a registrar to register a million devices within ${scopes.join(", ")}`,
      value: registrar,
    };
  });
}

/** Approves a grant for each validator, and submits it. @param lifetime in seconds */
export async function giveLocalGrant(
  local: LocalMesh,
  fields: Pick<GrantProposal, "registrar" | "scopes" | "indexes" | "candidates">,
  lifetime: number,
): Promise<void> {
  const { workspace, operator, ledger, mesh, running } = local;
  const grant: GrantProposal = {
    meshId: toHex0x(mesh.meshId),
    chainId: mesh.chainId,
    fleets: getAddress(ledger.addresses.fleets),
    ...fields,
    expiry: BigInt(Math.floor(Date.now() / 1000) + lifetime),
    salt: toHex0x(randomBytes(32)),
  };
  for (const [i] of running.validators.entries()) {
    const approvals = join(validatorFolder(workspace, i + 1), "approvals");
    await makeFolder(approvals);
    await approve(approvals, GRANT.digest(grant), GRANT.proposed(grant).request);
  }
  // The committee may change during the request.
  await patiently(async () => {
    const validators = await local.validators();
    return withSender(ledger.endpoint, operator.wallet, (sender) => GRANT.submit(ledger, validators, sender, grant));
  });
}
