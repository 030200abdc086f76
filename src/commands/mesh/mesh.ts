/** `swarmkeep mesh ...`: creating and managing a mesh. */

import { bytesToHex } from "@noble/hashes/utils.js";
import { type Command, Option } from "commander";

import { readExternalRoot } from "./external-root.js";
import { registerNames } from "./names.js";
import { CHAINS, CHAIN_PARAMETERS, DEFAULT_CHAIN, deepestFinal } from "../../committee/client/chains.js";
import { addCompanion } from "../../operator/mesh/companions.js";
import type { Custody } from "../../committee/client/custody-link.js";
import { createOperatorFolder, parametersPath } from "../../operator/mesh/operator-folder.js";
import { rememberRecipient } from "../../base/runtime/backup-recipient.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { fingerprintOf } from "../../base/runtime/mesh-file.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { type RecipientOption, givenRecipient, recipientOption } from "../shared/age-keys.js";
import { type CustodyOptions, custodyLocations, withCustody, withCustodyOptions } from "../shared/custody.js";
import { type KeystoreOptions, choose, fastKeystore, keystoreCost } from "../shared/options.js";
import { withOperator } from "../shared/sessions.js";
import { registerAnonymousCredentials } from "../attestation/anonymous-credentials.js";
import { registerCreate } from "../invitations/create.js";
import { registerInvite } from "../invitations/invite.js";
import { registerIssuer } from "./issuer.js";
import { registerFounding } from "./found.js";
import { registerGovernance } from "./govern.js";
import { registerCompany } from "./company.js";
import { registerClaim } from "./claim.js";
import { registerMigrate } from "./migrate.js";
import { makeSpare, spareFingerprintOf, spareLine, spareLock } from "./spare-key.js";
import { registerNext } from "./next.js";
import { registerStatus } from "./status.js";
import { registerRecover } from "./recover.js";
import { ROOT_LIFETIME, registerRoot, rootLifetimeOf } from "./root.js";
import { presetWithBudget } from "../../ca/core/outage-budget.js";
import { describeOutage } from "../../operator/mesh/outage-summary.js";
import { type OutageOption, budgetOf, outageOption } from "./outage-option.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";

const ROLE = "operator";
/** The number of blocks whose state geth proves by default. */
const USUAL_PROOF_BLOCKS = 128;
const CHAIN_NAMES = Object.keys(CHAIN_PARAMETERS);

