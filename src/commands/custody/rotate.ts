/** `keys rotate`, `keys delete` and `keys recovery`: the commands that involve a key's approvers. */
import type { Command } from "commander";

import { equalBytes } from "../../base/crypto/bytes.js";
import { toHex0x } from "../../base/encoding/hex.js";
import { notCustomer } from "../../custody/client/changes.js";
import { type Rotation, newestRecord } from "../../custody/client/custody-keys.js";
import { keyStanding } from "../../custody/client/key-standing.js";
import { readRequirement } from "../../custody/client/requirement-files.js";
import { mandateParts, parseCustodian } from "../../custody/client/new-key.js";
import { newRecoveryFile } from "../../custody/client/recovery-files.js";
import { when } from "../../base/statements/time.js";
import { action, parseHex, warnAfterSuccess } from "../../terminal/command.js";
import { identityOption } from "../shared/age-keys.js";
import { RECOVERY, type RecoveryOptions, deciding, usingKey } from "./access.js";
import { ONLY_ATTESTED, parseRequirement, requirementNote } from "./attested-options.js";
import { changeState, coverage, printKey } from "./describe.js";
import {
  type MandateOptions,
  type PolicyOptions,
  parseMandate,
  parsePolicy,
  parseShares,
  parseThreshold,
  withRules,
} from "./options.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";

interface RotateOptions extends PolicyOptions, MandateOptions, RecoveryOptions {
  readonly without?: readonly string[];
  readonly custodian?: readonly string[];
  readonly shares?: string;
  readonly threshold?: string;
  readonly customer?: string;
  readonly onlyAttested?: string;
  readonly cancel?: boolean;
}

export function registerRotate(group: Command): void {
  withRules(
    group
      .command("rotate")
      .description(
        "replace all shares of a key; any change besides takes approvals and the delay. The public key stays",
      )
      .argument("<name>")
      .option("--without <pin...>", "custodians that are to have no share any more")
      .option("--custodian <pin@host:port...>", "new custodians")
      .option("--shares <number>", "shares in all, divided among the custodians by today's trust")
      .option("--threshold <number>", "a higher threshold")
      .option("--customer <pin>", "the client that takes the place of a lost or stolen one")
      .option("--user <user...>", "the others that may use the key from now on")
      .option("--allow <operation...>", "what the key may sign from now on")
      .option("--daily <number>", "operations a day that each share takes part in; 0 for no limit")
      .option("--deletion-delay <time>", "time in which deletions and changes can be cancelled")
      .option(ONLY_ATTESTED, "require attested machines from now on, or name the fleet's new policy; `none` ends that"),
  )
    .option("--cancel", "cancel the changes that were requested")
    .option(...RECOVERY)
    .addOption(identityOption("that file"))
    .action(
      action<RotateOptions>(async (context, options, name = "") => {
        const onlyAttested =
          options.onlyAttested === "none" ? null : await parseRequirement(context, options.onlyAttested);
        const rotation = { ...parseRotation(options), onlyAttested };
        await deciding(context, name, options, async (key, access) => {
          const { folder, custodians } = access;
          const { record, pending } = await folder.read(name);
          const customer = rotation.customer ?? (record ?? pending?.record)?.plan.customer ?? custodians.user;
          if (options.cancel === true) {
            await key.cancel();
            const { fields, text } = coverage(key);
            return context.print(
              { name, cancelled: true, ...fields },
              `${name} keeps its custodians and its policy${text}`,
            );
          }
          if (equalBytes(customer, custodians.user)) {
            const rotated = await key.rotate(rotation);
            const note = await requirementNote(folder, rotated);
            const standing = note.onlyAttested === undefined ? undefined : await keyStanding(access, name, rotated);
            for (const warning of standing?.warnings ?? []) warnAfterSuccess(context, warning);
            return printKey(context, name, rotated, { ...note, ...coverage(key).fields });
          }
          if (rotation.shares !== undefined) throw notCustomer("divide its shares by trust");
          const change = await key.request(rotation);
          const { fields, text } = coverage(key);
          context.print(
            {
              name,
              approved: true,
              missing: change?.missing,
              from: change?.missing === 0 ? when(change.due) : undefined,
              ...fields,
            },
            `approved     the change ${change ? changeState(change) : "is requested"}${text}\nthen         the customer runs the same command`,
          );
        });
      }),
    );

  group
    .command("delete")
    .description("have custodians delete a key after approvals and the delay; during the delay it does nothing")
    .argument("<name>")
    .option("--cancel", "keep the key")
    .option(...YES)
    .option(...RECOVERY)
    .addOption(identityOption("that file"))
    .action(
      action<RecoveryOptions & Consent & { readonly cancel?: boolean }>(async (context, options, name = "") => {
        if (options.cancel !== true) {
          await confirmPermanent(
            context,
            options,
            () => [
              `about to delete the key ${name}: unless that is cancelled within its delay, nobody can sign or decrypt with it again`,
            ],
            { question: "Delete it?" },
          );
        }
        await deciding(context, name, options, async (key) => {
          const deletion = await key.delete(options.cancel === true);
          const { fields, text } = coverage(key);
          const time = deletion === 0 ? null : when(deletion);
          context.print(
            { name, deletion: time, ...fields },
            time === null
              ? `${name} is kept${text}`
              : `${name} cannot be used, and will be deleted at ${time}${text}\nto keep it: ${context.next(`keys delete --cancel ${name}`)}`,
          );
        });
      }),
    );

  group
    .command("recovery")
    .description("write a new recovery file for a key; it is an approver once `keys rotate --approver` has named it")
    .argument("<name>")
    .argument("<file>")
    .option("--recovery-recipient <recipient>", "encrypt the file with age, to this recipient (age1...)")
    .action(
      action<{ readonly recoveryRecipient?: string }>(async (context, options, name = "", file = "") => {
        await usingKey(context, name, async (access) => {
          const record = await newestRecord(access, name);
          const requirement = await readRequirement(access.folder, record.plan.keyId);
          const { identity } = await newRecoveryFile(file, record, options.recoveryRecipient, requirement);
          const pin = toHex0x(identity.pin);
          const next = context.next(`keys rotate ${name} --approver ${pin} <the approvers that stay>`);
          context.print({ name, file, pin }, `pin   ${pin}\nnext  ${next}`);
        });
      }),
    );
}

function parseRotation(options: RotateOptions): Rotation {
  return {
    without: (options.without ?? []).map((pin) => parseHex(pin, "--without", 32)),
    custodians: (options.custodian ?? []).map(parseCustodian),
    shares: parseShares(options.shares),
    threshold: parseThreshold(options.threshold),
    customer: options.customer === undefined ? undefined : parseHex(options.customer, "--customer", 32),
    policy: parsePolicy(options),
    mandate: mandateParts(parseMandate(options)),
  };
}
