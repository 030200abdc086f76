/** `swarmkeep fleet register | append | keys`: puts batches on the ledger, and their channel keys on the validators. */
import { type Command, Option } from "commander";

import { openBatchFolder } from "../../fleet/batch-folder.js";
import { endWithholding, keyedPositions, release, withhold } from "../../fleet/channel-keys/keyed-batch.js";
import { lifetimeForBudget } from "../../ca/core/outage-budget.js";
import { permitsCsr, policyOf, quotaPeriodOf } from "../../fleet/fleet-policy.js";
import { placeOf } from "../../fleet/registrar.js";
import { tighteningsOf } from "../../fleet/tightening.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { GRANT_COUNTING } from "../../ledger/release.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { LIFETIMES, checkedScope, parseCount, parseDuration } from "../../base/runtime/option-values.js";
import { visibleText } from "../../base/statements/text.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { FLEET, fleetNumber } from "../shared/fleet-option.js";
import { withRegistrar, withSession } from "../shared/sessions.js";
import { batchPath } from "../../registrar/batches.js";
import type { KeyUpload, RegisterRequest } from "../../registrar/operations/register-types.js";
import { register } from "../../registrar/operations/register.js";
import { sendChannelKeys } from "../../registrar/registration.js";
import { type DeliveryOptions, devicePassphraseOption, passphrasesOf } from "./channel-keys.js";
import { factoryKeyLines } from "./factory-keys.js";
import { warn } from "../shared/warning.js";
import { notedLabel } from "./profile-text.js";
import { ISSUER_LIFETIME } from "../../issuer/core/issuer-certificate.js";

const U32 = 0xffff_ffff;
const DAY = 86_400;

