/**
 * One-time codes (docs/protocol/est.md, section 3): a registrar creates one for a device and a key, and sends its
 * hash to validators.
 */
import { randomBytes } from "node:crypto";

import type { CertifiedKey } from "../base/encoding/certified-key.js";
import { firstBootCode, firstBootKeyHash } from "../ca/core/first-boot.js";
import { proofOfCode } from "../ca/client/provisioning/code-proof.js";
import { toHex0x } from "../base/encoding/hex.js";
import type { Account } from "../ledger/account.js";
import { CA_PATH } from "../ca/core/paths.js";
import {
  type EnrolmentCode,
  MAXIMUM_CODES,
  MAXIMUM_CODE_LIFETIME,
  encodeEnrolmentCodes,
  hashOfCode,
  hashOfCodeList,
  hashOfKey,
} from "../ca/core/enrolment-codes.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { retry } from "../base/runtime/retry.js";
import { CLOCK_SKEW_SECONDS } from "../base/statements/cose.js";
import { scopeContains } from "../base/statements/scope.js";
import { type BatchFolder, decodeRecord } from "./batch-folder.js";
import { type Delivery, deliverPatiently, refusalsIn } from "./deliveries.js";
import { sendFirstBootProof } from "./first-boot-proof.js";
import { expectCsrPermitted, expectX509, policyOf } from "./fleet-policy.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { registrarSince } from "../committee/client/mesh-state.js";
import { type FleetPolicy, signByAccount } from "./registrar.js";
import { revokedAlready } from "./revocation.js";
import { listedKeyHash } from "./tls-only-keys.js";
import type { Validators } from "../ca/client/swarm-signature.js";

/** Digits and letters that are not easily confused (Crockford's base 32), five bits each. */
const ALPHABET = "0123456789abcdefghjkmnpqrstvwxyz";
const CODE_BYTES = 16;

/** Creates a code of 128 random bits that a person can type: 26 characters in groups. */
export function makeCode(): string {
  let rest = BigInt(toHex0x(randomBytes(CODE_BYTES)));
  let digits = "";
  for (let i = 0; i < 26; i++, rest >>= 5n) digits = ALPHABET[Number(rest & 31n)] + digits;
  return digits.replace(/(.{5})(?=.)/g, "$1-");
}

export interface CodeRequest {
  readonly index: number;
  /**
   * The key that the code may enrol. Defaults to the manifest key, or the key that the device generates at first boot.
   */
  readonly key?: CertifiedKey | undefined;
  /** Defaults to the batch's scope. */
  readonly scope?: string;
  readonly lifetimeSeconds: number;
  /** Gets the hashes before they leave this process. */
  readonly note?: (codes: readonly Pick<EnrolmentCode, "index" | "codeHash">[]) => Promise<void>;
}

export interface GivenCode {
  readonly index: number;
  readonly code: string;
  /** Seconds since 1970. */
  readonly expiry: number;
  /** The upload result for each committee member. */
  readonly validators: readonly Delivery[];
}

const usage = (code: string, message: string, advice: string): SwarmkeepError =>
  new SwarmkeepError(message, { kind: "usage", code, advice });

/**
 * Checks that a device of a batch can get X.509 certificates for a scope. @returns its fleet and the scope
 * @throws SwarmkeepError `not-registered`, `no-such-device`, `x509-not-offered`, `scope-not-allowed`, `revoked`
 */
export async function expectX509Device(
  ledger: MeshLedger,
  batch: BatchFolder,
  order: Pick<CodeRequest, "index" | "scope">,
): Promise<{ readonly fleetId: number; readonly scope: string }> {
  return expectDevices(ledger, batch, order, true);
}

/** Checks that a device can enrol. Without an index, checks the batch as a whole. */
async function expectDevices(
  ledger: MeshLedger,
  batch: BatchFolder,
  { index, scope = batch.facts.scope }: Partial<Pick<CodeRequest, "index" | "scope">>,
  needsX509: boolean,
): Promise<{ readonly fleetId: number; readonly scope: string; readonly policy: FleetPolicy }> {
  const { registered, base, count } = batch.facts;
  if (registered === undefined) {
    throw usage("not-registered", "the batch is not registered yet", "Run `swarmkeep fleet register BATCH` first.");
  }
  if (index !== undefined && (index < base || index >= base + count)) {
    const range = `${base} to ${base + count - 1}`;
    throw usage("no-such-device", `the batch has devices ${range}, but not ${index}`, "Use an index of this batch.");
  }
  const policy = await policyOf(ledger, registered.fleetId);
  if (needsX509) await expectX509(ledger, policy);
  if (!policy.scopes.some((one) => scopeContains(one, scope))) {
    const within = policy.scopes.join(", ");
    throw usage("scope-not-allowed", `the fleet has no scope that contains ${scope}`, `Use one within ${within}.`);
  }
  if (index !== undefined && (await ledger.contracts.revocations.isRevoked(index))) {
    throw usage(
      "revoked",
      `device ${index} is revoked or held`,
      "Release it first if it is held; a revocation is permanent.",
    );
  }
  return { fleetId: registered.fleetId, scope, policy };
}

/**
 * Creates a code for a device of a registered batch and sends its hash to the validators. It is valid once t of them
 * have stored it.
 * @throws SwarmkeepError `bad-expiry`, `join-method`, `too-few-validators`, and the errors of `expectX509Device`
 */
