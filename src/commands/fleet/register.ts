/** `swarmkeep fleet register | append | keys`: puts batches on the ledger, and their channel keys on the validators. */
import type { Command } from "commander";

import { JOIN_METHOD_BITS } from "../../ca/client/provisioning/provisioning.js";
import { type BatchFolder, openBatchFolder } from "../../fleet/batch-folder.js";
import { endWithholding, keyedPositions, release, withhold } from "../../fleet/channel-keys/keyed-batch.js";
import { range, rebaseBatch, writeProvisioning } from "../../fleet/factory.js";
import {
  expectX509,
  permitsCsr,
  policyOf,
  expectBatchFits,
  expectX509BeforeRegistration,
  quotaPeriodOf,
} from "../../fleet/fleet-policy.js";
import {
  type FleetPolicy,
  type Registered,
  appendBatch,
  nextBase,
  placeOf,
  registerFleet,
  uploadChannelKeys,
} from "../../fleet/registrar.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import { type MeshLedger, withLedger, withSender } from "../../committee/client/ledger.js";
import { GRANT_COUNTING } from "../../ledger/compat/release.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { checkedScope, parseCount, parseDuration } from "../../base/runtime/option-values.js";
import { visibleText } from "../../base/statements/text.js";
import { type CommandContext, LIFETIMES, action } from "../../terminal/command.js";
import { withRegistrar, withValidators } from "../shared/sessions.js";
import { batchPath, provisioningContext } from "./batches.js";
import { type DeliveryOptions, devicePassphraseOption, passphrasesOf } from "./channel-keys.js";
import { sendAfterRegistration } from "./factory-keys.js";
import { withCommonNames } from "./common-name.js";
import { ISSUER_LIFETIME } from "../../ca/core/issuer/issuer-certificate.js";
import { unusedOption } from "../../terminal/unread-options.js";

const U32 = 0xffff_ffff;
const DAY = 86_400;

export function registerRegistration(group: Command): void {
  policyOptions(
    group
      .command("register")
      .description("register a new fleet with this batch")
      .argument("<name>", "name of the batch")
      .option("--grant <number>", "the grant to use, if there are several")
      .option("--rebase", "recreate the manifest if other batches were registered first"),
  ).action(action(registerFirst));
  group
    .command("append")
    .description("add a batch to a fleet")
    .argument("<name>", "name of the batch")
    .requiredOption("--fleet <number>", "number of the fleet")
    .option("--rebase", "recreate the manifest if other batches were registered first")
    .action(action(append));
  group
    .command("keys")
    .description(
      "send the channel keys of a registered batch to the members that lack them, and let `fleet run` do so from now on",
    )
    .argument("<name>", "name of the batch")
    .option("--withhold", "instead, stop sending and reporting them; members keep the keys that they have")
    .addOption(devicePassphraseOption())
    .action(action(sendKeys));
}

function policyOptions(command: Command): Command {
  return command
    .option("--scope <scope...>", "scopes of the fleet; by default that of the batch")
    .option("--maximum-lifetime <time>", "longest lifetime of certificates; by default the --lifetime of the batch")
    .option("--quota <number>", "certificates for each device in each period; by default 4")
    .option("--compact-only", "register the fleet even if its lifetime and quota rule out X.509 certificates")
    .option(
      "--no-csr",
      "forbid enrolment by EST or PKCS#10, and new keys that only a TLS handshake authorises, which one dishonest validator could replace",
    )
    .option(
      "--grace <time>",
      "how long after its expiry a certificate can be renewed; by default 24h, and 366d for --first-boot agent",
    );
}

interface RegisterOptions {
  readonly grant?: string;
  readonly rebase?: boolean;
  readonly scope?: readonly string[];
  readonly maximumLifetime?: string;
  readonly quota?: string;
  readonly grace?: string;
  readonly compactOnly?: boolean;
  readonly csr: boolean;
}