export function registerRegistration(group: Command): void {
  policyOptions(
    group
      .command("register")
      .description("register a new fleet with this batch, and tighten it")
      .argument("<name>", "name of the batch")
      .option("--grant <number>", "the grant to use, if there are several")
      .option("--rebase", "recreate the manifest if other batches were registered first"),
  ).action(action(registerFirst));
  group
    .command("append")
    .description("add a batch to a fleet")
    .argument("<name>", "name of the batch")
    .requiredOption("--fleet <fleet>", FLEET)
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

export const allowOverlapOption = (): Option =>
  new Option(
    "--allow-overlap",
    "register a new fleet even if its group equals, contains or lies within another fleet's",
  );

export const newFleetOption = (): Option =>
  new Option(
    "--new-fleet",
    "found a fleet even if this folder lacks one of the registrar's fleets, or another one has these serial numbers",
  );

function policyOptions(command: Command): Command {
  return command
    .option("--scope <scope...>", "scopes of the fleet; by default that of the batch")
    .addOption(allowOverlapOption())
    .addOption(newFleetOption())
    .option("--maximum-lifetime <time>", "longest lifetime of certificates; by default the --lifetime of the batch")
    .option("--quota <number>", "certificates for each device in each period; by default 4")
    .option("--compact-only", "register the fleet even if its lifetime and quota rule out X.509 certificates")
    .addOption(
      new Option(
        "--allow-csr",
        "permit enrolment by EST, CoAP or PKCS#10; by default only if the batch has such devices, certificates or pre-shared keys",
      ).conflicts("csr"),
    )
    .option(
      "--no-csr",
      "forbid that also for a batch with certificates or pre-shared keys, whose devices run the agent",
    )
    .option("--grace <time>", "how long after its expiry a certificate can be renewed; by default 366d");
}

interface RegisterOptions {
  readonly grant?: string;
  readonly rebase?: boolean;
  readonly scope?: readonly string[];
  readonly allowOverlap?: boolean;
  readonly newFleet?: boolean;
  readonly maximumLifetime?: string;
  readonly quota?: string;
  readonly grace?: string;
  readonly compactOnly?: boolean;
  readonly allowCsr?: boolean;
  readonly csr: boolean;
}

async function registerFirst(context: CommandContext, options: RegisterOptions, batch = ""): Promise<void> {
  const { grant, maximumLifetime, quota, grace, compactOnly, rebase, allowOverlap, newFleet } = options;
  const terms = {
    scopes: options.scope?.map(checkedScope),
    ...(grant !== undefined && { grant: parseCount(grant, "--grant", U32) }),
    ...(maximumLifetime !== undefined && {
      maximumLifetimeSeconds: parseDuration(maximumLifetime, "--maximum-lifetime", LIFETIMES),
    }),
    ...(quota !== undefined && { quota: parseCount(quota, "--quota", 0xffff) }),
    ...(grace !== undefined && { graceSeconds: parseDuration(grace, "--grace", { ...LIFETIMES, minimum: 1 }) }),
    allowOverlap,
    newFleet,
    compactOnly,
    csr: options.csr ? options.allowCsr : false,
  };
  await registerAndPrint(context, { batch, terms, rebase });
}

async function append(
  context: CommandContext,
  options: { readonly fleet: string; readonly rebase?: boolean },
  batch = "",
): Promise<void> {
  await registerAndPrint(context, { batch, fleet: await fleetNumber(context, options.fleet), rebase: options.rebase });
}

function registerAndPrint(context: CommandContext, request: RegisterRequest): Promise<void> {
  return withSession(context, async (session) => {
    const result = await register(session, request);
    const { fleet, batchNumber, base, count, grant, left, x509Problem, uploads, factoryKeys } = result;
    for (const warning of result.warnings) warn(context, warning);
    const [counting, lifetimeLines] = await session.connected(
      async ({ ledger }) => [GRANT_COUNTING[await ledger.release()], await longLifetimeLines(ledger, fleet)] as const,
    );
    const { csr, tightened } = await session.connected(async ({ ledger }) => ({
      csr: permitsCsr(await policyOf(ledger, fleet)),
      tightened: (await tighteningsOf(ledger, [fleet])).get(fleet) ?? null,
    }));
    const profile = await notedLabel(session.folder, fleet);
    context.print(
      {
        fleet,
        batch: batchNumber,
        base,
        count,
        grant,
        left,
        x509: x509Problem === null,
        tightened,
        csr,
        profile,
        uploads,
        factoryKeys: factoryKeys?.problem ? 0 : (factoryKeys?.keys ?? undefined),
      },
      [
        `fleet        ${fleet}, batch ${batchNumber}, devices ${base} to ${base + count - 1}`,
        `grant        ${grant}, ${left} devices left; ${counting}`,
        `gas          ${result.gasUsed ?? "none: it was already on the ledger"}`,
        `X.509        ${x509Problem === null ? "available to its devices" : `not available: ${x509Problem}`}`,
        ...lifetimeLines,
        ...(profile === undefined ? [] : [`profile      ${profile}`]),
        `EST, CoAP    ${csr ? "permitted" : "not permitted; such devices need a fleet of `fleet register --allow-csr`"}`,
        `tightened    ${tightened === null ? "unknown: too few validators answer" : tightened ? "yes" : "no: `swarmkeep doctor` has the next step"}`,
        ...uploadLines(context, uploads),
        ...factoryKeyLines(context, request.batch, factoryKeys),
      ].join("\n"),
    );
  });
}

/** Returns output lines that explain the consequences if the fleet's certificates can last longer than by default. */
async function longLifetimeLines(ledger: MeshLedger, fleetId: number): Promise<string[]> {
  const policy = await policyOf(ledger, fleetId);
  if (policy.maximumLifetime <= lifetimeForBudget(await ledger.contracts.anchor.parameters())) return [];
  const days = Number(((await quotaPeriodOf(ledger, policy)) / DAY).toPrecision(2));
  return [
    `quota        ${policy.quota} certificates of the longest lifetime for each device in ${days} days`,
    `P-256 issuer its certificates end with it, within ${ISSUER_LIFETIME / DAY} days unless the founder has given it a longer --lifetime`,
  ];
}

function uploadLines(context: CommandContext, uploads: readonly KeyUpload[]): string[] {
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
  const withoutKeys = `unchanged    the batch ${name} has no pre-shared keys, and so no channel keys`;
  if (options.withhold === true) {
    const withheld = await withRegistrar(context, async (registrar) => {
      const batch = await openBatchFolder(batchPath(registrar, name));
      if ((await keyedPositions(batch)).length === 0) return false;
      await withhold(batch);
      return true;
    });
    const text = withheld ? `withheld     the channel keys of batch ${name} are not sent any more` : withoutKeys;
    return context.print({ uploads: [], withheld }, text);
  }
  await withSession(context, (session) =>
    session.inTurn((turn) =>
      turn.connected(async (connection) => {
        const [{ registrar }, { ledger }] = [turn, connection];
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
        const uploads = await sendChannelKeys(
          turn,
          connection,
          { batch, fleetId, receipt: undefined },
          await passphrasesOf(context, registrar, options),
        );
        context.print({ uploads }, uploadLines(context, uploads).join("\n") || withoutKeys);
      }),
    ),
  );
}
