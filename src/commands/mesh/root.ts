/** `swarmkeep mesh root ...`: renewal and replacement of the root CA. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { type Command, Option } from "commander";

import { checkedNameSpace } from "../../base/encoding/x509/name-spaces.js";
import { meshLabel, meshName } from "../../base/encoding/x509/x509-names.js";
import { readAccountAddress } from "../../base/runtime/account-keystore.js";
import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { fingerprintOf } from "../../base/runtime/mesh-file.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import { writeOutput } from "../../base/runtime/output.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { when } from "../../base/statements/time.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import {
  type IdentityOption,
  type RecipientOption,
  identityOption,
  keySource,
  recipientOption,
} from "../shared/age-keys.js";
import { type CustodyOptions, custodyLocations } from "../shared/custody.js";
import {
  type KeystoreOptions,
  type TokenOptions,
  fastKeystore,
  keystoreCost,
  tokenKeyLocation,
  withTokenOptions,
} from "../shared/options.js";
import { meshFileOf, text, withOperator } from "../shared/sessions.js";
import { type Consent, YES, confirmPermanent, ownTerminal } from "../shared/terminal.js";
import { readExternalRoot } from "./external-root.js";
import { propose } from "./govern.js";
import { type MeshLedger, rootNumber, withLedger, withSender } from "../../committee/client/ledger.js";
import { hostTexts } from "../../ca/core/names/validator-hosts.js";
import { knownCompanyChain } from "../../operator/company/company-operator.js";
import { readOperatedMesh } from "../../operator/issuer/operated-mesh.js";
import { checkedCrlUrl } from "../../operator/mesh/certification.js";
import { type CertifiedNames, describeNames } from "../../operator/mesh/certified-names.js";
import { changedNameSpaces, checkedSharedNames } from "../../operator/names/permitting.js";
import type { StatedNames } from "../../operator/roots/proposed-names.js";
import { OPERATOR_ROLE, openOperatorFolder } from "../../operator/mesh/operator-folder.js";
import {
  ROOT_LIFETIMES,
  addLaterRoot,
  adoptRoot,
  createRoot,
  createRootInCustody,
  createRootInToken,
  readRootCertificate,
  successorLifetime,
} from "../../operator/mesh/root-ca.js";
import {
  expectChangeableRoot,
  pinOf,
  readCertifiedState,
  readRoots,
  waitingRoot,
  describeWaitingRoot,
} from "../../operator/mesh/root-state.js";
import { ROOT_REPLACEMENT } from "../../operator/proposals/kinds/root-replacement.js";
import { rootsPem } from "../../ca/client/roots/device-roots.js";
import {
  type RootWork,
  adoptCertificates,
  importSpare,
  nameSpare,
  proposeReplacement,
  renewRoot,
  replaceRoot,
} from "../../operator/roots/root-operator.js";
import { hasUnnamedSpare, spareFolder, sparePassphrase } from "../../operator/roots/spare-folder.js";
import { signDocumentsAgain, untilRootServed } from "../../operator/roots/root-publishing.js";
import { trustedRoots } from "../../ca/core/roots/root-history.js";
import { readPassphrase } from "../../base/runtime/passphrase.js";
import { makeSpare, requiredSpareLock, spareBackupCommand, spareLine } from "./spare-key.js";
import { END_OVERLAP } from "./overlap-option.js";
import { runningOverlap } from "../../ca/client/roots/ledger-overlap.js";
import { type OverlapChoice, expectOverlapMayEnd } from "../../operator/mesh/former-root.js";

/** One validator alone answers `cacerts`, and could name any root there. */
export const EST_CLIENTS =
  "EST clients  send their owners the root's file, to confirm what cacerts returns: docs/other-software/est.md#confirm-a-new-root";

export const ROOT_LIFETIME =
  "lifetime of the root certificate from now, 1h to 36525d (default: 7305d, which is 20 years)";
