/** Signatures by custody keys of both kinds that sign. */
import { expectKind } from "../core/plan.js";
import type { KeyRecord } from "../core/record.js";
import { blstBls } from "../../base/runtime/blst.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";

/** The methods of `CustodianClient` that sign. */
type Signing = Record<
  "sign" | "signBls",
  (record: KeyRecord, message: Uint8Array, signal?: AbortSignal) => Promise<Uint8Array>
>;

/** 64 bytes by an Ed25519 key (RFC 8032), 96 by a BLS key. @throws SwarmkeepError as `signWithShares` */
export function signMessage(
  custodians: Signing,
  record: KeyRecord,
  message: Uint8Array,
  signal?: AbortSignal,
): Promise<Uint8Array> {
  const { kind } = record.plan;
  return kind === "bls" ? custodians.signBls(record, message, signal) : custodians.sign(record, message, signal);
}

/** Whether the key signed the message. Needs no custodian. @throws SwarmkeepError `custody-kind` */
export function isSignature({ plan, keys }: KeyRecord, message: Uint8Array, signature: Uint8Array): boolean {
  if (plan.kind === "bls") return blstBls.verify(keys.bls, message, signature);
  expectKind(plan, "ed25519");
  return signature.length === 64 && nativeSignatures.verifyEd25519(keys.ed25519, message, signature);
}
