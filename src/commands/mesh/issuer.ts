/** `swarmkeep mesh issuer ...` and `swarmkeep mesh root-crl`: the P-256 issuer, and the CRLs of both roots. */
import { type Command, Option } from "commander";

import { meshLabel } from "../../base/encoding/x509/x509-names.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { parseCount, parseDuration } from "../../base/runtime/option-values.js";
import { quorumOf } from "../../base/statements/quorum.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { type TokenOptions, missing, tokenKeyLocation, withTokenOptions } from "../shared/options.js";
import { meshFileOf, withOperator } from "../shared/sessions.js";
import { type Consent, YES, confirmPermanent, ownTerminal } from "../shared/terminal.js";
import { type MeshLedger, rootNumber, withLedger } from "../../committee/client/ledger.js";
import type { OperatorFolder } from "../../operator/mesh/operator-folder.js";
import { linkRootToToken } from "../../operator/mesh/root-ca.js";
import { followCompanyChain } from "../../operator/company/company-operator.js";
import { type Published, documentHolders } from "../../operator/issuer/document-holders.js";
import { handoverWarnings } from "../../operator/issuer/issuer-key.js";
import { type ChainChange, IssuerOperator } from "../../operator/issuer/issuer-operator.js";
import {
  describeIssuer,
  fetchRootDocuments,
  issuerCost,
  issuerReport,
  lifetimeRisk,
  writePublicFiles,
} from "../../operator/issuer/issuer-report.js";
import { type OperatedMesh, operatedMesh, readOperatedMesh } from "../../operator/issuer/operated-mesh.js";
import { ROOT_CRL_LIFETIMES, renewFirstRootCrl } from "../../operator/issuer/root-lists.js";
import { type RootOwner, secondRootFolder } from "../../operator/issuer/second-root.js";
import { usableIssuers } from "../../issuer/core/chain.js";
import { type RootDocuments, rootDeadlines } from "../../issuer/core/root-deadlines.js";
import { asDeadlines } from "../../ca/core/roots/document-deadlines.js";
import { ISSUER_LIFETIMES } from "../../issuer/core/issuer-certificate.js";
import { readExternalRoot } from "./external-root.js";
import { EST_CLIENTS, ROOT_LIFETIME, rootLifetimeOf } from "./root.js";
import { shortfallOf } from "../../ca/core/outage-budget.js";

const LIFETIME = "lifetime of the CRL, 1d to 365d (default: the previous CRL's lifetime, or else 365d)";
const KEY_LIFETIME =
  "lifetime of the issuer, 90d to 7305d; a longer one is a greater risk (default: the newest issuer's, or else 90d)";
const COMPROMISED = "give compromise as the revocation reason, instead of replacement";

export function registerIssuer(mesh: Command): void {
  const group = mesh
    .command("issuer")
    .description("the P-256 issuer (experimental), for TLS software that cannot read Ed25519");
  const adding = group
    .command("add")
    .description("add the experimental P-256 issuer with a root of its own; repeat the command after a failure")
    .addOption(
      new Option("--external-root <file>", "certificate of a P-256 root whose key is held externally").conflicts(
        "pkcs11",
      ),
    );
  withTokenOptions(adding, "swarmkeep-p256-root and the mesh's label")
    .option("--root-key-label <label>", "label of the first root's key in the same token, to sign there from now on")
    .option(
      "--replace-root",
      "replace a P-256 root whose folder p256 is lost or was renamed; renew one that expires within a year",
    )
    .option("--stolen", "with --replace-root: the old key is stolen, so there is no overlap")
    .option("--lifetime <time>", KEY_LIFETIME)
    .option(...YES)
    .action(action(add));
  group
    .command("renew")
    .description("certify a new key of the experimental issuer beside the old one, and sign its root's CRL, if due")
    .option("--force", "certify a new key although more than 37 days are left")
    .option("--lifetime <time>", KEY_LIFETIME)
    .action(action(renew));
  group
    .command("renew-root")
    .description("extend the experimental issuer's root under the same key, even after it has expired")
    .option("--lifetime <time>", ROOT_LIFETIME)
    .action(action(renewRoot));
  group
    .command("end-overlap")
    .description("withdraw the experimental issuer's previous root before the end of its overlap")
    .option(...YES)
    .action(action(endOverlap));
  group
    .command("revoke")
    .description("revoke an experimental issuer in its root's CRL, and have validators erase its key")
    .argument("<number>", "the issuer's number")
    .option("--compromised", COMPROMISED)
    .option(...YES)
    .action(action(revoke));
  group
    .command("crl")
    .description("sign the CRL of the experimental issuer's root again")
    .option("--lifetime <time>", LIFETIME)
    .action(action(crl));
  group
    .command("show")
    .description("show the experimental issuer, the roots' CRLs and the company's chain as the validators serve them")
    .option("--mesh <file>", "mesh.json; by default that of the data folder")
    .option("--out <folder>", "write the roots, their CRLs and the issuers' certificates there, in PEM")
    .action(action(show));
  mesh
    .command("root-crl")
    .description("sign a CRL of the root CA, for software that checks the revocation of a whole chain")
    .option("--lifetime <time>", LIFETIME)
    .option("--revoke <generation>", "revoke the cross-certificates of this generation of group keys")
    .option("--compromised", COMPROMISED)
    .option(...YES)
    .action(action(rootCrl));
}

