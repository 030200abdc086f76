/**
 * One-time codes (docs/protocol.md, section 14.3): a registrar creates one for a device and a key, and sends its hash
 * to validators.
 */
import { randomBytes } from "node:crypto";

import { keccak_256 } from "@noble/hashes/sha3.js";

import type { CertifiedKey } from "../../../base/encoding/certified-key.js";
import { toHex0x } from "../../../base/encoding/hex.js";
import type { Account } from "../../../base/ledger/account.js";
import { CA_PATH } from "../../core/paths.js";
import {
  type EnrolmentCode,
  MAXIMUM_CODE_LIFETIME,
  encodeCodeList,
  encodeEnrolmentCodes,
  hashOfCode,
  hashOfKey,
} from "../../core/est/enrolment-codes.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { scopeContains } from "../../../base/statements/scope.js";
import { type BatchFolder, decodeRecord } from "./batch-folder.js";
import { type Delivery, deliver } from "./deliveries.js";
import { expectX509, policyOf } from "./fleet-policy.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { signByAccount } from "./registrar.js";
import type { Validators } from "../../../committee/client/swarm-signature.js";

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

export interface CodeOrder {
  readonly index: number;
  /** The key that the code enrols; by default that in the manifest. */
  readonly key?: CertifiedKey;
  /** By default the batch's. */
  readonly scope?: string;
  readonly lifetimeSeconds: number;
}

export interface GivenCode {
  readonly index: number;
  readonly code: string;
  /** Seconds since 1970. */
  readonly expiry: number;
  /** For each validator of the committee why it did not store the code, or undefined. */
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
  { index, scope = batch.facts.scope }: Pick<CodeOrder, "index" | "scope">,
): Promise<{ readonly fleetId: number; readonly scope: string }> {
  const { registered, base, count } = batch.facts;
  if (registered === undefined) {
    throw usage("not-registered", "the batch is not registered yet", "Run `swarmkeep fleet register` first.");
  }
  if (index < base || index >= base + count) {
    const range = `${base} to ${base + count - 1}`;
    throw usage("no-such-device", `the batch has devices ${range}, but not ${index}`, "Use an index of this batch.");
  }
  const policy = await policyOf(ledger, registered.fleetId);
  await expectX509(ledger, policy);
  if (!policy.scopes.some((one) => scopeContains(one, scope))) {
    const within = policy.scopes.join(", ");
    throw usage("scope-not-allowed", `the fleet has no scope that contains ${scope}`, `Use one within ${within}.`);
  }
  if (await ledger.contracts.revocations.isRevoked(index)) {
    throw usage(
      "revoked",
      `device ${index} is revoked or held`,
      "Release it first if it is held; a revocation is permanent.",
    );
  }
  return { fleetId: registered.fleetId, scope };
}

/**
 * Creates a code for a device of a registered batch and sends its hash to the validators. It is valid once t of them
 * have stored it.
 * @throws SwarmkeepError `bad-expiry`, `too-few-validators`, and those of `expectX509Device`
 */
export async function giveCode(
  ledger: MeshLedger,
  validators: Validators,
  wallet: Account,
  batch: BatchFolder,
  order: CodeOrder,
): Promise<GivenCode> {
  const { base, deviceClass } = batch.facts;
  const { index, lifetimeSeconds } = order;
  if (lifetimeSeconds > MAXIMUM_CODE_LIFETIME) {
    throw usage("bad-expiry", "a one-time code is valid for at most 30 days", "Choose a shorter --lifetime.");
  }
  const { fleetId, scope } = await expectX509Device(ledger, batch, order);
  const key = order.key ?? decodeRecord(await batch.records(), index - base).key;
  const code = makeCode();
  const expiry = Math.floor(Date.now() / 1000) + lifetimeSeconds;
  const codes: readonly EnrolmentCode[] = [
    { index, codeHash: hashOfCode(code), keyHash: hashOfKey(key), deviceClass, scope },
  ];
  const values = { fleetId, codesHash: keccak_256(encodeCodeList(codes)), expiry };
  const signature = await signByAccount(ledger, wallet, "fleets", "EnrolmentCodes", values);
  const body = encodeEnrolmentCodes({ fleetId, expiry, codes, signature });
  const given = await deliver(ledger, validators, CA_PATH.enrolmentCodes, body, "code");
  return { index, code, expiry, validators: given };
}
