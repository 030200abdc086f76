/** `swarmkeep mesh ...`: creating and managing a mesh. */
import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import { toHex0x } from "../../../base/encoding/hex.js";
import { registerNames } from "../../../ca/cli/mesh-names.js";
import { certifyGroupKeys } from "../../client/mesh/certification.js";
import { CHAIN_PARAMETERS, DEFAULT_CHAIN } from "../../client/mesh/chains.js";
import { foundMesh } from "../../client/mesh/founding.js";
import { parseMember, parseRegistrar } from "../../client/mesh/genesis.js";
import { addCompanion } from "../../client/mesh/companions.js";
import { confirmHolders, keyHolders } from "../../client/mesh/key-holders.js";
import type { Custody } from "../../client/custody-link.js";
import { withSender, withLedger } from "../../client/ledger.js";
import { describeStatus, expectSigning, meshStatus } from "../../client/mesh/mesh-status.js";
import { createOperatorFolder, parametersPath } from "../../client/mesh/operator-folder.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { fingerprintOf } from "../../../base/runtime/mesh-file.js";
import { parseCount } from "../../../base/runtime/option-values.js";
import { type CommandContext, action, readInput } from "../../../cli/shared/command.js";
import { type CustodyOptions, custodyPlaces, withCustody, withCustodyOptions } from "../../../cli/shared/custody.js";
import { type KeystoreOptions, checkedRpc, choose, fastKeystore, keystoreCost } from "../../../cli/shared/options.js";
import { meshFileOf, text, withOperator } from "../../../cli/shared/sessions.js";
import { registerAnonymousCredentials } from "../../../attestation/cli/anonymous-credentials.js";
import { ownTerminal } from "../../../cli/shared/terminal.js";
import { issuerStatus, registerIssuer } from "../../../ca/cli/mesh-issuer.js";
import { registerGovernance } from "./govern.js";
import { registerMigrate } from "./migrate.js";
import { registerRecover } from "./recover.js";

const ROLE = "operator";
const CHAIN_NAMES = Object.keys(CHAIN_PARAMETERS);

export function register(group: Command): void {
  withCustodyOptions(
    group
      .command("init")
      .description("create a root CA, the operator's account and the parameters of a new mesh")
      .option("--name <text>", "common name of the root CA", "Swarmkeep root CA")
      .option("--external-root <file>", "root certificate (PEM) whose key is elsewhere, such as in an HSM")
      .option(
        "--chain <name>",
        `the chain that the parameters' durations suit: ${CHAIN_NAMES.join(", ")} (default: ${DEFAULT_CHAIN}, which also works on faster chains)`,
      )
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
  group
    .command("deploy")
    .description("deploy the contracts and start the mesh; repeat the command after a failure")
    .requiredOption(
      "--rpc <url...>",
      "endpoints of the ledger; they are written to mesh.json, so use none with credentials",
    )
    .requiredOption("--chain-id <number>", "id of the endpoints' chain")
    .requiredOption(
      "--member <file...>",
      "member.json of each validator, in the order of seats: committee first, then reserves",
    )
    .option(
      "--initial-grant <file...>",
      "initial grants: JSON with account, scopes, indexes, expiry, and optionally candidates",
    )
    .option("--own-node", "trust a single endpoint, because it is your own node")
    .option("--confirmations <number>", "confirmations to wait for after a deployment", "5")
    .action(action(deploy));
  group
    .command("status")
    .description("show the state of a mesh, and which of its validators answer")
    .option("--mesh <file>", "mesh.json; by default that of the data folder")
    .option("--check", "exit with a failure if too few validators are ready to sign")
    .action(action(status));
  group
    .command("certify")
    .description("certify the group keys with the root CA, after the key ceremony")
    .option("--crl-url <address>", "address of the certificate revocation list: http://<host>/crl/mesh.crl")
    .option("--again", "certify the keys again, after members or the revocation list moved")
    .option("--yes", "do not ask for confirmation of the committee that holds the keys")
    .action(action(certify));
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
  const externalRoot =
    options.externalRoot === undefined ? undefined : text(await readInput(options.externalRoot, 16_384));
  const passphrase = await context.passphrase();
  const operator = await createOperatorFolder(context.dataFolder(ROLE), passphrase, {
    rootName: options.name,
    externalRoot,
    parameters: CHAIN_PARAMETERS[chain],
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
        `parameters   ${parameters}; edit them before the deployment: they cannot be changed later`,
        `times        for ${chain}${options.chain === undefined && chain === DEFAULT_CHAIN ? ", as no --chain was named" : ""}; mesh deploy checks them against the chain`,
        `next         swarmkeep validator init for each validator, then ${context.next("mesh deploy")}`,
      ].join("\n"),
    );
  } finally {
    await operator.close();
  }
}

