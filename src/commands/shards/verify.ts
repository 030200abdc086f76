/**
 * `swarmkeep shards verify`: verifies a device's one-time signature against its mesh, against a bundle and a
 * revocation proof, or only against a given one-time root.
 */
import { createReadStream } from "node:fs";

import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import * as v from "../../base/encoding/schema.js";
import { type SignerOptions, verifyDeviceSignature } from "../../shards/client/one-time-verifier.js";
import { withLedger } from "../../committee/client/ledger.js";
import { readIfPresent, readLimited } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { checkedScope, parseCount } from "../../base/runtime/option-values.js";
import { writeOutput } from "../../base/runtime/output.js";
import {
  MAXIMUM_SIGNATURE_BYTES,
  type OneTimeSignature,
  decodeOneTimeSignature,
  messageDigest,
  markUsed,
  verifyOnce,
} from "../../shards/keys/one-time-keys.js";
import { type CommandContext, action, parseHex } from "../../terminal/command.js";
import { decodeDrlProof } from "../../ca/core/drl.js";
import { MAXIMUM_INDEXES } from "../../ca/core/drl-tree.js";
import { COSE_ALG } from "../../base/statements/cose.js";
import { when } from "../../base/statements/time.js";
import { decodeJointEntry } from "../../shards/core/joint/entry.js";
import { type JointSigner, jointEntryOf, verifyJointSignature } from "../../shards/keys/joint-signature.js";
import { type OneTimeSigner, checkExpectedSigner } from "../../shards/keys/one-time-signer.js";
import { withTrustOptions } from "../certificates/drl.js";
import { fetchNewestProof } from "../certificates/fetch-proof.js";
import { type GraceOption, describeGrace, graceOf, graceOption } from "../certificates/grace-option.js";
import { type ListAgeOption, listAgeOf, listAgeOption } from "../certificates/list-age-option.js";
import { describeHead } from "../shared/describe-objects.js";
import { fleetNumber } from "../shared/fleet-option.js";
import { timeOfReceipt } from "../shared/receipt-option.js";
import { type CommandTrust, type TrustOptions, commandTrust, nowSeconds, readObject } from "../shared/trust.js";
import { decodeFile } from "../shared/wrong-file.js";

interface VerifyOptions extends TrustOptions, GraceOption, ListAgeOption {
  readonly proof?: string;
  readonly retiredKeys?: boolean;
  readonly receivedAt?: string;
  readonly signature: string;
  readonly mesh?: string;
  readonly device?: string;
  readonly fleet?: string;
  readonly scope?: string;
  readonly oneTimeRoot?: string;
  readonly used?: string;
}

type Signer = OneTimeSigner & Partial<JointSigner>;

const STATUS: Readonly<Record<OneTimeSigner["status"], string>> = {
  active: "in force",
  grace: "in its grace period",
};

/** Without the ledger, only the key's certified times are known. */
const OFFLINE_STATUS: typeof STATUS = {
  active: "within its period",
  grace: "past its period, but within the time allowed for an outage",
};

export function registerVerify(group: Command): void {
  withTrustOptions(group.command("verify"))
    .description(
      "verify a signature by a device's one-time key: against the ledger, or with joint shards also offline, with a bundle and a revocation proof",
    )
    .argument("<file>", "the signed file")
    .requiredOption("--signature <file>", "the signature, as written by `device sign`")
    .option("--mesh <file>", "the mesh file, whose ledger is read")
    .option(
      "--proof <file>",
      "instead of --mesh: the signer's revocation proof, from `drl proof`; by default that of --validator",
    )
    .addOption(graceOption())
    .addOption(listAgeOption())
    .option(
      "--retired-keys",
      "accept a joint key from before a re-key, which a thief of the old group keys could forge",
    )
    .option(
      "--received-at <date>",
      "for an archived signature: the time of its receipt by your own clock, such as 2027-01-15T08:00:00Z, when its key has to be in force; by default now",
    )
    .option("--device <index>", "accept only this device; it or --fleet is required, except with --one-time-root")
    .option("--fleet <fleet>", "accept only devices of this fleet")
    .option("--scope <scope>", "with --mesh: scope in the device's certificate, if a part of its fleet is limited")
    .option(
      "--one-time-root <hex>",
      "instead of --mesh, offline: root of the one-time keys; proves nothing about their device",
    )
    .option("--used <file>", "file that records used keys, to refuse a second use")
    .action(action(verify));
}

