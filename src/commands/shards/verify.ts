/**
 * `swarmkeep shards verify`: verifies a device's one-time signature against its mesh, or only against a given one-time
 * root.
 */
import { createReadStream } from "node:fs";

import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import * as v from "../../base/encoding/schema.js";
import {
  type OneTimeSigner,
  type SignerOptions,
  verifyDeviceSignature,
} from "../../shards/client/one-time-verifier.js";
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
  verifyOnce,
} from "../../shards/keys/one-time-keys.js";
import { type CommandContext, action, parseHex } from "../../terminal/command.js";
import { MAXIMUM_INDEXES } from "../../ca/core/drl-tree.js";

interface VerifyOptions {
  readonly signature: string;
  readonly mesh?: string;
  readonly device?: string;
  readonly fleet?: string;
  readonly scope?: string;
  readonly oneTimeRoot?: string;
  readonly used?: string;
}

const STATUS: Readonly<Record<OneTimeSigner["status"], string>> = {
  active: "in force",
  grace: "in its grace period",
  ended: "ended; the signature does not show that it was made before the end",
};

export function registerVerify(group: Command): void {
  group
    .command("verify")
    .description(
      "verify a signature by a device's one-time key: its device and version, and that neither was withdrawn",
    )
    .argument("<file>", "the signed file")
    .requiredOption("--signature <file>", "the signature, as written by `device sign`")
    .option("--mesh <file>", "the mesh file, whose ledger is read")
    .option("--device <index>", "with --mesh: accept only this device")
    .option("--fleet <number>", "with --mesh: accept only devices of this fleet")
    .option("--scope <scope>", "with --mesh: scope in the device's certificate, if a part of its fleet is limited")
    .option(
      "--one-time-root <hex>",
      "instead of --mesh, offline: root of the one-time keys; proves nothing about their device",
    )
    .option("--used <file>", "file that records used keys, to refuse a second use")
    .action(action(verify));
}

async function verify(context: CommandContext, options: VerifyOptions, file = ""): Promise<void> {
  const { mesh, oneTimeRoot: root, used } = options;
  const expected = expectationsOf(options);
  const signed = decodeOneTimeSignature(await readLimited(options.signature, MAXIMUM_SIGNATURE_BYTES));
  const digest = await messageDigest(createReadStream(file) as AsyncIterable<Uint8Array>).catch((cause: unknown) => {
    throw unreadable(file, cause);
  });
  const signer = mesh === undefined ? undefined : await signerOf(signed, digest, mesh, expected);
  const tree = signer?.root ?? parseHex(root ?? "", "--one-time-root", 32);
  const seen = used === undefined ? undefined : await readUsed(used);
  const name = bytesToHex(tree);
  const indexes = new Set(seen?.[name] ?? []);
  if (!verifyOnce(signed, tree, digest, indexes)) {
    throw new SwarmkeepError(
      `${options.signature} is not a valid signature over ${file} by a one-time key under this root`,
      {
        kind: "refused",
        code: "bad-signature",
        advice: "Compare the file and the root with those of the device; if they match, the signature was modified.",
        details: { index: signed.index },
      },
    );
  }
  // Record the key as used before printing the result, on which the caller may act.
  if (used !== undefined) {
    await writeOutput(used, `${JSON.stringify({ ...seen, [name]: [...indexes] })}\n`);
  }
  const lines =
    signer === undefined
      ? [
          "not proven   whose root this is, and whether its device is revoked or limited or its version invalidated: use --mesh",
        ]
      : [
          `device       ${signer.device} of fleet ${signer.fleetId}: not revoked, held or limited`,
          `version      ${signer.version}: ${STATUS[signer.status]}`,
          ...(expected.device === undefined && expected.fleetId === undefined
            ? [
                "not proven   that this is the signer you expect: any registrar's device passes without --device or --fleet",
              ]
            : []),
        ];
  context.print(
    { verified: true, index: signed.index, isSignerChecked: signer !== undefined, ...signer },
    [`good: signed once, with key ${signed.index} of ${signed.count}`, ...lines].join("\n"),
  );
}

/** @throws SwarmkeepError `option-conflict` */
function expectationsOf({ mesh, oneTimeRoot: root, device, fleet, scope }: VerifyOptions): SignerOptions {
  const isBare = root !== undefined && [mesh, device, fleet, scope].every((one) => one === undefined);
  if (!isBare && (mesh === undefined || root !== undefined)) {
    throw new SwarmkeepError(
      "either --mesh or --one-time-root is required, and only --mesh can check a device, fleet or scope",
      {
        kind: "usage",
        code: "option-conflict",
        advice: "Give the mesh file with --mesh.",
      },
    );
  }
  return {
    device: device === undefined ? undefined : parseCount(device, "--device", MAXIMUM_INDEXES - 1),
    fleetId: fleet === undefined ? undefined : parseCount(fleet, "--fleet"),
    scope: scope === undefined ? undefined : checkedScope(scope),
  };
}

async function signerOf(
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
