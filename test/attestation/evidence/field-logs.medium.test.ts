/** Event logs of real machines. */
import { expect } from "chai";

import { claimsOfLog } from "../../../src/attestation/evidence/boot/claims.js";
import { banksOfLog, replayEventLog } from "../../../src/attestation/evidence/event-log.js";
import { judge } from "../../../src/attestation/evidence/findings.js";
import { TPM2 } from "../../../src/attestation/evidence/kinds/tpm2.js";
import type { AttestationPolicy } from "../../../src/attestation/evidence/policy.js";
import { formatPolicyFile, parsePolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { policyFor, policyWith } from "../../../src/attestation/evidence/policy-making.js";
import { concatBytes } from "../../../src/base/crypto/bytes.js";
import { readVector, readVectorBytes, withVectors } from "../../vectors.js";
import { endorsed } from "./made-boot.js";

interface Entry {
  readonly name: string;
  readonly type: string;
  readonly gap?: string;
  readonly pcrs: Readonly<Record<string, string>>;
}

const read = (name: string): Uint8Array => Uint8Array.from(readVectorBytes("attestation-field", name));
const machine = (name: string) => endorsed(claimsOfLog(read(name)));
const entries = (): Entry[] =>
  readVector<Entry[]>("attestation-field", "manifest.json").filter(({ type }) => type === "eventlog");
const throughFile = (policy: AttestationPolicy): AttestationPolicy =>
  parsePolicyFile(Buffer.from(formatPolicyFile(policy)), "p");
const release = (number: number): string => `log/go-tpm-tools-cos-${number}-amd-sev.bin`;

describe("event logs of real machines", () => {
  withVectors("event logs of real machines", () => {
    it("give the published registers, also with padding, and others after a flipped bit", () => {
      expect(entries()).to.have.length.of.at.least(10);
      for (const { name, gap, pcrs } of entries()) {
        const [log, bank] = [read(name), gap === "sha1" ? "sha1" : "sha256"] as const;
        expect(banksOfLog(log), name).to.include(bank);
        const { registers, events } = replayEventLog(log, bank);
        const values = Object.fromEntries(
          [...registers].map(([at, value]) => [at, Buffer.from(value).toString("hex")]),
        );
        expect(values, name)
          .to.include(pcrs ?? {})
          .and.to.include.keys("0", "4", "7");
        expect(replayEventLog(concatBytes(log, new Uint8Array(99).fill(0xff)), bank).registers).to.deep.equal(
          registers,
        );
        const at = events[0]!.digest.byteOffset;
        expect(replayEventLog(log.with(at, log[at]! ^ 1), bank).registers.get(0), name).not.to.deep.equal(
          registers.get(0),
        );
      }
    });

    it("satisfy a policy of their own registers", () => {
      for (const { name } of entries()) {
        expect(judge(machine(name), TPM2, throughFile(policyFor(TPM2, machine(name), 3_600))).detail, name).to.equal(
          "",
        );
      }
    });

    it("satisfy their own rules, which require Secure Boot where it is on, and SHA-1 only by approval", () => {
      const enforced = entries().filter(({ name, gap }) => {
        const policy = throughFile(policyFor(TPM2, machine(name), 3_600, { rules: true }));
        expect(judge(machine(name), TPM2, policy).detail, name).to.equal("");
        const [own] = policy.kinds;
        const strict = { ...policy, kinds: [{ ...own!, rules: { ...own?.rules, acceptsSha1: false } }] };
        expect(judge(machine(name), TPM2, strict).detail, name).to.equal(
          gap === "sha1" ? "sha1: the quote relies on it" : "",
        );
        return own?.rules?.secureBoot;
      });
      expect(enforced.map(({ name }) => /cos|debian|rhel|$/.exec(name)?.[0])).to.have.members([
        "cos",
        "cos",
        "cos",
        "debian",
        "rhel",
      ]);
    });

    it("of three releases are admitted by one policy, which refuses the log without Secure Boot", () => {
      let policy = policyFor(TPM2, machine(release(85)), 3_600, { rules: true });
      for (const number of [93, 101]) {
        expect(judge(machine(release(number)), TPM2, policy).detail).to.match(
          /^bootChains: event 22 of PCR 4 \(\\EFI\\BOOT\\BOOTX64.EFI/,
        );
        policy = throughFile(policyWith(policy, TPM2, machine(release(number))));
      }
      expect([85, 93, 101].map((number) => judge(machine(release(number)), TPM2, policy).reason)).to.deep.equal([
        0, 0, 0,
      ]);
      expect(policy.kinds[0]?.rules?.authorities, "the same certificate, with and without an owner").to.have.length(1);
      const detailOf = (name: string): string => judge(machine(`log/go-tpm-tools-${name}.bin`), TPM2, policy).detail;
      expect(detailOf("ubuntu-2104-no-secure-boot")).to.match(
        /^secureBoot: event 3 of PCR 7 \(SecureBoot, 115aa827\) shows that it is off/,
      );
      expect(detailOf("rhel8-uefi")).to.match(/^authorities: event 21 /);
    });
  });
});
