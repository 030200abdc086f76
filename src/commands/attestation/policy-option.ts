/** The option `--policy` of commands that verify. */
import { encodePolicy, policyDigest } from "../../attestation/evidence/policy.js";
import { parsePolicyFile } from "../../attestation/evidence/policy-file.js";
import { readInput } from "../../terminal/command.js";

export async function readPolicyDigest(path: string): Promise<Uint8Array> {
  return policyDigest(encodePolicy(parsePolicyFile(await readInput(path), path)));
}
