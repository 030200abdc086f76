/** `swarmkeep mesh ...`: creating and managing a mesh. */
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import { registerNames } from "../../../ca/cli/mesh-names.js";
import { CHAIN_PARAMETERS, DEFAULT_CHAIN } from "../../client/mesh/chains.js";
import { addCompanion } from "../../client/mesh/companions.js";
import type { Custody } from "../../client/custody-link.js";
import { withLedger } from "../../client/ledger.js";
import { readFounders } from "../../client/mesh/founders.js";
import type { GenesisMember } from "../../client/mesh/genesis.js";
import { describeStatus, expectSigning, meshStatus } from "../../client/mesh/mesh-status.js";
import { createOperatorFolder, parametersPath } from "../../client/mesh/operator-folder.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { fingerprintOf } from "../../../base/runtime/mesh-file.js";
import { parseCount } from "../../../base/runtime/option-values.js";
import { MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE } from "../../../base/statements/quorum.js";
import { type CommandContext, action, readInput } from "../../../cli/shared/command.js";
import { type CustodyOptions, custodyPlaces, withCustody, withCustodyOptions } from "../../../cli/shared/custody.js";
import { type KeystoreOptions, choose, fastKeystore, keystoreCost } from "../../../cli/shared/options.js";
import { meshFileOf, text, withOperator } from "../../../cli/shared/sessions.js";
import { registerAnonymousCredentials } from "../../../attestation/cli/anonymous-credentials.js";
import { issuerStatus, registerIssuer } from "../../../ca/cli/mesh-issuer.js";
import { registerFounding } from "./found.js";
import { registerGovernance } from "./govern.js";
import { registerMigrate } from "./migrate.js";
import { registerNext } from "./next.js";
import { registerRecover } from "./recover.js";

const ROLE = "operator";
const CHAIN_NAMES = Object.keys(CHAIN_PARAMETERS);

export function register(group: Command): void {
  withCustodyOptions(
    group
      .command("init")
      .description("create a root CA, the founder's account and the parameters of a new mesh")
      .option("--name <text>", "common name of the root CA", "Swarmkeep root CA")
      .option("--external-root <file>", "root certificate (PEM) whose key is elsewhere, such as in an HSM")
      .option(
        "--chain <name>",
        `the chain that the parameters' durations suit: ${CHAIN_NAMES.join(", ")} (default: ${DEFAULT_CHAIN}, which also works on faster chains)`,
      )
      .option("--seats <number>", `size of the committee, ${MINIMUM_COMMITTEE} to ${MAXIMUM_COMMITTEE} (default: 7)`)
      .option("--local", "same as --chain local: parameters for a chain on this machine"),
  )
    .option(
      "--root-key <name>",
      "the root CA's key is this p256 key in custody (experimental), also with --external-root",
    )
    .addOption(fastKeystore())
    .action(
      action<InitOptions>((context, options) => withCustody(context, (custody) => init(context, options, custody))),
    );
  registerFounding(group);
  registerNext(group);
  group
    .command("status")
    .description(
      "show the state of a mesh, and which of its validators answer; with the founder's folder also their operators' names",
    )
    .option("--mesh <file>", "mesh.json; by default that of the data folder")
    .option("--check", "exit with a failure if too few validators are ready to sign")
    .action(action(status));
  group
    .command("directory")
    .description("add the directory of custody keys to a mesh that has none, and to its mesh file")
    .action(action(directory));
  group
    .command("attestation-log")
    .description("add the log of attestation records to a mesh that has none, and to its mesh file")
    .action(action(attestationLog));
  registerIssuer(group);
  registerNames(group);
  registerAnonymousCredentials(group);
  registerGovernance(group);
  registerRecover(group);
  registerMigrate(group);
}

interface InitOptions extends KeystoreOptions, CustodyOptions {
  readonly name: string;
  readonly externalRoot?: string;
  readonly chain?: string;
  readonly seats?: string;
  readonly local?: boolean;
}

