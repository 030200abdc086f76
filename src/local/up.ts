/** `swarmkeep up`: runs your own mesh on this machine with one command, and continues it at the next start. */
import { fileURLToPath } from "node:url";

import { type Command, Option } from "commander";

import { LOCAL_CHAIN_ID } from "../base/ledger/local-node.js";
import { hasDataFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE } from "../base/statements/quorum.js";
import { parseCount, checkedScope, parseDuration } from "../base/runtime/option-values.js";
import { PACKAGE_FOLDER } from "../base/runtime/package-folder.js";
import { shellWord } from "../base/statements/shell.js";
import { type CommandContext, action } from "../cli/shared/command.js";
import { LOCAL_CONTEXT, OWN_MESH, checkedContextName } from "../cli/shared/contexts.js";
import { progressOf } from "../cli/shared/progress.js";
import { startExplorerProcess } from "./explorer-process.js";
import { fromHex0x } from "../base/encoding/hex.js";
import { checkedNameSpace, rangeOf } from "../base/encoding/x509/name-spaces.js";
import { type AcmeSettings, parseAcmeSettings } from "../ca/node/acme/settings.js";
import { memberName, meshLabel } from "../base/encoding/x509/x509-names.js";
import { firstDeviceSteps } from "./first-device.js";
import { type FirstKey, firstKeySteps, localCustomer, startCustodian } from "./local-custody.js";
import { expectGeth } from "./geth/geth-program.js";
import { keepIssuer, provideIssuer, publicFolder } from "./local-issuer.js";
import { type LocalAcme, provideAcme } from "./local-acme.js";
import { provideContext } from "./local-context.js";
import { type LocalMesh, bringUp, holdEpoch, together } from "./local-mesh.js";
import { LOCALHOST } from "./validator-folders.js";
import { provideOwnNames } from "./own-names.js";
import { programWords } from "./program-words.js";
import { grantsOf } from "../committee/client/mesh/mesh-state.js";
import { grantRegistrar } from "./registrar.js";
import { closeAll, runSession } from "./session.js";
import { expectAllHere, reportSpread } from "./spread-mesh.js";
import { type Workspace, openWorkspace } from "./workspace.js";

const DEFAULTS = { validators: 4, scopes: ["grp:local"] } as const;
/** Limit of a grant (`MAXIMUM_SCOPES` of contracts/FleetRegistry.sol). */
const MAXIMUM_SCOPES = 8;
/** Lower ports are reserved for system services. */
const LOWEST_PORT = 1_024;
const HIGHEST_PORT = 65_000;

/** Seconds between two rotations. */
const EPOCH = { minimum: 60, maximum: 365 * 86_400 } as const;

const TUTORIAL = fileURLToPath(new URL("docs/tutorial.md", PACKAGE_FOLDER));

const CHAIN_PROGRAMS = ["anvil", "geth"] as const;
type ChainProgram = (typeof CHAIN_PROGRAMS)[number];

interface UpOptions {
  readonly validators?: string;
  readonly port?: string;
  readonly scope?: readonly string[];
  readonly domain?: readonly string[];
  readonly acme?: boolean;
  readonly acmeNetwork?: readonly string[];
  readonly acmeResolver?: readonly string[];
  readonly node?: ChainProgram;
  readonly rotate?: string;
  readonly acceptLostBlocks?: boolean;
  readonly fresh?: boolean;
}

/** Settings of the first start, which the mesh keeps; undefined if not given. */
interface GivenSettings {
  readonly validators: number | undefined;
  readonly port: number | undefined;
  readonly scopes: readonly string[] | undefined;
  readonly node: ChainProgram | undefined;
  readonly epochSeconds: number | undefined;
}

export function register(group: Command): void {
  group
    .description(
      "run your own mesh on this machine until Ctrl-C: a chain, a root CA, validators, a registrar and the explorer; the next start continues it. It has no sample devices: for a demonstration, use `swarmkeep start`",
    )
    .option("--validators <number>", `members of the committee (default: ${DEFAULTS.validators})`)
    .option("--port <number>", "port of the chain on 127.0.0.1; validators use the following ones (default: free ones)")
    .option(
      "--scope <scope...>",
      `scopes for which devices can get certificates (default: ${DEFAULTS.scopes.join(", ")})`,
    )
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
    .option("--rotate <time>", "time between two resharings of the group keys, such as 1d (default: never)")
    .option("--accept-lost-blocks", "continue on a chain that has lost final blocks, and repeat the lost revocations")
    .option("--fresh", "create a new mesh; earlier data is moved aside, not deleted")
    .action(action(up));
}

