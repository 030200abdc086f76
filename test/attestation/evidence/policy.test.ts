/** Appraisal policies: as people save them, and what they decide. */
import { expect } from "chai";

import { appraise } from "../../../src/attestation/evidence/appraisal.js";
import { EVIDENCE_KINDS } from "../../../src/attestation/evidence/kinds.js";
import {
  type AttestationPolicy,
  decodePolicy,
  encodePolicy,
  policyDigest,
} from "../../../src/attestation/evidence/policy.js";
import { formatPolicyFile, parsePolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { policyFor } from "../../../src/attestation/evidence/policy-making.js";
import { verdictInWords } from "../../../src/attestation/evidence/words.js";
import { ATTESTATION_REASON } from "../../../src/ca/core/attestation-record.js";
import { type CborValue, encodeCbor } from "../../../src/base/encoding/cbor.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { checks, ed25519Holder, externalAad, trust } from "../../ca/core/fixtures.js";
import { codeOfCall } from "../../errors.js";
import { editedForms } from "../../saved-texts.js";
import {
  type Made,
  NONCE,
  bootedMachine,
  intelMachine,
  nitroEnclave,
  oneOfEachKind,
  snpMachine,
  tpmMachine,
} from "./made-evidence.js";
import { NOW } from "./test-vendor.js";

const parse = (text: string): AttestationPolicy => parsePolicyFile(Buffer.from(text), "policy.json");
const digestOf = (policy: AttestationPolicy): string => Buffer.from(policyDigest(encodePolicy(policy))).toString("hex");
const ownPolicy = ({ kind, evidence }: Made): AttestationPolicy => policyFor(kind, kind.verify(evidence, NOW), 3_600);

/** No evidence here is endorsed. */
const ATTESTER = {
  key: ed25519Holder().key,
  trust: { externalAad, generation: 1, groupKey: trust.keys.bls, bls: checks.bls },
};

/** Judges a machine by a policy, and returns the reason and its detail. */
function judged({ kind, evidence }: Made, policy: AttestationPolicy, nonce = NONCE): [number, string] {
  const { reason, detail } = appraise(kind, evidence, { policy, nonce, time: NOW, attester: ATTESTER });
  return [reason, detail];
}

const problemOf = (text: string): string => {
  try {
    parse(text);
    return "accepted";
  } catch (error) {
    if (error instanceof SwarmkeepError && error.code === "bad-policy") return error.message;
    throw error;
  }
};

describe("an appraisal policy", () => {
  it("generates a policy from each kind of evidence that accepts it and survives saving", async () => {
    for (const made of await oneOfEachKind()) {
      const policy = ownPolicy(made);
      expect(judged(made, policy), made.kind.name).to.deep.equal([ATTESTATION_REASON.accepted, ""]);
      expect(digestOf(parse(formatPolicyFile(policy))), made.kind.name).to.equal(digestOf(policy));
    }
  });

  it("computes the same policy digest regardless of the file's formatting", () => {
    const text = formatPolicyFile(ownPolicy(snpMachine()));
    const json = text.slice(text.indexOf("{"));
    const wanted = digestOf(parse(text));
    const digits = /"([0-9a-f]{96})"/.exec(json)?.[1] ?? "";
    const others = {
      "in upper case": json.replace(digits, digits.toUpperCase()),
      "with 0x": json.replace(digits, `0x${digits}`),
      "with colons": json.replace(digits, digits.replaceAll(/(..)(?=.)/g, "$1:")),
      "with spaces": json.replace(digits, ` ${digits.replaceAll(/(.{8})/g, "$1 ")}`),
      "with a value twice": json.replace(`"${digits}"`, `"${digits}", "${digits.toUpperCase()}"`),
      "with a value outside a list": json.replace(/\[\s*("[0-9a-f]{96}")\s*\]/, "$1"),
    };
    const forms = Object.entries(others).map(([name, form]) => [name, Buffer.from(form)] as const);
    for (const [name, content] of [...Object.entries(editedForms(json)), ...forms]) {
      expect(digestOf(parsePolicyFile(content, "policy.json")), name).to.equal(wanted);
    }
  });

  it("explains where a policy file is invalid and what is expected there", () => {
    const snp = (fields: string): string => `{"evidence": {"sev-snp": {${fields}}}}`;
    expect(problemOf("{")).to.match(/^policy\.json: line 1, column 1: the \{ here has no closing \}/);
    expect(problemOf("{}")).to.match(/evidence must be an object/);
    expect(problemOf('{"evidence": {}}')).to.match(
      /must name at least one of tpm2, sev-snp, sgx, tdx, nitro, software/,
    );
    expect(problemOf('{"evidence": {"snp": {}}}')).to.match(/evidence\.snp is not known here; there are tpm2/);
    expect(problemOf(snp(""))).to.match(/evidence\.sev-snp\.measurements must list launch or idKey/);
    expect(problemOf(snp('"measurements": {"launch": "ab12"}'))).to.match(
      /measurements\.launch\[0\] must have 96 hexadecimal digits, but has 4/,
    );
    expect(problemOf(snp('"measurements": {"mrtd": "ab"}'))).to.match(/mrtd is not known here; there are launch/);
    expect(problemOf('{"evidence": {"tpm2": {"measurements": {"pcr0": "ab"}}}}')).to.match(
      /pcr0\[0\] must have 40 or 64/,
    );
    const registers = `{"evidence": {"tpm2": {"measurements": {"pcr0": "${"ab".repeat(32)}"}}}}`;
    expect(problemOf(registers)).to.match(
      /must list attestationKey or endorsementAuthority: without it, the policy accepts any TPM/,
    );
    expect(problemOf(snp('"measurements": {"vmpl": "00"}'))).to.match(
      /must list launch or idKey or .*: without it, the policy accepts any image/,
    );
    const launch = `"measurements": {"launch": "${"ab".repeat(48)}"}`;
    expect(problemOf(snp(`${launch}, "minimumVersions": {"snp": -1}`))).to.match(/must be a whole number up to 65535/);
    expect(problemOf(snp(`${launch}, "acceptStatus": "UpToDate"`))).to.match(/sev-snp, which has no status/);
    expect(problemOf(snp(`${launch}, "acceptDebug": "no"`))).to.match(/acceptDebug must be true or false/);
    expect(problemOf(`{"maximumAge": "1y", ${snp(launch).slice(1)}`)).to.match(/maximumAge must be a duration/);
    for (const name of ["/long".repeat(30), "/opt/caf\u00e9"]) {
      const files = `{"evidence": {"software": {"measurements": {"${name}": "${"ab".repeat(32)}"}}}}`;
      expect(problemOf(files)).to.match(/must be a name of 1 to 128 characters of ASCII/);
    }
    // A record starts with a revocation head, and would have expired before the members sign it.
    expect(problemOf(`{"maximumAge": "59m", ${snp(launch).slice(1)}`)).to.match(
      /maximumAge must be from 3600 to 2592000 s/,
    );
    expect(problemOf(snp(launch))).to.equal("accepted");
  });

  it("refuses an encoded policy with repeated or unsorted entries", () => {
    const [low, high] = [1, 2].map((byte) => new Uint8Array(32).fill(byte)) as [Uint8Array, Uint8Array];
    const parts = {
      measurements: [
        ["a", [low, high]],
        ["b", [low]],
      ],
      versions: [
        ["a", 1],
        ["b", 1],
      ],
      statuses: ["A", "B"],
    };
    const rowOf = (kind: number, changes: Partial<Record<keyof typeof parts, CborValue>> = {}): CborValue => {
      const { measurements, versions, statuses } = { ...parts, ...changes };
      return [kind, measurements, versions, statuses, false];
    };
    const decoded = (...kinds: CborValue[]): string => codeOfCall(() => decodePolicy(encodeCbor([3_600, kinds])));
    expect(decoded(rowOf(6), rowOf(99))).to.equal("done");
    expect(decoded(rowOf(99), rowOf(6))).to.equal("malformed");
    for (const [name, part] of Object.entries(parts)) {
      for (const wrong of [part.toReversed(), [part[0], part[0]]]) {
        expect(decoded(rowOf(6, { [name]: wrong as CborValue })), name).to.equal("malformed");
      }
    }
    expect(decoded(rowOf(1, { measurements: [["a", [high, low]]] }))).to.equal("malformed");
  });

  it("fails a machine with another image, older firmware, debugging or another kind of evidence", () => {
    const policy = ownPolicy(snpMachine({ snp: 9 }));
    const other = new Uint8Array(48).fill(2);
    expect(judged(snpMachine({ launch: other }), policy)).to.deep.equal([ATTESTATION_REASON.measurement, "launch"]);
    expect(judged(snpMachine({ snp: 8 }), policy)).to.deep.equal([ATTESTATION_REASON.version, "milan.snp"]);
    expect(judged(snpMachine({ snp: 10 }), policy)).to.deep.equal([ATTESTATION_REASON.accepted, ""]);
    expect(judged(snpMachine({ isDebug: true }), policy)).to.deep.equal([ATTESTATION_REASON.debug, ""]);
    expect(judged(nitroEnclave(), policy)).to.deep.equal([ATTESTATION_REASON.kind, "nitro"]);
  });

  it("accepts an outdated platform only if the policy lists its status", () => {
    const outdated = intelMachine("tdx", { status: "OutOfDate" });
    const strict = ownPolicy(intelMachine("tdx"));
    expect(judged(outdated, strict)).to.deep.equal([ATTESTATION_REASON.status, "OutOfDate"]);
    const [kind] = strict.kinds;
    const tolerant = { ...strict, kinds: [{ ...kind!, statuses: ["OutOfDate"] }] };
    expect(judged(outdated, tolerant)).to.deep.equal([ATTESTATION_REASON.accepted, ""]);
  });

  it("accepts new firmware once its measurement is added to the policy file", () => {
    const machine = tpmMachine(bootedMachine());
    const policy = ownPolicy(machine);
    const updated = new Map([...bootedMachine().registers, [0, new Uint8Array(32).fill(0xab)]]);
    const text = formatPolicyFile(policy);
    const added = text.replace('"pcr0": [', `"pcr0": [\n  "${"AB".repeat(32)}", // firmware 1.3`);
    const evidence = tpmMachine({ registers: updated });
    // The machine here has a key of its own, which policies list.
    const key = Buffer.from(evidence.kind.verify(evidence.evidence, NOW).measurements.get("attestationKey")!);
    const withKey = (file: string): AttestationPolicy =>
      parse(
        file
          .replace('"attestationKey": [', `"attestationKey": ["${key.toString("hex")}",`)
          .replace(/"secureBoot": \[[^\]]*\],?/, ""),
      );
    expect(judged(evidence, withKey(text))).to.deep.equal([ATTESTATION_REASON.measurement, "pcr0"]);
    expect(judged(evidence, withKey(added))).to.deep.equal([ATTESTATION_REASON.accepted, ""]);
  });

  it("refuses to appraise evidence with another request's nonce", () => {
    const made = snpMachine();
    expect(() => judged(made, ownPolicy(made), new Uint8Array(32))).to.throw(/belongs to another request/);
  });

  it("gives a reason in words for every verdict", () => {
    const record = { kind: EVIDENCE_KINDS[0]!.number, detail: "pcr7" } as Parameters<typeof verdictInWords>[0];
    const sentences = Object.values(ATTESTATION_REASON).map((reason) => verdictInWords({ ...record, reason }));
    expect(new Set(sentences).size).to.equal(sentences.length);
    for (const sentence of sentences) expect(sentence).to.match(/^[a-z].{20,160}[^.]$/);
  });
});
