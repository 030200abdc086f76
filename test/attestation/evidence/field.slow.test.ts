/** Evidence of real machines from other projects: each entry of the manifest gets its verdict, and fails with a flipped bit. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { expect } from "chai";

import { banksOfLog, parseEventLog, replayEventLog } from "../../../src/attestation/evidence/event-log.js";
import type { Claims } from "../../../src/attestation/evidence/evidence.js";
import { encodeEvidenceFile } from "../../../src/attestation/evidence/evidence-file.js";
import { judge } from "../../../src/attestation/evidence/findings.js";
import { evidenceKind } from "../../../src/attestation/evidence/kinds.js";
import { TPM2, type Tpm2Evidence, encodeTpm2 } from "../../../src/attestation/evidence/kinds/tpm2.js";
import { formatPolicyFile, parsePolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { policyFor } from "../../../src/attestation/evidence/policy-making.js";
import {
  chainAbove,
  endorsementChain,
  verifyChain,
  verifyEndorsementChain,
} from "../../../src/attestation/evidence/vendor-certificate.js";
import { evidenceFromFiles } from "../../../src/attestation/evidence/vendor-files.js";
import { certificatesIn, isSelfIssued, readVendorCertificate } from "../../../src/attestation/evidence/vendor-x509.js";
import { parsePem, pem } from "../../../src/base/encoding/pem.js";
import { ATTESTATION_REASON } from "../../../src/ca/core/attestation-record.js";
import { codeOfCall } from "../../errors.js";
import { type Ran, run, withTool } from "../../tools.js";
import { fromHex, readVector, readVectorBytes, toHex, withVectors } from "../../vectors.js";
import { rootsOf } from "./test-vendor.js";

const FOLDER = "attestation-field";

interface Entry {
  readonly name: string;
  readonly type: "files" | "tpm" | "eventlog" | "authorities" | "ek";
  readonly kind: string;
  readonly files: readonly [string, ...string[]];
  readonly time: string;
  readonly expected: string;
  /** Position of a signed byte in the first file. */
  readonly flip?: number;
  readonly debug?: boolean;
  readonly pcrs?: Readonly<Record<string, string>>;
}

const read = (name: string): Uint8Array => Uint8Array.from(readVectorBytes(FOLDER, name));
const timeOf = ({ time }: Entry): number => Date.parse(time) / 1_000;
const flipped = (bytes: Uint8Array, at: number): Uint8Array => bytes.with(at, (bytes.at(at) as number) ^ 1);
const certificatesOf = (name: string): Uint8Array[] =>
  parsePem(Buffer.from(read(name)).toString()).flatMap(({ der }) => certificatesIn(der));

function claimsOf(files: readonly Uint8Array[], time: number): Claims {
  const { kind, evidence } = evidenceFromFiles(files);
  return evidenceKind(kind).verify(evidence, time);
}

function quoteOf(name: string): Tpm2Evidence {
  type File = Record<"quote" | "signature" | "key", string> & { registers: string[]; eventLog: string | null };
  const { quote, signature, key, registers, eventLog } = readVector<File>(FOLDER, name);
  const signed = { quote: fromHex(quote), signature: fromHex(signature), key: fromHex(key) };
  return { ...signed, registers: registers.map(fromHex), eventLog: eventLog === null ? null : fromHex(eventLog) };
}

/** Checks that the machine satisfies the file that `policy init` would write for it. */
function expectAdmitted(number: number, claims: Claims): void {
  const kind = evidenceKind(number);
  const policy = parsePolicyFile(Buffer.from(formatPolicyFile(policyFor(kind, claims, 3_600))), "policy.json");
  expect(judge(claims, kind, policy)).to.deep.equal({ reason: ATTESTATION_REASON.accepted, detail: "" });
}

/** Returns each certificate's verdict up to a self-signed one, and with a flipped bit if it was accepted. */
function verdictsOn(all: readonly Uint8Array[], time: number): readonly { genuine: string; changed?: string }[] {
  const certificates = all.map((one) => readVendorCertificate(one, "authority"));
  return certificates.map((one) => {
    const found = chainAbove(one, certificates, time);
    const top = certificates.find(({ encoded }) => encoded === found.at(-1));
    if (top === undefined || !isSelfIssued(top)) return { genuine: "no root" };
    const options = { roots: rootsOf({ certificate: top.encoded }, "root"), time, field: "chain" };
    const above = found.length === 1 ? found : found.slice(1);
    const [genuine = "", changed = ""] = [one.encoded, flipped(one.encoded, -1)].map((first) =>
      codeOfCall(() => verifyChain([first, ...above], options)),
    );
    return genuine === "done" ? { genuine, changed } : { genuine };
  });
}

