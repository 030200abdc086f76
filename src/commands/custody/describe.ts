/** Public keys of custody in the forms that stock software reads, and their policies. */
import { computeAddress } from "ethers";

import { toHex0x } from "../../base/encoding/hex.js";
import { ristrettoKey } from "../../custody/core/threshold-oprf.js";
import { ageIdentity, agePluginRecipient, ageRecipient, x25519PublicKey } from "../../custody/core/age-format.js";
import { type KeyPlan, isEcdsa, shareCount, signersOf } from "../../custody/core/plan.js";
import { describeHours } from "../../custody/core/hours.js";
import { type KeyPolicy, OPERATION } from "../../custody/core/policy.js";
import { type KeyRecord, ecdsaPublicKey } from "../../custody/core/record.js";
import { sshKeyLine } from "../../custody/core/ssh-format.js";
import { describeUser } from "../../custody/core/users.js";
import type { PendingChange } from "../../custody/client/changes.js";
import type { KeyFolder } from "../../custody/client/key-folder.js";
import { custodianText } from "../../custody/core/mandate.js";
import { recoveryPaths } from "../../custody/client/recovery-files.js";
import { publicKeyObject, sshKeyOf } from "../../custody/client/signatures.js";
import type { WholeKey } from "../../custody/client/whole-key/whole-key.js";
import { when } from "../../base/statements/time.js";
import { type CommandContext, type Printable, describe } from "../../terminal/command.js";

/** Values of `--allow`. */
export const OPERATIONS = {
  any: OPERATION.any,
  "ssh-login": OPERATION.sshLogin,
  "ssh-signature": OPERATION.sshSignature,
  "ssh-certificate": OPERATION.sshCertificate,
} as const;

export function describeKey(name: string, record: KeyRecord): { readonly [key: string]: Printable } {
  const { plan, keys } = record;
  const common = {
    kind: plan.kind,
    version: plan.version,
    threshold: plan.threshold,
    shares: shareCount(plan),
    // Flag imported keys, because copies of them may exist outside custody.
    imported: plan.imported === undefined ? undefined : true,
  };
  if (isEcdsa(plan.kind)) {
    return {
      ...common,
      signers: signersOf(plan),
      note: ecdsaNote(plan),
      publicKey: toHex0x(ecdsaPublicKey(record)),
      ...(plan.kind === "p256"
        ? { ssh: sshLine(name, record) }
        : { address: computeAddress(toHex0x(ecdsaPublicKey(record))) }),
      pem: publicKeyObject(record).export({ format: "pem", type: "spki" }) as string,
    };
  }
  if (plan.kind === "x25519") {
    return {
      ...common,
      publicKey: toHex0x(x25519PublicKey(record)),
      recipient: ageRecipient(record),
      pluginRecipient: agePluginRecipient(record),
      identity: ageIdentity(record),
    };
  }
  if (plan.kind === "bls") return { ...common, publicKey: toHex0x(keys.bls) };
  if (plan.kind === "prf") return { ...common, publicKey: toHex0x(ristrettoKey(keys.ed25519)) };
  return {
    ...common,
    publicKey: toHex0x(keys.ed25519),
    ssh: sshLine(name, record),
    pem: publicKeyObject(record).export({ format: "pem", type: "spki" }) as string,
  };
}

function ecdsaNote(plan: KeyPlan): string {
  const [signers, shares] = [signersOf(plan), shareCount(plan)];
  const away = shares === signers ? "none can be away" : `${shares - signers} can be away`;
  return `Any ${plan.threshold} shares reveal this key, and signing takes ${signers} of its ${shares}: ${away}. Threshold ECDSA is experimental.`;
}

/**
 * One line for `keys list`: that of an SSH public key, an age recipient, or the kind with its address or public key.
 */
export function publicLine(name: string, record: KeyRecord): string {
  const { plan, keys } = record;
  if (plan.kind === "x25519") return `${ageRecipient(record)} ${name}`;
  if (plan.kind === "p256") return sshLine(name, record);
  if (plan.kind === "secp256k1") return `secp256k1 ${computeAddress(toHex0x(ecdsaPublicKey(record)))} ${name}`;
  if (plan.kind === "bls") return `bls ${toHex0x(keys.bls)} ${name}`;
  return plan.kind === "prf" ? `prf ${toHex0x(ristrettoKey(keys.ed25519))} ${name}` : sshLine(name, record);
}

function sshLine(name: string, record: KeyRecord): string {
  return sshKeyLine(sshKeyOf(record) as Uint8Array, name);
}