const now = (): number => seconds(systemClock);

export function withMesh<T>(
  context: CommandContext,
  work: (operator: OperatorFolder, mesh: OperatedMesh) => Promise<T>,
  read = operatedMesh,
): Promise<T> {
  return withOperator(context, async (operator) =>
    withLedger(await operator.meshFile(), async (ledger) => work(operator, await read(ledger))),
  );
}

function issuerOperator(keeper: RootOwner, mesh: OperatedMesh, lifetime?: number): IssuerOperator {
  for (const line of lifetimeRisk(mesh.quorum, lifetime)) ownTerminal().write(`${line}\n`);
  return new IssuerOperator({ keeper, mesh, now, lifetime, onWait: (what) => ownTerminal().write(`${what}\n`) });
}

function printChange(
  context: CommandContext,
  { generation, quorum, outageBudgetSeconds }: OperatedMesh,
  documents: Partial<RootDocuments>,
  { isChanged, members, failures }: Published & { readonly isChanged: boolean },
  ...further: string[]
): void {
  const report = issuerReport({ chain: undefined, firstRootCrl: undefined, ...documents }, generation, now());
  const list = documents.firstRootCrl ?? documents.chain?.rootCrl;
  const shortfall = list && shortfallOf(list.nextUpdate - list.thisUpdate, outageBudgetSeconds);
  if (shortfall !== undefined) report.warnings.push(`this root's CRLs ${shortfall}: sign one with a longer lifetime`);
  const lines = [
    ...describeIssuer(report, now()),
    `validators   ${members} of ${quorum.n} in office have it${isChanged ? "" : "; nothing had to be signed"}`,
    ...failures.map((failure) => `not stored   ${failure}`),
    `files        ${context.next("mesh issuer show")} --out FOLDER`,
    ...further,
  ];
  context.print({ ...report, changed: isChanged, members, failures }, lines.join("\n"));
}

function change(
  context: CommandContext,
  work: (issuer: IssuerOperator) => Promise<ChainChange>,
  read = operatedMesh,
  lifetime?: number,
): Promise<void> {
  return withMesh(
    context,
    async (operator, mesh) => {
      const changed = await work(issuerOperator(operator, mesh, lifetime));
      printChange(context, mesh, { chain: changed.chain }, changed);
    },
    read,
  );
}

interface KeyCommand {
  readonly lifetime?: string;
}

function keyLifetimeOf({ lifetime }: KeyCommand): number | undefined {
  return lifetime === undefined ? undefined : parseDuration(lifetime, "--lifetime", ISSUER_LIFETIMES);
}

interface AddCommand extends TokenOptions, KeyCommand, Consent {
  readonly stolen?: boolean;
  readonly externalRoot?: string;
  readonly rootKeyLabel?: string;
  readonly replaceRoot?: boolean;
}

async function add(context: CommandContext, options: AddCommand): Promise<void> {
  const { externalRoot, rootKeyLabel, replaceRoot, stolen } = options;
  if (stolen === true && replaceRoot !== true) missing("--replace-root");
  const lifetime = keyLifetimeOf(options);
  const external = await readExternalRoot(externalRoot);
  await withMesh(context, async (operator, mesh) => {
    const token = tokenKeyLocation(options, `swarmkeep-p256-root-${meshLabel(mesh.meshId)}`);
    let { root } = operator;
    let confirm: (() => Promise<void>) | undefined = () => confirmCost(context, options, mesh);
    if (rootKeyLabel !== undefined) {
      const place = { ...(token ?? missing("--pkcs11 <module>")), key: rootKeyLabel };
      // The link already changes the folder.
      await confirm();
      confirm = undefined;
      root = await linkRootToToken(operator.folder.path, root, place);
    }
    const onRootKept = (): void =>
      ownTerminal().write(
        `warning: the mesh keeps its P-256 root. To replace it, rename ${secondRootFolder(operator)}, run \`swarmkeep mesh root replace\`, and then give --replace-root.\n`,
      );
    const adding = { external, token, replaceRoot, stolen, ...(confirm && { confirm }), onRootKept };
    const changed = await issuerOperator({ ...operator, root }, mesh, lifetime).add(adding);
    await followCompanyChain({ keeper: { ...operator, root }, mesh, now: now() });
    const renewal = `renewal      the issuer ends unless \`${context.next("mesh issuer renew")}\` runs weekly on this machine; with --lifetime it can last for years: docs/options/issuer.md#renew-it`;
    printChange(context, mesh, { chain: changed.chain }, changed, renewal, EST_CLIENTS);
  });
}

/** Shows the issuer's lower threshold also with `--yes`. */
async function confirmCost(context: CommandContext, consent: Consent, { quorum }: OperatedMesh): Promise<void> {
  const cost = issuerCost(quorum);
  if (consent.yes === true) ownTerminal().write(`${cost.join("\n")}\n`);
  await confirmPermanent(context, consent, () => cost, { question: "Add it?" });
}

