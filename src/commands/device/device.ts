/** `device` commands, for the owner of a device. The work is done in src/device/mesh. */
import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";
import type { Certificate } from "../../ca/core/certificate.js";
import { keepRunning, untilWritable } from "../../device/keep-running.js";
import type { OpenedDevice } from "../../device/open.js";
import { runOnce } from "../../device/run-once.js";
import { enrolmentAttribute, makeCertificateRequest } from "../../ca/core/x509/csr-proofs.js";
import { pem } from "../../base/encoding/pem.js";
import { deviceName, meshLabel } from "../../base/encoding/x509/x509-names.js";
import { CHALLENGE_LENGTH } from "../../ca/core/presentation.js";
import { finalEnrolment } from "../../ca/client/provisioning/early-delivery.js";
import { checkIssuerFolders } from "../../device/tls/issuer-folders.js";
import type { TlsFolderEvent } from "../../device/tls/tls-folder.js";
import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { parseEndpoint } from "../../base/net/endpoint.js";
import { writeOutput } from "../../base/runtime/output.js";
import { SwarmkeepError, isUnwritable } from "../../base/runtime/errors.js";
import { limitYoungGeneration } from "../../base/runtime/memory.js";
import { checkedScope } from "../../base/runtime/option-values.js";
import {
  type CommandContext,
  action,
  asSwarmkeepError,
  parseHex,
  readInput,
  renderError,
  warningsOf,
} from "../../terminal/command.js";
import { collectValidator, parseReason } from "../shared/options.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";
import { commandTrust, fingerprintOption, parseFingerprint, readObject } from "../shared/trust.js";
import { onceRegistered, onceReleased, registerCertificateCommands, report } from "./certificates.js";
import { interruptible, withDevice } from "./with-device.js";
import { registerCoap } from "./coap.js";
import { type FileOptions, chooseForms, fileSettings, withFileOptions } from "./file-options.js";
import { registerInit } from "./init.js";
import { registerJoin } from "./join.js";
import { keepForms, keptForms } from "./kept-forms.js";
import {
  type AnnounceOptions,
  type DiscoverOptions,
  discoveryOf,
  neighbourService,
  registerDiscover,
  withAnnounceOptions,
  withDiscoverOption,
} from "./nearby.js";
import type { ShowOptions } from "./show.js";
import { vouchingOf } from "./vouching.js";
import { type WithShards, registerShardCommands } from "../shards/device.js";
import { registerSealingCommands } from "../sealing/device.js";
import type { SealingShards } from "../../device/sealing.js";
import { type GraceOption, graceOf, graceOption } from "../certificates/grace-option.js";

interface RecoverOptions extends DiscoverOptions {
  readonly fingerprint: string;
  readonly validator?: readonly string[];
  readonly bundle?: string;
}

interface CsrOptions {
  readonly out?: string;
  readonly scope?: string;
  readonly name?: readonly string[];
}

interface ProveOptions extends DiscoverOptions, GraceOption {
  readonly challengeFile?: string;
  readonly audience?: string;
  readonly stapled?: boolean;
  readonly out?: string;
}