interface DeployOptions {
  readonly rpc: readonly string[];
  readonly chainId: string;
  readonly member: readonly string[];
  readonly initialGrant?: readonly string[];
  readonly ownNode?: boolean;
  readonly confirmations: string;
}

async function deploy(context: CommandContext, options: DeployOptions): Promise<void> {
  const chainId = BigInt(parseCount(options.chainId, "--chain-id"));
  const confirmations = parseCount(options.confirmations, "--confirmations", 1_000);
  for (const url of options.rpc) checkedRpc(url);
  if (options.rpc.length === 1 && options.ownNode !== true) {
    throw new SwarmkeepError("a single endpoint is trusted only if it is your own node", {
      kind: "usage",
      code: "too-few-endpoints",
      advice: "Add --own-node if it is, or give two or more independent endpoints.",
    });
  }
  const read = async (path: string): Promise<string> => text(await readInput(path, 65_536));
  const members = await Promise.all(options.member.map(async (path) => parseMember(await read(path), path)));
  const registrars = await Promise.all(
    (options.initialGrant ?? []).map(async (path) => parseRegistrar(await read(path), path)),
  );
  await withOperator(context, async (operator) => {
    const { mesh, addresses } = await foundMesh(operator, {
      rpc: options.rpc,
      chainId,
      ownNode: options.ownNode === true,
      members,
      registrars,
      confirmations,
      onWait: (what) => process.stderr.write(`${what}\n`),
    });
    const path = operator.folder.file("mesh.json");
    context.print(
      { meshId: mesh.meshId, meshFile: path, contracts: { ...addresses } },
      [
        `mesh         ${toHex0x(mesh.meshId)}`,
        ...Object.entries(addresses).map(([name, address]) => `${name.padEnd(12)} ${address}`),
        `mesh file    ${path}; distribute it to validators, registrars and verifiers`,
        `next         swarmkeep validator run for each validator, then ${context.next("mesh certify")}`,
      ].join("\n"),
    );
  });
}

async function status(
  context: CommandContext,
  options: { readonly mesh?: string; readonly check?: boolean },
): Promise<void> {
  await withLedger(await meshFileOf(context, options.mesh), async (ledger) => {
    const [found, { report, lines }] = await Promise.all([meshStatus(ledger), issuerStatus(ledger)]);
    context.print({ ...found, issuer: lines.length === 0 ? undefined : report }, describeStatus(found, lines));
    if (options.check === true) expectSigning(found);
  });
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

interface CertifyCommand {
  readonly crlUrl?: string;
  readonly again?: boolean;
  readonly yes?: boolean;
}

async function certify(context: CommandContext, options: CertifyCommand): Promise<void> {
  const { crlUrl, again, yes = false } = options;
  await withOperator(context, async (operator) => {
    const { facts, certificate, receipt } = await withLedger(await operator.meshFile(), (ledger) =>
      withSender(ledger.endpoint, operator.wallet, (sender) =>
        certifyGroupKeys(ledger, operator.root, sender, {
          crlUrl,
          again,
          confirm: async () => confirmHolders(await keyHolders(ledger), ownTerminal(), yes),
        }),
      ),
    );
    const { bls, ed25519 } = facts.keys;
    context.print(
      { generation: facts.generation, bls, ed25519, certificate, transaction: receipt?.transactionHash },
      [
        `generation   ${facts.generation}${receipt === undefined ? ", already certified" : ""}`,
        `BLS key      ${bytesToHex(bls)}`,
        `Ed25519 key  ${bytesToHex(ed25519)}`,
        `certificate  SHA-256 ${bytesToHex(fingerprintOf(certificate))}`,
      ].join("\n"),
    );
  });
}
