/** `attest`: evidence of what machines run, the policies for it, and the records that the committee signs. */
import { randomBytes } from "node:crypto";

import type { Command } from "commander";

import { encodeEvidenceFile } from "../../attestation/evidence/evidence-file.js";
import { evidenceKind } from "../../attestation/evidence/kinds.js";
import { kindName } from "../../attestation/evidence/words.js";
import { ATTESTATION_REASON } from "../../ca/core/attestation-record.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import { keyNotInTpm } from "../../device/machine/tpm-keystore.js";
import { expectSatisfied } from "../../device/attestation/attestation.js";
import { sourceOf } from "../../attestation/client/collectors/settings.js";
import { generateDeviceKey, softwareIdentity } from "../../ca/client/provisioning/identity.js";
import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { writeOutput } from "../../base/runtime/output.js";
import { pause } from "../../base/runtime/clock.js";
import { TRANSITION_SECONDS, KEY_TYPE } from "../../base/statements/cose.js";
import { when } from "../../base/statements/time.js";
import { registerClaims } from "./claims.js";
import { registerEnforce } from "./enforce.js";
import { registerFleetPolicy, registerLog } from "./ledger.js";
import { registerPolicyFiles } from "./policy.js";
import { registerTrial } from "./trial.js";
import { registerVerify } from "./verify.js";
import { withDevice } from "../device/with-device.js";
import { type CommandContext, action, asSwarmkeepError, readInput, renderError } from "../../terminal/command.js";
import { describeRecord } from "../shared/describe-objects.js";
import {
  type EvidenceOptions,
  evidenceSettings,
  withEndorsementOption,
  withEvidenceOptions,
} from "./evidence-options.js";
import { nowSeconds } from "../shared/trust.js";

interface RunOptions extends EvidenceOptions {
  readonly policy?: string;
  readonly watch?: boolean;
}

/** Minimum seconds between attempts with `--watch`. */
const RETRY_SECONDS = 60;

export function register(group: Command): void {
  withEndorsementOption(withEvidenceOptions(group.command("run", { isDefault: true })))
    // A misspelt subcommand is parsed as an argument of the default command, so report it here.
    .allowExcessArguments()
    .hook("preAction", (_, { args: [name] }) => {
      if (name !== undefined) group.error(`error: unknown command '${name}'`, { code: "commander.unknownCommand" });
    })
    .description("send this machine's evidence to the committee, and store the signed verdict; `run` may be omitted")
    .option("--policy <file>", "appraisal policy of the registrar; by default the one used last, or else the fleet's")
    .option("--watch", "keep the record up to date until stopped")
    .action(action(run));

  withEvidenceOptions(group.command("evidence"))
    .description("collect evidence of this machine, to make a policy from")
    .requiredOption("--out <file>", "file for the evidence")
    .action(action(collect));

  registerVerify(group);
  registerClaims(group);
  registerLog(group);
  registerEnforce(group);

  const policy = group.command("policy").description("write and check appraisal policies");
  registerPolicyFiles(policy);
  registerTrial(policy);
  registerFleetPolicy(policy);
}

async function run(context: CommandContext, options: RunOptions): Promise<void> {
  const policy = options.policy === undefined ? undefined : await readInput(options.policy);
  const evidence = await evidenceSettings(options);
  await withDevice(context, { evidence }, async ({ agent, keepEvidence }, signal) => {
    const { source, identity } = await agent.evidence();
    const current = await agent.certificate();
    // The record is about the certified key, whereas the manufacturer's CA vouches for the key in the TPM.
    if (identity && current && !isSameKey(identity.key, current.key)) throw keyNotInTpm("--endorsement-authority");
    /**
     * Issue time of the last failing attestation record. It overrides a passing record with the same time, so the
     * machine then has to attest again.
     */
    let failed = 0;
    /** Returns the seconds until the record has to be renewed. */
    const once = async (): Promise<number> => {
      const record = await agent.attest(source, { signal, ...(policy && { policy }) });
      if (record.reason !== ATTESTATION_REASON.accepted) failed = record.issued;
      expectSatisfied(record);
      await keepEvidence();
      const facts = describeRecord(record);
      context.print(facts, `device ${record.index} until ${when(record.expires)}: ${facts.verdict}`);
      if (record.issued <= failed) return RETRY_SECONDS;
      // After a re-key, records signed by the old keys stay valid only for `TRANSITION_SECONDS`, so renew within that
      // time.
      const lifetime = Math.min(record.expires - record.issued, TRANSITION_SECONDS);
      return Math.max(RETRY_SECONDS, record.issued + lifetime / 2 - nowSeconds());
    };
    if (options.watch !== true) return void (await once());
    while (!signal.aborted) {
      const seconds = await once().catch((error: unknown) => {
        if (!signal.aborted) process.stderr.write(renderError(asSwarmkeepError(error), context.globals.json === true));
        // A machine that fails is judged again soon, since it may have been repaired.
        return RETRY_SECONDS;
      });
      // An interruption is the normal end.
      await pause(1_000 * seconds, signal);
    }
  });
}

async function collect(context: CommandContext, options: EvidenceOptions & { readonly out: string }): Promise<void> {
  const settings = (await evidenceSettings(options)) ?? { kind: "tpm2" };
  const source = sourceOf(settings, softwareIdentity(generateDeviceKey(KEY_TYPE.ed25519)));
  const { kind, evidence } = await source(new Uint8Array(randomBytes(32)));
  evidenceKind(kind).verify(evidence, nowSeconds());
  await writeOutput(options.out, encodeEvidenceFile({ kind, evidence }), PUBLIC_FILE);
  const text = `evidence of this machine is in ${options.out}: \`swarmkeep attest policy init --from\` makes a policy of it`;
  context.print({ file: options.out, kind: kindName(kind), bytes: evidence.length }, text);
}
