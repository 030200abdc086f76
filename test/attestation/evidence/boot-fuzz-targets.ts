/** Readers of event logs, of rules over them, and of trials, with valid inputs. */
import {
  decodeTrialPage,
  decodeTrialRequest,
  encodeTrialPage,
  encodeTrialRequest,
} from "../../../src/attestation/core/policy-trial.js";
import { claimsOfLog } from "../../../src/attestation/evidence/boot/claims.js";
import { imageSignatureFor } from "../../../src/attestation/evidence/boot/image-signature.js";
import { eventLogToSend } from "../../../src/attestation/evidence/boot/later-events.js";
import { parseEventLog } from "../../../src/attestation/evidence/event-log.js";
import { findings } from "../../../src/attestation/evidence/findings.js";
import { TPM2 } from "../../../src/attestation/evidence/kinds/tpm2.js";
import { type AttestationPolicy, decodePolicy, encodePolicy } from "../../../src/attestation/evidence/policy.js";
import { formatPolicyFile, parsePolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { policyFor } from "../../../src/attestation/evidence/policy-making.js";
import { malformed } from "../../../src/base/encoding/refusal.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";
import { type MadeEvent, bootEvents, claimsAfter, hashOf, logOf, registersAfter } from "./made-boot.js";
import signed from "./signed-image.json" with { type: "json" };

const EVENTS = bootEvents();
const rules = (): AttestationPolicy => policyFor(TPM2, claimsAfter(EVENTS), 3_600, { rules: true });
/** One event in the format of TPM 1.2. */
const SHA1_LOG = Buffer.from(`0000000008000000${"ab".repeat(20)}020000003100`, "hex");

export function bootTargets(): readonly FuzzTarget[] {
  const request = { fleetId: 1, issued: 1_000, policy: new Uint8Array(9), signature: new Uint8Array(65), from: 0 };
  const page = {
    verdicts: [{ index: 256, issued: 1_000, kind: 1, reason: 4, detail: "pcr0" }],
    next: 300,
    devices: 9,
  } as const;
  return [
    fuzzTarget("parseEventLog", [logOf(EVENTS), SHA1_LOG], (bytes) => parseEventLog(bytes, "sha256")),
    fuzzTarget("decodeTrialRequest", [encodeTrialRequest(request)], decodeTrialRequest, encodeTrialRequest),
    fuzzTarget("decodeTrialPage", [encodeTrialPage(page)], decodeTrialPage, encodeTrialPage),
  ];
}

export function innerBootTargets(): readonly FuzzTarget[] {
  const policy = rules();
  const judged = (log: Uint8Array): unknown => [...findings(claimsOfLog(log), TPM2, policy)];
  // A changed log fails the comparison with its digests. Here the changed data is measured, and reaches the readers behind that.
  const measuredAs = (at: number, measured: Uint8Array): MadeEvent[] =>
    EVENTS.with(at, { register: EVENTS[at]?.register ?? 0, measured });
  const later = { register: 9, measured: "nvpcr-separator" };
  const record = { pcr: 9, digests: [{ hashAlg: "sha256", digest: hashOf(later.measured).toString("hex") }] };
  const quoted = {
    log: logOf(EVENTS),
    bank: "sha256",
    registers: registersAfter([...EVENTS, later]),
  } as const;
  // Damaged records are skipped without an error; the fuzzer has to see that some inputs had that effect.
  const expectExplained = (log: Uint8Array | null): void => {
    if (log?.length === quoted.log.length) throw malformed("log", "has no later event");
  };
  const value = Buffer.from(signed.values.sha256[0] as string, "hex");
  return [
    fuzzTarget("rules over a log", [logOf(EVENTS)], judged),
    fuzzTarget(
      "measured data",
      [1, 3, 9, 14].map((at) => Buffer.from(EVENTS[at]?.measured ?? "")),
      (bytes) => judged(logOf(measuredAs(bytes.length % 2 === 0 ? 3 : 14, bytes))),
    ),
    fuzzTarget("encoded rules", [encodePolicy(policy)], (bytes) => [
      ...findings(claimsAfter(EVENTS), TPM2, decodePolicy(bytes)),
    ]),
    fuzzTarget("rules in a file", [Buffer.from(formatPolicyFile(policy))], (bytes) =>
      parsePolicyFile(bytes, "policy.json"),
    ),
    fuzzTarget("systemd's log", [Buffer.from(`\x1e${JSON.stringify(record)}\n`)], (systemdLog) =>
      expectExplained(eventLogToSend({ ...quoted, systemdLog })),
    ),
    fuzzTarget("systemd's signatures", [Buffer.from(JSON.stringify(signed.signatures))], (bytes) =>
      imageSignatureFor(bytes, signed.publicKey, "sha256", value),
    ),
  ];
}