async function registerFirst(context: CommandContext, options: RegisterOptions, name = ""): Promise<void> {
  const grantId = options.grant === undefined ? undefined : BigInt(parseCount(options.grant, "--grant", U32));
  options.scope?.forEach(checkedScope);
  const longest =
    options.maximumLifetime === undefined
      ? undefined
      : parseDuration(options.maximumLifetime, "--maximum-lifetime", LIFETIMES);
  const terms = {
    quota: parseCount(options.quota ?? "4", "--quota", 0xffff),
    joinMethods: Object.values(JOIN_METHOD_BITS)
      .filter((bit) => options.csr || bit !== JOIN_METHOD_BITS.csr)
      .reduce((all, bit) => all | bit, 0),
    graceSeconds: parseDuration(options.grace ?? "24h", "--grace", { ...LIFETIMES, minimum: 1 }),
  };
  await onLedger(context, name, options.rebase === true, async (ledger, registrar, batch) => {
    const { scope, lifetimeSeconds } = batch.facts;
    const policy: FleetPolicy = {
      ...terms,
      // Default to the longest grace, because first-boot devices have no manifest key with which to enrol again.
      ...(options.grace === undefined && batch.facts.firstBoot === "agent" && { graceSeconds: LIFETIMES.maximum }),
      maximumLifetime: longest ?? lifetimeSeconds,
      scopes: options.scope ?? [scope],
    };
    await expectBatchFits(batch, policy);
    const known = await placeOf(ledger, batch);
    if (known === undefined && options.compactOnly !== true) await expectX509BeforeRegistration(ledger, policy);
    if (known !== undefined && !options.csr && permitsCsr(await policyOf(ledger, known.fleetId))) {
      throw new SwarmkeepError(
        `the batch ${name} is already in fleet ${known.fleetId}, which permits the join method csr`,
        {
          kind: "usage",
          code: "option-conflict",
          advice: "A fleet's policy cannot be changed. Give --no-csr when you register a new batch.",
        },
      );
    }
    if (known !== undefined) expectSamePolicy(options, policy, await policyOf(ledger, known.fleetId));
    return withSender(ledger.endpoint, registrar, (sender) =>
      registerFleet(ledger, sender, batch, { grantId, policy }),
    );
  });
}

/** A repeated registration only completes the first one. @throws SwarmkeepError `option-unused` */
function expectSamePolicy(options: RegisterOptions, wanted: FleetPolicy, registered: FleetPolicy): void {
  const given = [
    ["--scope", "scopes", options.scope !== undefined],
    ["--maximum-lifetime", "maximumLifetime", options.maximumLifetime !== undefined],
    ["--quota", "quota", options.quota !== undefined],
    ["--grace", "graceSeconds", options.grace !== undefined],
  ] as const;
  for (const [flag, field, isGiven] of given) {
    if (!isGiven || String(wanted[field]) === String(registered[field])) continue;
    throw unusedOption(flag, `on a registered batch, whose fleet keeps the value ${String(registered[field])}`);
  }
}

async function append(
  context: CommandContext,
  options: { readonly fleet: string; readonly rebase?: boolean },
  name = "",
): Promise<void> {
  const fleetId = parseCount(options.fleet, "--fleet");
  await onLedger(context, name, options.rebase === true, async (ledger, registrar, batch) => {
    const known = await placeOf(ledger, batch);
    if (known === undefined) await expectBatchFits(batch, await policyOf(ledger, fleetId));
    else if (known.fleetId !== fleetId) throw unusedOption("--fleet", `on a batch that is in fleet ${known.fleetId}`);
    return withCommonNames(context, ledger, registrar, { fleetId, batch: name }, () =>
      withSender(ledger.endpoint, registrar, (sender) => appendBatch(ledger, sender, batch, fleetId)),
    );
  });
}

/** Registers a batch with `work`, then completes the devices' files and sends the channel keys to the validators. */
async function onLedger(
  context: CommandContext,
  name: string,
  rebase: boolean,
  work: (ledger: MeshLedger, registrar: RegistrarFolder, batch: BatchFolder) => Promise<Registered>,
): Promise<void> {
  await withRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, async (ledger) => {
      const provisioning = await provisioningContext(ledger);
      const found = await openBatchFolder(batchPath(registrar, name));
      const base = await nextBase(ledger);
      const moves = rebase && found.facts.registered === undefined && found.facts.base !== base;
      // Ask the ledger before renumbering: after a crash or a restore, the folder may not show that the batch is
      // registered.
      const batch =
        moves && (await placeOf(ledger, found)) === undefined ? await rebaseBatch(found, base, provisioning) : found;
      const registered = await work(ledger, registrar, batch);
      const { facts, file } = registered.batch;
      await writeProvisioning(file, await batch.records(), facts, provisioning, range(facts.deliveries));
      const uploads = await handOver(ledger, registrar, registered, await passphrasesOf(context, registrar, {}));
      const withoutX509 = await x509Problem(ledger, registered.fleetId);
      const factory =
        withoutX509 === undefined
          ? await sendAfterRegistration(context, { ledger, registrar, name }, registered)
          : undefined;
      const { grantId } = await ledger.contracts.fleets.fleetOf(registered.fleetId);
      const { remaining } = await ledger.contracts.fleets.grantOf(grantId);
      context.print(
        {
          fleet: registered.fleetId,
          batch: facts.registered?.batch,
          base: facts.base,
          count: facts.count,
          grant: Number(grantId),
          left: Number(remaining),
          x509: withoutX509 === undefined,
          uploads,
          factoryKeys: factory?.keys,
        },
        [
          `fleet        ${registered.fleetId}, batch ${facts.registered?.batch}, devices ${facts.base} to ${facts.base + facts.count - 1}`,
          `grant        ${grantId}, ${remaining} devices left; ${GRANT_COUNTING[await ledger.release()]}`,
          `gas          ${registered.receipt?.gasUsed ?? "none: it was already on the ledger"}`,
          `X.509        ${withoutX509 ?? "available to its devices"}`,
          ...(await longLifetimeLines(ledger, registered.fleetId)),
          ...uploadLines(context, uploads),
          ...(factory?.lines ?? []),
        ].join("\n"),
      );
    }),
  );
}

