/** The rules of docs/design/custody-states.md, which hold after every step. */
import { expect } from "chai";

import { equalBytes } from "../../../../src/base/crypto/bytes.js";
import { encodeEcdsaRequest } from "../../../../src/base/crypto/ecdsa/messages.js";
import { TERM_KEY_BYTES } from "../../../../src/base/crypto/ecdsa/term-keys.js";
import { keyIdOf } from "../../../../src/base/crypto/ecdsa/term.js";
import { nativeSignatures } from "../../../../src/base/runtime/device-signatures.js";
import { missingApprovals } from "../../../../src/custody/core/approval.js";
import { digestOf, ecdsaKey, encodeEcdsaInput, encodeShareStep } from "../../../../src/custody/core/ecdsa-requests.js";
import { decodePlan, isEcdsa, needsApproval, seatsOf, signersOf } from "../../../../src/custody/core/plan.js";
import { type KeyRecord, publicKeysOf, recordDigest } from "../../../../src/custody/core/record.js";
import { encodeCommitRequest } from "../../../../src/custody/core/requests.js";
import { newestRecord, usableRecord } from "../../../../src/custody/client/custody-keys.js";
import { isSignature, signMessage } from "../../../../src/custody/client/signatures.js";
import type { Custodian } from "../../../../src/custody/node/custodian.js";
import { codeOf } from "../custodian-servers.js";
import { ignore, rotate } from "./commands.js";
import type { Machine } from "./machine.js";
import { type State, outcomeOf } from "./table.js";
import { NAME, type World } from "./world.js";

const MESSAGE = new TextEncoder().encode("a message");

/** As `keys sign`. */
export async function expectOwnerUses(world: World, state: State): Promise<void> {
  const signing = world.owner.command(async (access) => ({
    signature: await signMessage(access.custodians, await usableRecord(access.folder, NAME), MESSAGE).catch(
      (error: { code?: string }) => {
        if (error.code === "custody-too-few" && outcomeOf(state, "use") !== "refused" && lacksSigners(world))
          return undefined;
        throw error;
      },
    ),
    // Only the model learns of this record: the folder stays as the commands have left it.
    newest: await newestRecord(access, NAME),
  }));
  if (outcomeOf(state, "use") === "refused") {
    expect(await codeOf(signing), "the owner's signature").not.to.equal("it worked");
    return;
  }
  const { signature, newest } = await signing;
  if (signature !== undefined) {
    expect(isSignature(world.record, MESSAGE, signature), "the signature is that of the key").to.equal(true);
  }
  expect(publicKeysOf(newest), "the public key").to.deep.equal(publicKeysOf(world.record));
  // The check of outsiders would pass for a request that no custodian accepts.
  if (signature !== undefined && isEcdsa(newest.plan.kind)) {
    const own = await sharesFor(world, newest, world.owner.identity.pin);
    expect(own, "shares for the owner").to.be.at.least(newest.plan.threshold);
  }
  world.record = newest;
  world.note(newest);
}

/** Whether a crashed or failed custodian leaves an ECDSA key with fewer than 2k - 1 shares. It has to sign again afterwards. */
function lacksSigners(world: World): boolean {
  const { plan } = world.record;
  const machines = plan.custodians.map((target) => world.machineOf(target));
  const isLacking = (machine: Machine): boolean =>
    !machine.isRunning || (machine === world.failed?.machine && world.failed.cause !== "revoked");
  return isEcdsa(plan.kind) && machines.filter((machine) => !isLacking(machine)).length < signersOf(plan);
}

/** Sends round one of a signature. An order of a nonce is admitted before its term keys are read. */
function begin({ operations }: Custodian, record: KeyRecord, seat: number, user: Uint8Array): Promise<unknown> {
  const { plan } = record;
  const share = { keyId: plan.keyId, record: recordDigest(record), seat };
  if (!isEcdsa(plan.kind)) return operations.commit(encodeCommitRequest({ ...share, message: MESSAGE }), user);
  const first = Math.max(1, seat - signersOf(plan) + 1);
  const request = encodeEcdsaRequest("dealNonce", {
    key: keyIdOf(ecdsaKey(record, nativeSignatures)),
    digest: digestOf({ message: MESSAGE }),
    subject: encodeEcdsaInput({ message: MESSAGE }),
    signers: Array.from({ length: signersOf(plan) }, (_, i) => new Uint8Array(TERM_KEY_BYTES.minimum).fill(first + i)),
  });
  return operations.ecdsa(encodeShareStep({ ...share, request }), user);
}

