/** `swarmkeep mesh found`, and its two halves `mesh deploy` and `mesh certify`. */
import { bytesToHex } from "@noble/hashes/utils.js";
import { type Command, Option } from "commander";

import { toHex0x } from "../../base/encoding/hex.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { fingerprintOf } from "../../base/runtime/mesh-file.js";
import { parseCount, parseDuration } from "../../base/runtime/option-values.js";
import { CHAIN_FILE } from "../../chain/chain-file.js";
import { awaitChain, foundChain, nodeOfMember } from "../../chain/founding.js";
import { DEFAULT_RPC_PORT } from "../../chain/node-folder.js";
import { rosterDigest } from "../../chain/roster.js";
import { type CommandContext, action, parseAmount, readInput } from "../../terminal/command.js";
import { checkedRpc, missing } from "../shared/options.js";
import { text, withOperator } from "../shared/sessions.js";
import { type Consent, YES, confirmPermanent, ownTerminal } from "../shared/terminal.js";
import { withLedger, withSender } from "../../committee/client/ledger.js";
import { certifyGroupKeys, checkedCrlUrl } from "../../operator/mesh/certification.js";
import { awaitFirstKeys, expectFounders } from "../../operator/mesh/first-keys.js";
import { describeGenesis, payFounders, readFounders } from "../../operator/mesh/founders.js";
import { foundMesh } from "../../operator/mesh/founding.js";
import { expectMembers, parseMember, parseRegistrar } from "../../operator/mesh/genesis.js";
import { describeCertification, keyHolders } from "../../operator/mesh/key-holders.js";
import { costOfDay, gasPriceOf } from "../../committee/client/running-costs.js";
import { OPERATOR_ROLE } from "../../operator/mesh/operator-folder.js";
import { nameFirstSpare } from "../../operator/roots/root-operator.js";
import { END_OVERLAP } from "./overlap-option.js";
import { ensureSpare, spareBackupCommand, spareFingerprintOf, spareLine } from "./spare-key.js";

const WAIT = { minimum: 1, maximum: 30 * 86_400 } as const;
const CRL_URL = [
  "--crl-url <address>",
  "address of the certificate revocation list: http://<host>/crl/mesh.crl",
] as const;

interface DeployOptions {
  readonly rpc?: readonly string[];
  readonly chainId?: string;
  readonly member: readonly string[];
  readonly initialGrant?: readonly string[];
  readonly ownNode?: boolean;
  readonly confirmations: string;
  readonly fund?: string;
}

interface CertifyOptions extends Consent {
  readonly crlUrl?: string;
  readonly endOverlap?: boolean;
  readonly again?: boolean;
}

type FoundOptions = DeployOptions & CertifyOptions & { readonly wait: string };

/** @param foundsChains whether the command can also start a consortium's ledger, which needs no endpoints and no id */
function withDeployOptions(command: Command, foundsChains = false): Command {
  const ofChain = (flags: string, text: string, ofConsortium: string): Option =>
    foundsChains ? new Option(flags, `${text}; ${ofConsortium}`) : new Option(flags, text).makeOptionMandatory();
  return command
    .addOption(
      ofChain(
        "--rpc <url...>",
        "endpoints of the ledger; they are written to mesh.json, so use none with credentials",
        "a consortium's default is the node on each reader's machine",
      ),
    )
    .addOption(
      ofChain(
        "--chain-id <number>",
        "id of the endpoints' chain",
        "omit it to found a consortium's ledger from the nodes in the member files",
      ),
    )
    .requiredOption("--member <file...>", "member.json of each validator: the first committee, then its reserves")
    .option("--initial-grant <file...>", "initial-grant.json of each first registrar, as `fleet init --scope` wrote it")
    .option(
      "--fund <amount>",
      "send each validator and registrar this amount for gas, such as 0.5ETH, and each validator the minimum stake; once",
    )
    .option("--own-node", "trust a single endpoint, because it is your own node")
    .option("--confirmations <number>", "confirmations to wait for after a deployment", "5");
}

