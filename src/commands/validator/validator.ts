/** `swarmkeep validator ...`: commands for the operator of a validator. */
import type { Command } from "commander";

import { toHex0x } from "../../base/encoding/hex.js";
import { parseLimits } from "../../base/net/limit-settings.js";
import { SERVER_LIMIT_RANGES } from "../../base/net/server-limits.js";
import { parseListen } from "../../base/net/endpoint.js";
import { parseInterfaces } from "../../base/net/mdns/links.js";
import { openDataFolder } from "../../base/runtime/data-folder.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { createLogger } from "../../base/runtime/log.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { limitYoungGeneration } from "../../base/runtime/memory.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { runUntilStopped } from "../../base/runtime/signals.js";
import { quotedText } from "../../base/statements/text.js";
import { withValidator } from "../../daemon/folder-validator.js";
import {
  MEMBER_FILE,
  type ValidatorSettings,
  checkSettings,
  initialiseValidator,
  readSettings,
  readTlsPin,
  writeMemberFile,
} from "../../daemon/settings.js";
import { type NodeOptions, initialiseNode, nodeSettingsOf } from "../../chain/node-folder.js";
import { action, describe, parseAmount } from "../../terminal/command.js";
import {
  type IpfsOptions,
  type KeystoreOptions,
  addressesOf,
  customerOption,
  customersOf,
  fastKeystore,
  ipfsSettings,
  keystoreCost,
  missing,
  networkNews,
  settingsBefore,
  withIpfsOptions,
} from "../shared/options.js";
import { registerSiteJoin } from "../invitations/join-as-site.js";
import { registerApply } from "./apply.js";
import { type DailyFeesOptions, dailyFeesOf, dailyFeesOption } from "../shared/daily-fees.js";
import { registerApprove, registerApproveP256Root, registerApproveShardMaster } from "./approve.js";
import { registerDeclare } from "./declare.js";
import { registerReplaceTlsKey } from "./replace-tls-key.js";
import { registerRewards } from "./rewards.js";
import { registerStake } from "./stake.js";

interface InitOptions extends KeystoreOptions, IpfsOptions, NodeOptions, DailyFeesOptions {
  readonly operator?: string;
  readonly listen?: string;
  readonly endpoint?: string;
  readonly scope?: string;
  readonly stake?: string;
  readonly estListen?: string;
  readonly p256Listen?: string;
  readonly estEndpoint?: string;
  readonly p256Endpoint?: string;
  readonly estProxy?: readonly string[] | false;
  readonly limit?: readonly string[];
  readonly acmeNetwork?: readonly string[];
  readonly acmeResolver?: readonly string[];
  readonly acmeCaa?: string;
  readonly announce?: string | false;
  readonly sidePort?: string;
  readonly plainRoutes?: boolean;
  readonly crlListen?: string;
  readonly postEvery?: string;
  readonly maxFee?: string;
  readonly monthlyStakes?: string;
  readonly customer?: readonly string[];
}

interface RunOptions {
  readonly sidePort?: string;
  readonly mesh: string;
}

const ROLE = "validator";

function number(text: string | undefined): number | undefined {
  return text === undefined ? undefined : Number(text);
}

