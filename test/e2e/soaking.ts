/**
 * Rotations under load: devices enrol and renew without a pause. In each epoch, f members in office and f members of
 * the next committee are killed at random places, and no more than f of either.
 */
import { readFileSync } from "node:fs";

import { expect } from "chai";

import type { Agent } from "../../src/device/agent.js";
import { REVOCATION_REASON } from "../../src/base/statements/cose.js";
import { AskingDevices, type Requests } from "./asking-devices.js";
import { ISSUING_FAILPOINTS, ROTATION_FAILPOINTS } from "./crashes.js";
import { rotateUntil } from "./epochs.js";
import type { ScenarioMesh } from "./harness.js";
import { PHASE, skipWaitFor } from "./phases.js";
import type { ValidatorProcess } from "./validator-process.js";
import { eventually } from "./waiting.js";
import { codeOf } from "../errors.js";

/** A valid request without a response within this time is lost. */
const LOST_SECONDS = 30;
/** Time between two skipped phases, in which devices ask and members renew their leases. */
const STEADY_SECONDS = 12;
/** Maximum time for each step of a rotation, in seconds. */
const PATIENCE = 230;
const FAILPOINTS = [
  ...ISSUING_FAILPOINTS,
  ...ROTATION_FAILPOINTS,
  "ceremony.before-persist",
  "ceremony.after-persist",
  "ceremony.before-send",
  "voting.before-append",
  "voting.after-append",
];

export interface SoakOptions {
  readonly epochs: number;
  /** Determines which validators are killed, and where. */
  readonly seed: number;
  readonly devices: number;
  /** Whether epochs have to be ended (epochs.ts). */
  readonly isOnDemand?: boolean;
}

export interface SoakReport extends Requests {
  readonly seed: number;
  readonly epochs: number;
  /** Minimum number of requests in an epoch. */
  readonly fewestAsked: number;
  /** Number of refused requests of a revoked device. */
  readonly rightlyRefused: number;
  readonly publicKeyChanges: number;
  /** Resident memory of each validator. */
  readonly megabytes: readonly { readonly start: number; readonly end: number }[];
}

/** Runs `epochs` rotations of a mesh whose committee has four seats. */
export async function soak(
  mesh: ScenarioMesh,
  { epochs, seed, devices, isOnDemand }: SoakOptions,
): Promise<SoakReport> {
  const choose = choices(seed);
  const { groupKeys } = mesh.ledger.contracts;
  const key = await groupKeys.edKey();
  const first = await groupKeys.epoch();
  const memory = mesh.validators.map(residentMegabytes);
  const asking = await AskingDevices.open(mesh, devices + 1, LOST_SECONDS);
  const revoked = asking.takeOne();
  await revoked.enrol({ attempts: 20 });
  await revoked.revoke(REVOCATION_REASON.keyCompromise);
  const refused = async (): Promise<true | undefined> =>
    (await codeOf(revoked.renew({ attempts: 1 }))) === "revoked" ? true : undefined;
  await eventually("the revocation is final, and counts", refused);

  let rightlyRefused = 0;
  let publicKeyChanges = 0;
  let fewestAsked = Infinity;
  asking.begin();
  try {
    for (let epoch = first; epoch < first + BigInt(epochs); epoch++) {
      const before = asking.asked;
      await rotateWithDeaths(mesh, epoch, choose, async () => {
        if (await isRefused(revoked)) rightlyRefused += 1;
        if (isOnDemand) await rotateUntil(mesh, "a rotation has begun", () => hasEnded(mesh, epoch));
      });
      fewestAsked = Math.min(fewestAsked, asking.asked - before);
      if ((await groupKeys.edKey()) !== key) publicKeyChanges += 1;
    }
  } finally {
    asking.stop();
  }
  await asking.close();
  await revoked.close();
  return {
    seed,
    epochs: Number((await groupKeys.epoch()) - first),
    ...asking.report(),
    fewestAsked,
    rightlyRefused,
    publicKeyChanges,
    megabytes: mesh.validators.map((validator, i) => ({
      start: memory[i] as number,
      end: residentMegabytes(validator),
    })),
  };
}

