/** Opens the resources of operators' and registrars' commands and closes them in any case. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import { Wallet } from "ethers";

import { parseAddress } from "../../ledger/address.js";
import type { TransactionSender } from "../../ledger/sender.js";
import {
  type MeshLedger,
  abandonedLedger,
  formerLedger,
  withLedger,
  withSender,
} from "../../committee/client/ledger.js";
import { type OperatorFolder, expectOperatorFolder, openOperatorFolder } from "../../operator/mesh/operator-folder.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import { type RegistrarSession, openRegistrar } from "../../registrar/session.js";
import { type Validators, openValidators } from "../../ca/client/swarm-signature.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type MeshFile, readMeshFile } from "../../base/runtime/mesh-file.js";
import { readAccount } from "../../daemon/settings.js";
import type { CommandContext } from "../../terminal/command.js";
import { withCustody } from "./custody.js";

/**
 * Reads the given mesh file, or else that of the founder's folder.
 * @throws SwarmkeepError `no-mesh-file` and those of mesh files
 */
export async function meshFileOf(context: CommandContext, given: string | undefined): Promise<MeshFile> {
  const path = given ?? join(context.dataFolder("operator"), "mesh.json");
  if (given === undefined && !existsSync(path)) {
    throw new SwarmkeepError(`there is no mesh file at ${path}`, {
      kind: "usage",
      code: "no-mesh-file",
      advice: "Give one with --mesh, or the founder's folder of a deployed mesh with --data.",
      details: { path },
    });
  }
  return readMeshFile(path);
}

export async function withValidators<T>(ledger: MeshLedger, work: (validators: Validators) => Promise<T>): Promise<T> {
  const validators = await openValidators(ledger);
  try {
    return await work(validators);
  } finally {
    validators.close();
  }
}

export async function withOperator<T>(
  context: CommandContext,
  work: (operator: OperatorFolder) => Promise<T>,
): Promise<T> {
  const folder = context.dataFolder("operator");
  await expectOperatorFolder(folder);
  return withCustody(context, async (custody) => {
    const operator = await openOperatorFolder(folder, await context.passphrase(folder), custody);
    try {
      return await work(operator);
    } finally {
      await operator.close();
    }
  });
}

/** Opens the registrar's folder for the operations of `src/registrar`, each of which takes its own turn. */
export async function withSession<T>(
  context: CommandContext,
  work: (session: RegistrarSession) => Promise<T>,
): Promise<T> {
  const folder = context.dataFolder("registrar");
  const custodyPassphrase = (keys: string): Promise<string> => context.passphrase(keys);
  const session = await openRegistrar(folder, await context.passphrase(folder), { custodyPassphrase });
  try {
    return await work(session);
  } finally {
    await session.close();
  }
}

/** Opens the registrar's folder for concurrent use. The command must not change a batch or create a shard master. */
export function withSharedRegistrar<T>(
  context: CommandContext,
  work: (registrar: RegistrarFolder) => Promise<T>,
): Promise<T> {
  return withSession(context, ({ registrar }) => work(registrar));
}

/** Runs the whole command in one turn on the registrar's folder. */
export function withRegistrar<T>(
  context: CommandContext,
  work: (registrar: RegistrarFolder) => Promise<T>,
): Promise<T> {
  return withSession(context, (session) => session.inTurn(({ registrar }) => work(registrar)));
}

export const FORMER = "use the mesh's previous contracts, which still hold earlier stake and rewards";

/** Options of commands that act with a validator's account. */
export interface MemberOptions {
  readonly mesh: string;
  /** Use the mesh's previous contracts. */
  readonly former?: boolean;
  /** Use the contracts of this anchor, the target of an abandoned move. */
  readonly abandoned?: string;
}

/** Performs a ledger operation with the account of the validator in the data folder. */
export async function asValidator<T>(
  context: CommandContext,
  { mesh: meshFile, former = false, abandoned }: MemberOptions,
  work: (ledger: MeshLedger, sender: TransactionSender) => Promise<T>,
): Promise<T> {
  const mesh = await meshFileOf(context, meshFile);
  const folder = context.dataFolder("validator");
  const { privateKey } = await readAccount(folder, await context.passphrase(folder));
  return withLedger(mesh, async (ledger) => {
    let place = former ? formerLedger(ledger) : ledger;
    if (abandoned !== undefined) place = await abandonedLedger(ledger, parseAddress(abandoned, "--abandoned"));
    const account = { wallet: new Wallet(privateKey), payments: join(folder, "payments") };
    return withSender(ledger.endpoint, account, (sender) => work(place, sender));
  });
}

export { decodeText as text } from "../../base/statements/text.js";