export function register(group: Command): void {
  registerCreate(group, register);
  registerInvite(group, register);
  withCustodyOptions(
    group
      .command("init")
      .description("create a root CA with a spare key, the founder's account and the parameters of a new mesh")
      .option("--name <text>", "common name of the root CA", "Swarmkeep root CA")
      .addOption(new Option("--root-lifetime <time>", ROOT_LIFETIME).conflicts("externalRoot"))
      .option("--external-root <file>", "root certificate whose key is held externally, such as in an HSM")
      .option(
        "--chain <name>",
        `the chain for which to choose timing parameters: ${CHAIN_NAMES.join(", ")} (default: ${DEFAULT_CHAIN}, which also works on faster chains)`,
      )
      .option(
        "--seats <number>",
        `size of the committee, ${MINIMUM_COMMITTEE} to ${MAXIMUM_COMMITTEE} (default: 7; 4 for consortium)`,
      )
      .addOption(recipientOption("the spare root key, and each backup,"))
      .addOption(outageOption())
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
  registerStatus(group);
  group
    .command("directory")
    .description("add the directory of custody keys to a mesh that has none, and to its mesh file")
    .option("--replace", "replace it with an empty one, after a thief of the group keys has written to it")
    .option(...YES)
    .action(action(directory));
  group
    .command("attestation-log")
    .description("add the log of attestation records to a mesh that has none, and to its mesh file")
    .action(action(attestationLog));
  registerRoot(group);
  registerIssuer(group);
  registerCompany(group);
  registerNames(group);
  registerAnonymousCredentials(group);
  registerGovernance(group);
  registerRecover(group);
  registerMigrate(group);
  registerClaim(group);
}

interface InitOptions extends KeystoreOptions, CustodyOptions, OutageOption, RecipientOption {
  readonly name: string;
  readonly rootLifetime?: string;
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

/** Warns of a chain whose final block is older than the state that nodes keep by default. */
function proofDepth(chain: keyof typeof CHAIN_PARAMETERS): string[] {
  const depth = chain === "local" || chain === "consortium" ? 0 : deepestFinal(CHAINS[chain].pace);
  if (depth <= USUAL_PROOF_BLOCKS) return [];
  return [
    `nodes        must prove state that is ${depth} blocks old, which few do by default; see docs/operate/chains.md`,
  ];
}

async function init(context: CommandContext, options: InitOptions, custody: Custody): Promise<void> {
  const chain = chainNamed(options);
  const { seats = String(CHAIN_PARAMETERS[chain].committeeSize) } = options;
  const committeeSize = parseCount(seats, "--seats", MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE);
  const chosen = presetWithBudget({ ...CHAIN_PARAMETERS[chain], committeeSize }, budgetOf(options));
  const externalRoot = await readExternalRoot(options.externalRoot);
  const passphrase = await context.passphrase();
  const path = context.dataFolder(ROLE);
  const isExternal = externalRoot !== undefined && custodyLocations(options).root === undefined;
  const [recipient, lock] = [
    await givenRecipient(options),
    isExternal ? undefined : await spareLock(context, path, options),
  ];
  const operator = await createOperatorFolder(path, passphrase, {
    rootName: options.name,
    rootLifetime: rootLifetimeOf(options.rootLifetime, "--root-lifetime"),
    externalRoot,
    parameters: chosen,
    now: Math.floor(Date.now() / 1000),
    cost: keystoreCost(options),
    inCustody: { custody, ...custodyLocations(options) },
  });
  try {
    if (recipient !== undefined) await rememberRecipient(path, recipient);
    if (lock !== undefined) await makeSpare(operator, lock, { cost: keystoreCost(options) });
    const spareFingerprint = await spareFingerprintOf(path);
    const noSpare = `spare key    none yet, and the founding needs one: ${context.next("mesh root spare --recipient age1...")}`;
    const fingerprint = fingerprintOf(operator.root.certificate);
    const parameters = parametersPath(operator);
    context.print(
      {
        folder: operator.folder.path,
        account: operator.address,
        rootFingerprint: fingerprint,
        spareFingerprint,
        parameters,
        chain,
      },
      [
        `root CA      SHA-256 ${bytesToHex(fingerprint)}`,
        ...(isExternal ? [] : [spareFingerprint === undefined ? noSpare : spareLine(spareFingerprint)]),
        `account      ${operator.address}; ${chain === "consortium" ? "the ledger's genesis will fund it" : "fund it: it pays for the deployment"}`,
        `parameters   ${parameters}; edit them before the deployment: afterwards only a move changes them`,
        `times        for ${chain}${options.chain === undefined && chain === DEFAULT_CHAIN ? ", as no --chain was named" : ""}; mesh deploy checks them against the chain`,
        ...describeOutage(chosen),
        ...proofDepth(chain),
        `next         swarmkeep validator init${chain === "consortium" ? " --chain-listen HOST:PORT" : ""} for each of ${committeeSize} validators, then ${context.next("mesh found")} --member FILES${chain === "consortium" ? "" : " --rpc URLS --chain-id ID"}`,
      ].join("\n"),
    );
  } finally {
    await operator.close();
  }
}

async function directory(context: CommandContext, options: Consent & { readonly replace?: boolean }): Promise<void> {
  if (options.replace === true) {
    await confirmPermanent(context, options, () => [
      "about to replace the directory of custody keys with an empty one",
    ]);
  }
  await withOperator(context, async (operator) => {
    const keyDirectory = await addCompanion(operator, "keyDirectory", options);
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