export function register(group: Command): void {
  registerSiteJoin(group, register);
  withIpfsOptions(
    group
      .command("init")
      .description(
        "create the keys and settings of a validator; a second run keeps the keys, and the settings that are not given",
      )
      .option(
        "--operator <name>",
        "name of its operator; a mesh admits one validator for each. Omit it for a gateway that will use `validator apply`",
      )
      .option("--listen <host:port>", "address to listen on; required in the first run")
      .option("--endpoint <host:port>", "public address, for the registry (default: the listening address)")
      .option(
        "--scope <scope>",
        "location of the validator, such as geo:u33 or grp:city/north; required in the first run",
      )
      .option(
        "--stake <amount>",
        "stake for each registration, such as 2.5ETH (default: the mesh's minimum, unless a move raises it)",
      )
      .option("--monthly-stakes <number>", "limit for the number of stakes that it pays in any 30 days (default: 3)")
      .option("--est-listen <host:port>", "address for EST (RFC 7030) and ACME (RFC 8555); by default both are off")
      .option(
        "--p256-listen <host:port>",
        "address for EST and ACME with the P-256 issuer (experimental); by default off",
      )
      .option("--est-endpoint <host:port>", "public address of --est-listen behind a proxy or a forwarded port")
      .option("--p256-endpoint <host:port>", "public address of --p256-listen")
      .option("--limit <name=number...>", "limits of connections, requests and times, such as connections=16384")
      .option("--est-proxy <address...>", "TCP proxies that send the PROXY protocol to the EST and ACME ports")
      .option("--no-est-proxy", "disable the PROXY protocol (the default)")
      .option(
        "--acme-network <network...>",
        "networks such as 10.20.0.0/16 to which it connects for ACME challenges, besides public addresses",
      )
      .option("--acme-resolver <address:port...>", "name servers for ACME challenges (default: those of this machine)")
      .option("--acme-caa <name>", "the mesh's name in CAA records, which ACME then obeys (default: they are not read)")
      .option(
        "--announce <interfaces>",
        "answer devices by multicast DNS on these interfaces, such as eth0,wlan0, or all",
      )
      .option("--no-announce", "disable multicast DNS (the default)")
      .option(
        "--chain-listen <host:port>",
        "create a node of a consortium's ledger, which listens on this port and the next two",
      )
      .option(
        "--chain-endpoint <host:port>",
        "public address of --chain-listen (default: that address; for 0.0.0.0, the host of --endpoint)",
      )
      .option("--chain-rpc-port <port>", "loopback port of that node's JSON-RPC (default: 8545)")
      .option("--side-port <port>", "loopback port of /health and /metrics")
      .option("--plain-routes", "serve small devices without TLS at the listening address (the default)")
      .option("--no-plain-routes", "refuse requests without TLS at that address")
      .option("--crl-listen <host:port>", "address for certificate revocation lists over plain HTTP")
      .option(
        "--post-every <number>",
        "post every n-th scheduled revocation head to the ledger, or 0 for none; auto, the default for a new validator, posts after each change and before the posted head expires",
      )
      .option("--max-fee <gwei>", "highest price per gas for its transactions (default: 500)")
      .addOption(dailyFeesOption())
      .addOption(customerOption()),
  )
    .addOption(fastKeystore())
    .action(
      action<InitOptions>(async (context, options) => {
        // Validate everything before creating the folder, so that a mistyped command does not claim it for this role.
        const path = context.dataFolder(ROLE);
        const before = await settingsBefore(() => readSettings(path));
        const settings = settingsOf(options, before);
        checkSettings(settings);
        expectReachable(settings.endpoint);
        if (options.operator?.trim() === "") throw noOperator();
        const node = await nodeSettingsOf(path, options, settings.endpoint, before?.endpoint);
        const formerNode = (await nodeSettingsOf(path, {}, settings.endpoint))?.endpoint;
        // `--operator` is required to write the member file, which publishes the chain node's address.
        if ((options.chainListen ?? options.chainEndpoint) !== undefined && options.operator === undefined)
          missing("--operator <name>");
        const passphrase = await context.passphrase(path);
        const folder = await openDataFolder(path, ROLE);
        try {
          const news = [
            ...networkNews(options),
            ...nodeNews(formerNode, node?.endpoint, settings.endpoint !== before?.endpoint),
          ];
          const account = await initialiseValidator(folder, passphrase, {
            settings,
            cost: keystoreCost(options),
            ipfsNetwork: options.ipfsNetwork,
          });
          if (node !== undefined) await initialiseNode(folder.path, node);
          const { operator } = options;
          const member = operator === undefined ? { account } : await writeMemberFile(folder, account, operator);
          const pin = settings.customers && { pin: toHex0x(await readTlsPin(folder, passphrase)) };
          const value = { folder: folder.path, ...member, ...pin };
          const named = operator !== undefined && {
            name: quotedText(operator),
            next: `send ${folder.file(MEMBER_FILE)} to the founder, or to any operator of a running mesh; ${context.next("mesh next")} shows your steps`,
          };
          context.print(value, [describe({ ...value, ...named }), ...news].join("\n"));
        } finally {
          await folder.close();
        }
      }),
    );

  group
    .command("run")
    .description("run the validator until stopped with SIGINT or SIGTERM; logs go to standard error as JSON")
    .requiredOption("--mesh <file>", "the mesh file (mesh.json)")
    .option("--side-port <port>", "loopback port of /health and /metrics for this run, instead of that in its settings")
    .action(
      action<RunOptions>(async (context, options) => {
        limitYoungGeneration();
        const mesh = await readMeshFile(options.mesh);
        const path = context.dataFolder(ROLE);
        const given =
          options.sidePort === undefined ? {} : { sidePort: parseCount(options.sidePort, "--side-port", 65_535, 0) };
        const log = createLogger({ name: ROLE });
        await withValidator(
          { path, passphrase: () => context.passphrase(path), given, mesh, log },
          (validator, report) => {
            context.print(report);
            return runUntilStopped(validator);
          },
        );
      }),
    );

  registerApply(group);
  registerApprove(group);
  registerApproveP256Root(group);
  registerApproveShardMaster(group);
  registerDeclare(group);
  registerReplaceTlsKey(group);
  registerRewards(group);
  registerStake(group);
}

