/** Members of the test mesh that judge evidence with the code of a validator. */
import { type TokenBucketOptions, TokenBuckets } from "../../../src/base/net/token-buckets.js";
import { decodePartialAnswer, encodePartialAnswer } from "../../../src/committee/core/api.js";
import { ATTESTATION_PATH } from "../../../src/attestation/core/paths.js";
import { deviceRevoked } from "../../../src/base/statements/errors.js";
import { tpmActivation } from "../../../src/attestation/node/activating.js";
import {
  ATTESTATION_QUOTA,
  type AttestingOptions,
  coSignAttestation,
} from "../../../src/attestation/node/attesting.js";
import { SigningStatus } from "../../../src/committee/node/signing-status.js";
import { meshId, revocations } from "../../ca/core/fixtures.js";
import { type TestMesh, type Validator, checks } from "../../device/mesh-fixture.js";

/** Returns what the member needs; a test may change it. */
export function attestingOptions(
  mesh: TestMesh,
  member: Validator,
  quota: TokenBucketOptions = ATTESTATION_QUOTA,
): AttestingOptions {
  const now = (): number => Math.floor(mesh.clock.now() / 1_000);
  const signer = { partial: (message: Uint8Array) => decodePartialAnswer(member.partOf(message)) };
  return {
    context: { meshId, separators: { anchor: mesh.trust.externalAad, revocations } },
    get signingStatus() {
      return Object.assign(new SigningStatus(mesh.projection()), {
        finalised: { number: 1, timestamp: now() },
        committee: { generation: mesh.trust.generation, keys: mesh.trust.keys },
        signer,
        silence: undefined,
        doubts: () => undefined,
      });
    },
    checks,
    prover: {
      prove: (index: number) => (mesh.revoked.has(index) ? Promise.reject(deviceRevoked(index)) : Promise.resolve()),
    },
    nowSeconds: now,
    quota: new TokenBuckets(quota),
  } as unknown as AttestingOptions;
}

export function letMembersAttest(
  mesh: TestMesh,
  quota?: TokenBucketOptions,
  proofs?: AttestingOptions["proofs"],
): void {
  for (const member of mesh.validators) {
    const options = Object.assign(attestingOptions(mesh, member, quota), { proofs });
    const activate = tpmActivation(options);
    member.holder = async ({ path, body, binding }) =>
      path === ATTESTATION_PATH.tpmActivation
        ? activate(body)
        : encodePartialAnswer(await coSignAttestation(options, body, binding));
  }
}