export async function giveCode(
  ledger: MeshLedger,
  validators: Validators,
  wallet: Account,
  batch: BatchFolder,
  order: CodeRequest,
): Promise<GivenCode> {
  return (await giveCodes(ledger, validators, wallet, batch, order))[0] as GivenCode;
}

/**
 * Creates and uploads a code for one device, or for all devices of the batch that are not revoked.
 */
export async function giveCodes(
  ledger: MeshLedger,
  validators: Validators,
  wallet: Account,
  batch: BatchFolder,
  order: Omit<CodeRequest, "index"> & { readonly index?: number },
): Promise<GivenCode[]> {
  const { base, count, firstBoot } = batch.facts;
  if (order.lifetimeSeconds > MAXIMUM_CODE_LIFETIME) {
    throw usage("bad-expiry", "a one-time code is valid for at most 30 days", "Choose a shorter --lifetime.");
  }
  const isForEst = order.key !== undefined || firstBoot !== "agent";
  const { fleetId, scope, policy } = await expectDevices(ledger, batch, order, isForEst);
  if (isForEst) expectCsrPermitted(policy, "codes for EST clients");
  const since = await registrarSince(ledger, fleetId);
  const indexes = order.index === undefined ? await unrevoked(ledger, base, count) : [order.index];
  return sendCodes(ledger, validators, wallet, batch, { ...order, fleetId, scope, since, indexes });
}

/** @throws SwarmkeepError `revoked` if none is left */
async function unrevoked(ledger: MeshLedger, base: number, count: number): Promise<number[]> {
  const all = Array.from({ length: count }, (_, i) => base + i);
  const revoked = new Set(await revokedAlready(ledger, all));
  if (revoked.size < count) return all.filter((index) => !revoked.has(index));
  throw usage("revoked", "all devices of the batch are revoked", "A revocation is permanent: provision a new batch.");
}

/** Devices of one batch that may have codes, and the ledger's facts about their fleet. */
export interface CheckedCodeRequest extends Pick<CodeRequest, "key" | "lifetimeSeconds" | "note"> {
  readonly fleetId: number;
  readonly scope: string;
  /** The result of `registrarSince`. */
  readonly since: number | undefined;
  /** Ascending. */
  readonly indexes: readonly number[];
}

/** Creates and uploads codes after the checks of `giveCodes`. @throws SwarmkeepError `too-few-validators` */
export async function sendCodes(
  ledger: MeshLedger,
  validators: Validators,
  wallet: Account,
  batch: BatchFolder,
  order: CheckedCodeRequest,
): Promise<GivenCode[]> {
  const { fleetId, scope, since } = order;
  const { base, deviceClass, firstBoot } = batch.facts;
  const client = order.key === undefined ? firstBoot : undefined;
  if (client !== undefined) await sendFirstBootProof(ledger, validators, batch);
  const records = await batch.records();
  const now = Math.floor(Date.now() / 1000);
  // A new first-boot code cancels the device's earlier codes only while its signed message lasts. The message therefore
  // gets the longest lifetime, so that no earlier code outlives it. The new code itself ends at `validUntil`.
  const expiry = now + (client === undefined ? order.lifetimeSeconds : MAXIMUM_CODE_LIFETIME - CLOCK_SKEW_SECONDS);
  const validUntil = Math.min(expiry, now + order.lifetimeSeconds);
  const codeFor = (index: number): Pick<EnrolmentCode, "codeHash" | "keyHash"> & { readonly code: string } => {
    const code = client === undefined ? makeCode() : firstBootCode(index, makeCode());
    if (client === "agent") {
      const { ticket, signer } = proofOfCode(ledger.mesh.meshId, code);
      return { code, codeHash: hashOfCode(ticket), keyHash: firstBootKeyHash(validUntil, signer.key) };
    }
    const keyHash =
      client === "est"
        ? firstBootKeyHash(validUntil)
        : order.key
          ? hashOfKey(order.key)
          : listedKeyHash(decodeRecord(records, index - base));
    return { code, codeHash: hashOfCode(code), keyHash };
  };
  const given: GivenCode[] = [];
  for (let from = 0; from < order.indexes.length; from += MAXIMUM_CODES) {
    const indexes = order.indexes.slice(from, from + MAXIMUM_CODES);
    const codes = indexes.map((index) => ({ index, deviceClass, scope, ...codeFor(index) }));
    await order.note?.(codes);
    const values = { fleetId, codesHash: hashOfCodeList(codes, since), expiry };
    const signature = await signByAccount(ledger, wallet, "fleets", "EnrolmentCodes", values);
    const body = encodeEnrolmentCodes({ fleetId, expiry, codes, signature });
    const deliveries = await deliverPatiently(ledger, validators, CA_PATH.enrolmentCodes, body, "code");
    given.push(...codes.map(({ index, code }) => ({ index, code, expiry: validUntil, validators: deliveries })));
  }
  return given;
}

/** Repeats an upload if needed: validators order a device's first-boot codes by their second, and refuse a tie. */
export function inLaterSecond(send: () => Promise<GivenCode[]>): Promise<GivenCode[]> {
  return retry(send, {
    attempts: 2,
    delayAfter: (error) => (refusalsIn(error).includes("record-outdated") ? 1_000 : undefined),
  });
}