function renew(context: CommandContext, options: KeyCommand & { readonly force?: boolean }): Promise<void> {
  return change(context, (issuer) => issuer.renew(options.force), operatedMesh, keyLifetimeOf(options));
}

function renewRoot(context: CommandContext, options: KeyCommand): Promise<void> {
  const lifetime = rootLifetimeOf(options.lifetime);
  return withMesh(context, async (operator, mesh) => {
    const changed = await issuerOperator(operator, mesh).renewRoot(lifetime);
    printChange(context, mesh, { chain: changed.chain }, changed, EST_CLIENTS);
  });
}

async function endOverlap(context: CommandContext, consent: Consent): Promise<void> {
  await confirmPermanent(context, consent, () => [
    "TLS software that has only the previous P-256 root will refuse the mesh.",
  ]);
  await change(context, (issuer) => issuer.endOverlap(), readOperatedMesh);
}

interface ListCommand extends Consent {
  readonly lifetime?: string;
  readonly revoke?: string;
  readonly compromised?: boolean;
}

const reasonOf = ({ compromised }: ListCommand) => (compromised === true ? "compromised" : "replaced");

function lifetimeOf({ lifetime }: ListCommand): number | undefined {
  return lifetime === undefined ? undefined : parseDuration(lifetime, "--lifetime", ROOT_CRL_LIFETIMES);
}

async function revoke(context: CommandContext, options: ListCommand, given: string): Promise<void> {
  const number = parseCount(given, "the issuer's number", 0xffff_ffff, 1);
  await confirmPermanent(context, options, () => [
    `about to revoke issuer ${number}, and with it all certificates that it has signed`,
  ]);
  return change(context, (issuer) => issuer.revoke(number, reasonOf(options)), readOperatedMesh);
}

function crl(context: CommandContext, options: ListCommand): Promise<void> {
  const lifetime = lifetimeOf(options);
  return change(context, (issuer) => issuer.renewCrl(lifetime));
}

async function rootCrl(context: CommandContext, options: ListCommand): Promise<void> {
  const lifetime = lifetimeOf(options);
  if (options.compromised === true && options.revoke === undefined) missing("--revoke <generation>");
  const listed =
    options.revoke === undefined
      ? undefined
      : ({ generation: parseCount(options.revoke, "--revoke", 0xffff_ffff, 1), reason: reasonOf(options) } as const);
  if (listed !== undefined) {
    await confirmPermanent(context, options, () => [
      `about to revoke the cross-certificates of generation ${listed.generation}, and with them all X.509 certificates of those group keys`,
    ]);
  }
  await withMesh(
    context,
    async (keeper, mesh) => {
      const { list, ...published } = await renewFirstRootCrl({ keeper, mesh, now: now(), lifetime, revoke: listed });
      printChange(context, mesh, { firstRootCrl: list }, { ...published, isChanged: true });
    },
    listed === undefined ? operatedMesh : readOperatedMesh,
  );
}

/**
 * Fetches the documents that the root signs from the committee in office. Returns them with a report, as a value
 * and as text lines.
 */
export async function issuerStatus(ledger: MeshLedger) {
  const [holders, office] = await Promise.all([
    documentHolders(ledger, "committee"),
    ledger.contracts.groupKeys.office(),
  ]);
  // Avoid reading the ledger's history unless the root key has been replaced.
  const trust = (await rootNumber(ledger)) === 0 ? ledger.mesh : await readOperatedMesh(ledger);
  const documents = await fetchRootDocuments(trust, holders);
  const generation = Number(office.generation);
  const report = issuerReport(documents, generation, now());
  if (documents.chain !== undefined) {
    const numbers = usableIssuers(documents.chain, generation, now()).map(({ number }) => number);
    const term = { epoch: Number(office.epoch), needed: quorumOf(office.committee.length).t };
    report.warnings.push(...(await handoverWarnings(holders, numbers, term)));
  }
  const deadlines = asDeadlines(rootDeadlines(documents, generation, now()));
  return { documents, report, deadlines, lines: describeIssuer(report, now()) };
}

async function show(
  context: CommandContext,
  options: { readonly mesh?: string; readonly out?: string },
): Promise<void> {
  await withLedger(await meshFileOf(context, options.mesh), async (ledger) => {
    const { documents, report, lines } = await issuerStatus(ledger);
    if (documents.answering === 0) {
      throw new SwarmkeepError("no member of the committee answered", {
        kind: "network",
        code: "validators-unreachable",
        advice: "Check that the validators run and can be reached from this machine.",
      });
    }
    const files =
      options.out === undefined ? [] : await writePublicFiles(options.out, await readOperatedMesh(ledger), documents);
    const none = report.p256 === undefined ? ["P-256 issuer none; `swarmkeep mesh issuer add` adds it"] : [];
    context.print({ ...report, files }, [...lines, ...none, ...files.map((path) => `file         ${path}`)].join("\n"));
  });
}