export function describePolicy(policy: KeyPolicy): { readonly [key: string]: Printable } {
  const names = Object.entries(OPERATIONS).filter(([, operation]) => policy.operations.includes(operation));
  return {
    users: policy.users.map(describeUser),
    approvers: policy.approvers?.map(describeUser),
    allow: names.map(([name]) => name),
    daily: policy.dailyLimit === 0 ? undefined : policy.dailyLimit,
    expires: policy.expires === 0 ? undefined : when(policy.expires),
    deletionDelay: policy.deletionDelay,
    hours: policy.hours?.length ? policy.hours.map(describeHours) : undefined,
    approvals: policy.approvals || undefined,
    deletionApprovals: policy.deletionApprovals || undefined,
    changeApprovals: policy.changeApprovals || undefined,
  };
}

export function describeMandate({ mandate }: KeyPlan): { readonly [key: string]: Printable } | undefined {
  return (
    mandate && {
      standby: mandate.standby.map(custodianText),
      silence: mandate.silence,
      refresh: mandate.refresh === 0 ? undefined : mandate.refresh,
    }
  );
}

/** The recovery files of a key that are still where they were written, and what to do with them. */
export async function recoveryNote(
  folder: KeyFolder,
  name: string,
  record: KeyRecord,
  folders: readonly string[] = [],
) {
  const files = await recoveryPaths(folder, name, record, folders);
  if (files.length === 0) return {};
  const next =
    "move each recovery file off this machine, to a different person or place: these files approve changes and deletions, and replace this client if it is lost";
  return { recovery: files, next };
}

/** Formats the subkeys that a command processed and its warnings, as JSON fields and as extra output lines. */
export function coverage({ covered, warnings }: WholeKey) {
  const fields = { ...(covered.length > 0 && { subkeys: covered }), ...(warnings.length > 0 && { warnings }) };
  const lines = [...(covered.length > 0 ? [`with ${covered.join(", ")}`] : []), ...warnings];
  return { fields, text: lines.map((line) => `\n${line}`).join("") };
}

export function changeState({ missing, due }: Pick<PendingChange, "missing" | "due">): string {
  if (missing === 0) return `can be carried out from ${when(due)} on`;
  return `awaits ${missing} more ${missing === 1 ? "approval" : "approvals"}, and then the delay`;
}

/** The state of a change and its differences, in one line. */
export function changeText(record: KeyRecord, change: Pick<PendingChange, "plan" | "missing" | "due">): string {
  return `${differences(record.plan, change.plan).join(", ")}: ${changeState(change)}`;
}

/** Lines with each setting that a change removes (-) and adds (+). */
export function differences(before: KeyPlan, next: KeyPlan): string[] {
  const [was, is] = [before, next].map(settingsOf) as [string[], string[]];
  return [
    ...was.filter((line) => !is.includes(line)).map((line) => `- ${line}`),
    ...is.filter((line) => !was.includes(line)).map((line) => `+ ${line}`),
  ];
}

function settingsOf(plan: KeyPlan): string[] {
  const settings = forPeople({
    customer: toHex0x(plan.customer),
    threshold: plan.threshold,
    custodian: plan.custodians.map((one) => `${custodianText(one)},${one.shares}`),
    ...describePolicy(plan.policy),
    ...describeMandate(plan),
    mandate: plan.mandate && (plan.mandate.isListed ? "listed on the ledger" : "not listed"),
  });
  return Object.entries(settings as object).flatMap(([name, value]) =>
    [value ?? []].flat().map((one) => `${name} ${String(one)}`),
  );
}

/**
 * Prints a key's description together with the fields in `more`.
 * @param brief shorter values that replace those of `more` in text output, but not in JSON
 */
export function printKey(
  context: CommandContext,
  name: string,
  record: KeyRecord,
  more: { readonly [key: string]: Printable } = {},
  brief: { readonly [key: string]: Printable } = {},
): void {
  const fields = { name, ...describeKey(name, record), ...more };
  // The text output separates custodians with an empty line.
  context.print(
    fields,
    describe(forPeople({ ...fields, ...brief }))
      .replaceAll(/ +$/gm, "")
      .replaceAll(/(?<!custodians)\n(?= {2}pin )/g, "\n\n"),
  );
}

/** Omits empty lists, gives durations their unit, and begins a PEM block on a line of its own. */
function forPeople(value: Printable, name = ""): Printable {
  if (name === "pem") return `\n${String(value).trimEnd()}`;
  if (typeof value === "number" && ["deletionDelay", "silence", "refresh"].includes(name)) return durationText(value);
  if (Array.isArray(value)) return value.length === 0 ? undefined : value.map((item: Printable) => forPeople(item));
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, forPeople(field, key)]));
}

/** Formats a duration in the syntax of command-line options. */
function durationText(seconds: number): string {
  if (seconds % 86_400 === 0) return `${seconds / 86_400}d`;
  return seconds % 3_600 === 0 ? `${seconds / 3_600}h` : `${seconds}s`;
}
