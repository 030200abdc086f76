/** A vector of joint shards in the library's form. */
import { sha512 } from "@noble/hashes/sha2.js";

import { blstBls } from "../../../src/base/runtime/blst.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { verifyBundle } from "../../../src/ca/core/bundle.js";
import { HeadMemory } from "../../../src/ca/core/head-memory.js";
import { decodeOneTimeSignature } from "../../../src/shards/keys/one-time-keys.js";
import { JOINT_SIGNATURES, type JointCase } from "./file.js";

export function jointValues(one = JOINT_SIGNATURES[0] as JointCase) {
  const checks = { bls: blstBls, device: nativeSignatures };
  return {
    ...one,
    receivedAt: one.receivedAt ?? undefined,
    signature: decodeOneTimeSignature(one.signature),
    digest: sha512(one.message),
    trust: verifyBundle(one.bundle, one, checks),
    drlProof: one.proof,
    used: new Set(one.used),
    memory: new HeadMemory(undefined, () => undefined),
    checks,
  };
}
