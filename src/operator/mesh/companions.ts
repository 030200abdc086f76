/**
 * Deploys the companion contracts, which extend a mesh without changing its own contracts: the custody key directory
 * and the attestation log.
 */
import { AttestationLog__factory } from "../../../typechain-types/factories/AttestationLog__factory.js";
import { KeyDirectory__factory } from "../../../typechain-types/factories/KeyDirectory__factory.js";
import { expectNoFalseSuccessor } from "../../committee/client/older-contracts.js";
import type { TransactionSender } from "../../ledger/sender.js";
import { type CompanionAddresses, type CompanionName, writeMeshFile } from "../../base/runtime/mesh-file.js";
import { withLedger, withSender } from "../../committee/client/ledger.js";
import type { OperatorFolder } from "./operator-folder.js";

const DEPLOYMENTS = {
  keyDirectory: { factory: KeyDirectory__factory, action: "deploy the directory of custody keys" },
  attestationLog: { factory: AttestationLog__factory, action: "deploy the log of attestation records" },
} as const satisfies Record<CompanionName, unknown>;

async function deploy(sender: TransactionSender, anchor: string, name: CompanionName): Promise<string> {
  const { factory, action } = DEPLOYMENTS[name];
  const { data } = await new factory().getDeployTransaction(anchor);
  const { created } = await sender.send({ data, action });
  return created as string;
}

/**
 * Deploys the named companion contracts.
 * @param anchor the first trust anchor of the mesh
 */
export async function deployCompanions(
  sender: TransactionSender,
  anchor: string,
  names: readonly CompanionName[],
): Promise<CompanionAddresses> {
  const created = names.map(async (name) => [name, await deploy(sender, anchor, name)] as const);
  return Object.fromEntries(await Promise.all(created));
}

/**
 * Adds a contract to a mesh that lacks it, and its address to the operator's mesh file.
 * @param options `replace` deploys an empty contract even if the mesh has one
 * @returns the address; that of the existing contract if it is kept
 */
export async function addCompanion(
  operator: OperatorFolder,
  name: CompanionName,
  options: { readonly replace?: boolean } = {},
): Promise<string> {
  const mesh = await operator.meshFile();
  const existing = mesh[name];
  if (existing !== undefined && options.replace !== true) return existing;
  const address = await withLedger(mesh, async (ledger) => {
    await expectNoFalseSuccessor(ledger);
    return withSender(ledger.endpoint, operator.wallet, (sender) => deploy(sender, mesh.anchor, name));
  });
  await writeMeshFile(operator.folder.file("mesh.json"), { ...mesh, [name]: address });
  return address;
}