export function register(group: Command): void {
  registerJoin(group, interruptible);
  registerInit(group);
  registerDiscover(group);
  registerCertificateCommands(group);

  withFileOptions(withAnnounceOptions(withDiscoverOption(group.command("run"))))
    .description(
      "keep certificate, key, CA certificate and revocation list up to date for other programs until stopped",
    )
    .requiredOption("--out <folder>", "folder for the files: tls.key, tls.crt, ca.crt, crl.pem")
    .option(
      "--p256-out <folder>",
      "also write the files of the P-256 issuer (experimental) there; --out then has ed25519",
    )
    .option(
      "--hook <command>",
      "shell command to run at the start and after each change, for example to reload a server",
    )
    .option(
      "--custody-client <pin>",
      "let this client of `swarmkeep keys` act as the device, whose key is in a token or TPM",
    )
    .option(
      "--vouch-for <pin>",
      "vouch for the custodian on this attested machine, in the file custodian.voucher; for `keys create --only-attested`",
    )
    .option("--listen <host:port>", "serve /metrics and /health at this address, with the age and end of the files")
    .option("--once", "renew if that is due, write the files, and exit; fails unless they are valid")
    .action(action(runDevice));

  group
    .command("csr")
    .description("create a certificate request with the manifest key, which any EST client can submit")
    .option("--scope <scope>", "scope of the certificate; by default taken from the provisioning file")
    .option("--name <name...>", "DNS names to request, below the device's own")
    .option("--out <file>", "write the request to this file, in PEM, instead of the standard output")
    .action(action(makeCsr));

  registerCoap(group, (context, work) => withDevice(context, {}, work));

  group
    .command("show")
    .description(
      "show this device, its certificate, where its key is, and whether and why it is revoked or held; needs no passphrase",
    )
    .option("--offline", "do not ask the validators, which takes up to 2 s without a network")
    .action(action(async (context, options: ShowOptions) => (await import("./show.js")).show(context, options)));

  withDiscoverOption(group.command("prove"))
    .description("answer a challenge with a presentation")
    .argument("[challenge]", "16 to 64 bytes in hexadecimal digits")
    .option("--challenge-file <file>", "file with the challenge's bytes; - is the standard input")
    .option("--audience <text>", "the verifier that the answer is for")
    .option("--stapled", "use the stored revocation proof if it is still valid, without a connection")
    .addOption(graceOption("use"))
    .option(
      "--out <file>",
      "write the presentation to this file, instead of its hexadecimal digits to the standard output",
    )
    .action(action(prove));

  withDiscoverOption(group.command("recover"))
    .description("accept recovered group keys that the root CA certified, after the old ones were lost or compromised")
    .addOption(fingerprintOption())
    .option("--validator <host:port>", "validator to ask for a bundle; can be repeated", collectValidator)
    .option("--bundle <file>", "trust bundle with the new keys, instead of asking a validator")
    .action(action(recover));

  const withShards: WithShards<SealingShards> = (context, work) =>
    withDevice(context, { mayShare: true }, async ({ agent }, signal) => work(await agent.shards(), signal));
  registerShardCommands(group, withShards);
  registerSealingCommands(group, withShards);

  withDiscoverOption(group.command("revoke"))
    .description("revoke this device permanently")
    .requiredOption("--reason <reason>", "keyCompromise, cessationOfOperation, superseded, unspecified, ...")
    .option(...YES)
    .action(
      action<DiscoverOptions & Consent & { reason: string }>(async (context, { reason, yes, ...options }) => {
        const code = parseReason(reason);
        await withDevice(context, discoveryOf(options), async ({ agent }) => {
          const { index } = agent.provisioning;
          await confirmPermanent(context, { yes }, () => [
            `about to revoke device ${index} permanently: it has to be registered again, with a new index`,
          ]);
          await agent.revoke(code);
          context.print(
            { index, revoked: true, reason },
            `device ${index} is revoked; validators submit the revocation to the ledger`,
          );
        });
      }),
    );
}

async function recover(context: CommandContext, options: RecoverOptions): Promise<void> {
  const certificate = parseFingerprint(options.fingerprint, "--fingerprint");
  const bundle = options.bundle === undefined ? undefined : await readObject(options.bundle);
  await withDevice(context, discoveryOf(options), async ({ agent }, signal) => {
    const taken =
      bundle === undefined
        ? await agent.refreshBundle(options.validator, signal, certificate)
        : await agent.adoptBundle(bundle, certificate);
    // Commands in this folder have a last bundle of their own, which may come from the thief of the old keys.
    // A repetition completes this step if a crash came before it.
    await commandTrust(context, {}, certificate).catch((error: unknown) => {
      if (taken || !(error instanceof SwarmkeepError)) throw error;
    });
    const generation = agent.trust?.generation;
    const text = taken
      ? `accepted     group keys of generation ${generation}`
      : `nothing newer than generation ${generation}`;
    context.print({ taken, generation }, text);
  });
}

async function makeCsr(context: CommandContext, { out, scope, name: names = [] }: CsrOptions): Promise<void> {
  await withDevice(context, {}, async ({ agent, keystore }) => {
    const { index, meshId, scope: own } = agent.provisioning;
    const enrolment = finalEnrolment(agent.provisioning);
    const { key } = keystore.identity;
    const attribute = enrolmentAttribute({ index, enrolment, scope: scope === undefined ? own : checkedScope(scope) });
    const fields = { commonName: deviceName(meshLabel(meshId), index), key, names, attributes: [attribute] };
    const csr = pem(
      "CERTIFICATE REQUEST",
      await makeCertificateRequest(fields, (message) => keystore.identity.sign(message)),
    );
    if (out === undefined) return context.print({ index, csr }, csr.trimEnd());
    await writeOutput(out, csr, PUBLIC_FILE);
    context.print(
      { index, file: out },
      `the request of device ${index} is in ${out}: send it to /.well-known/est/simpleenroll`,
    );
  });
}

interface RunOptions extends DiscoverOptions, AnnounceOptions, FileOptions {
  readonly out: string;
  readonly p256Out?: string;
  readonly hook?: string;
  readonly listen?: string;
  readonly once?: boolean;
  readonly custodyClient?: string;
  readonly vouchFor?: string;
}

