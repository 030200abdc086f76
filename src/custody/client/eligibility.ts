/**
 * Enforces a key's attestation requirement before this client gives out shares (docs/protocol/custody.md, section 19).
 * Between these checks, holds on the ledger make the custodians replace a machine that fails.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { isAmong } from "../core/approval.js";
import type { AttestationRequirement } from "../core/attested.js";
import { type Target, custodianText } from "../core/mandate.js";
import { type KeyPlan, needsApproval } from "../core/plan.js";
import { roleOf, slotOf } from "../core/subkeys.js";
import type { Access } from "./catching-up.js";
import { type Examined, examine } from "./examination.js";
import { readRequirement } from "./requirement-files.js";
import { requirementOf } from "./restoring/labels.js";

interface Parties {
  readonly custodians: readonly Target[];
  readonly mandate?: { readonly standby: readonly Target[] } | undefined;
}

const standbyOf = ({ mandate }: Parties): readonly Target[] => mandate?.standby ?? [];

/**
 * Checks all custodians and standby custodians of a new key, and returns the key with the index of the device that
 * vouches for each. Without the index, the others would not notice that device's hold.
 * @param qualified pins of those that this client has just checked, and named with their devices
 * @throws SwarmkeepError `standby-missing`, `custodian-unattested`, and those of `examine`
 */
export async function withVouchingDevices<Key extends Parties>(
  access: Access,
  key: Key,
  requirement: AttestationRequirement,
  qualified: readonly Uint8Array[],
): Promise<Key> {
  const others = [...key.custodians, ...standbyOf(key)].filter(({ pin }) => !isAmong(qualified, pin));
  const examined = others.length === 0 ? [] : await eligible(access, others, requirement);
  expectStandby(key);
  const named = withDevices(
    key,
    (pin) => examined.find(({ target }) => equalBytes(target.pin, pin))?.attestation.device,
  );
  expectOwnDevices(named);
  return named;
}

/** Returns a key whose custodians and standby custodians have the given device indexes, unless they name one. */
export function withDevices<Key extends Parties>(key: Key, deviceOf: (pin: Uint8Array) => number | undefined): Key {
  const named = (target: Target): Target => {
    const device = target.device ?? deviceOf(target.pin);
    return device === undefined ? target : { ...target, device };
  };
  const mandate = key.mandate && { ...key.mandate, standby: key.mandate.standby.map(named) };
  return { ...key, custodians: key.custodians.map(named), ...(mandate && { mandate }) };
}

/** The fields of a `Rotation` that concern the requirement. */
interface RotationCheck {
  readonly onlyAttested?: AttestationRequirement | null | undefined;
  readonly followsMain?: boolean;
}

/**
 * Checks a resharing of a key that has a requirement, or is given one. A change checks only the machines that gain
 * shares or go on standby: otherwise a failed machine could block its own removal, or the replacement of a stolen client.
 * @throws SwarmkeepError `standby-missing`, `custodian-unattested`, `requirement-of-subkey`, `requirement-damaged`, and
 *   those of `examine`
 */
export async function expectEligibleRotation(
  access: Access,
  { plan, before }: { readonly plan: KeyPlan; readonly before: KeyPlan },
  { onlyAttested: wanted, followsMain = false }: RotationCheck,
): Promise<void> {
  if (wanted !== undefined && roleOf(plan.keyId) === "subkey") throw ofSubkey();
  if (wanted === null) return;
  const main = await governingPlan(access, before);
  // The main key's resharing has already asked the custodians for the requirement, so its subkeys only read the folder.
  const reading = followsMain ? readRequirement(access.folder, main.keyId) : requirementOf(access, main);
  const stored = await (wanted === undefined ? reading : reading.catch(() => undefined));
  const requirement = wanted ?? stored;
  if (requirement === undefined) return;
  const isFirst = requirement.fleet !== stored?.fleet;
  if (isFirst) expectStandby(plan);
  const known = isFirst ? [] : followsMain ? [before, main] : [before];
  const isRefresh = !followsMain && !needsApproval(plan, before);
  const holders = isRefresh ? [] : known.flatMap(({ custodians }) => custodians);
  const standby = known.flatMap(standbyOf);
  const checked = [
    ...plan.custodians.filter((one) => !holders.some((other) => isSame(one, other) && one.shares <= other.shares)),
    ...standbyOf(plan).filter((one) => !standby.some((other) => isSame(one, other))),
  ];
  if (checked.length === 0 && wanted === undefined) return;
  for (const { target, attestation } of await eligible(access, checked, requirement)) {
    if (target.device === undefined) throw withoutDevice(target, attestation.device as number);
  }
  expectOwnDevices(plan);
}

