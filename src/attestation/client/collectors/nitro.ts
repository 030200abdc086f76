/** Documents of an AWS Nitro enclave, from its Nitro Secure Module through native/nsm.c. Messages are those of AWS's NSM API. */
import { fileURLToPath } from "node:url";

import { type CborValue, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { SwarmkeepError, systemCode } from "../../../base/runtime/errors.js";
import { PACKAGE_FOLDER } from "../../../base/runtime/package-folder.js";
import { failureOf, runProgram } from "../../../base/runtime/programs.js";
import { nitro } from "../../evidence/kinds/nitro.js";
import { unlessRefused } from "../../evidence/vendor-certificate.js";
import type { EvidenceSource } from "../evidence-source.js";

const TIMEOUT_MILLISECONDS = 30_000;
const LIMITS = { maximumLength: 0x3000, maximumDepth: 2, hasAnyOrder: true } as const;

function failed(problem: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(`the Nitro Secure Module returned no attestation document: ${problem}`, {
    kind: "environment",
    code: "nitro-failed",
    advice: "Run the program inside the enclave, as root: /dev/nsm exists only there.",
    cause,
  });
}

const fieldOf = (value: CborValue | undefined, name: string): CborValue | undefined =>
  value instanceof Map ? value.get(name) : undefined;

/**
 * Returns an evidence source for an AWS Nitro enclave.
 * @throws SwarmkeepError `nitro-program-missing` or `nitro-failed`
 */
export function nitroSource({ program = "swarmkeep-nsm", device = "/dev/nsm" } = {}): EvidenceSource {
  return async (nonce, signal) => {
    const fields = new Map<string, CborValue>([
      ["nonce", nonce],
      ["user_data", null],
      ["public_key", null],
    ]);
    const input = encodeCbor(new Map([["Attestation", fields]]));
    let output: Uint8Array;
    try {
      output = await runProgram(program, [device], { input, signal, timeout: TIMEOUT_MILLISECONDS });
    } catch (cause) {
      signal?.throwIfAborted();
      if (systemCode(cause) !== "ENOENT") throw failed(`${program} exited with ${failureOf(cause).exit}`, cause);
      const source = fileURLToPath(new URL("native/nsm.c", PACKAGE_FOLDER));
      throw new SwarmkeepError(`${program} is not installed`, {
        kind: "environment",
        code: "nitro-program-missing",
        advice: `Add it to the enclave's image: cc -O2 -o /usr/local/bin/swarmkeep-nsm ${source}`,
        cause,
      });
    }
    const response = unlessRefused(() => decodeCbor(output, "response", LIMITS));
    const document = fieldOf(fieldOf(response, "Attestation"), "document");
    if (document instanceof Uint8Array) return { kind: nitro().number, evidence: document };
    const code = fieldOf(response, "Error");
    throw failed(
      typeof code === "string" ? `it reports ${JSON.stringify(code)}` : "its response has an unknown format",
    );
  };
}
