/** `cert show` and `cert verify`: decode and verify certificates and presentations. */
import type { Command } from "commander";

import { type Certificate, decodeCertificate, verifyCertificate } from "../../ca/core/certificate.js";
import { decodeDrlProof, verifyDrlProof } from "../../ca/core/drl.js";
import { decodePresentation, encodePresentation } from "../../ca/core/presentation.js";
import { checkScope } from "../../ca/core/required-scope.js";
import { DER } from "../../base/encoding/der.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { verifyPresentation } from "../../ca/core/verify.js";
import { verifyDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { checkedScope } from "../../base/runtime/option-values.js";
import { withTrustOptions } from "./drl.js";
import { type CommandContext, action, describe, parseHex } from "../../terminal/command.js";
import { describeCertificate, describeHead, describeObject, describeX509 } from "../shared/describe-objects.js";
import {
  type CommandTrust,
  MAXIMUM_MESSAGE_FILE,
  type TrustOptions,
  commandTrust,
  fingerprintOption,
  parseFingerprint,
  nowSeconds,
  readObject,
} from "../shared/trust.js";
import { checkStoredCrl } from "../shared/verifier-memory.js";
import { type OfflineOption, freshProof, offlineOption, reportKnowledge } from "./fresh-proof.js";
import { certificateToVerify } from "./given-certificate.js";
import { type GraceOption, describeGrace, graceOf, graceOption } from "./grace-option.js";
import { type ListAgeOption, listAgeOf, listAgeOption } from "./list-age-option.js";

interface VerifyOptions extends TrustOptions, GraceOption, ListAgeOption, OfflineOption {
  readonly challenge?: string;
  readonly audience?: string;
  readonly scope?: string;
  readonly exactScope?: boolean;
  readonly proof?: string;
  /** False with `--no-revocation`. */
  readonly revocation: boolean;
}

export function register(group: Command): void {
  group
    .command("show")
    .description("decode a certificate, presentation, signed message, bundle, proof or head without verifying it")
    .argument("<file>", "the object's bytes, or their hexadecimal digits; - is the standard input")
    .action(
      action(async (context, _options, file) => {
        const { kind, fields } = describeObject(await readObject(file as string, MAXIMUM_MESSAGE_FILE));
        context.print({ kind, ...fields }, `${kind}\n${describe(fields, "  ")}`);
      }),
    );

  withTrustOptions(group.command("verify"))
    .description(
      "verify a presentation, or a compact or X.509 certificate, with the newest revocation proof in reach; exits with 0 if accepted, else 4",
    )
    .argument("<file>", "presentation or certificate; - is the standard input")
    .option("--challenge <hex>", "the challenge that the presentation answers; required for a presentation")
    .option("--audience <text>", "the expected audience of a presentation; by default none")
    .option("--scope <scope>", "the required scope; mandatory for a presentation")
    .option("--exact-scope", "require exactly this scope")
    .option("--proof <file>", "revocation proof of a certificate, used unless a validator has a newer one")
    .option("--no-revocation", "verify a certificate without a revocation proof: a revoked one is accepted")
    .addOption(offlineOption())
    .addOption(graceOption())
    .addOption(listAgeOption())
    .action(
      action<VerifyOptions>(async (context, options, file) => {
        const encoded = await readObject(file as string);
        const setting = { ...(await commandTrust(context, options)), context };
        const standard = certificateToVerify(encoded, setting) ?? encoded;
        const isX509 = standard !== encoded || encoded[0] === DER.sequence;
        // A caller that expects a presentation must not accept a copy of a public certificate in its place.
        const expectsPresentation = (options.challenge ?? options.audience) !== undefined;
        const facts =
          expectsPresentation || (!isX509 && isPresentation(encoded))
            ? await judgePresentation(encoded, setting, options)
            : isX509
              ? await judgeX509(standard, setting, options)
              : await judgeCertificate(encoded, setting, options);
        context.print({ accepted: true, ...facts }, `accepted\n${describe(facts, "  ")}`);
      }),
    );

  withTrustOptions(group.command("recover"))
    .description("accept the group keys of a recovery, for all commands that verify on this machine")
    .addOption(fingerprintOption())
    .action(
      action<TrustOptions & { readonly fingerprint: string }>(async (context, options) => {
        const recovered = parseFingerprint(options.fingerprint, "--fingerprint");
        const { generation } = (await commandTrust(context, options, recovered)).trust;
        context.print({ generation }, `trusted      group keys of generation ${generation}`);
      }),
    );
}

interface Setting extends CommandTrust {
  readonly context: CommandContext;
}

function isPresentation(encoded: Uint8Array): boolean {
  try {
    decodePresentation(encoded);
    return true;
  } catch (error) {
    if (error instanceof Refusal) return false;
    throw error;
  }
}

function needed(value: string | undefined, option: string, why: string): string {
  if (value !== undefined) return value;
  throw new SwarmkeepError(`${option} is missing: ${why}`, {
    kind: "usage",
    code: "option-missing",
    advice: `Give it with ${option}.`,
  });
}

async function judgePresentation(encoded: Uint8Array, setting: Setting, options: VerifyOptions) {
  const { trust, checks, memory, context } = setting;
  if (options.proof !== undefined) {
    throw new SwarmkeepError("--proof is for certificates; a presentation contains its own proof", {
      kind: "usage",
      code: "option-conflict",
      advice: "Omit --proof. Without --offline, the command asks validators for a newer proof.",
    });
  }
  const challenge = needed(options.challenge, "--challenge", "a presentation is valid for one challenge only");
  const expected = {
    challenge: parseHex(challenge, "--challenge"),
    audience: options.audience ?? "",
    scope: checkedScope(needed(options.scope, "--scope", "a certificate is valid within its scope only")),
    scopeRule: options.exactScope === true ? "equal" : "overlap",
    graceSeconds: graceOf(options),
    maximumListAgeSeconds: listAgeOf(options),
  } as const;
  const shown = decodePresentation(encoded);
  const inquiry = await freshProof(setting, decodeCertificate(shown.certificate).index, shown.drlProof, options);
  // The answer's signature does not cover the proof.
  const presentation = encodePresentation({ ...shown, drlProof: inquiry.proof ?? shown.drlProof });
  const result = verifyPresentation({ ...expected, trust, presentation, now: nowSeconds(), memory, checks });
  if (!result.accepted) throw result.refusal;
  await checkStoredCrl(context, trust, result);
  return {
    ...describeCertificate(result),
    head: describeHead(result.head),
    ...reportKnowledge(context, result.head, inquiry),
    ...describeGrace(result.grace),
  };
}

/** Verifies a device's X.509 certificate. Possession of its key is proven by TLS, not here. */
async function judgeX509(encoded: Uint8Array, setting: Setting, options: VerifyOptions) {
  const { trust, checks } = setting;
  const certificate = verifyDeviceCertificate(encoded, trust, nowSeconds(), checks.device);
  expectScope(certificate.scope, options);
  return { ...describeX509(encoded), ...(await judgeRevocation(certificate, setting, options)) };
}

/** Verifies a certificate without a challenge, so possession of its key is not proven. */
async function judgeCertificate(encoded: Uint8Array, setting: Setting, options: VerifyOptions) {
  const { trust, checks } = setting;
  const certificate: Certificate = verifyCertificate(encoded, trust, nowSeconds(), checks);
  expectScope(certificate.scope, options);
  const facts = describeCertificate(decodeCertificate(encoded));
  return { ...facts, ...(await judgeRevocation(certificate, setting, options)) };
}

function expectScope(found: string, options: VerifyOptions): void {
  if (options.scope === undefined) return;
  checkScope(found, {
    scope: checkedScope(options.scope),
    scopeRule: options.exactScope === true ? "equal" : "overlap",
  });
}

async function judgeRevocation(
  { index, serial }: Pick<Certificate, "index" | "serial">,
  setting: Setting,
  options: VerifyOptions,
) {
  const { trust, checks, memory, context } = setting;
  if (!options.revocation && options.proof === undefined)
    return { revocation: "not checked", possession: "not proven" };
  const given = options.proof === undefined ? undefined : await readObject(options.proof);
  const inquiry = await freshProof(setting, index, given, options);
  if (inquiry.proof === undefined) {
    throw new SwarmkeepError("--proof is missing: no validator has supplied a revocation proof", {
      kind: "usage",
      code: "option-missing",
      advice:
        "Give one from `swarmkeep drl proof --device <index> --out <file>`, or skip the check with --no-revocation.",
    });
  }
  const proof = decodeDrlProof(inquiry.proof);
  const grace = verifyDrlProof(proof, index, {
    trust,
    now: nowSeconds(),
    memory,
    checks,
    graceSeconds: graceOf(options),
    maximumListAgeSeconds: listAgeOf(options),
  });
  await checkStoredCrl(context, trust, { index, serial, head: proof.head });
  const knowledge = reportKnowledge(context, proof.head, inquiry);
  return { head: describeHead(proof.head), ...knowledge, ...describeGrace(grace), possession: "not proven" };
}