/** Returns output lines that explain the consequences if the fleet's certificates can last longer than a day. */
async function longLifetimeLines(ledger: MeshLedger, fleetId: number): Promise<string[]> {
  const policy = await policyOf(ledger, fleetId);
  if (policy.maximumLifetime <= DAY) return [];
  const days = Number(((await quotaPeriodOf(ledger, policy)) / DAY).toPrecision(2));
  return [
    `quota        ${policy.quota} certificates of the longest lifetime for each device in ${days} days`,
    `P-256 issuer its certificates end with it, within ${ISSUER_LIFETIME / DAY} days unless the founder has given it a longer --lifetime`,
  ];
}

/** The reason why the fleet is not eligible for X.509 certificates; undefined if it is. */
async function x509Problem(ledger: MeshLedger, fleetId: number): Promise<string | undefined> {
  try {
    await expectX509(ledger, await policyOf(ledger, fleetId));
    return undefined;
  } catch (error) {
    if (!(error instanceof SwarmkeepError) || error.code !== "x509-not-offered") throw error;
    return `not available: ${error.message}`;
  }
}

interface UploadLine {
  readonly account: string;
  readonly keys: number;
  readonly problem: string | undefined;
  readonly [key: string]: string | number | undefined;
}

async function handOver(
  ledger: MeshLedger,
  registrar: RegistrarFolder,
  registered: Registered,
  passphrases: readonly string[],
): Promise<UploadLine[]> {
  if ((await keyedPositions(registered.batch)).length === 0) return [];
  const uploads = await withValidators(ledger, (validators) =>
    uploadChannelKeys(ledger, validators, { ...registrar, passphrases }, registered),
  );
  return uploads.map(({ account, keys, error }) => ({
    account,
    keys,
    problem: error === undefined ? undefined : error instanceof Error ? error.message : String(error),
  }));
}

function uploadLines(context: CommandContext, uploads: readonly UploadLine[]): string[] {
  const lines = uploads.map(
    ({ account, keys, problem }) => `channel keys ${account} ${visibleText(problem ?? String(keys))}`,
  );
  const daemon = `daemon       members that lack keys, now or later, get them from: ${context.next("fleet run")}`;
  return lines.length === 0 ? [] : [...lines, daemon];
}

async function sendKeys(
  context: CommandContext,
  options: DeliveryOptions & { readonly withhold?: boolean },
  name = "",
): Promise<void> {
  if (options.withhold === true) {
    await withRegistrar(context, async (registrar) => withhold(await openBatchFolder(batchPath(registrar, name))));
    return context.print(
      { uploads: [], withheld: true },
      `withheld     the channel keys of batch ${name} are not sent any more`,
    );
  }
  await withRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, async (ledger) => {
      const batch = await openBatchFolder(batchPath(registrar, name));
      const fleetId = (batch.facts.registered ?? (await placeOf(ledger, batch)))?.fleetId;
      if (fleetId === undefined) {
        throw new SwarmkeepError(`the batch ${name} is not registered yet`, {
          kind: "usage",
          code: "not-registered",
          advice: `Run \`swarmkeep fleet register ${name}\` first.`,
        });
      }
      await release(batch, registrar.address);
      await endWithholding(batch);
      const uploads = await handOver(
        ledger,
        registrar,
        { batch, fleetId, receipt: undefined },
        await passphrasesOf(context, registrar, options),
      );
      context.print({ uploads }, uploadLines(context, uploads).join("\n"));
    }),
  );
}
