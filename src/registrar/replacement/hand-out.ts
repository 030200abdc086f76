/** Gives a registered successor the means to enrol. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import { readLimited } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { decodeText } from "../../base/statements/text.js";
import { hashOfKey } from "../../ca/core/enrolment-codes.js";
import { makeAcmeCredential } from "../../fleet/acme-credential.js";
import { type BatchFolder, FIRST_BOOT_FILE, deliveryPath } from "../../fleet/batch-folder.js";
import { giveCode } from "../../fleet/enrolment-code.js";
import { storeFactoryChoice } from "../../fleet/factory-choice.js";
import { giveFactoryKeys } from "../../fleet/factory-keys.js";
import { permitsCsr, policyOf } from "../../fleet/fleet-policy.js";
import { noteCodes } from "../audit/orders.js";
import { ANY_KEY_WARNING } from "../batch-plan.js";
import type { Connection } from "../connections.js";
import type { ReplaceResult } from "../operations/replace-types.js";
import type { RegistrarSession } from "../session.js";
import type { Predecessor } from "./lineage.js";
import type { Way } from "./way.js";

export type HandedOut = Pick<ReplaceResult, "code" | "acme" | "hasFactoryKey" | "warnings">;

interface Successor {
  readonly predecessor: Predecessor;
  readonly batch: BatchFolder;
  readonly way: Way;
  /** For the audit record. */
  readonly author: string;
}

export const NOTHING: HandedOut = { code: null, acme: null, hasFactoryKey: false, warnings: [] };

export async function deliveryOf(batch: BatchFolder): Promise<Pick<ReplaceResult, "delivery" | "provisioning">> {
  const { firstBoot } = batch.facts;
  const delivery = firstBoot ? batch.file(FIRST_BOOT_FILE) : batch.file(...deliveryPath(0));
  const file = firstBoot ? delivery : join(delivery, "provisioning.json");
  if (!existsSync(file)) return { delivery: null, provisioning: null };
  return { delivery, provisioning: decodeText(await readLimited(file)) };
}

/** @throws SwarmkeepError `too-few-validators` */
export async function handOut(
  turn: RegistrarSession,
  connection: Connection,
  successor: Successor,
): Promise<HandedOut> {
  const { ledger, validators } = connection;
  const [{ wallet, folder }, { batch, way, author }] = [turn.registrar, successor];
  const listed = { ...NOTHING, ...(await listFactoryKey(turn, connection, successor)) };
  if (way.credential === undefined) return listed;
  const order = { index: batch.facts.base, lifetimeSeconds: way.credential.lifetimeSeconds };
  if (way.credential.kind === "acme") {
    const { keyId, hmacKey, expiry } = await makeAcmeCredential(ledger, wallet, batch, {
      ...order,
      note: (codes) => noteCodes(folder, author, "acme-credential", codes),
    });
    return { ...listed, acme: { keyId, hmacKey, expires: expiry } };
  }
  const { code, expiry } = await giveCode(ledger, await validators(), wallet, batch, {
    ...order,
    key: way.key?.key,
    note: (codes) => noteCodes(folder, author, "code", codes),
  });
  const isForAnyKey = batch.facts.firstBoot === "est" && way.key === undefined;
  return {
    ...listed,
    code: { code, expires: expiry },
    warnings: [...listed.warnings, ...(isForAnyKey ? [ANY_KEY_WARNING] : [])],
  };
}

/** Lists a factory certificate's key, or a listed key as a registration does, with the options of the predecessor. */
async function listFactoryKey(
  { registrar: { wallet } }: RegistrarSession,
  { ledger, validators }: Connection,
  { predecessor: { fleetId, factory }, batch, way: { key } }: Successor,
): Promise<Partial<HandedOut>> {
  if (key === undefined || !permitsCsr(await policyOf(ledger, fleetId))) return {};
  const isListed = key.form === "certificate" || (batch.facts.hasFactoryKeys === true && !factory.isWithdrawn);
  const { anyKey, needsLabel } = factory;
  const order = { batch, fleetId, anyKey, needsLabel, keyOf: () => (isListed ? hashOfKey(key.key) : undefined) };
  await storeFactoryChoice(order);
  if (!isListed) return {};
  try {
    await giveFactoryKeys(ledger, await validators(), wallet, order);
    return { hasFactoryKey: true };
  } catch (error) {
    // A repetition would not help.
    if (!(error instanceof SwarmkeepError) || error.code !== "factory-key-taken") throw error;
    return { warnings: [`${error.message}. ${error.advice}`] };
  }
}
