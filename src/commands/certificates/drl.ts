/**
 * `drl show` and `drl proof`: the head of the revocation list, and proofs. Answers are verified before they are shown.
 */
import { resolve } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import { decodeSignedDrlHead, verifyDrlHead } from "../../ca/core/drl.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { isStandardOutput, writeOutput } from "../../base/runtime/output.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { COSE_ALG } from "../../base/statements/cose.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { action, describe } from "../../terminal/command.js";
import { describeHead, describeProof } from "../shared/describe-objects.js";
import { collectValidator, parseAlgorithm } from "../shared/options.js";
import { type TrustOptions, commandTrust, fetchFromAny, nowSeconds, readObject } from "../shared/trust.js";
import { fetchNewestProof, fetchProof } from "./fetch-proof.js";
import { type GraceOption, describeGrace, graceOf, graceOption } from "./grace-option.js";
import { type ListAgeOption, listAgeOf, listAgeOption } from "./list-age-option.js";
import { checkListAge } from "../../ca/core/list-age.js";

interface ProofOptions extends TrustOptions, GraceOption {
  readonly device?: string;
  readonly alg: string;
  readonly out?: string;
  readonly bundleOut?: string;
}

/** Adds options for the trust bundle and validators, for commands that need no device. */
export function withTrustOptions(command: Command): Command {
  return command
    .option("--bundle <file>", "trust bundle; by default that of --validator, or else of the device")
    .option("--root <fingerprint>", "SHA-256 of the root certificate; by default that of the device")
    .option("--validator <host:port>", "validator to ask; can be repeated", collectValidator)
    .option(
      "--memory <file>",
      "file that records the revocation heads seen, so that no older head undoes a revocation",
    );
}

export function register(group: Command): void {
  withTrustOptions(group.command("show"))
    .description("show the newest head of the revocation list, or the one in a file")
    .argument("[file]", "a head as a validator returns it; - is the standard input")
    .addOption(graceOption())
    .addOption(listAgeOption())
    .action(
      action<TrustOptions & GraceOption & ListAgeOption>(async (context, options, file) => {
        const setting = await commandTrust(context, options);
        const { trust, checks, memory } = setting;
        const [graceSeconds, listAge] = [graceOf(options), listAgeOf(options)];
        const read = (body: Uint8Array) => {
          const signed = decodeSignedDrlHead(body);
          const bls = { head: signed.head, algorithm: COSE_ALG.bls, signature: signed.bls };
          const grace = verifyDrlHead(bls, trust, nowSeconds(), memory, checks, graceSeconds);
          checkListAge(signed.head.issued, nowSeconds(), listAge);
          if (file === undefined) memory.checkOrder(signed.head);
          return { head: signed.head, grace };
        };
        const { head, grace } =
          file === undefined
            ? await fetchFromAny(setting.endpoints, CA_PATH.drlHead, read)
            : read(await readObject(file));
        context.print({ ...describeHead(head), ...describeGrace(grace) });
      }),
    );

  withTrustOptions(group.command("proof"))
    .description("fetch a device's revocation proof")
    .option("--device <index>", "index of the device; by default this device")
    .option("--alg <name>", "signature on the head: bls or ed25519", "bls")
    .addOption(graceOption("use"))
    .option("--out <file>", "write the proof to this file")
    .option("--bundle-out <file>", "write the trust bundle to this file, which an offline verifier needs too")
    .action(
      action<ProofOptions>(async (context, options) => {
        expectOwnFile(options);
        const setting = await commandTrust(context, options);
        const index = options.device === undefined ? setting.index : parseCount(options.device, "--device");
        if (index === undefined) throw indexMissing();
        const graceSeconds = graceOf(options);
        // With a grace period, ask all validators, so that one cannot supply an expired head while others have a valid
        // head.
        const proof = await (graceSeconds > 0 ? fetchNewestProof : fetchProof)(
          setting,
          index,
          parseAlgorithm(options.alg),
          graceSeconds,
        );
        if (options.out !== undefined) await writeOutput(options.out, proof, PUBLIC_FILE);
        if (options.bundleOut !== undefined) await writeOutput(options.bundleOut, setting.bundle, PUBLIC_FILE);
        const fields = describeProof(proof, index);
        context.print({ ...fields, proof }, `${describe(fields)}\nproof  ${bytesToHex(proof)}`);
      }),
    );
}

function expectOwnFile({ out, bundleOut }: ProofOptions): void {
  if (bundleOut === undefined) return;
  if (!isStandardOutput(bundleOut) && (out === undefined || resolve(out) !== resolve(bundleOut))) return;
  throw new SwarmkeepError(`--bundle-out cannot be ${bundleOut}, where the proof is written`, {
    kind: "usage",
    code: "option-conflict",
    advice: "Give the bundle a file of its own.",
  });
}

function indexMissing(): SwarmkeepError {
  return new SwarmkeepError("no device was given", {
    kind: "usage",
    code: "index-missing",
    advice: "Give its index with --device.",
  });
}
