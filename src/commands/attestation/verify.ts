/** `attest verify`: verifies that a device has passed a policy, which the verifier or the device's fleet has chosen. */
import type { Command } from "commander";

import {
  batchWith,
  expectNotExcluded,
  policyOfDevice,
  withAttestationLog,
} from "../../attestation/client/attestation-log.js";
import { LEAVES_BYTES } from "../../attestation/core/attestation-chain.js";
import { ATTESTATION_PATH } from "../../attestation/core/paths.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { parseCount } from "../../base/runtime/option-values.js";
import {
  type AttestationRecord,
  decodeAttestationRecord,
  verifyAttestationRecord,
} from "../../ca/core/attestation-record.js";
import type { ExpectedAttestation } from "../../ca/core/expected-attestation.js";
import { expectSatisfied } from "../../device/attestation/attestation.js";
import { type CommandContext, action, describe } from "../../terminal/command.js";
import { withTrustOptions } from "../certificates/drl.js";
import { describeRecord } from "../shared/describe-objects.js";
import {
  type CommandTrust,
  type TrustOptions,
  commandTrust,
  fetchFromAny,
  nowSeconds,
  readObject,
} from "../shared/trust.js";
import { readPolicyDigest } from "./policy-option.js";

interface VerifyOptions extends TrustOptions {
  readonly device: string;
  readonly policy?: string;
  readonly log?: string;
}

const UNCHECKED = "\nNot checked: whether the device has since been revoked or held. --log asks the ledger.";

export function registerVerify(group: Command): void {
  withTrustOptions(group.command("verify"))
    .description("verify a record; exits with 0 if the device satisfied the policy, else 4")
    .argument("<record>", "the record; - is the standard input")
    .requiredOption("--device <index>", "the machine's device")
    .option("--policy <file>", "the appraisal policy that it has to satisfy; with --log, by default that of its fleet")
    .option(
      "--log <file>",
      "accept only records that are in the log on the ledger of this mesh file, of a device that is not revoked or held",
    )
    .action(action(verify));
}

async function verify(context: CommandContext, options: VerifyOptions, file = ""): Promise<void> {
  const device = parseCount(options.device, "--device");
  const policy = options.policy === undefined ? undefined : await readPolicyDigest(options.policy);
  const isLedgerChecked = options.log !== undefined;
  const print = (facts: ReturnType<typeof describeRecord>): void =>
    context.print(
      { ...facts, isLedgerChecked },
      `accepted\n${describe(facts, "  ")}${isLedgerChecked ? "" : UNCHECKED}`,
    );
  if (options.log === undefined) {
    if (policy === undefined) throw policyMissing();
    const encoded = await readObject(file);
    return print(describeRecord(passedRecord(encoded, { device, policy }, await commandTrust(context, options))));
  }
  const [encoded, setting] = [await readObject(file), await commandTrust(context, options)];
  const logged = await withAttestationLog(await readMeshFile(options.log), async (log) => {
    const record = passedRecord(encoded, { device, policy: policy ?? (await policyOfDevice(log, device)) }, setting);
    await expectNotExcluded(log, device);
    const batch = await batchWith(log, record, decodeAttestationRecord(encoded).payload, (number, read) =>
      fetchFromAny(setting.endpoints, `${ATTESTATION_PATH.leaves}/${number}`, read, LEAVES_BYTES),
    );
    return { ...describeRecord(record), batch: batch.number, block: batch.blockNumber };
  });
  print(logged);
}

function passedRecord(
  encoded: Uint8Array,
  expected: ExpectedAttestation,
  { trust, checks }: CommandTrust,
): AttestationRecord {
  try {
    return verifyAttestationRecord(encoded, expected, trust, nowSeconds(), checks.bls);
  } catch (error) {
    // The library lacks the words for a verdict, which depend on the kind of evidence.
    if (error instanceof SwarmkeepError && error.code === "not-attested")
      expectSatisfied(decodeAttestationRecord(encoded));
    throw error;
  }
}

function policyMissing(): SwarmkeepError {
  return new SwarmkeepError("no policy was given, and a machine can attest under one that it wrote itself", {
    kind: "usage",
    code: "policy-missing",
    advice:
      "Give the policy's file with --policy, or the mesh file with --log to take the policy of the device's fleet.",
  });
}
