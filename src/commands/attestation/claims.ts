/** `attest disclose` and `attest verify-claims`: single measurements of an attested machine. */
import type { Command } from "commander";

import { kindName } from "../../attestation/evidence/words.js";
import { verifyClaimDisclosure } from "../../attestation/core/anonymous/claim-disclosure.js";
import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { writeOutput } from "../../base/runtime/output.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { when } from "../../base/statements/time.js";
import { withDevice } from "../device/with-device.js";
import { withTrustOptions } from "../certificates/drl.js";
import { type CommandContext, action, describe } from "../../terminal/command.js";
import { type TrustOptions, commandTrust, nowSeconds, readObject } from "../shared/trust.js";
import { readPolicyDigest } from "./policy-option.js";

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
    .requiredOption("--policy <file>", "the appraisal policy that the machine has to satisfy")
    .requiredOption("--device <index>", "the machine's device")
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
  options: TrustOptions & { readonly policy: string; readonly device: string },
  file?: string,
): Promise<void> {
  const expected = { device: parseCount(options.device, "--device"), policy: await readPolicyDigest(options.policy) };
  const encoded = await readObject(file as string);
  const { trust, checks } = await commandTrust(context, options);
  const { index, kind, policy, issued, expires, measurements } = verifyClaimDisclosure(
    encoded,
    expected,
    trust,
    nowSeconds(),
    checks.bls,
  );
  const times = { issued: when(issued), expires: when(expires) };
  const facts = { index, evidence: kindName(kind), ...times, policy, measurements: Object.fromEntries(measurements) };
  context.print(facts, `accepted\n${describe(facts, "  ")}`);
}