async function verify(context: CommandContext, options: VerifyOptions, file = ""): Promise<void> {
  const { mesh, used, oneTimeRoot: root } = options;
  // The bundle may come through a pipe, which can be read only once.
  let trusted: Promise<CommandTrust> | undefined;
  const trustOf = (): Promise<CommandTrust> => (trusted ??= commandTrust(context, options));
  const expected = await expectationsOf(context, options, trustOf);
  const signed = await readSignature(options.signature);
  const digest = await messageDigest(createReadStream(file) as AsyncIterable<Uint8Array>).catch((cause: unknown) => {
    throw unreadable(file, cause);
  });
  let signer: Signer | undefined;
  if (mesh !== undefined) signer = await signerOnLedger(signed, digest, mesh, expected);
  else if (root === undefined) signer = await signerUnderBundle(trustOf, options, signed, digest, expected);
  const tree = signer?.root ?? parseHex(root ?? "", "--one-time-root", 32);
  const seen = used === undefined ? undefined : await readUsed(used);
  const name = bytesToHex(tree);
  const indexes = new Set(seen?.[name] ?? []);
  if (signer === undefined && !verifyOnce(signed, tree, digest, undefined, expected.receivedAt)) {
    throw new SwarmkeepError(
      `${options.signature} is not a valid signature over ${file} by a one-time key under this root`,
      {
        kind: "refused",
        code: "bad-signature",
        advice:
          "Compare the file and the root with those of the device; if they match, the signature was modified. The fingerprint of a mesh's root needs --bundle and --proof beside it.",
        details: { index: signed.index },
      },
    );
  }
  markUsed(signed, indexes);
  // Record the key as used before printing the result, on which the caller may act.
  if (used !== undefined) {
    await writeOutput(used, `${JSON.stringify({ ...seen, [name]: [...indexes] })}\n`);
  }
  const lines =
    signer === undefined
      ? [
          "not proven   whose root this is, and whether its device is revoked or limited or its version ended or invalidated: use --mesh",
        ]
      : describeSigner(signer, expected.receivedAt);
  const { head, grace, ...facts }: Partial<Signer> = signer ?? {};
  const isReuseChecked = used !== undefined;
  const checked = { isSignerChecked: signer !== undefined, isLedgerChecked: mesh !== undefined, isReuseChecked };
  const reuse = isReuseChecked ? "for the first time" : "whose earlier use only --used would show";
  context.print(
    {
      verified: true,
      index: signed.index,
      ...checked,
      ...facts,
      ...(head && { head: describeHead(head) }),
      ...describeGrace(grace),
    },
    [`good: signed with key ${signed.index} of ${signed.count}, ${reuse}`, ...lines].join("\n"),
  );
}

function describeSigner(signer: Signer, receivedAt: number | undefined): string[] {
  const { device, fleetId, version, status, period, turn, from, until, generation, origin, head, grace } = signer;
  const standing = head === undefined ? "not revoked, held or limited" : `not revoked or held at ${when(head.issued)}`;
  const key =
    from === undefined || until === undefined
      ? ""
      : `, period ${period} (${when(from)} to ${when(until)}), turn ${turn}`;
  const time = receivedAt === undefined ? "" : ` at ${when(receivedAt)}`;
  const unproven = [
    head && "that its version was not invalidated, shortened or replaced, nor the device limited: use --mesh",
    grace && "that the device was not revoked since: the revocation head has expired",
    origin === "retired-keys" && `that no thief of the retired group keys of generation ${generation} forged it`,
  ];
  return [
    `device       ${device} of fleet ${fleetId}: ${standing}`,
    `version      ${version}${key}: ${(head === undefined ? STATUS : OFFLINE_STATUS)[status]}${time}`,
    ...unproven.flatMap((text) => (text ? [`not proven   ${text}`] : [])),
  ];
}

function usesBundle(options: VerifyOptions): boolean {
  return (options.proof ?? options.bundle ?? options.validator) !== undefined;
}