export function registerFounding(group: Command): void {
  withDeployOptions(
    group
      .command("found")
      .description("deploy a mesh, wait for its validators' keys, and certify them; repeat the command to continue"),
    true,
  )
    .option(...CRL_URL)
    .option("--wait <time>", "how long to wait for the validators before the command exits", "24h")
    .option(...YES)
    .action(action(found));
  withDeployOptions(
    group
      .command("deploy")
      .description("deploy the contracts and start the mesh, the first half of `found`; repeat it after a failure"),
  ).action(
    action<DeployOptions>(async (context, options) => {
      const { value, lines } = await deploy(context, options, "show");
      const next = `next         swarmkeep validator run --mesh mesh.json for each validator, then ${context.next("mesh certify")}`;
      context.print(value, [...lines, next].join("\n"));
    }),
  );
  group
    .command("certify")
    .description("certify the group keys with the root CA after a key ceremony, the second half of `found`")
    .option(...CRL_URL)
    .option("--again", "certify the keys again, after members or the revocation list moved")
    .option(...END_OVERLAP)
    .option(...YES)
    .action(
      action<CertifyOptions>(async (context, options) => {
        const { value, lines } = await certify(context, options, false);
        context.print(value, lines.join("\n"));
      }),
    );
}

async function found(context: CommandContext, options: FoundOptions): Promise<void> {
  const seconds = parseDuration(options.wait, "--wait", WAIT);
  if (options.crlUrl !== undefined) checkedCrlUrl(options.crlUrl);
  const { mesh, members, value, lines } = await deploy(
    context,
    options,
    options.yes === true ? "show" : "ask",
    seconds,
  );
  const waiting = "waiting      until the validators run (swarmkeep validator run) and have generated the group keys";
  if (context.globals.json !== true) context.print({}, [...lines, waiting].join("\n"));
  // The founder's folder is not locked during this wait, so that other commands can use it.
  await withLedger(mesh, (ledger) => awaitFirstKeys(ledger, members, seconds));
  const certified = await certify(context, options, true);
  const fingerprint = `root CA      SHA-256 ${bytesToHex(mesh.rootFingerprint)}; devices and verifiers trust this value`;
  const spareFingerprint = await spareFingerprintOf(context.dataFolder(OPERATOR_ROLE));
  const spare =
    spareFingerprint === undefined
      ? `spare key    only a spare key can replace a lost root key: ${context.next("mesh root spare")}`
      : spareLine(spareFingerprint);
  const backup = `next         ${await spareBackupCommand(context, context.dataFolder(OPERATOR_ROLE))}`;
  context.print(
    { ...value, ...certified.value, spareFingerprint },
    [...certified.lines, fingerprint, spare, backup].join("\n"),
  );
}

/**
 * @param review whether the genesis is shown, and whether a terminal has to confirm it
 * @param waitSeconds for the nodes of a consortium
 */