async function up(context: CommandContext, options: UpOptions): Promise<void> {
  const given = givenSettings(options);
  const domains = [...(options.domain ?? []).map(checkedNameSpace), ...(options.acme ? [LOCALHOST] : [])];
  const acmeSettings = options.acme ? acmeSettingsOf(options, domains) : {};
  const wanted = checkedContextName(context.globals.context ?? context.globals.named?.name ?? LOCAL_CONTEXT);
  const progress = progressOf(context.globals);
  if (given.node === "geth") await expectGeth();
  const workspace = await openWorkspace(context.dataFolder(OWN_MESH), {
    role: OWN_MESH,
    persist: true,
    fresh: options.fresh === true,
    validators: given.validators ?? DEFAULTS.validators,
    port: given.port,
    scopes: given.scopes ?? DEFAULTS.scopes,
    node: given.node === "geth" ? given.node : undefined,
    epochSeconds: given.epochSeconds,
  });
  await expectAsKept(workspace, given);
  const { folder, validatorPorts, continues, setAside, scopes = DEFAULTS.scopes } = workspace;
  progress.say(`Swarmkeep: a mesh of ${validatorPorts.length} validators on this machine, in ${folder.path}`);
  if (continues) progress.say("Continuing the mesh of the last start.");
  if (setAside !== undefined) progress.say(`The earlier data is in ${setAside}.`);
  progress.say("");
  let next: readonly string[] = [];
  let custody: FirstKey;
  let acme: LocalAcme | undefined;
  let contextName: string | undefined;
  await runSession({
    workspace,
    progress,
    async begin(running) {
      if (domains.length > 0) await expectAllHere(workspace);
      const customer = await localCustomer(workspace);
      // The steps of a start need one committee, and an epoch may have ended while the mesh was stopped.
      holdEpoch(running, true);
      const registrarData = folder.file("registrar");
      const hasRegistrar = await hasDataFolder(registrarData);
      const explore = () => startExplorerProcess(workspace, running, progress, registrarData);
      const local = await bringUp(workspace, running, progress, {
        parameters: { epochSeconds: workspace.epochSeconds ?? 0 },
        acceptsLostBlocks: options.acceptLostBlocks === true,
        customers: [customer.pin],
        acme: acmeSettings,
        name: LOCALHOST,
        afterStart: () =>
          together(hasRegistrar ? explore() : undefined, startCustodian(workspace, running, customer, progress)),
      });
      if (local.elsewhere.length > 0) {
        if (!hasRegistrar) await startExplorerProcess(workspace, running, progress);
        await closeAll(running);
        return local;
      }
      const granted = grantRegistrar(local, scopes, progress);
      const [registrar] = await together(
        granted,
        together(hasRegistrar ? undefined : granted.then(explore), provideIssuer(local, progress)),
      );
      // A registrar whose grants were all cancelled does not get its names back by a restart.
      const isGranted = (await grantsOf(local.ledger, registrar.address)).length > 0;
      if (!isGranted && domains.length > 0) progress.say("  The registrar has no grant, so --domain has no effect.");
      const names = await provideOwnNames(local, registrar.address, isGranted ? domains : [], progress);
      if (options.acme) acme = await provideAcme(local, registrar, { scope: scopes[0] as string, names }, progress);
      next = await firstDeviceSteps(local, registrar, scopes);
      custody = await firstKeySteps(local, customer);
      contextName = await provideContext(workspace, wanted).catch((error: unknown) => {
        // A service may have no home folder, and the mesh needs none.
        if (!(error instanceof SwarmkeepError)) throw error;
        progress.say(`The mesh has no context: ${error.message}`);
        return undefined;
      });
      // The printed commands open the same folders.
      await closeAll(running);
      return local;
    },
    begun(local) {
      holdEpoch(local.running, false);
      if (local.elsewhere.length > 0) reportSpread(context, local);
      else reportReady(context, local, next, custody, acme, contextName);
      void keepIssuer(local, progress);
    },
  });
}

function reportReady(
  context: CommandContext,
  { workspace, mesh, running }: LocalMesh,
  next: readonly string[],
  custody: FirstKey,
  acme: LocalAcme | undefined,
  contextName: string | undefined,
): void {
  const rpc = mesh.rpc[0];
  const meshFile = workspace.folder.file("operator", "mesh.json");
  const explorer = running.explorer?.url;
  const inventory = String(running.explorer?.ready["inventoryUrl"]);
  const validators = running.validators.map(({ ready }) => String(ready["listening"]));
  const est = running.validators.map(({ ready }) => String(ready["est"]));
  const estP256 = running.validators.map(({ ready }) => String(ready["estP256"]));
  // For TLS libraries that verify no IP addresses.
  const estP256Names = running.validators.map(({ ready }) =>
    memberName(meshLabel(mesh.meshId), fromHex0x(String(ready["account"]))),
  );
  context.print(
    {
      ready: true,
      rpc,
      chainId: LOCAL_CHAIN_ID,
      explorer,
      inventory,
      meshFile,
      roots: publicFolder(workspace),
      passphraseFile: workspace.passphraseFile,
      validators,
      est,
      estP256,
      estP256Names,
      context: contextName,
      next,
      custody: { ...custody },
      acme: acme && { ...acme },
    },
    [
      "",
      `explorer     ${explorer}`,
      `inventory    ${inventory} (keep this address private)`,
      `chain        ${rpc}, chain id ${LOCAL_CHAIN_ID}`,
      `mesh file    ${meshFile}`,
      `roots        ${publicFolder(workspace)}: root.pem, p256-root.pem (experimental) and their CRLs`,
      `validators   ${validators.join(", ")}`,
      `EST          ${est.join(", ")}`,
      `EST, P-256   ${estP256.join(", ")} (experimental); the first has the name ${estP256Names[0]}`,
      "",
      ...(acme === undefined ? [] : acmeLines(acme)),
      "The mesh runs until Ctrl-C. The following commands are for another terminal.",
      "",
      ...(contextName === undefined ? [] : contextLines(contextName)),
      "A first key in custody:",
      "",
      `  ${keySteps(custody, contextName).join(" &&\n    ")}`,
      "",
      // A person needs one screen, and has the short command. Scripts and logs keep the steps with all paths.
      ...(process.stdout.isTTY && contextName !== undefined
        ? [`The tutorial:     ${TUTORIAL}`]
        : ["A device step by step, with a proof of its identity:", "", ...next.map((line) => `  ${line}`)]),
    ].join("\n"),
  );
}

