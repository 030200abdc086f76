/** `swarmkeep device enroll | renew`: requests for a certificate. */
import { type Command, Option } from "commander";

import type { Certificate } from "../../ca/core/certificate.js";
import { RETRY_SECONDS } from "../../device/schedule.js";
import { isPem, parseSinglePem } from "../../base/encoding/pem.js";
import { REQUEST_LABELS } from "../../ca/core/x509/pkcs10.js";
import { hasCode } from "../../base/runtime/errors.js";
import { decodeText } from "../../base/statements/text.js";
import { when } from "../../base/statements/time.js";
import type { Clock } from "../../base/runtime/clock.js";
import { retry } from "../../base/runtime/retry.js";
import { LIFETIMES, parseCount, parseDuration, checkedScope } from "../../base/runtime/option-values.js";
import { type CommandContext, action, asSwarmkeepError, readInput, renderError } from "../../terminal/command.js";
import { describeCertificate } from "../shared/describe-objects.js";
import {
  type EvidenceOptions,
  evidenceSettings,
  withEndorsementOption,
  withEvidenceOptions,
} from "../attestation/evidence-options.js";
import { collectValidator, parseAlgorithm, parseKeyType } from "../shared/options.js";
import { readObject } from "../shared/trust.js";
import { readPrivateKey } from "./init.js";
import {
  type AnnounceOptions,
  type DiscoverOptions,
  discoveryOf,
  neighbourService,
  withAnnounceOptions,
  withDiscoverOption,
} from "./nearby.js";
import { withDevice } from "./with-device.js";

/** In milliseconds. Enough for a local chain or a consortium; on a slower chain, the user repeats the command. */
const UNTIL_FINAL = { milliseconds: 30_000, pause: 1_000 } as const;

interface CertificateOptions extends DiscoverOptions {
  readonly alg?: string;
  readonly lifetime?: string;
  readonly scope?: string;
  readonly newKey?: string;
  readonly attempts?: string;
  /** False if `--no-x509` is given. */
  readonly x509?: boolean;
  readonly name?: readonly string[];
}

interface EnrollOptions extends CertificateOptions, EvidenceOptions {
  readonly bundle?: string;
  readonly validator?: readonly string[];
  readonly csr?: string;
  readonly key?: string;
}

function withCertificateOptions(command: Command): Command {
  return withDiscoverOption(command)
    .option("--alg <name>", "the group key that signs the certificate: bls or ed25519")
    .option(
      "--lifetime <time>",
      "lifetime of the certificate, such as 24h; by default taken from the provisioning file",
    )
    .option("--scope <scope>", "scope of the certificate; by default taken from the provisioning file")
    .option("--new-key <type>", "generate a new key and certify it: ed25519 or p256")
    .option(
      "--name <name...>",
      "additional DNS names of the X.509 certificate, below the device's own or of its fleet's patterns",
    )
    .option("--no-x509", "request the compact certificate only")
    .option("--attempts <number>", "number of attempts to get a quorum of valid responses; by default 5");
}

export function tpmOption(): Option {
  return new Option(
    "--tpm",
    "keep the key of this and all later certificates in the machine's TPM; there is then no tls.key",
  );
}

export function registerCertificateCommands(group: Command): void {
  withEndorsementOption(withEvidenceOptions(withCertificateOptions(group.command("enroll"))))
    .description("request this device's certificate from the committee")
    .option("--bundle <file>", "initial trust bundle")
    .option("--validator <host:port>", "validator to ask for a bundle; can be repeated", collectValidator)
    .option("--csr <file>", "certificate request (PKCS#10, PEM or DER) for the key to certify")
    .option("--key <file>", "private key of the certificate request, PEM, if it is not the device's key")
    .action(action(enroll));

  withEndorsementOption(withEvidenceOptions(withAnnounceOptions(withCertificateOptions(group.command("renew")))))
    .description("renew the certificate now; stop `device run` first")
    .option("--watch", "keep renewing before expiry until stopped")
    .addOption(tpmOption().conflicts(["newKey", "watch"]))
    .action(action(renew));
}

function certificateOptions({ alg, lifetime, scope, newKey, attempts, x509, name }: CertificateOptions) {
  return {
    // By default, X.509 is skipped for a fleet that is not eligible for it, unless `--name` was given.
    ...(x509 === false && { x509 }),
    ...(name !== undefined && { names: name }),
    ...(alg !== undefined && { algorithm: parseAlgorithm(alg) }),
    ...(lifetime !== undefined && { lifetimeSeconds: parseDuration(lifetime, "--lifetime", LIFETIMES) }),
    ...(scope !== undefined && { scope: checkedScope(scope) }),
    ...(newKey !== undefined && { newKey: parseKeyType(newKey) }),
    ...(attempts !== undefined && { attempts: parseCount(attempts, "--attempts", 1_000) }),
  };
}

