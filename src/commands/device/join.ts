/** `swarmkeep device join`: sets up and enrols a device with its token from `fleet add`. */
import { type Command, Option } from "commander";

import { decodeText, visibleText } from "../../base/statements/text.js";
import { when } from "../../base/statements/time.js";
import { decodeJoinToken } from "../../ca/client/provisioning/join-token.js";
import { type CommandContext, action, asSwarmkeepError, readInput, warningsOf } from "../../terminal/command.js";
import { placeOfKey } from "../../device/machine/key-place.js";
import {
  type EvidenceOptions,
  evidenceSettings,
  withEndorsementOption,
  withEvidenceOptions,
} from "../attestation/evidence-options.js";
import { describeCertificate } from "../shared/describe-objects.js";
import {
  type TokenOptions,
  collectValidator,
  parseKeyType,
  tokenKeyLocation,
  withTokenOptions,
} from "../shared/options.js";
import { commandTrust, nowSeconds } from "../shared/trust.js";
import { tpmOption } from "./certificates.js";
import { KEY_LABEL, readPrivateKey, tokenKeyAt } from "./init.js";

interface JoinFlags extends TokenOptions, EvidenceOptions {
  readonly tpm?: boolean;
  readonly tokenFile: string;
  readonly key?: string;
  readonly keyType?: string;
  readonly validator?: readonly string[];
}

type Interruptible = (work: (signal: AbortSignal) => Promise<void>) => Promise<void>;

export function registerJoin(group: Command, interruptible: Interruptible): void {
  const command = group
    .command("join")
    .description("make this device's key and get its certificate, with its token from `fleet add`")
    .requiredOption("--token-file <file>", "file with the join token; - is the standard input")
    .addOption(new Option("--key <file>", "private key in PEM, instead of a new one").conflicts("pkcs11"))
    .addOption(
      new Option("--key-type <type>", "type of the new key: ed25519, or by default p256").conflicts(["key", "pkcs11"]),
    )
    .addOption(tpmOption().conflicts(["keyType", "pkcs11"]))
    .option("--validator <host:port>", "validator to ask for a bundle; can be repeated", collectValidator);
  withEndorsementOption(withEvidenceOptions(withTokenOptions(command, KEY_LABEL))).action(
    action<JoinFlags>((context, options) => interruptible((signal) => join(context, options, signal))),
  );
}

async function join(context: CommandContext, options: JoinFlags, signal: AbortSignal): Promise<void> {
  const token = decodeJoinToken(decodeText(await readInput(options.tokenFile)));
  const place = tokenKeyLocation(options, KEY_LABEL);
  const folder = context.dataFolder("device");
  // Loaded here, since a running agent has no use for it.
  const { joinWith } = await import("../../device/joining/join-steps.js");
  const { serialNumber, certificate, isChanged } = await joinWith(folder, token, {
    passphrase: () => context.passphrase(folder),
    key: options.key === undefined ? undefined : await readPrivateKey(options.key),
    keyType: options.keyType === undefined ? undefined : parseKeyType(options.keyType, "--key-type"),
    hardwareKey: place && (() => tokenKeyAt(place)),
    tpm: options.tpm,
    evidence: await evidenceSettings(options),
    validators: options.validator,
    onWarning: warningsOf(context),
    // Commands have a last bundle of their own, which may come from the thief of the old keys.
    onRecovery: (fingerprint) =>
      commandTrust(context, {}, fingerprint).catch((error) => warningsOf(context)(asSwarmkeepError(error))),
    signal,
  });
  const { index, scope, expires } = certificate;
  const key = await placeOfKey(folder, certificate.key);
  context.print(
    { folder, index, serialNumber, isChanged, key, certificate: describeCertificate(certificate) },
    [
      `${visibleText(serialNumber)} has ${isChanged ? "joined" : "already joined with this token; nothing changed"}`,
      `device ${index} ${isChanged || expires > nowSeconds() ? "is" : "was"} certified for ${scope} until ${when(expires)}`,
      ...(key.place === "tpm" ? [`its key is in the TPM, at ${key.name}`] : []),
      ...(isChanged ? [`next: ${context.next("device run --out <folder>")}`] : []),
    ].join("\n"),
  );
}
