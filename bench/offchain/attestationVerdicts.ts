/** Verdicts on evidence of each kind, for each second of a member's processor time. */
import { appraise } from "../../src/attestation/evidence/appraisal.js";
import { decodePolicy, encodePolicy } from "../../src/attestation/evidence/policy.js";
import { policyFor } from "../../src/attestation/evidence/policy-making.js";
import { NONCE, oneOfEachKind } from "../../test/attestation/evidence/made-evidence.js";
import { NOW } from "../../test/attestation/evidence/test-vendor.js";
import type { OffchainFigure } from "../figure.js";
import { timeOf } from "./processor-time.js";

const [WARM_UP, RUNS] = [50, 300];

async function verdictsPerSecond(name: string): Promise<number> {
  const made = (await oneOfEachKind()).find(({ kind }) => kind.name === name);
  if (made === undefined) throw new Error(`oneOfEachKind has no evidence of the kind ${name}`);
  const { kind, evidence } = made;
  const policy = encodePolicy(policyFor(kind, kind.verify(evidence, NOW), 3_600));
  const judge = async (runs: number): Promise<void> => {
    for (let run = 0; run < runs; run++) {
      // The attester is read only for evidence with an endorsement.
      const options = { policy: decodePolicy(policy), nonce: NONCE, time: NOW, attester: {} as never };
      if (appraise(kind, evidence, options).reason !== 0) throw new Error(`${name} does not satisfy its own policy`);
    }
  };
  await judge(WARM_UP);
  return (1_000 * RUNS) / (await timeOf([])(() => judge(RUNS)));
}

/** Listed here, so that a new kind of evidence needs no measurement before its tests pass. */
const MEASURED_KINDS = ["tpm2", "sev-snp", "sgx", "tdx", "nitro", "software", "psa"];

export const verdictFigures: readonly OffchainFigure[] = MEASURED_KINDS.map((name) => ({
  operation: `verdictsPerSecond${name.replaceAll(/(?:^|-)(.)/g, (_, first: string) => first.toUpperCase())}`,
  unit: `verdicts for each second of processor time: ${name} evidence of a test vendor, without the request's signatures`,
  goal: undefined,
  best: undefined,
  source: undefined,
  measure: () => verdictsPerSecond(name),
}));
