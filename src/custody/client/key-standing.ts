/** The present state of a key's custodians, for `keys show`, `keys custodians` and the warnings of `keys run`. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { targetsOf } from "../core/address.js";
import { type AttestationRequirement, requirementText } from "../core/attested.js";
import type { KeyPlan } from "../core/plan.js";
import type { KeyRecord } from "../core/record.js";
import type { Standing } from "../core/selection.js";
import { slotOf } from "../core/subkeys.js";
import { type KeyAccess, currentRecord, isCustomerOf } from "./custody-keys.js";
import { governingPlan, reasonAgainst } from "./eligibility.js";
import { type Examined, examine } from "./examination.js";
import { custodianText } from "../core/mandate.js";
import { readRequirement } from "./requirement-files.js";
import { requirementOf } from "./restoring/labels.js";

export interface KeyStanding {
  readonly requirement: AttestationRequirement | undefined;
  /** The custodians in the order of the plan, and then those on standby. */
  readonly custodians: readonly (Examined & Partial<Standing>)[];
  /** What the key's customer should act on. */
  readonly warnings: readonly SwarmkeepError[];
}

/** @throws SwarmkeepError `requirement-damaged` */
export async function keyStanding(access: KeyAccess, name: string, { plan }: KeyRecord): Promise<KeyStanding> {
  const requirement = await requirementOf(access, await governingPlan(access, plan));
  const { custodians, failure } = await examine(access, targetsOf(plan), requirement);
  const standings = await access.custodians.trust?.standings(custodians.map(({ target }) => target.pin));
  return {
    requirement,
    custodians: custodians.map((one, i) => ({
      ...one,
      ...standings?.[i],
      latency: standings?.[i]?.latency ?? one.answer?.latency,
    })),
    warnings: [
      ...(failure === undefined ? [] : [failure]),
      ...custodians.flatMap((one, i) => ineligible(name, one, i >= plan.custodians.length)),
      ...(requirement === undefined || hasStandby(plan, custodians) ? [] : [withoutStandby(name)]),
    ],
  };
}

/** Returns the warnings about this client's keys that have an attestation requirement. */
export async function attestationWarnings(access: KeyAccess): Promise<{ key: string; warning: SwarmkeepError }[]> {
  const found: { key: string; warning: SwarmkeepError }[] = [];
  // A transit server may have thousands of keys at the same custodians, of which the first stands for all.
  const examined = new Set<string>();
  const own = (await access.folder.all()).flatMap(({ name, record }) =>
    record !== undefined && isCustomerOf(access, record) ? { name, plan: record.plan } : [],
  );
  for (const main of own) {
    try {
      const requirement = await readRequirement(access.folder, main.plan.keyId);
      if (requirement === undefined) continue;
      // Custodians repair each subkey separately.
      const subkeys = own.filter(
        ({ name, plan }) => name.startsWith(`${main.name}@`) && slotOf(plan.keyId, main.plan.keyId),
      );
      for (const { name: key, plan } of [main, ...subkeys]) {
        const terms = [requirementText(requirement), ...targetsOf(plan).map(custodianText)].join();
        if (examined.has(terms)) continue;
        examined.add(terms);
        const { warnings } = await keyStanding(access, key, await currentRecord(access.folder, key));
        found.push(...warnings.map((warning) => ({ key, warning })));
      }
    } catch (warning) {
      if (!(warning instanceof SwarmkeepError)) throw warning;
      found.push({ key: main.name, warning });
    }
  }
  return found;
}

function hasStandby(plan: KeyPlan, examined: readonly Examined[]): boolean {
  return examined.slice(plan.custodians.length).some(({ exclusion }) => exclusion === undefined);
}

function ineligible(name: string, examined: Examined, isStandby: boolean): SwarmkeepError[] {
  const reason = reasonAgainst(examined);
  if (reason === undefined) return [];
  const { endpoint } = examined.target;
  const role = isStandby ? "standby custodian" : "custodian";
  return [
    new SwarmkeepError(`the ${role} ${endpoint} of ${name} should have no share: ${reason}`, {
      kind: "refused",
      code: "custodian-ineligible",
      advice: isStandby
        ? "Have its operator repair it, or name others with `swarmkeep keys rotate NAME --standby CUSTODIAN`."
        : "Unless its operator repairs it or a standby takes its place, replace it with `swarmkeep keys rotate NAME --without PIN --custodian CUSTODIAN`.",
      details: { name, custodian: endpoint },
    }),
  ];
}

function withoutStandby(name: string): SwarmkeepError {
  return new SwarmkeepError(`${name} has no standby custodian left, so the next machine that fails keeps its share`, {
    kind: "refused",
    code: "standby-missing",
    advice:
      "Name another one with `swarmkeep keys rotate NAME --standby CUSTODIAN`. Repeat that command after its approval and the delay.",
    details: { name },
  });
}
