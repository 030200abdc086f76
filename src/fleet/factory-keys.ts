/** Uploads the keys of a batch's factory certificates to the validators (docs/protocol/est.md, section 2). */
import { keccak_256 } from "@noble/hashes/sha3.js";

import { encodeCbor } from "../base/encoding/cbor.js";
import { parsePem } from "../base/encoding/pem.js";
import type { Account } from "../ledger/account.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { JOIN_METHOD } from "../base/statements/cose.js";
import { quotedText } from "../base/statements/text.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import type { Validators } from "../ca/client/swarm-signature.js";
import { hashOfKey } from "../ca/core/enrolment-codes.js";
import { CERTIFIES, encodeFactoryKeys, encodeFactoryPage } from "../ca/core/names/factory-keys.js";
import { PAGES_AT_ONCE, PAGE_DEVICES, pageOf } from "../ca/core/names/device-page.js";
import { CA_PATH } from "../ca/core/paths.js";
import { type BatchFolder, decodeRecord } from "./batch-folder.js";
import { deliverPatiently } from "./deliveries.js";
import { readKeyBlock, subjectLabel } from "./inventory/key-cell.js";
import { ListProblem } from "./inventory/list-source.js";
import { signByAccount } from "./registrar.js";
import { listedKeyHash } from "./tls-only-keys.js";

/** Returns the hash of a device's factory key, by its index. */
export type FactoryKeyOf = (index: number) => Uint8Array | undefined;

/** Returns the listed keys, except keys derived from a pre-shared key, which have no factory certificate. */
export async function keysOfManifest(batch: BatchFolder): Promise<FactoryKeyOf> {
  const records = await batch.records();
  return (index) => {
    const record = decodeRecord(records, index - batch.facts.base);
    return record.joinMethod === JOIN_METHOD.preSharedKey ? undefined : listedKeyHash(record);
  };
}

/**
 * Assigns certificates to devices by the serialNumber of their subject, or else its commonName.
 * @param devices indexes by serial number
 * @throws SwarmkeepError `bad-factory-certificate`; Refusal `malformed`
 */
export function keysOfCertificates(text: string, devices: ReadonlyMap<string, number>): FactoryKeyOf {
  const keys = new Map<number, Uint8Array>();
  const seen = new Set<string>();
  for (const [position, block] of parsePem(text).entries()) {
    try {
      const { key, subject } = readKeyBlock(block);
      const serial = subject === undefined ? "" : subjectLabel(subject, "serial") || subjectLabel(subject, "name");
      const [index, name] = [devices.get(serial), hashOfKey(key).join()];
      if (index === undefined)
        throw new ListProblem(`has the serial number ${quotedText(serial)}, which the batch lacks`);
      if (keys.has(index) || seen.has(name))
        throw new ListProblem("repeats the serial number or the key of an earlier one");
      keys.set(index, hashOfKey(key));
      seen.add(name);
    } catch (error) {
      throw error instanceof ListProblem ? badCertificate(`block ${position + 1} ${error.message}`) : error;
    }
  }
  if (keys.size === 0) throw badCertificate("the file has no PEM block");
  return (index) => keys.get(index);
}

function badCertificate(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the factory certificates cannot be used: ${problem}`, {
    kind: "usage",
    code: "bad-factory-certificate",
    advice:
      "Give one PEM certificate for each device, without their authorities. Its subject needs the serial number of the inventory.",
  });
}

/** Finds the error that another fleet has already registered a key, for which a retry would not help. */
function takenKeyIn(failure: unknown): unknown {
  const { cause } = failure as Error;
  const errors: unknown[] = cause instanceof AggregateError ? cause.errors : [];
  return errors.find((one) => one instanceof SwarmkeepError && one.code === "factory-key-taken");
}

export interface FactoryKeyOptions {
  readonly batch: BatchFolder;
  readonly fleetId: number;
  readonly keyOf: FactoryKeyOf;
  /** Lets a factory certificate enrol a different key. The contacted validator could then substitute its own key. */
  readonly anyKey?: boolean;
  /** Whether clients must name the fleet in the EST label to use these keys. */
  readonly needsLabel?: boolean;
}

/**
 * Uploads the hashes of a batch's factory keys, in signed pages that replace all earlier ones for that batch.
 * @returns the number of keys
 * @throws SwarmkeepError `too-few-validators`, `factory-key-taken`
 */
export async function giveFactoryKeys(
  ledger: MeshLedger,
  validators: Validators,
  wallet: Account,
  { batch, fleetId, keyOf, anyKey = false, needsLabel = false }: FactoryKeyOptions,
): Promise<number> {
  const { base, count, deviceClass, scope } = batch.facts;
  const [end, issued] = [base + count, Math.floor(Date.now() / 1000)];
  const certifies = anyKey ? CERTIFIES.anyKey : CERTIFIES.sameKey;
  const waiting: Uint8Array[] = [];
  let listed = 0;
  for (let first = base; first < end; first += PAGE_DEVICES) {
    const keys = Array.from({ length: Math.min(PAGE_DEVICES, end - first) }, (_, i) => keyOf(first + i));
    listed += keys.filter(Boolean).length;
    const keyHashes = keys.map((key) => key ?? null);
    const content = { page: pageOf(first), deviceClass, scope, certifies, needsLabel, keyHashes };
    const values = { fleetId, ruleHash: keccak_256(encodeFactoryKeys(content)), issued };
    const signature = await signByAccount(ledger, wallet, "fleets", "HostNameRule", values);
    waiting.push(encodeFactoryPage({ ...content, fleetId, issued, signature }));
    if (waiting.length < PAGES_AT_ONCE && first + PAGE_DEVICES < end) continue;
    const body = encodeCbor(waiting.splice(0));
    await deliverPatiently(ledger, validators, CA_PATH.factoryKeys, body, "factory keys").catch((error: unknown) => {
      throw takenKeyIn(error) ?? error;
    });
  }
  return listed;
}