const SUCCESSOR_LIFETIME =
  "lifetime of the new root from now, 1h to 36525d (default: 20 years, or until a day after the present root if that is later)";

/** @throws SwarmkeepError `bad-duration` */
export function rootLifetimeOf(given: string | undefined, flag = "--lifetime"): number | undefined {
  return given === undefined ? undefined : parseDuration(given, flag, ROOT_LIFETIMES);
}

export function registerRoot(mesh: Command): void {
  const group = mesh.command("root").description("renew or replace the root CA, without touching devices");
  const external = (): Option =>
    new Option("--external-root <file>", "certificate of a new root whose key is held externally").conflicts([
      "lifetime",
      "pkcs11",
    ]);
  group
    .command("status")
    .description("show the current root, its expiry, and any pending replacement")
    .option("--mesh <file>", "mesh.json; by default that of the data folder")
    .option("--out <file>", "write the root there in PEM, with the previous one during an overlap")
    .action(action(status));
  group
    .command("renew")
    .description("extend the root certificate under the same key, even after it has expired")
    .option("--lifetime <time>", ROOT_LIFETIME)
    .action(action(renew));
  group
    .command("spare")
    .description("create a spare key in the founder's folder, and name it: only such a key can replace a lost root key")
    .addOption(recipientOption("the spare root key, and each backup,"))
    .option("--lifetime <time>", SUCCESSOR_LIFETIME)
    .addOption(external())
    .addOption(fastKeystore())
    .action(action(spare));
  group
    .command("adopt")
    .description("show the names in service, and record their certificates as signed by this folder")
    .option(...YES)
    .action(action(adopt));
  const replacing = group
    .command("replace")
    .description(ROOT_REPLACEMENT.command.description)
    .option("--lifetime <time>", SUCCESSOR_LIFETIME)
    .option(
      "--overlap <time>",
      "how long TLS software still receives the old root, at most until that root expires",
      "365d",
    )
    .addOption(new Option("--stolen", "the old key is stolen: there is no overlap").conflicts("overlap"))
    .option(...END_OVERLAP)
    .option("--domain [name...]", "with --stolen: the domains and IP ranges to permit, instead of the folder's own")
    .option("--shared [name...]", "with --stolen: the names that all validators share, instead of the folder's own")
    .option("--crl-url <address>", "with --stolen: the address of the CRL, instead of the folder's own")
    .addOption(
      new Option("--spare <folder>", "the old key is lost: use this spare key, after a public waiting time").conflicts([
        "lifetime",
        "externalRoot",
        "pkcs11",
        "custody",
      ]),
    )
    .addOption(identityOption("the spare key"))
    .option("--spare-passphrase-file <file>", "with --spare: its folder's passphrase, in place of a key of age")
    .addOption(external());
  withTokenOptions(replacing, "swarmkeep-root, the mesh's label and the key's number")
    .addOption(new Option("--custody <folder>", "data folder of `swarmkeep keys` with the new key").conflicts("pkcs11"))
    .option("--root-key <name>", "the new key is this p256 key in custody (experimental)")
    .option("--out <file>", "file for the proposal", ROOT_REPLACEMENT.fileName)
    .option(...YES)
    .option("--statement <file>", "a proposal that enough operators have approved")
    .action(action(replace));
}

interface RootOptions
  extends TokenOptions, CustodyOptions, KeystoreOptions, OverlapChoice, Consent, RecipientOption, IdentityOption {
  readonly out: string;
  readonly overlap: string;
  readonly lifetime?: string;
  readonly externalRoot?: string;
  readonly stolen?: boolean;
  /** True for an option without values. */
  readonly domain?: readonly string[] | true;
  readonly shared?: readonly string[] | true;
  readonly crlUrl?: string;
  readonly spare?: string;
  readonly sparePassphraseFile?: string;
  readonly statement?: string;
}

const now = (): number => seconds(systemClock);