async function runDevice(context: CommandContext, options: RunOptions): Promise<void> {
  limitYoungGeneration();
  const { out: folder, p256Out: p256Folder, hook, once = false, custodyClient: pin } = options;
  const custodyClient = pin === undefined ? undefined : parseHex(pin, "--custody-client", 32);
  const vouching = await vouchingOf(context, options);
  const address = options.listen === undefined ? undefined : parseEndpoint(options.listen);
  const failed = (error: unknown): void => {
    process.stderr.write(renderError(asSwarmkeepError(error), context.globals.json === true));
  };
  const eventsOf =
    (path: string) =>
    (event: TlsFolderEvent): void => {
      if (event.event === "failed") return failed(event.error);
      const { files } = event;
      context.print({ folder: path, files }, `${files.length > 0 ? files.join(", ") : "no changes"} in ${path}`);
    };
  const folders = { folder, p256Folder, onEvent: eventsOf(folder), onP256Event: eventsOf(p256Folder ?? folder) };
  const onWarning = warningsOf(context);
  const data = context.dataFolder("device");
  const settings = fileSettings(options);
  const formsOf = await chooseForms(options, await keptForms(data, folder), onWarning);
  checkIssuerFolders({ ...settings, ...folders });
  const besideNeighbours = neighbourService(context, options, !once);
  const sources = { ...discoveryOf(options), mirrors: options.mirror, mayOnlyRead: true };
  /** Set when a data folder that could only be read has room again. */
  let isReopened = false;
  const work = async ({ agent, keystore, unwritable }: OpenedDevice, signal: AbortSignal): Promise<void> => {
    const isNew = (await agent.certificate()) === undefined;
    if (unwritable !== undefined && isNew) throw unwritable;
    const { choice, ...forms } = await formsOf({ agent, keystore });
    if (unwritable !== undefined) onWarning(withoutRenewal(unwritable));
    else {
      await keepForms(data, [folder, p256Folder ?? folder], choice).catch((error: unknown) => {
        if (!isUnwritable(error)) throw error;
        onWarning(asSwarmkeepError(error));
      });
    }
    const common = {
      ...settings,
      ...forms,
      isReadOnly: unwritable !== undefined,
      ...folders,
      agent,
      keystore,
      hook,
      custodyClient,
      onWarning,
      vouch: vouching?.(keystore),
    };
    const onCertified = (issued: Certificate): void => {
      // With `--json`, an already enrolled device skips this report, because scripts expect a single JSON object.
      if (isNew || context.globals.json !== true) report(context, issued);
    };
    if (once) return runOnce({ ...common, onCertified }, signal);
    const ended = new AbortController();
    const end = AbortSignal.any([signal, ended.signal]);
    const server =
      address && (await (await import("../../device/tls/file-metrics.js")).serveFileMetrics(common, address, data));
    try {
      const enrol = (): Promise<Certificate> => onceRegistered(() => agent.enrol({ signal }), signal);
      if (isNew) report(context, await onceReleased(enrol, failed, signal));
      const running = besideNeighbours(agent, () =>
        keepRunning({ ...common, onCertified: (issued) => report(context, issued) }, end),
      );
      const stop = (): void => ended.abort();
      await Promise.all([running.finally(stop), unwritable && untilWritable(data, end).finally(stop)]);
      isReopened = unwritable !== undefined && !signal.aborted;
    } catch (error) {
      // An interruption is the normal end.
      if (!signal.aborted) throw error;
    } finally {
      await server?.close();
    }
  };
  do {
    isReopened = false;
    await withDevice(context, sources, work);
  } while (isReopened);
}

function withoutRenewal({ message, kind, code, advice }: SwarmkeepError): SwarmkeepError {
  return new SwarmkeepError(`${message}, so the agent writes its files, but renews nothing`, { kind, code, advice });
}

async function prove(context: CommandContext, options: ProveOptions, text?: string): Promise<void> {
  if (text === undefined && options.challengeFile === undefined) {
    throw new SwarmkeepError("the challenge is missing", {
      kind: "usage",
      code: "option-missing",
      advice: "Give the verifier's challenge in hexadecimal digits, or its file with --challenge-file.",
    });
  }
  const challenge =
    text === undefined ? await readInput(options.challengeFile as string, 1_024) : parseHex(text, "the challenge");
  if (challenge.length < CHALLENGE_LENGTH.minimum || challenge.length > CHALLENGE_LENGTH.maximum) {
    throw new SwarmkeepError(
      `a challenge has ${CHALLENGE_LENGTH.minimum} to ${CHALLENGE_LENGTH.maximum} bytes, not ${challenge.length}`,
      { kind: "usage", code: "bad-challenge", advice: "Copy the verifier's complete challenge." },
    );
  }
  await withDevice(context, discoveryOf(options), async ({ agent }, signal) => {
    const { audience, stapled, out } = options;
    const presentation = await agent.prove(challenge, {
      ...(audience !== undefined && { audience }),
      fresh: stapled !== true,
      graceSeconds: graceOf(options),
      signal,
    });
    if (out === undefined) return context.print({ presentation }, bytesToHex(presentation));
    await writeOutput(out, presentation, PUBLIC_FILE);
    context.print({ file: out, bytes: presentation.length }, `${presentation.length} bytes in ${out}`);
  });
}