/** @throws SwarmkeepError `bad-choice` */
function chainNamed({ chain, local = false }: InitOptions): keyof typeof CHAIN_PARAMETERS {
  const names = Object.fromEntries(CHAIN_NAMES.map((name) => [name, name as keyof typeof CHAIN_PARAMETERS]));
  const named = chain === undefined ? undefined : choose(names, chain, "--chain");
  if (!local || named === undefined || named === "local") return local ? "local" : (named ?? DEFAULT_CHAIN);
  throw new SwarmkeepError(`--local and --chain ${named} contradict each other`, {
    kind: "usage",
    code: "bad-choice",
    advice: "Give one of them.",
  });
}

async function init(context: CommandContext, options: InitOptions, custody: Custody): Promise<void> {
  const chain = chainNamed(options);
  const { seats = String(CHAIN_PARAMETERS[chain].committeeSize) } = options;
  const committeeSize = parseCount(seats, "--seats", MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE);
  const externalRoot =
    options.externalRoot === undefined ? undefined : text(await readInput(options.externalRoot, 16_384));
  const passphrase = await context.passphrase();
  const operator = await createOperatorFolder(context.dataFolder(ROLE), passphrase, {
    rootName: options.name,
    externalRoot,
    parameters: { ...CHAIN_PARAMETERS[chain], committeeSize },
    now: Math.floor(Date.now() / 1000),
    cost: keystoreCost(options),
    inCustody: { custody, ...custodyPlaces(options) },
  });
  try {
    const fingerprint = fingerprintOf(operator.root.certificate);
    const parameters = parametersPath(operator);
    context.print(
      { folder: operator.folder.path, account: operator.address, rootFingerprint: fingerprint, parameters, chain },
      [
        `root CA      SHA-256 ${bytesToHex(fingerprint)}`,
        `account      ${operator.address}; fund it: it pays for the deployment`,
        `parameters   ${parameters}; edit them before the deployment: afterwards only a move changes them`,
        `times        for ${chain}${options.chain === undefined && chain === DEFAULT_CHAIN ? ", as no --chain was named" : ""}; mesh deploy checks them against the chain`,
        `next         swarmkeep validator init for each of ${committeeSize} validators, then ${context.next("mesh found")}`,
      ].join("\n"),
    );
  } finally {
    await operator.close();
  }
}

async function status(
  context: CommandContext,
  options: { readonly mesh?: string; readonly check?: boolean },
): Promise<void> {
  await withLedger(await meshFileOf(context, options.mesh), async (ledger) => {
    const known = await foundingMembers(context.dataFolder(ROLE));
    const [found, { report, lines }] = await Promise.all([meshStatus(ledger, known), issuerStatus(ledger)]);
    context.print({ ...found, issuer: lines.length === 0 ? undefined : report }, describeStatus(found, lines));
    if (options.check === true) expectSigning(found);
  });
}

/** Returns none if the folder is not the founder's or cannot be read: a status does not depend on names. */
async function foundingMembers(folder: string): Promise<readonly GenesisMember[]> {
  try {
    return (await readFounders({ file: (...names) => join(folder, ...names) })).members;
  } catch (error) {
    if (error instanceof SwarmkeepError) return [];
    throw error;
  }
}

async function directory(context: CommandContext): Promise<void> {
  await withOperator(context, async (operator) => {
    const keyDirectory = await addCompanion(operator, "keyDirectory");
    const path = operator.folder.file("mesh.json");
    context.print(
      { keyDirectory, meshFile: path },
      `directory    ${keyDirectory}\nmesh file    ${path}; give it to customers of custodians and to explorers`,
    );
  });
}

async function attestationLog(context: CommandContext): Promise<void> {
  await withOperator(context, async (operator) => {
    const address = await addCompanion(operator, "attestationLog");
    const path = operator.folder.file("mesh.json");
    context.print(
      { attestationLog: address, meshFile: path },
      `log          ${address}\nmesh file    ${path}; give it to validators, registrars and explorers`,
    );
  });
}