function withWork(context: CommandContext, run: (work: RootWork) => Promise<void>): Promise<void> {
  return withOperator(context, async (operator) =>
    withLedger(await operator.meshFile(), async (ledger) => {
      await expectChangeableRoot(ledger);
      await withSender(ledger.endpoint, operator.wallet, (sender) => run({ operator, ledger, sender, now: now() }));
    }),
  );
}

/** Returns the current root and a waiting replacement, as a value and in lines. */
async function rootStatus(ledger: MeshLedger) {
  const [roots, waiting] = await Promise.all([readRoots(ledger), waitingRoot(ledger)]);
  const {
    current: { notAfter },
    replaced,
    overlapUntil,
  } = roots;
  const overlapEndedEarly =
    now() < overlapUntil && runningOverlap((await readCertifiedState(ledger)).projection, now()) === undefined;
  const overlap = overlapEndedEarly
    ? "ended early: the previous root has not certified the keys and names in service"
    : `TLS software is given the previous root too, until ${when(overlapUntil)}`;
  const value = {
    number: replaced.length,
    rootFingerprint: pinOf(roots),
    notAfter,
    overlapUntil,
    overlapEndedEarly,
    waiting,
  };
  const lines = [
    `root key     ${value.number === 0 ? "the original" : `replacement ${value.number}`}, ${now() > notAfter ? "expired at" : "valid until"} ${when(notAfter)}`,
    `to pin       SHA-256 ${bytesToHex(value.rootFingerprint)}`,
    "             (of this key's first certificate; renewals do not change it)",
    ...(now() < overlapUntil ? [`overlap      ${overlap}`] : []),
    ...describeWaitingRoot(waiting),
  ];
  return { roots, value, lines };
}

async function report(context: CommandContext, ledger: MeshLedger, ...further: string[]): Promise<void> {
  const { value, lines } = await rootStatus(ledger);
  context.print(value, [...lines, ...further].join("\n"));
}

async function status(
  context: CommandContext,
  { mesh, out }: { readonly mesh?: string; readonly out?: string },
): Promise<void> {
  await withLedger(await meshFileOf(context, mesh), async (ledger) => {
    const { roots, value, lines } = await rootStatus(ledger);
    if (out !== undefined) await writeOutput(out, rootsPem(trustedRoots(roots, now())), PUBLIC_FILE);
    context.print(value, lines.join("\n"));
  });
}

async function awaitValidators(context: CommandContext, ledger: MeshLedger): Promise<void> {
  if (context.globals.json !== true) {
    const { headSeconds } = await ledger.contracts.anchor.parameters();
    ownTerminal().write(
      `waiting for the committee to sign the change with its next head; it signs one every ${headSeconds} s\n`,
    );
  }
  await untilRootServed(ledger);
}

const filesLine = (context: CommandContext): string =>
  `files        agents follow by themselves; for other TLS software: ${context.next("mesh root status --out roots.pem")}`;

function renew(context: CommandContext, options: RootOptions): Promise<void> {
  const lifetime = rootLifetimeOf(options.lifetime);
  return withWork(context, async (work) => {
    await renewRoot(work, lifetime);
    await awaitValidators(context, work.ledger);
    await report(context, work.ledger, filesLine(context), EST_CLIENTS);
  });
}

async function termsOf({ ledger, operator }: RootWork, { lifetime, externalRoot, stolen }: RootOptions) {
  const [label, number] = [meshLabel(ledger.mesh.meshId), (await rootNumber(ledger)) + 1];
  const start = now() - CLOCK_SKEW_SECONDS;
  // A thief may have renewed the root, with an end of its choice.
  const previous =
    stolen === true ? await readRootCertificate(operator.folder.path) : (await readRoots(ledger)).current;
  return {
    // Each key has its own name, since some TLS software finds an issuer by name alone.
    name: `${meshName(label)} root ${number}`,
    keyLabel: `swarmkeep-root-${label}-${number}`,
    now: start,
    lifetime: rootLifetimeOf(lifetime) ?? successorLifetime(previous.notAfter, start),
    external: await readExternalRoot(externalRoot),
  };
}