function contextLines(name: string): string[] {
  const chosen = `--context ${name}`;
  return [
    `A first device:   ${programWords()} device new lamp${name === LOCAL_CONTEXT ? "" : ` ${chosen}`}`,
    `Other commands:   ${programWords()} mesh status ${chosen}`,
    "",
  ];
}

/** Prefers the context to SWARMKEEP_DATA, which would switch SWARMKEEP_CONTEXT off in that shell. */
function keySteps({ next, candidatesFile }: FirstKey, contextName: string | undefined): readonly string[] {
  if (contextName === undefined) return next;
  return [
    `export SWARMKEEP_CONTEXT=${contextName} SWARMKEEP_CANDIDATES=${shellWord(candidatesFile)}`,
    ...next.slice(1),
  ];
}

function acmeLines({ directory, root, p256Directory, p256Root, keyId, hmacKey, names, next }: LocalAcme): string[] {
  return [
    `ACME         ${p256Directory} under ${p256Root} (experimental; for browsers)`,
    `             ${directory} under ${root}`,
    `names        below ${names.join(", ")}`,
    `key id       ${keyId}`,
    `HMAC key     ${hmacKey}`,
    "",
    "A first certificate, as a user who can open port 80; then a credential for another server:",
    "",
    ...next.map((line) => `  ${line}`),
    "",
  ];
}

/** Validators connect to this machine for challenges, and to the ranges that they certify. @throws SwarmkeepError `bad-network`, `bad-resolver` */
function acmeSettingsOf({ acmeNetwork = [], acmeResolver }: UpOptions, domains: readonly string[]): AcmeSettings {
  const ranges = domains.filter((domain) => rangeOf(domain) !== undefined);
  const acmeNetworks = ["127.0.0.0/8", "::1", ...ranges, ...acmeNetwork];
  const settings = { acmeNetworks, ...(acmeResolver && { acmeResolvers: acmeResolver }) };
  parseAcmeSettings(settings);
  return settings;
}

function givenSettings({ validators, port, scope, node, rotate }: UpOptions): GivenSettings {
  const count = validators && parseCount(validators, "--validators", MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE);
  if (scope !== undefined && scope.length > MAXIMUM_SCOPES) {
    throw new SwarmkeepError(`--scope accepts up to ${MAXIMUM_SCOPES} scopes, not ${scope.length}`, {
      kind: "usage",
      code: "bad-scope",
      advice: "Use a scope that covers several of them, such as grp:plant for grp:plant/line-2.",
    });
  }
  return {
    validators: count || undefined,
    port: port === undefined ? undefined : parseCount(port, "--port", HIGHEST_PORT, LOWEST_PORT),
    scopes: scope?.map(checkedScope),
    node,
    epochSeconds: rotate === undefined ? undefined : parseDuration(rotate, "--rotate", EPOCH),
  };
}

/** @throws SwarmkeepError `mesh-differs` if the settings differ from those of the existing mesh */
async function expectAsKept({ folder, chainPort, ...kept }: Workspace, given: GivenSettings): Promise<void> {
  const settings = [
    ["--validators", kept.validatorPorts.length, given.validators],
    ["--port", chainPort, given.port],
    ["--scope", kept.scopes?.join(" "), given.scopes?.join(" ")],
    ["--node", kept.node ?? "anvil", given.node],
    [
      "--rotate",
      kept.epochSeconds === undefined ? "never" : `${kept.epochSeconds}s`,
      given.epochSeconds && `${given.epochSeconds}s`,
    ],
  ] as const;
  const differing = settings.find(([, found, wanted]) => wanted !== undefined && wanted !== found);
  if (differing === undefined) return;
  await folder.close();
  const [option, found, wanted] = differing;
  throw new SwarmkeepError(`the mesh in ${folder.path} was created with ${option} ${found}, not ${wanted}`, {
    kind: "usage",
    code: "mesh-differs",
    advice: `Omit ${option} to continue it; --fresh creates a new mesh, as does another folder with --data.`,
    details: { option, found, wanted },
  });
}