/**
 * Counts the shares of each version that would take part for each outsider. Dishonest custodians give all of theirs. Those that
 * were replaced or have lost changes may keep older shares (docs/security/custody.md), and are as good as dishonest: they are not counted.
 */
export async function expectNobodyElseUses(world: World, state: State): Promise<void> {
  const outsiders = [
    ...world.replaced.map(({ identity }) => ["a replaced client", identity] as const),
    ["the second customer", world.neighbour.identity] as const,
    ...world.liars.slice(0, 1).map(({ server }) => ["a dishonest custodian", server.identity] as const),
    ...(outcomeOf(state, "use") === "refused" ? [["the client", world.owner.identity] as const] : []),
  ];
  for (const record of world.versions.values()) {
    for (const [name, { pin }] of outsiders) {
      const { version, threshold } = record.plan;
      expect(await sharesFor(world, record, pin), `shares of version ${version} for ${name}`).to.be.below(threshold);
    }
  }
}

/** After a change, no honest custodian serves a version with the former settings, even one that the change has removed. */
export async function expectFormerSettingsEnded(world: World): Promise<void> {
  for (const record of world.versions.values()) {
    if (needsApproval(world.record.plan, record.plan)) await expectErased(world, record);
  }
}

/** After a repair, no honest custodian serves the refresh that the replaced custodian has withheld. */
export async function expectWithheldRefreshEnded(world: World): Promise<void> {
  if (world.lastRefresh !== undefined) await expectErased(world, world.lastRefresh);
}

async function expectErased(world: World, record: KeyRecord): Promise<void> {
  const ofLiars = record.plan.custodians.filter((one) => world.liars.includes(world.machineOf(one))).length;
  const shares = await sharesFor(world, record, world.owner.identity.pin);
  expect(shares - ofLiars, `honest shares of version ${record.plan.version}`).to.equal(0);
}

async function sharesFor(world: World, record: KeyRecord, user: Uint8Array): Promise<number> {
  const { custodians } = record.plan;
  let shares = 0;
  for (const [place, custodian] of custodians.entries()) {
    const machine = world.machineOf(custodian);
    const seat = seatsOf(record.plan)[place]?.[0] as number;
    const isGiven =
      world.liars.includes(machine) ||
      (machine.isRunning &&
        !machine.isOutdated &&
        (await begin(machine.server.custodian as Custodian, record, seat, user).catch(ignore)) !== undefined);
    if (isGiven) shares += custodian.shares;
  }
  return shares;
}

/** Compares the state in the table with the requests that custodians have. */
export async function expectState(world: World, state: State): Promise<void> {
  // Requests last until the repair is complete.
  if (state === "repairing") return;
  const { plan } = world.record;
  const leaving = world.approved?.without ?? [];
  for (const target of plan.custodians) {
    if (!world.machineOf(target).isRunning || leaving.some((pin) => equalBytes(pin, target.pin))) continue;
    const { records, deletion, changes } = await world.as(world.owner.identity).status(target, plan.keyId);
    const approved = changes.filter((one) => missingApprovals(one, plan) === 0).map((one) => decodePlan(one.plan));
    const found: State =
      records.length === 0
        ? "deleted"
        : deletion !== 0
          ? "deleting"
          : approved.some(({ customer }) => !equalBytes(customer, plan.customer))
            ? "handover"
            : approved.length > 0
              ? "changing"
              : "active";
    expect(found, `the state at custodian ${world.machines.indexOf(world.machineOf(target))}`).to.equal(state);
  }
}

export async function expectNeighbourUntouched(world: World): Promise<void> {
  const { neighbourKey: record } = world;
  const client = world.as(world.neighbour.identity);
  const running = record.plan.custodians.filter((target) => world.machineOf(target).isRunning);
  for (const status of await Promise.all(running.map((target) => client.status(target, record.plan.keyId)))) {
    expect(status).to.deep.include({ records: [recordDigest(record)], deletion: 0, changes: [] });
  }
  await client.sign(record, MESSAGE);
}

/** Only at the end of a run: a refresh could erase the traces of an attack before they have an effect. */
export async function expectNeighbourChanges(world: World): Promise<void> {
  const { neighbourKey: before } = world;
  world.neighbourKey = await rotate(world.neighbour);
  expect(world.neighbourKey.plan.version).to.equal(before.plan.version + 1);
  await expectNeighbourUntouched(world);
}
