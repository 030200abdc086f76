/**
 * Replaces a stopped validator's TLS key. The new key is on disk before the registry gets it, and a validator registers
 * its key at each start, so a start or a second replacement completes an interrupted one.
 */
import type { DataFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { type MeshLedger, VALIDATOR_STATES } from "../committee/client/ledger.js";
import { meshContext } from "../committee/node/mesh-context.js";
import { mayUpdate, updateEntry } from "../committee/node/office/membership.js";
import type { Receipt, TransactionSender } from "../ledger/sender.js";
import { readSettings, replaceTlsFile } from "./settings.js";

export interface ReplacedTlsKey {
  readonly pin: Uint8Array;
  /** Missing if the key is not in the registry yet. */
  readonly receipt?: Receipt;
}

/** @throws SwarmkeepError `wrong-state` before it changes anything; ledger errors */
export async function replaceRegisteredTlsKey(
  folder: DataFolder,
  passphrase: string,
  { mesh, places, endpoint, contracts: { registry } }: MeshLedger,
  sender: TransactionSender,
): Promise<ReplacedTlsKey> {
  const settings = await readSettings(folder.path);
  const context = meshContext(mesh.meshId, mesh.chainId, places.first.addresses, places);
  const state = VALIDATOR_STATES[Number((await registry.validator(sender.address)).state)] ?? "none";
  if (state === "none" || !(await mayUpdate({ context, provider: endpoint.provider, registry, sender }, state))) {
    throw new SwarmkeepError(`the registry takes no new TLS key of ${sender.address}, whose state is ${state}`, {
      kind: "usage",
      code: "wrong-state",
      advice:
        "Check the mesh file, or omit --mesh if the validator has not registered yet. A validator that leaves loses its access with its last seat.",
      details: { account: sender.address, state },
    });
  }
  const tls = await replaceTlsFile(folder, passphrase);
  const receipt = await updateEntry({ context, sender, settings, keys: { tls } }, context.addresses.registry);
  return { pin: tls.pin, receipt };
}