/** @throws SwarmkeepError `option-conflict` */
async function expectationsOf(
  context: CommandContext,
  options: VerifyOptions,
  trustOf: () => Promise<CommandTrust>,
): Promise<SignerOptions> {
  const { mesh, device, fleet, scope, retiredKeys, receivedAt, oneTimeRoot: root } = options;
  if ([mesh !== undefined, usesBundle(options), root !== undefined].filter(Boolean).length !== 1) {
    throw conflict("exactly one of --mesh, a bundle with a revocation proof, and --one-time-root is required");
  }
  if (root !== undefined && (device ?? fleet ?? retiredKeys) !== undefined) {
    throw conflict("a one-time root proves no signer, so --device, --fleet and --retired-keys cannot apply");
  }
  if (scope !== undefined && mesh === undefined) throw conflict("--scope is for limits, which only --mesh can check");
  const lookup = { mesh: async () => (mesh === undefined ? (await trustOf()).trust : readMeshFile(mesh)) };
  const expected = {
    device: device === undefined ? undefined : parseCount(device, "--device", MAXIMUM_INDEXES - 1),
    fleetId: fleet === undefined ? undefined : await fleetNumber(context, fleet, lookup),
    scope: scope === undefined ? undefined : checkedScope(scope),
    retiredKeys,
    receivedAt: receivedAt === undefined ? undefined : timeOfReceipt(receivedAt),
  };
  if (root === undefined) checkExpectedSigner(expected);
  return expected;
}

function conflict(message: string): SwarmkeepError {
  return new SwarmkeepError(message, {
    kind: "usage",
    code: "option-conflict",
    advice:
      "Give the mesh file with --mesh. To verify offline with joint shards, give --bundle, --root and --proof instead.",
  });
}

async function signerUnderBundle(
  trustOf: () => Promise<CommandTrust>,
  options: VerifyOptions,
  signed: OneTimeSignature,
  digest: Uint8Array,
  expected: SignerOptions,
): Promise<JointSigner> {
  const ages = { graceSeconds: graceOf(options), maximumListAgeSeconds: listAgeOf(options) };
  const { device } = decodeJointEntry(jointEntryOf(signed));
  if (options.proof === undefined && options.validator === undefined) {
    throw new SwarmkeepError(`the signature names device ${device}, whose revocation proof is missing`, {
      kind: "usage",
      code: "option-missing",
      advice: `Give --validator, or --proof with the file of \`swarmkeep drl proof --device ${device} --out proof.cbor ...\`.`,
      details: { device },
    });
  }
  const setting = await trustOf();
  const drlProof = await (options.proof === undefined
    ? fetchNewestProof(setting, device, COSE_ALG.bls, ages.graceSeconds)
    : readProof(options.proof));
  const { trust, checks, memory } = setting;
  return verifyJointSignature(signed, digest, {
    ...expected,
    ...ages,
    trust,
    checks,
    memory,
    drlProof,
    now: nowSeconds(),
  });
}

async function signerOnLedger(
  signed: OneTimeSignature,
  digest: Uint8Array,
  path: string,
  expected: SignerOptions,
): Promise<OneTimeSigner> {
  const mesh = await readMeshFile(path);
  return withLedger(mesh, ({ endpoint }) =>
    verifyDeviceSignature(signed, digest, { ...mesh, file: mesh, provider: endpoint.provider }, expected),
  );
}

async function readSignature(path: string): Promise<OneTimeSignature> {
  const content = await readLimited(path, MAXIMUM_SIGNATURE_BYTES);
  const advice = "Give --signature the file that `swarmkeep device sign` wrote.";
  return decodeFile(path, "a one-time signature", advice, () => decodeOneTimeSignature(content));
}

async function readProof(path: string): Promise<Uint8Array> {
  const content = await readObject(path);
  const advice = "Give --proof the file that `swarmkeep drl proof` wrote to --out.";
  decodeFile(path, "a revocation proof", advice, () => decodeDrlProof(content));
  return content;
}

async function readUsed(path: string): Promise<Record<string, number[]>> {
  const content = await readIfPresent(path, 1 << 24);
  if (content === undefined) return {};
  const damaged: v.Refuse = (problem) =>
    new SwarmkeepError(`${path} is not a valid list of used keys: ${problem}`, {
      kind: "environment",
      code: "used-list-damaged",
      advice: "Restore it from a backup: without it a second use of a key is not detected.",
      details: { path },
    });
  return v.readJson(v.record(v.array(v.safeInteger)), content, damaged);
}

function unreadable(path: string, cause: unknown): SwarmkeepError {
  return new SwarmkeepError(`${path} cannot be read: ${cause instanceof Error ? cause.message : String(cause)}`, {
    kind: "environment",
    code: "file-unreadable",
    advice: "Check the name and the permissions of the file.",
    details: { path },
    cause,
  });
}