async function spare(context: CommandContext, options: RootOptions): Promise<void> {
  const founder = resolve(context.dataFolder(OPERATOR_ROLE));
  const cost = keystoreCost(options);
  const [rootLifetime, externalRoot] = [rootLifetimeOf(options.lifetime), await readExternalRoot(options.externalRoot)];
  const { recipient } = options;
  const lock = () => requiredSpareLock(context, founder, { recipient });
  if (!existsSync(join(founder, "mesh.json"))) {
    return withOperator(context, async (operator) => {
      const previous = await makeSpare(operator, await lock(), { rootLifetime, externalRoot, cost });
      await printSpare(context, founder, previous);
    });
  }
  return withWork(context, async (work) => {
    const { name, now: start, lifetime } = await termsOf(work, options);
    const terms = { rootName: name, rootLifetime: lifetime, externalRoot, now: start, cost };
    // An earlier attempt may have stopped for the signature of an external root key, which covers that attempt's key.
    const isContinued = hasUnnamedSpare(founder) && work.operator.root.keptIn !== "file";
    const previous = isContinued ? undefined : await makeSpare(work.operator, await lock(), terms);
    await nameSpare(work);
    await printSpare(context, founder, previous);
  });
}

async function printSpare(context: CommandContext, founder: string, previous: string | undefined): Promise<void> {
  const folder = spareFolder(founder);
  const rootFingerprint = fingerprintOf((await readRootCertificate(folder)).encoded);
  context.print(
    { folder, rootFingerprint, account: await readAccountAddress(join(folder, "account.json")), previous },
    [
      spareLine(rootFingerprint),
      `folder       ${folder}, encrypted`,
      ...(previous === undefined ? [] : [`previous     ${previous}; delete it once a backup has the new key`]),
      `next         take it off this machine in a backup: ${await spareBackupCommand(context, founder)}`,
    ].join("\n"),
  );
}

async function newKey(work: RootWork, options: RootOptions): Promise<Uint8Array> {
  const { folder, sealer, custody } = work.operator;
  const terms = await termsOf(work, options);
  const [token, place] = [tokenKeyLocation(options, terms.keyLabel), custodyLocations(options).root];
  return addLaterRoot(folder.path, (empty) => {
    if (place && custody) return createRootInCustody(empty, { custody, place }, terms);
    if (terms.external !== undefined) return adoptRoot(empty, terms.external);
    if (token !== undefined) return createRootInToken(empty, token, terms.name, terms.now, terms.lifetime);
    return createRoot(empty, sealer, terms.name, terms.now, terms.lifetime);
  });
}

async function spareKey(
  context: CommandContext,
  work: RootWork,
  path: string,
  options: RootOptions,
): Promise<Uint8Array> {
  const [key, file] = [keySource(options, "the spare key"), options.sparePassphraseFile];
  if (resolve(path) === resolve(work.operator.folder.path)) return importSpare(work, work.operator);
  const passphrase =
    file === undefined
      ? ((await sparePassphrase(path, key)) ?? (await context.passphrase(work.operator.folder.path)))
      : await readPassphrase({ file }, path);
  const opened = await openOperatorFolder(path, passphrase);
  return importSpare(work, opened).finally(() => opened.close());
}

function adopt(context: CommandContext, consent: Consent): Promise<void> {
  return withOperator(context, async (operator) =>
    withLedger(await operator.meshFile(), async (ledger) => {
      const confirm = (names: CertifiedNames, rootEnds: number): Promise<void> => {
        const lines = [
          `The root is valid until ${when(rootEnds)}, and certifies ${describeNames(names)}.`,
          "Continue only if the founder chose all of this: a new root key will certify it too, even after a theft.",
        ];
        return confirmPermanent(context, consent, () => lines);
      };
      const names = await adoptCertificates({ operator, ledger }, confirm);
      const value = { hosts: hostTexts(names.hosts), shared: names.shared, domains: names.names, crlUrl: names.crlUrl };
      context.print(value, `recorded     ${describeNames(names)}`);
    }),
  );
}

