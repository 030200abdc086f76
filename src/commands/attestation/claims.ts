/** `attest disclose` and `attest verify-claims`: single measurements of an attested machine. */
import type { Command } from "commander";

import { encodePolicy, policyDigest } from "../../attestation/evidence/policy.js";
import { parsePolicyFile } from "../../attestation/evidence/policy-file.js";
import { kindName } from "../../attestation/evidence/words.js";
import { verifyClaimDisclosure } from "../../attestation/core/anonymous/claim-disclosure.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { writeOutput } from "../../base/runtime/output.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { refused } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { withDevice } from "../device/with-device.js";
import { withTrustOptions } from "../certificates/drl.js";
import { type CommandContext, action, describe, readInput } from "../../terminal/command.js";
import { type TrustOptions, commandTrust, nowSeconds, readObject } from "../shared/trust.js";

export function registerClaims(group: Command): void {
  group
    .command("disclose")
    .description("disclose selected measurements from this machine's attestation record, and hide the others")
    .requiredOption("--claim <name...>", "measurements to disclose, named as in a policy")
    .requiredOption("--out <file>", "file for the disclosure")
    .action(action(disclose));
  withTrustOptions(group.command("verify-claims"))
    .description("verify a disclosure offline, and print its measurements")
    .argument("<disclosure>", "the disclosure; - is the standard input")
    .option("--policy <file>", "accept only measurements that were appraised under this policy")
    .option("--device <index>", "accept only measurements of this device")
    .action(action(verify));
}

async function disclose(context: CommandContext, { claim, out }: { claim: string[]; out: string }): Promise<void> {
  await withDevice(context, {}, async ({ agent }, signal) => {
    await writeOutput(out, await agent.disclose(claim, { signal }), PUBLIC_FILE);
    context.print({ file: out, claims: claim }, `the disclosure of ${claim.join(", ")} is in ${out}`);
  });
}

async function verify(
  context: CommandContext,
  options: TrustOptions & { readonly policy?: string; readonly device?: string },
  file?: string,
): Promise<void> {
  const wanted = options.device === undefined ? undefined : parseCount(options.device, "--device");
  const encoded = await readObject(file as string);
  const { trust, checks } = await commandTrust(context, options);
  const { index, kind, policy, issued, expires, measurements } = verifyClaimDisclosure(
    encoded,
    trust,
    nowSeconds(),
    checks.bls,
  );
  if (wanted !== undefined && wanted !== index) {
    const problem = `the measurements are of device ${index}, not of device ${wanted}`;
    throw refused("other-device", problem, "Ask the machine for its own record.", { expected: wanted, found: index });
  }
  const path = options.policy;
  if (
    path !== undefined &&
    !equalBytes(policy, policyDigest(encodePolicy(parsePolicyFile(await readInput(path), path))))
  ) {
    const problem = `the measurements of device ${index} were not appraised under the policy ${path}`;
    throw refused("other-policy", problem, "Have the machine attest with this policy.");
  }
  const times = { issued: when(issued), expires: when(expires) };
  const facts = { index, evidence: kindName(kind), ...times, policy, measurements: Object.fromEntries(measurements) };
  context.print(facts, `accepted\n${describe(facts, "  ")}`);
}