export async function deploy(
  context: CommandContext,
  options: DeployOptions,
  review: "ask" | "show" | "none",
  waitSeconds = 0,
) {
  const givenId = options.chainId === undefined ? undefined : BigInt(parseCount(options.chainId, "--chain-id"));
  const isConsortium = givenId === undefined;
  const rpc = options.rpc ?? (isConsortium ? [`http://127.0.0.1:${DEFAULT_RPC_PORT}`] : missing("--rpc <url...>"));
  const ownNode = options.ownNode === true || options.rpc === undefined;
  // The blocks of a consortium are final at once.
  const confirmations = isConsortium ? 1 : parseCount(options.confirmations, "--confirmations", 1_000);
  const fund = options.fund === undefined ? undefined : parseAmount(options.fund, "--fund");
  for (const url of rpc) checkedRpc(url);
  if (rpc.length === 1 && !ownNode) {
    throw new SwarmkeepError("a single endpoint is trusted only if it is your own node", {
      kind: "usage",
      code: "too-few-endpoints",
      advice: "Add --own-node if it is, or give two or more independent endpoints.",
    });
  }
  const read = async (path: string): Promise<string> => text(await readInput(path, 65_536));
  const files = await Promise.all(options.member.map(async (path) => [await read(path), path] as const));
  const members = files.map((file) => parseMember(...file));
  const nodes = isConsortium ? files.flatMap((file) => nodeOfMember(...file) ?? []) : [];
  if (isConsortium && nodes.length === 0) {
    throw new SwarmkeepError("--chain-id is required, since no member file has a ledger node", {
      kind: "usage",
      code: "missing-mandatory-option-value",
      advice:
        "Give --rpc and --chain-id of a chain. For a consortium's own ledger, each operator runs `validator init` with --chain-listen.",
    });
  }
  const registrars = await Promise.all(
    (options.initialGrant ?? []).map(async (path) => parseRegistrar(await read(path), path)),
  );
  const terminal = ownTerminal();
  const isJson = context.globals.json === true;
  return withOperator(context, async (operator) => {
    await ensureSpare(context, operator);
    const startChain = async (): Promise<bigint> => {
      const [path, parameters] = [operator.folder.file(CHAIN_FILE), await operator.parameters()];
      expectMembers(members, parameters.committeeSize);
      const { roster } = await foundChain(path, {
        founder: operator.address,
        nodes,
        members,
        registrars,
        parameters,
        fund,
      });
      const lines = [
        `chain file   ${path}; send it to the operators of the nodes`,
        `roster       ${rosterDigest(roster)}`,
        "waiting      until all nodes run (swarmkeep chain run --chain-file chain.json)",
      ];
      if (!isJson) terminal.write(`${lines.join("\n")}\n`);
      await awaitChain({ rpc, ownNode, chainId: BigInt(roster.chainId) }, waitSeconds);
      return BigInt(roster.chainId);
    };
    const chainId = givenId ?? (await startChain());
    const { mesh, addresses } = await foundMesh(operator, {
      rpc,
      chainId,
      ownNode,
      members,
      registrars,
      confirmations,
      fund,
      onWait: (what) => void (isJson || terminal.write(`${what}\n`)),
      async confirm(plan, gasPrice) {
        if (review === "none") return;
        const { parameters } = plan;
        const daily = costOfDay({ chainId, seats: parameters.committeeSize, parameters }, gasPrice).text;
        const genesis = describeGenesis(plan, fund, daily);
        if (review === "ask")
          await confirmPermanent(context, {}, () => genesis.trimEnd().split("\n"), { question: "Found this mesh?" });
        else if (!isJson) terminal.write(genesis);
      },
    });
    // `mesh create` names it as its last step, which marks that founding as complete.
    if (review !== "none") await nameFirstSpare(operator, mesh);
    if (fund !== undefined) {
      await withLedger(mesh, (ledger) =>
        withSender(ledger.endpoint, operator.wallet, (sender) => payFounders(operator.folder, ledger, sender, fund)),
      );
    }
    const cost = await withLedger(mesh, async ({ contracts, endpoint }) => {
      const parameters = await contracts.anchor.parameters();
      return costOfDay({ chainId, seats: Number(parameters.committeeSize), parameters }, await gasPriceOf(endpoint));
    });
    const path = operator.folder.file("mesh.json");
    return {
      mesh,
      // Use the members of the signed genesis, since a rerun may have been given different member files.
      members: (await readFounders(operator.folder)).members,
      value: { meshId: mesh.meshId, meshFile: path, contracts: { ...addresses }, costOfDay: cost.value },
      lines: [
        `mesh         ${toHex0x(mesh.meshId)}`,
        ...Object.entries(addresses).map(([name, address]) => `${name.padEnd(12)} ${address}`),
        `cost         ${cost.text}`,
        `mesh file    ${path}; distribute it to validators, registrars and verifiers`,
      ],
    };
  });
}

/**
 * @param isFounding whether only members of the genesis may hold the keys
 * @param expectHosts checks the hosts that the root is about to certify, in place of a person
 */
export function certify(
  context: CommandContext,
  { crlUrl, again, endOverlap, yes }: CertifyOptions,
  isFounding: boolean,
  expectHosts?: (hosts: readonly string[]) => void,
) {
  return withOperator(context, async (operator) => {
    const { members } = await readFounders(operator.folder);
    const { facts, certificate, receipt } = await withLedger(await operator.meshFile(), (ledger) =>
      withSender(ledger.endpoint, operator.wallet, (sender) =>
        certifyGroupKeys(ledger, operator.root, sender, {
          crlUrl,
          again,
          endOverlap,
          async confirm(hosts) {
            const holders = await keyHolders(ledger, members);
            if (isFounding) expectFounders(holders, members);
            if (expectHosts !== undefined) return expectHosts(hosts);
            const lines = describeCertification(holders, hosts);
            if (yes === true) ownTerminal().write(`${lines.join("\n")}\n`);
            await confirmPermanent(context, { yes }, () => lines, { question: "Are these the intended validators?" });
          },
        }),
      ),
    );
    const { bls, ed25519 } = facts.keys;
    return {
      value: { generation: facts.generation, bls, ed25519, certificate, transaction: receipt?.transactionHash },
      lines: [
        `generation   ${facts.generation}${receipt === undefined ? ", already certified" : ""}`,
        `BLS key      ${bytesToHex(bls)}`,
        `Ed25519 key  ${bytesToHex(ed25519)}`,
        `certificate  SHA-256 ${bytesToHex(fingerprintOf(certificate))}`,
      ],
    };
  });
}