/**
 * Settings that are not given are kept from an earlier run. @throws SwarmkeepError `missing-mandatory-option-value`,
 * `bad-amount`
 */
function settingsOf(options: InitOptions, before: ValidatorSettings | undefined): ValidatorSettings {
  const addresses = addressesOf(options, before);
  const scope = options.scope ?? before?.scope ?? missing("--scope <scope>");
  const { announce } = options;
  const sidePort = number(options.sidePort);
  // Default to `auto` only in new folders. Settings from older versions lack the field, and keep posting every head.
  const isAuto = options.postEvery === undefined ? before === undefined : options.postEvery === "auto";
  const postEvery = isAuto ? "auto" : number(options.postEvery);
  const maximumFeeGwei = number(options.maxFee);
  const dailyFeesWei = dailyFeesOf(options)?.toString();
  const monthlyStakes = number(options.monthlyStakes);
  return {
    ...before,
    ...addresses,
    scope,
    ...(options.stake === undefined ? {} : { stakeWei: parseAmount(options.stake, "--stake").toString() }),
    ...(options.estListen === undefined ? {} : { estListen: options.estListen }),
    ...(options.p256Listen === undefined ? {} : { p256Listen: options.p256Listen }),
    ...(options.estEndpoint === undefined ? {} : { estEndpoint: options.estEndpoint }),
    ...(options.p256Endpoint === undefined ? {} : { p256Endpoint: options.p256Endpoint }),
    ...(options.estProxy === undefined ? {} : { estProxies: options.estProxy || [] }),
    ...(options.limit && { limits: { ...before?.limits, ...parseLimits(options.limit, SERVER_LIMIT_RANGES) } }),
    ...(options.acmeNetwork === undefined ? {} : { acmeNetworks: options.acmeNetwork }),
    ...(options.acmeResolver === undefined ? {} : { acmeResolvers: options.acmeResolver }),
    ...(options.acmeCaa === undefined ? {} : { acmeCaa: options.acmeCaa }),
    ...(announce === undefined ? {} : { announce: announce === false ? [] : parseInterfaces(announce) }),
    ...(sidePort === undefined ? {} : { sidePort }),
    ...(options.plainRoutes === undefined ? {} : { plainRoutes: options.plainRoutes }),
    ...(options.crlListen === undefined ? {} : { crlListen: options.crlListen }),
    ...(postEvery === undefined ? {} : { postEvery }),
    ...(maximumFeeGwei === undefined ? {} : { maximumFeeGwei }),
    ...(dailyFeesWei === undefined ? {} : { dailyFeesWei }),
    ...(monthlyStakes === undefined ? {} : { monthlyStakes }),
    ...ipfsSettings(options, before?.ipfs),
    ...customersOf(options.customer),
  };
}

/** @throws SwarmkeepError `bad-endpoint` for an address that other machines cannot reach */
function expectReachable(endpoint: string): void {
  const { host, port } = parseListen(endpoint);
  if (port !== 0 && host !== "0.0.0.0" && host !== "::") return;
  throw new SwarmkeepError(`others cannot reach a validator at ${endpoint}`, {
    kind: "usage",
    code: "bad-endpoint",
    advice: "Give its public address and port with --endpoint.",
    details: { endpoint },
  });
}

function noOperator(): SwarmkeepError {
  return new SwarmkeepError("--operator requires a name", {
    kind: "usage",
    code: "bad-name",
    advice:
      "Give the name of the validator's operator, or omit the option for a gateway that will use `validator apply`.",
  });
}

/** The roster has the address of a ledger node, so the other operators have to approve a new one. */
function nodeNews(former: string | undefined, endpoint: string | undefined, hasValidatorMoved: boolean): string[] {
  if (former === undefined) return [];
  if (former === endpoint) {
    return hasValidatorMoved ? [`The ledger node keeps the address ${former}; --chain-endpoint changes it.`] : [];
  }
  return [
    `The ledger node's address changes from ${former} to ${endpoint}. Once the ledger runs, the other operators must approve that with \`swarmkeep chain replace\`; --operator writes the member file for it.`,
  ];
}