/**
 * Checks the custodians of a main key before they get shares of a new subkey.
 * @throws SwarmkeepError `custodian-unattested`, `requirement-damaged`, and those of `examine`
 */
export async function expectEligibleCustodians(access: Access, main: KeyPlan): Promise<void> {
  const requirement = await requirementOf(access, main);
  if (requirement !== undefined) await eligible(access, main.custodians, requirement);
}

/** Returns the plan under whose id a key's requirement is stored: that of its main key, if it is a subkey. */
export async function governingPlan({ folder }: Access, plan: KeyPlan): Promise<KeyPlan> {
  if (roleOf(plan.keyId) !== "subkey") return plan;
  const plans = (await folder.all()).flatMap(({ record }) => record?.plan ?? []);
  return plans.find(({ keyId }) => slotOf(plan.keyId, keyId) !== undefined) ?? plan;
}

function isSame(one: Target, other: Target): boolean {
  return equalBytes(one.pin, other.pin) && one.device === other.device;
}

function ofSubkey(): SwarmkeepError {
  return new SwarmkeepError("a version of a transit key has no attestation requirement of its own", {
    kind: "usage",
    code: "requirement-of-subkey",
    advice: "Give --only-attested to the rotation of the main key, whose name has no @.",
  });
}

async function eligible(
  access: Access,
  targets: readonly Target[],
  requirement: AttestationRequirement,
): Promise<readonly Examined[]> {
  const { custodians, failure } = await examine(access, targets, requirement);
  if (failure !== undefined) throw failure;
  const refused = custodians.filter(({ shortfall }) => shortfall !== undefined);
  if (refused.length === 0) return custodians;
  const reasons = refused.map((one) => `${one.target.endpoint}: ${reasonAgainst(one)}`);
  throw new SwarmkeepError(`only attested machines may have shares of this key (${reasons.join("; ")})`, {
    kind: "refused",
    code: "custodian-unattested",
    advice: remedyFor(refused, requirement),
    details: { custodians: refused.map(({ target }) => target.endpoint) },
  });
}

function remedyFor(refused: readonly Examined[], { policy }: AttestationRequirement): string {
  const isBehind = ({ exclusion, attestation }: Examined): boolean =>
    exclusion === undefined && attestation.state === "vouched" && !equalBytes(attestation.policy ?? policy, policy);
  if (refused.every(isBehind)) {
    return "Try again when these machines have attested under the new policy. Their agents do so within six hours, or at once after a restart.";
  }
  if (refused.every(({ attestation: { state }, exclusion }) => !exclusion && ["none", "unvouched"].includes(state))) {
    return "On each such machine, run `swarmkeep device run --vouch-for PIN ...` with its own custodian's pin, and give the file custodian.voucher to `swarmkeep custodian init --attestation FILE`.";
  }
  return "Have these machines repaired, or name other custodians. For an existing key, `swarmkeep keys rotate NAME --without PIN` removes one.";
}

/** Returns why an examined custodian may not get shares; undefined if it may. */
export function reasonAgainst({ shortfall, exclusion, silence }: Examined): string | undefined {
  return shortfall !== undefined && exclusion === undefined ? (silence ?? shortfall) : shortfall;
}

function expectStandby(key: Parties): void {
  if (standbyOf(key).length > 0) return;
  throw new SwarmkeepError("a key for attested machines needs a standby custodian, to replace a machine that fails", {
    kind: "usage",
    code: "standby-missing",
    advice: "Name one with --standby, or ask for fewer custodians than there are attested candidates.",
  });
}

/** Refuses a device that vouches for several custodians. Records do not show whether two devices are one machine. */
function expectOwnDevices(key: Parties): void {
  const all = [...key.custodians, ...standbyOf(key)].filter(({ device }) => device !== undefined);
  for (const [device, same] of Map.groupBy(all, (target) => target.device)) {
    if (same.length === 1) continue;
    const custodians = same.map(({ endpoint }) => endpoint);
    throw new SwarmkeepError(`device ${device} vouches for several custodians: ${custodians.join(", ")}`, {
      kind: "refused",
      code: "custodian-unattested",
      advice: "Name one custodian on each machine.",
      details: { custodians },
    });
  }
}

/** Approvers compute the plan from the same words, so this client cannot add the index by itself. */
function withoutDevice(target: Target, device: number): SwarmkeepError {
  return new SwarmkeepError(`${target.endpoint} is named without the device that vouches for it`, {
    kind: "usage",
    code: "custodian-unattested",
    advice: `Give it to --custodian or --standby as ${custodianText({ ...target, device })}.`,
    details: { custodians: [target.endpoint] },
  });
}
