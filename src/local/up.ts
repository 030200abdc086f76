/** `swarmkeep up`: runs your own mesh on this machine with one command, and continues it at the next start. */

import { type Command, Option } from "commander";

import { observeDelays } from "../base/runtime/activity.js";
import { hasDataFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { parseCount, checkedScope, parseDuration } from "../base/runtime/option-values.js";
import { type CommandContext, action } from "../terminal/command.js";
import { LOCAL_CONTEXT, OWN_MESH, checkedContextName } from "../terminal/contexts.js";
import { progressOf } from "../terminal/progress.js";
import type { DeployModule } from "../committee/client/module-deployer.js";
import { checkedNodeUrl } from "./development-node.js";
import { explorerAddress, startExplorerProcess } from "./explorer-process.js";
import { checkedNameSpace, rangeOf } from "../base/encoding/x509/name-spaces.js";
import { type AcmeSettings, parseAcmeSettings } from "../acme/node/settings.js";
import { firstDeviceSteps } from "./first-device.js";
import { type FirstKey, firstKeySteps, localCustomer, startCustodian } from "./local-custody.js";
import { expectGeth } from "../chain/geth/geth-program.js";
import { provideIssuer } from "./local-issuer.js";
import { LIMITS } from "./limits.js";
import { type LocalAcme, provideAcme } from "./local-acme.js";
import { provideContext } from "./local-context.js";
import { type LocalMesh, bringUp, holdEpoch, together } from "./local-mesh.js";
import { repeatShardChanges } from "./local-shards.js";
import { keepRenewing } from "./renewals.js";
import { LOCALHOST } from "./validator-folders.js";
import { ValidatorHost } from "./validator-host.js";
import { provideOwnNames, provideDeviceNames } from "./own-names.js";
import { grantsOf } from "../committee/client/mesh-state.js";
import { announceReady } from "./ready-file.js";
import { grantRegistrar, provideRegistrar, runRegistrar } from "./registrar.js";
import { closeAll, runSession } from "./session.js";
import { expectAllHere, reportSpread } from "./spread-mesh.js";
import { reportReady } from "./up-report.js";
import { type Workspace, openWorkspace, seatsOf } from "./workspace.js";
import { ROOT_LIFETIME, rootLifetimeOf } from "../commands/mesh/root.js";
import { type OutageOption, budgetOf, outageOption } from "../commands/mesh/outage-option.js";
import { presetWithBudget } from "../ca/core/outage-budget.js";
import { LOCAL_PARAMETERS, type MeshParameters, parametersAt } from "../committee/client/parameters.js";
import { survivingOutage } from "../base/statements/mesh-times.js";
import {
  DEVICE_NAME_OPTIONS,
  type DeviceNameOptions,
  deviceNameSpaces,
} from "../operator/names/device-name-options.js";

const DEFAULTS = { validators: 4, scopes: ["grp:local"] } as const;
/** Maximum number of scopes in a grant (`MAXIMUM_SCOPES` of contracts/FleetRegistry.sol). */
const MAXIMUM_SCOPES = 8;

const CHAIN_PROGRAMS = ["anvil", "geth"] as const;
type ChainProgram = (typeof CHAIN_PROGRAMS)[number];

interface UpOptions extends DeviceNameOptions, OutageOption {
  readonly validators?: string;
  readonly spares?: string;
  readonly port?: string;
  readonly scope?: readonly string[];
  readonly domain?: readonly string[];
  readonly acme?: boolean;
  readonly acmeNetwork?: readonly string[];
  readonly acmeResolver?: readonly string[];
  readonly node?: ChainProgram;
  readonly rpc?: string;
  readonly artifacts?: readonly string[];
  readonly rotate?: string;
  readonly rootLifetime?: string;
  readonly acceptLostBlocks?: boolean;
  readonly fresh?: boolean;
  readonly oneProcess?: boolean;
}

/** Settings of the first start, which the mesh keeps; undefined if not given. */
interface GivenSettings {
  readonly validators: number | undefined;
  readonly spares: number | undefined;
  readonly port: number | undefined;
  readonly scopes: readonly string[] | undefined;
  readonly node: ChainProgram | undefined;
  readonly rpc: string | undefined;
  readonly epochSeconds: number | undefined;
}

/** Steps that a script takes over from the command. */
interface ScriptSteps {
  /** Options that apply only to a new mesh. A mesh that was created with others continues. */
  readonly ifNew?: Pick<UpOptions, "spares" | "rotate">;
  /** Times of a new mesh, in place of those that survive an outage. */
  readonly times?: Partial<MeshParameters> | undefined;
  readonly deployModule?: DeployModule | undefined;
  /** Called when the committee signs and the explorer runs, before the registrar has its grant. */
  readonly reportSigning?: (local: LocalMesh) => void;
  readonly report?: (local: LocalMesh, contextName: string | undefined) => void;
}

export function register(group: Command): void {
  group
    .description(
      "run your own mesh on this machine until Ctrl-C: a chain, a root CA, validators, a registrar and the explorer; the next start continues it. It has no sample devices: for a demonstration, use `swarmkeep start`",
    )
    .option("--validators <number>", `members of the committee (default: ${DEFAULTS.validators})`)
    .option("--spares <number>", "further validators, which a rotation can draw into the committee (default: 0)")
    .option("--port <number>", "port of the chain on 127.0.0.1; validators use the following ones (default: free ones)")
    .option(
      "--scope <scope...>",
      `scopes for which devices can get certificates (default: ${DEFAULTS.scopes.join(", ")})`,
    );
  for (const [flags, description] of DEVICE_NAME_OPTIONS) group.option(flags, description);
  group
    .option("--domain <name...>", "DNS domains and IP ranges of yours that the mesh certifies from now on")
    .option("--acme", "print an ACME directory and a credential for servers on this machine, also below localhost")
    .addOption(
      new Option("--acme-network <network...>", "further networks of servers, such as 10.20.0.0/16").implies({
        acme: true,
      }),
    )
    .addOption(
      new Option(
        "--acme-resolver <address:port...>",
        "name servers for challenges (default: those of this machine)",
      ).implies({ acme: true }),
    )
    .addOption(
      new Option(
        "--node <program>",
        "program of the chain: the embedded anvil (default), or an installed geth",
      ).choices(CHAIN_PROGRAMS),
    )
    .addOption(
      new Option(
        "--rpc <url>",
        "use a development node that already runs, such as that of `npx hardhat node`, instead of starting a chain",
      ).conflicts("node"),
    )
    .option(
      "--artifacts <folder...>",
      "artifacts of a Hardhat project, with which the explorer decodes your own contracts",
    )
    .option("--rotate <time>", "time between two resharings of the group keys, such as 1d (default: never)")
    .option("--root-lifetime <time>", `for a new mesh: ${ROOT_LIFETIME}`)
    .addOption(outageOption("24h; a mesh that exists keeps its own"))
    .option(
      "--one-process",
      "run all validators in one process: it starts with less work, but none can be stopped alone",
    )
    .option("--accept-lost-blocks", "continue on a chain that has lost final blocks, and repeat the lost revocations")
    .option("--fresh", "create a new mesh; earlier data is moved aside, not deleted")
    .action(action<UpOptions>((context, options) => up(context, options)));
}

export async function up(context: CommandContext, options: UpOptions, script: ScriptSteps = {}): Promise<void> {
  const given = givenSettings(options);
  const ifNew = givenSettings({ ...script.ifNew, ...options });
  const rootLifetime = rootLifetimeOf(options.rootLifetime, "--root-lifetime");
  const outage = budgetOf(options);
  const times = script.times ?? presetWithBudget(LOCAL_PARAMETERS, outage);
  const domains = [...(options.domain ?? []).map(checkedNameSpace), ...(options.acme ? [LOCALHOST] : [])];
  const deviceNames = deviceNameSpaces(options);
  const hasNames = domains.length + deviceNames.length > 0;
  const acmeSettings = options.acme ? acmeSettingsOf(options, domains) : {};
  const wanted = checkedContextName(context.globals.context ?? context.globals.named?.name ?? LOCAL_CONTEXT);
  const progress = progressOf(context.globals);
  if (given.node === "geth") await expectGeth();
  const workspace = await openWorkspace(context.dataFolder(OWN_MESH), {
    role: OWN_MESH,
    persist: true,
    fresh: options.fresh === true,
    validators: given.validators ?? DEFAULTS.validators,
    spares: ifNew.spares,
    port: given.port,
    scopes: given.scopes ?? DEFAULTS.scopes,
    node: given.node === "geth" ? given.node : undefined,
    rpc: given.rpc,
    epochSeconds: ifNew.epochSeconds,
  });
  await expectAsKept(workspace, given);
  const { folder, validatorPorts, continues, setAside, scopes = DEFAULTS.scopes } = workspace;
  progress.say(`Swarmkeep: a mesh of ${validatorPorts.length} validators on this machine, in ${folder.path}`);
  if (continues) progress.say("Continuing the mesh of the last start.");
  const difference = differenceOf(workspace, ifNew);
  if (difference !== undefined) {
    const remedy = workspace.rpc === undefined ? "choose another folder" : "restart the node";
    progress.say(`It was created ${difference.how}, and keeps its settings. For a new mesh, ${remedy}.`);
  }
  if (workspace.nodeWasReset) progress.say("The node was restarted without its chain, so this is a new mesh.");
  if (setAside !== undefined) progress.say(`The earlier data is in ${setAside}.`);
  progress.say("");
  let next: readonly string[] = [];
  let custody: FirstKey;
  let acme: LocalAcme | undefined;
  let contextName: string | undefined;
  await runSession({
    workspace,
    progress,
    restarts: true,
    async begin(running) {
      if (hasNames) await expectAllHere(workspace);
      const customer = await localCustomer(workspace);
      // Postpone rotation: startup needs a stable committee, and the epoch may have ended while the mesh was stopped.
      holdEpoch(running, true);
      if (options.oneProcess) running.host = new ValidatorHost(folder.path);
      const registrarData = folder.file("registrar");
      let isNewRegistrar = false;
      const local = await bringUp(workspace, running, progress, {
        parameters: { ...times, epochSeconds: workspace.epochSeconds ?? 0 },
        rootLifetime,
        deployModule: script.deployModule,
        acceptsLostBlocks: options.acceptLostBlocks === true,
        toleratesFaults: true,
        customers: [customer.pin],
        acme: acmeSettings,
        name: LOCALHOST,
        afterStart: () => startCustodian(workspace, running, customer, progress),
        async afterKeys(founded) {
          if (founded.elsewhere.length === 0) isNewRegistrar = await provideRegistrar(founded);
          const inventory = (await hasDataFolder(registrarData)) && { registrarData };
          await startExplorerProcess(workspace, running, progress, { ...inventory, artifacts: options.artifacts });
        },
      });
      if (local.obstacle === undefined && local.elsewhere.length === 0) script.reportSigning?.(local);
      if (outage !== undefined && !(await hasOutage(local, outage)))
        progress.say("  The mesh keeps its outage budget: `swarmkeep mesh migrate --survive-outage` changes that.");
      const repeatShards = () => repeatShardChanges(local, (text) => progress.say(`  ${text}`));
      if (local.elsewhere.length > 0) {
        await repeatShards();
        await closeAll(running);
        return local;
      }
      const [registrar] = await together(
        grantRegistrar(local, scopes, progress, isNewRegistrar),
        provideIssuer(local, progress),
      );
      await repeatShards();
      if (local.obstacle === undefined) {
        // A registrar whose grants were all cancelled does not get its names back by a restart.
        const isGranted = (await grantsOf(local.ledger, registrar.address)).length > 0;
        if (!isGranted && hasNames) progress.say("  The registrar has no grant, so it gets no names or usages.");
        if (isGranted) await provideDeviceNames(local, registrar.address, deviceNames, progress);
        const names = await provideOwnNames(local, registrar.address, isGranted ? domains : [], progress);
        if (options.acme) acme = await provideAcme(local, registrar, { granted: scopes[0] as string, names }, progress);
      } else if (hasNames) progress.say("  Names, usages and --acme need another start after that remedy.");
      next = await firstDeviceSteps(local, registrar, scopes);
      custody = await firstKeySteps(local, customer);
      contextName = await provideContext(workspace, wanted).catch((error: unknown) => {
        // Continue without a context. Contexts are stored in the home folder, which a service account may lack, and the
        // mesh runs without one.
        if (!(error instanceof SwarmkeepError)) throw error;
        progress.say(`The mesh has no context: ${error.message}`);
        return undefined;
      });
      // Release the folder locks, which the printed commands need.
      await closeAll(running);
      return local;
    },
    async begun(local) {
      holdEpoch(local.running, false);
      local.running.closers.push(await announceReady(folder.path, explorerAddress(local.running)));
      if (script.report !== undefined) script.report(local, contextName);
      else if (local.elsewhere.length > 0) reportSpread(context, local);
      else await reportReady(context, local, next, custody, acme, contextName);
      // The remaining work runs in the background, and reports its own failures.
      observeDelays(undefined);
      void keepRenewing(local, progress, { scopes, hasAcme: acme !== undefined });
      void runRegistrar(local, progress);
    },
  });
}

async function hasOutage({ ledger }: LocalMesh, outageSeconds: number): Promise<boolean> {
  const kept = await parametersAt(ledger.contracts.anchor);
  return survivingOutage(kept, outageSeconds).headLifetimeSeconds === kept.headLifetimeSeconds;
}

/**
 * Returns the networks to which validators may connect for ACME challenges: loopback, the IP ranges that they certify,
 * and those from `--acme-network`.
 * @throws SwarmkeepError `bad-network`, `bad-resolver`
 */
function acmeSettingsOf({ acmeNetwork = [], acmeResolver }: UpOptions, domains: readonly string[]): AcmeSettings {
  const ranges = domains.filter((domain) => rangeOf(domain) !== undefined);
  const acmeNetworks = ["127.0.0.0/8", "::1", ...ranges, ...acmeNetwork];
  const settings = { acmeNetworks, ...(acmeResolver && { acmeResolvers: acmeResolver }) };
  parseAcmeSettings(settings);
  return settings;
}

function givenSettings({ validators, spares, port, scope, node, rpc, rotate }: UpOptions): GivenSettings {
  const count =
    validators && parseCount(validators, "--validators", LIMITS.validators.maximum, LIMITS.validators.minimum);
  if (scope !== undefined && scope.length > MAXIMUM_SCOPES) {
    throw new SwarmkeepError(`--scope accepts up to ${MAXIMUM_SCOPES} scopes, not ${scope.length}`, {
      kind: "usage",
      code: "bad-scope",
      advice: "Use a scope that covers several of them, such as grp:plant for grp:plant/line-2.",
    });
  }
  return {
    validators: count || undefined,
    spares: spares === undefined ? undefined : parseCount(spares, "--spares", LIMITS.spares.maximum),
    port: port === undefined ? undefined : parseCount(port, "--port", LIMITS.port.maximum, LIMITS.port.minimum),
    scopes: scope?.map(checkedScope),
    node,
    rpc: rpc === undefined ? undefined : checkedNodeUrl(rpc),
    epochSeconds: rotate === undefined ? undefined : parseDuration(rotate, "--rotate", LIMITS.epochSeconds),
  };
}

interface Difference {
  readonly option: string;
  readonly found: string | number | undefined;
  readonly wanted: string | number | undefined;
  /** Completes the sentence "the mesh was created ...". */
  readonly how: string;
}

/** Returns the first given option that differs from the settings with which the mesh was created. */
function differenceOf(kept: Workspace, given: GivenSettings): Difference | undefined {
  const settings = [
    ["--validators", seatsOf(kept), given.validators],
    ["--port", kept.chainPort, given.port],
    ["--scope", kept.scopes?.join(" "), given.scopes?.join(" ")],
    ["--node", kept.node ?? (kept.rpc === undefined ? "anvil" : undefined), given.node],
    ["--rpc", kept.rpc?.url, given.rpc],
    [
      "--rotate",
      kept.epochSeconds === undefined ? "never" : `${kept.epochSeconds}s`,
      given.epochSeconds && `${given.epochSeconds}s`,
    ],
    ["--spares", kept.spares ?? 0, given.spares],
  ] as const;
  const differing = settings.find(([, found, wanted]) => wanted !== undefined && wanted !== found);
  if (differing === undefined) return undefined;
  const [option, found, wanted] = differing;
  const how = found === undefined ? `without ${option}` : `with ${option} ${found}, not ${wanted}`;
  return { option, found, wanted, how };
}

/** @throws SwarmkeepError `mesh-differs` if the given options differ from the settings of the existing mesh */
async function expectAsKept(workspace: Workspace, given: GivenSettings): Promise<void> {
  const difference = differenceOf(workspace, given);
  if (difference === undefined) return;
  const { folder } = workspace;
  await folder.close();
  const { option, found, wanted, how } = difference;
  throw new SwarmkeepError(`the mesh in ${folder.path} was created ${how}`, {
    kind: "usage",
    code: "mesh-differs",
    advice: `Omit ${option} to continue it; --fresh creates a new mesh, as does another folder with --data.`,
    details: { option, found, wanted },
  });
}
