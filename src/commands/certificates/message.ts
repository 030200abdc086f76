/** `message sign` and `message verify`: signed telemetry and commands of devices (docs/devices/applications.md). */
import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { checkedScope, parseDuration } from "../../base/runtime/option-values.js";
import { writeOutput } from "../../base/runtime/output.js";
import { timeOfReceipt } from "../shared/receipt-option.js";
import { type CommandContext, action, describe, readInput } from "../../terminal/command.js";
import { describeCertificate, describeHead, describeMessage } from "../shared/describe-objects.js";
import { MAXIMUM_MESSAGE_FILE, type TrustOptions, commandTrust, nowSeconds, readObject } from "../shared/trust.js";
import { openDevice } from "../../device/open.js";
import { sharedSigner } from "../../device/shared-signer.js";
import { decodeCertificate } from "../../ca/core/certificate.js";
import { MAXIMUM_CONTENT_LENGTH, decodeSignedMessage } from "../../ca/core/signed-message.js";
import { verifyMessage } from "../../ca/core/verify-message.js";
import { interruptible } from "../device/with-device.js";
import { type DiscoverOptions, discoveryOf, withDiscoverOption } from "../device/nearby.js";
import { withTrustOptions } from "./drl.js";
import { type OfflineOption, freshProof, offlineOption, reportKnowledge } from "./fresh-proof.js";
import { checkStoredCrl } from "../shared/verifier-memory.js";
import { type GraceOption, describeGrace, graceOf, graceOption } from "./grace-option.js";
import { type ListAgeOption, listAgeOf, listAgeOption } from "./list-age-option.js";

interface SignOptions extends DiscoverOptions, GraceOption {
  readonly audience: string;
  readonly offline?: boolean;
  readonly out?: string;
}

interface VerifyOptions extends TrustOptions, GraceOption, ListAgeOption, OfflineOption {
  readonly audience: string;
  readonly scope: string;
  readonly exactScope?: boolean;
  readonly receivedAt?: string;
  readonly maxAge: string;
  readonly proof?: string;
  readonly out?: string;
}

export function register(group: Command): void {
  withDiscoverOption(group.command("sign"))
    .description("sign telemetry or a command with this device's certified key")
    .argument("<file>", "the content, at most 1 MiB; - is the standard input")
    .requiredOption("--audience <text>", "receiver and purpose, which the verifier requires too")
    .option("--offline", "make no connection; without a valid stored revocation proof, the verifier needs its own")
    .addOption(graceOption("use"))
    .option("--out <file>", "write the message to this file, instead of its hexadecimal digits to the standard output")
    .action(action(sign));

  withTrustOptions(group.command("verify"))
    .description("verify a signed message, with the newest revocation proof in reach; exits with 0 if accepted, else 4")
    .argument("<file>", "the message's bytes, or their hexadecimal digits; - is the standard input")
    .requiredOption("--audience <text>", "the audience that the message must have")
    .requiredOption("--scope <scope>", "the required scope")
    .option("--exact-scope", "require exactly this scope")
    .option(
      "--received-at <date>",
      "time at which the message arrived, by your own clock, such as 2027-01-15T08:00:00Z; by default now",
    )
    .option("--max-age <time>", "longest time from signing to receipt", "24h")
    .option("--proof <file>", "revocation proof of the device, in place of that in the message")
    .addOption(offlineOption())
    .addOption(graceOption())
    .addOption(listAgeOption())
    .option("--out <file>", "write the content of an accepted message to this file")
    .action(action(verify));
}

async function sign(context: CommandContext, options: SignOptions, file: string): Promise<void> {
  const { audience, offline = false, out } = options;
  const graceSeconds = graceOf(options);
  const content = await readInput(file, MAXIMUM_CONTENT_LENGTH);
  const folder = context.dataFolder("device");
  const passphrase = await context.passphrase(folder);
  // Take the folder's lock if it is free, so that the revocation proof can be cached for later messages.
  const device = await openDevice(folder, passphrase, discoveryOf(options)).catch((error: unknown) => {
    if (error instanceof SwarmkeepError && error.code === "folder-locked") return undefined;
    throw error;
  });
  const signer = device?.agent ?? { signMessage: sharedSigner(folder, passphrase, discoveryOf(options)) };
  const signing = interruptible((signal) => signer.signMessage(content, { audience, offline, graceSeconds, signal }));
  const message = await signing.finally(() => device?.agent.close());
  if (out === undefined) return context.print({ message }, bytesToHex(message));
  await writeOutput(out, message, PUBLIC_FILE);
  const hasProof = decodeSignedMessage(message).drlProof !== undefined;
  const text = `${message.length} bytes in ${out}${hasProof ? "" : ", without a revocation proof"}`;
  context.print({ file: out, bytes: message.length, hasProof }, text);
}

async function verify(context: CommandContext, options: VerifyOptions, file: string): Promise<void> {
  const expected = {
    audience: options.audience,
    scope: checkedScope(options.scope),
    scopeRule: options.exactScope === true ? "equal" : "overlap",
    receivedAt: options.receivedAt === undefined ? undefined : timeOfReceipt(options.receivedAt),
    maximumAgeSeconds: parseDuration(options.maxAge, "--max-age"),
    graceSeconds: graceOf(options),
    maximumListAgeSeconds: listAgeOf(options),
  } as const;
  const message = await readObject(file, MAXIMUM_MESSAGE_FILE);
  const setting = await commandTrust(context, options);
  const signed = decodeSignedMessage(message);
  const given = options.proof === undefined ? signed.drlProof : await readObject(options.proof);
  const inquiry = await freshProof(setting, decodeCertificate(signed.certificate).index, given, options);
  const drlProof = inquiry.proof;
  const { trust, checks, memory } = setting;
  const result = verifyMessage({ ...expected, trust, message, drlProof, now: nowSeconds(), memory, checks });
  if (!result.accepted) throw result.refusal;
  await checkStoredCrl(context, trust, result, expected.receivedAt);
  const { content, replayKey, head } = result;
  if (options.out !== undefined) await writeOutput(options.out, content);
  const facts = {
    ...describeMessage(result),
    replayKey,
    ...describeCertificate(result),
    head: describeHead(head),
    ...reportKnowledge(context, head, inquiry),
    ...describeGrace(result.grace),
  };
  context.print({ accepted: true, ...facts, content }, `accepted\n${describe(facts, "  ")}`);
}