/** @throws SwarmkeepError `names-need-stolen`, and the errors of invalid names */
function statedNames({ stolen, domain, shared, crlUrl }: RootOptions): StatedNames {
  if (stolen !== true && (domain ?? shared ?? crlUrl) !== undefined) {
    throw new SwarmkeepError("--domain, --shared and --crl-url apply only to the replacement of a stolen key", {
      kind: "usage",
      code: "names-need-stolen",
      advice:
        "Add --stolen. Otherwise change the names with `swarmkeep mesh names` or `swarmkeep mesh certify --again`.",
    });
  }
  const spacesOf = (given: readonly string[] | true): string[] => (given === true ? [] : given.map(checkedNameSpace));
  return {
    ...(domain !== undefined && { names: changedNameSpaces([], { permit: spacesOf(domain) }) }),
    ...(shared !== undefined && { shared: checkedSharedNames(spacesOf(shared)) }),
    ...(crlUrl !== undefined && { crlUrl: checkedCrlUrl(crlUrl) }),
  };
}

const willCertify = (names: CertifiedNames | undefined): string[] =>
  names === undefined ? [] : [`The new key will certify ${describeNames(names)}.`];

function replace(context: CommandContext, options: RootOptions): Promise<void> {
  const overlap = options.stolen === true ? 0 : parseDuration(options.overlap, "--overlap");
  const stated = statedNames(options);
  return withWork(context, async (work) => {
    if (options.statement !== undefined) return submit(context, work, options.statement, options);
    const ended = await expectOverlapMayEnd(work.ledger, { endOverlap: options.stolen ?? options.endOverlap });
    const certificate = await (options.spare === undefined
      ? newKey(work, options)
      : spareKey(context, work, options.spare, options));
    const isSpare = options.spare !== undefined;
    const { proposal, names, dropped } = await proposeReplacement(work, certificate, isSpare, overlap, stated);
    const choice = willCertify(names);
    if (dropped !== undefined) {
      choice.push(
        `It will not inherit the names in service: ${describeNames(dropped)}.`,
        "If they are yours, as after restoring an older backup, run `swarmkeep mesh root adopt` and propose again.",
      );
    }
    const notes = [...choice, ...ended, `Back up ${work.operator.folder.path} before you submit this.`];
    if (options.spare === undefined && work.operator.root.keptIn === "elsewhere") {
      notes.push(
        "The old key is not in this folder, and has to sign. If it is lost, propose its spare key with --spare.",
      );
    }
    await propose(context, ROOT_REPLACEMENT, proposal, notes, options.out);
  });
}

async function submit(context: CommandContext, work: RootWork, path: string, consent: Consent): Promise<void> {
  const { operator, ledger } = work;
  const proposal = ROOT_REPLACEMENT.parse(text(await readInput(path, 65_536)));
  const { description } = ROOT_REPLACEMENT.proposed(proposal);
  const confirm = (names: CertifiedNames | undefined): Promise<void> =>
    confirmPermanent(context, consent, () => [description, ...willCertify(names)]);
  const result = await replaceRoot(work, proposal, confirm);
  if ("waitsUntil" in result) return report(context, ledger, "next         run this command again after that time");
  await awaitValidators(context, ledger);
  await signDocumentsAgain({ ...operator, root: result.root }, ledger, now);
  const company = await knownCompanyChain(operator, await readOperatedMesh(ledger));
  const toCompany = `next         have the company certify the new key, and revoke its certificate of the old one: ${context.next("mesh company request")}`;
  await report(
    context,
    ledger,
    filesLine(context),
    EST_CLIENTS,
    ...(company?.path.length ? [toCompany] : []),
    `next         the old root's spare keys are void: ${context.next("mesh root spare")}`,
  );
}