/** Changes the committee; one member of the old and one of the new are killed, and restarted afterwards. */
async function rotateWithDeaths(
  mesh: ScenarioMesh,
  epoch: bigint,
  choose: Choose,
  meanwhile: () => Promise<void>,
): Promise<void> {
  const { groupKeys } = mesh.ledger.contracts;
  const killed = new Set([await killOne(choose(await seatedIn(mesh, "office")), choose)]);
  await meanwhile();
  await untilDespiteDeaths(mesh, "the next committee has its seats", () => isSeated(mesh, epoch));
  const office = new Set(await seatedIn(mesh, "office"));
  const next = await seatedIn(mesh, "ceremony");
  const fresh = next.filter((validator) => !office.has(validator));
  if (fresh.length > 0 && !next.some((validator) => killed.has(validator))) {
    killed.add(await killOne(choose(fresh), choose));
  }
  const hasBegun = async (): Promise<true | undefined> => ((await groupKeys.epoch()) > epoch ? true : undefined);
  await untilDespiteDeaths(mesh, `epoch ${epoch + 1n} began`, hasBegun);
  await Promise.all([...killed].map(comeBack));
}

/** Waits for a step of a rotation. A mesh with its own clock skips the rest of phases that wait only for the dead. */
async function untilDespiteDeaths(
  mesh: ScenarioMesh,
  what: string,
  look: () => Promise<true | undefined>,
): Promise<void> {
  const skipAndLook = async (): Promise<true | undefined> => {
    const dead = mesh.validators.filter(({ isUp }) => !isUp).map(({ place }) => place.account);
    if (dead.length > 0 && (mesh.clock?.steadySeconds ?? 0) > STEADY_SECONDS) await skipWaitFor(mesh, dead);
    return look();
  };
  await eventually(what, skipAndLook, PATIENCE);
}

async function hasEnded({ ledger: { contracts } }: ScenarioMesh, epoch: bigint): Promise<boolean> {
  return (await contracts.rotation.isFrozen()) || (await contracts.groupKeys.epoch()) > epoch;
}

/** Returns whether a revoked device is refused as revoked, and not by a timeout. */
async function isRefused(revoked: Agent): Promise<boolean> {
  const code = await codeOf(revoked.renew({ attempts: 1 }));
  expect(code, "a revoked device").to.not.equal("done");
  return code === "revoked";
}

type Choose = <T>(items: readonly T[]) => T;

/** Returns a repeatable random choice (a linear congruential generator). */
function choices(seed: number): Choose {
  let state = seed >>> 0;
  return (items) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return items[Math.floor((state / 2 ** 32) * items.length)] as (typeof items)[number];
  };
}

function residentMegabytes({ pid }: ValidatorProcess): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return Math.round(Number(/VmRSS:\s+(\d+)/.exec(status)?.[1] ?? 0) / 1024);
}

/** Returns whether the next ceremony after the committee of `epoch` has fixed its seats, or is complete. */
async function isSeated({ ledger: { contracts } }: ScenarioMesh, epoch: bigint): Promise<true | undefined> {
  const { ceremony, groupKeys } = contracts;
  const [office, current] = await Promise.all([groupKeys.office(), ceremony.current()]);
  if (office.epoch > epoch) return true;
  if (current === office.ceremony) return undefined;
  return (await ceremony.statusOf(current)).phase >= PHASE.deal ? true : undefined;
}

/** Returns the members of the committee in office, or of the ceremony for the next one. */
async function seatedIn(
  { ledger, validators }: ScenarioMesh,
  where: "office" | "ceremony",
): Promise<ValidatorProcess[]> {
  const { ceremony, groupKeys } = ledger.contracts;
  const isThere = async ({ place: { account } }: ValidatorProcess): Promise<boolean> =>
    where === "office" ? (await groupKeys.seatOf(account)) > 0n : ceremony.isSeated(account);
  const are = await Promise.all(validators.map(isThere));
  return validators.filter((_, i) => are[i]);
}

/** Restarts a validator with a failpoint that kills it. */
async function killOne(validator: ValidatorProcess, choose: Choose): Promise<ValidatorProcess> {
  await validator.kill();
  validator.spawn({ failpoint: choose(FAILPOINTS) });
  return validator;
}

async function comeBack(validator: ValidatorProcess): Promise<void> {
  await validator.kill();
  await validator.start();
}