const CHECKS: Readonly<Record<Entry["type"], (entry: Entry) => void>> = {
  files(entry) {
    const [first, ...others] = entry.files.map(read) as [Uint8Array, ...Uint8Array[]];
    const { kind } = evidenceFromFiles([first, ...others]);
    expect(evidenceKind(kind).name).to.equal(entry.kind);
    const claims = claimsOf([first, ...others], timeOf(entry));
    expectAdmitted(kind, claims);
    if (entry.debug !== undefined) expect(claims.isDebug).to.equal(entry.debug);
    expect(claimsOf([first, ...others].toReversed(), timeOf(entry))).to.deep.equal(claims);
    const changed = [flipped(first, entry.flip as number), ...others];
    expect(codeOfCall(() => claimsOf(changed, timeOf(entry)))).to.equal("evidence-forged");
  },
  tpm({ files }) {
    const parts = quoteOf(files[0]);
    expectAdmitted(TPM2.number, TPM2.verify(encodeTpm2(parts), 0));
    const registers = parts.registers.with(0, flipped(parts.registers[0] as Uint8Array, 0));
    for (const change of [
      { quote: flipped(parts.quote, -1) },
      { signature: flipped(parts.signature, -1) },
      { registers },
    ]) {
      expect(codeOfCall(() => TPM2.verify(encodeTpm2({ ...parts, ...change }), 0))).to.equal("evidence-forged");
    }
  },
  eventlog({ files, pcrs = {} }) {
    const log = read(files[0]);
    const bank = banksOfLog(log).includes("sha256") ? "sha256" : "sha1";
    const { registers } = replayEventLog(log, bank);
    for (const [number, value] of Object.entries(pcrs)) {
      expect(toHex(registers.get(Number(number)) as Uint8Array), `PCR ${number}`).to.equal(`0x${value}`);
    }
    // Nothing signs a log: with a changed digest it no longer leads to the quoted register.
    const { digest } = parseEventLog(log, bank).events.find(({ register }) => register === 7)!;
    const changed = replayEventLog(flipped(log, Buffer.from(log).indexOf(digest)), bank);
    expect(changed.registers.get(7)).not.to.deep.equal(registers.get(7));
  },
  authorities(entry) {
    const accepted = verdictsOn(certificatesOf(entry.files[0]), timeOf(entry)).filter(
      ({ genuine }) => genuine === "done",
    );
    // Some have no root in the file, or are not valid yet: the comparison with OpenSSL shows which.
    expect(accepted.length).to.be.above(180);
    expect(new Set(accepted.map(({ changed }) => changed))).to.deep.equal(new Set(["evidence-forged"]));
  },
  ek(entry) {
    const [certificate, authorities] = [read(entry.files[0]), certificatesOf(entry.files[1] as string)];
    const chain = endorsementChain(certificate, authorities, timeOf(entry));
    expect(isSelfIssued(verifyEndorsementChain(chain, timeOf(entry)).authorities.at(-1)!)).to.equal(true);
    const changed = endorsementChain(flipped(certificate, (chain[0] as Uint8Array).length - 1), authorities);
    expect(codeOfCall(() => verifyEndorsementChain(changed, timeOf(entry)))).to.equal("evidence-forged");
  },
};

withVectors("evidence from the field", () => {
  describe("evidence from the field", () => {
    const manifest = readVector<Entry[]>(FOLDER, "manifest.json");
    const named = (name: string): Entry => manifest.find((entry) => entry.name === name) as Entry;

    for (const entry of manifest) {
      it(`accepts ${entry.name}, and not with a flipped bit`, () => {
        expect(entry.expected).to.equal("accept");
        CHECKS[entry.type](entry);
      });
    }

    it("binds Azure's report to the quote of its virtual TPM, and to no other", () => {
      const entry = named("snp/azure-genoa-hcl");
      const withQuote = (name: string): Claims => {
        const file = encodeEvidenceFile({ kind: TPM2.number, evidence: encodeTpm2(quoteOf(name)) });
        return claimsOf([...entry.files.map(read), file], timeOf(entry));
      };
      const own = quoteOf("tpm/azure-snp-genoa.json");
      const claims = withQuote("tpm/azure-snp-genoa.json");
      expect(claims.nonce).to.deep.equal(TPM2.verify(encodeTpm2(own), 0).nonce);
      expect(claims.measurements.get("pcr4")).to.deep.equal(own.registers[4]);
      expectAdmitted(2, claims);
      expect(codeOfCall(() => withQuote("tpm/gce-nonce9009-sha1.json"))).to.equal("evidence-unbound");
    });

    withTool("openssl", "the comparison of vendors' authorities with OpenSSL", () => {
      it("accepts the same authorities of TPMs as `openssl verify`, in 2026 and when many have expired", async () => {
        const all = certificatesOf("ek/authorities.pem");
        const roots = all.filter((one) => isSelfIssued(readVendorCertificate(one, "authority")));
        const folder = await mkdtemp(join(tmpdir(), "swarmkeep-test-"));
        const write = async (name: string, certificates: readonly Uint8Array[]): Promise<string> => {
          await writeFile(join(folder, name), certificates.map((one) => pem("CERTIFICATE", one)).join(""));
          return join(folder, name);
        };
        try {
          const files = await Promise.all(all.map((one, at) => write(`${at}.pem`, [one])));
          const trust = ["-CAfile", await write("roots", roots), "-untrusted", await write("all", all)];
          for (const time of ["2026-01-01", "2038-06-15"].map((date) => Date.parse(date) / 1_000)) {
            const verify = (...words: readonly string[]): Promise<Ran> =>
              run(
                "openssl",
                ["verify", "-no-CApath", "-no-CAstore", "-attime", String(time), ...words],
                undefined,
                100,
              );
            const together = await verify(...trust, ...files);
            let { stdout } = together;
            // OpenSSL finds only one of several roots with the same name, as AMD has them.
            for (const [, root = ""] of together.stderr.matchAll(/^error 18 .*\nerror (.*): verification failed/gm)) {
              stdout += (await verify("-CAfile", root, root)).stdout;
            }
            const verdicts = verdictsOn(all, time);
            const accepted = files.filter((_, at) => verdicts[at]?.genuine === "done");
            expect(accepted).to.deep.equal(files.filter((file) => stdout.includes(`${file}: OK`)));
            expect(accepted.length).to.be.above(0);
          }
        } finally {
          await rm(folder, { recursive: true });
        }
      });
    });
  });
});