async function enroll(context: CommandContext, options: EnrollOptions): Promise<void> {
  const wanted = certificateOptions(options);
  const csr = options.csr === undefined ? undefined : requestOf(await readInput(options.csr, 16_384));
  const key = options.key === undefined ? undefined : await readPrivateKey(options.key);
  const bundle = options.bundle === undefined ? undefined : await readObject(options.bundle);
  const evidence = await evidenceSettings(options);
  await withDevice(context, { evidence, ...discoveryOf(options) }, async (device, signal) => {
    const { agent, keystore, choices, keepEvidence } = device;
    if (bundle !== undefined) await agent.adoptBundle(bundle);
    if (key !== undefined) await keystore.add(key);
    const validators = options.validator ?? [];
    // An enrolment asks for a bundle only if the device has none.
    if (validators.length > 0 && agent.trust?.committee !== undefined) await agent.refreshBundle(validators, signal);
    await choices.beginEnrolment();
    const certificate = await onceRegistered(
      () => agent.enrol({ ...wanted, ...(csr && { csr }), validators, signal }),
      signal,
    ).catch(async (error: unknown) => {
      await choices.failEnrolment(error);
      throw error;
    });
    await keepEvidence();
    // If members refuse the X.509 form, the certificate is issued without it; report that here.
    const isWithout = options.x509 !== false && (await agent.tlsFiles()) === undefined;
    report(
      context,
      certificate,
      isWithout ? ", without X.509: its fleet is not eligible, or `swarmkeep mesh certify` is due" : "",
    );
  });
}

/**
 * Repeats an enrolment while the validators do not know the device. `fleet register` returns when its transaction is
 * mined, but they learn of it only when they have read that block as final.
 */
export function onceRegistered<T>(enrol: () => Promise<T>, signal: AbortSignal, clock?: Clock): Promise<T> {
  return retry(enrol, {
    milliseconds: UNTIL_FINAL.milliseconds,
    delayAfter: (error) => (hasCode(error, "unknown-device") ? UNTIL_FINAL.pause : undefined),
    signal,
    ...(clock && { clock }),
  });
}

/** Repeats an enrolment until the device's hold for attestation has ended, and reports each refusal to `onHeld`. */
export function onceReleased<T>(
  enrol: () => Promise<T>,
  onHeld: (error: unknown) => void,
  signal: AbortSignal,
  clock?: Clock,
): Promise<T> {
  const delayAfter = (error: unknown): number | undefined => {
    if (!hasCode(error, "on-hold")) return undefined;
    onHeld(error);
    return 1_000 * RETRY_SECONDS;
  };
  return retry(enrol, { delayAfter, signal, ...(clock && { clock }) });
}

/** The DER of a request in DER or PEM. */
function requestOf(content: Uint8Array): Uint8Array {
  const text = decodeText(content);
  return isPem(text) ? parseSinglePem(text, ...REQUEST_LABELS) : content;
}

interface RenewOptions extends CertificateOptions, AnnounceOptions, EvidenceOptions {
  readonly watch?: boolean;
  readonly tpm?: boolean;
}

async function renew(context: CommandContext, options: RenewOptions): Promise<void> {
  const wanted = certificateOptions(options);
  const besideNeighbours = neighbourService(context, options, options.watch === true);
  const choices = { evidence: await evidenceSettings(options), tpm: options.tpm };
  await withDevice(context, { ...choices, ...discoveryOf(options) }, async ({ agent, keepEvidence }, signal) => {
    if (options.watch !== true) {
      const certificate = await agent.renew({ ...wanted, signal });
      await keepEvidence();
      return report(context, certificate);
    }
    await besideNeighbours(agent, () =>
      agent.keepCertified(signal, (event) => {
        if (event.event === "certified") report(context, event.certificate);
        else process.stderr.write(renderError(asSwarmkeepError(event.error), context.globals.json === true));
      }),
    );
  });
}

export function report(context: CommandContext, certificate: Certificate, more = ""): void {
  const { index, scope, expires } = certificate;
  const text = `device ${index} is certified for ${scope} until ${when(expires)}${more}`;
  context.print(describeCertificate(certificate), text);
}
