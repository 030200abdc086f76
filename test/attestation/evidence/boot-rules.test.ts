/** Rules over the event log, with logs that a machine has relabelled, changed or extended. */
import { expect } from "chai";

import { bootClaims } from "../../../src/attestation/evidence/boot/claims.js";
import { exactPattern, unmatchedWord } from "../../../src/attestation/evidence/boot/command-line.js";
import { imageSignatureFor, imageSigner } from "../../../src/attestation/evidence/boot/image-signature.js";
import { eventLogToSend } from "../../../src/attestation/evidence/boot/later-events.js";
import { quoteNeeds } from "../../../src/attestation/evidence/boot/needs.js";
import type { BootRules } from "../../../src/attestation/evidence/boot/rules.js";
import type { Claims } from "../../../src/attestation/evidence/evidence.js";
import { judge } from "../../../src/attestation/evidence/findings.js";
import { TPM2 } from "../../../src/attestation/evidence/kinds/tpm2.js";
import { type AttestationPolicy, decodePolicy, encodePolicy } from "../../../src/attestation/evidence/policy.js";
import { formatPolicyFile, parsePolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { policyFor, policyWith } from "../../../src/attestation/evidence/policy-making.js";
import { verdictInWords } from "../../../src/attestation/evidence/words.js";
import { type CborValue, decodeCbor, encodeCbor } from "../../../src/base/encoding/cbor.js";
import { codeOfCall } from "../../errors.js";
import {
  type MadeEvent,
  authority,
  bootEvents,
  claimsAfter,
  endorsed,
  grub,
  hashOf,
  logOf,
  program,
  registersAfter,
  variable,
} from "./made-boot.js";
import { tpmMachine } from "./made-evidence.js";
import signed from "./signed-image.json" with { type: "json" };

const GOOD = bootEvents();
const LINE = "/vmlinuz root=/dev/sda1 ro lockdown=integrity";
const throughFile = (policy: AttestationPolicy): AttestationPolicy =>
  parsePolicyFile(Buffer.from(formatPolicyFile(policy)), "p");
const rulesPolicy = (events = GOOD): AttestationPolicy =>
  throughFile(policyFor(TPM2, claimsAfter(events), 3_600, { rules: true }));
const detailOf = (claims: Claims, policy = rulesPolicy()): string => judge(claims, TPM2, policy).detail;
const detailAfter = (events: readonly MadeEvent[], policy?: AttestationPolicy): string =>
  detailOf(claimsAfter(events), policy);
const only = (rules: BootRules): AttestationPolicy => ({
  maximumAge: 3_600,
  kinds: [{ kind: 1, measurements: [], versions: [], statuses: [], acceptsDebug: false, rules }],
});
/** The verified quote of registers, with a log that may not belong to them. */
const quoted = (registers: ReadonlyMap<number, Uint8Array>, eventLog: Uint8Array): Claims => {
  const claims = TPM2.verify(tpmMachine({ registers, eventLog }).evidence, 0);
  return endorsed({
    ...claims,
    measurements: new Map([...claims.measurements].filter(([name]) => name !== "attestationKey")),
  });
};

describe("rules over the event log", () => {
  it("names the boot event in which a machine departs from the policy's reference machine", () => {
    expect(detailAfter(GOOD)).to.equal("");
    const cases = [
      [{ secureBoot: 0 }, /^secureBoot: event 2 of PCR 7 \(SecureBoot, \w{8}\) shows that it is off$/],
      [{ signer: "another certificate" }, /^authorities: event 10 of PCR 7 \(db, /],
      [{ revoked: ["old shim"] }, /^revocations: event 4 of PCR 7 \(dbx, .* lacks the entry/],
      [{ kernel: "linux-2" }, /^bootChains: event 14 of PCR 4 \(\\EFI\\linux-2.efi, /],
      [{ initrd: "initrd 2" }, /^files: event 16 of PCR 9 \(\/initrd.img, /],
      [{ line: `${LINE} init=/bin/sh` }, /^commandLines: event 15 of PCR 8 .* differs at init=\/bin\/sh$/],
      [{ line: "/vmlinuz root=/dev/sda1 ro" }, /^commandLines: .* ends early$/],
    ] as const;
    for (const [change, detail] of cases) expect(detailAfter(bootEvents(change))).to.match(detail);
    expect(detailAfter(bootEvents({ revoked: ["old shim", "old grub", "more"] }))).to.equal("");
  });

  it("ignores the types and labels of boot events, since the TPM does not measure them", () => {
    expect(detailAfter(GOOD.map((event) => ({ ...event, type: 2 })))).to.equal("");
    const evil = `${LINE} init=/bin/sh`;
    const relabelled = [...bootEvents({ line: evil }).with(14, grub(evil)), grub(LINE, "kernel_cmdline")];
    expect(detailAfter(relabelled)).to.match(/^commandLines: event 15 .* init=/);
    const forged = bootEvents({ line: evil }).with(14, { ...grub(LINE, "kernel_cmdline"), measured: evil });
    expect(detailAfter(forged)).to.match(/^commandLines: event 15 .* not measured$/);
    const blocks = [...bootEvents({ line: "2048+9000 init=/bin/sh" }), grub(LINE, "kernel_cmdline")];
    expect(detailAfter(blocks)).to.match(/^commandLines: event 15 /);
    expect(detailAfter([grub("chainloader /vmlinuz init=/bin/sh"), ...GOOD])).to.match(/starts another loader$/);
    const disguised = { ...program("evil"), data: "\0\0\0\0", type: 4 };
    expect(detailAfter(GOOD.toSpliced(11, 0, disguised))).to.match(/^bootChains: event 12 /);
  });

  it("does not let events appended after boot satisfy a boot rule", () => {
    const on = variable("global", "SecureBoot", Uint8Array.of(1));
    expect(detailAfter([...bootEvents({ secureBoot: 0 }), on])).to.match(/is off$/);
    const hidden = bootEvents({ secureBoot: 0 }).map((event, at) => (at === 1 ? { ...event, data: "nothing" } : event));
    expect(detailAfter([...hidden, on])).to.match(/^secureBoot: event 2 .* not measured$/);
    expect(detailAfter([...GOOD.toSpliced(1, 1), on])).to.match(/has not measured its state$/);
    expect(
      detailAfter([...bootEvents({ revoked: [] }), GOOD[3] as MadeEvent], only({ revocations: [hashOf("old shim")] })),
    ).to.match(/^revocations/);
    expect(detailAfter([...bootEvents({ signer: "stranger" }), authority("certificate of the vendor")])).to.match(
      /^authorities/,
    );
    const withoutGrub = [...GOOD.toSpliced(11, 1), program("grub")];
    expect(detailAfter(withoutGrub), "shim starts the kernel").to.match(/^bootChains: event 13 /);
    expect(detailAfter(GOOD.toSpliced(13, 1))).to.equal("bootChains: only 2 of 3 programs have started");
  });

  it("does not count Secure Boot as on with a debugger, or if shim's verification is off", () => {
    expect(detailAfter([{ register: 7, measured: "UEFI Debug Mode" }, ...GOOD])).to.match(/shows a debugger$/);
    const unchecked = [...GOOD, variable("shim", "MokSBState", Uint8Array.of(1))];
    expect(detailAfter(unchecked)).to.match(/^secureBoot: event 17 .*MokSBState/);
    expect(detailAfter(unchecked, only({ authorities: [hashOf("certificate of the vendor")] }))).to.match(
      /^authorities: .*shim$/,
    );
  });

  it("checks the command lines and add-ons that systemd-stub measures", () => {
    const passed = (text: string): MadeEvent => ({ register: 12, measured: Buffer.from(`${text}\0`, "utf16le") });
    const image = GOOD.filter(({ register }) => register !== 8);
    const policy = rulesPolicy(image);
    expect(detailAfter(image, policy)).to.equal("");
    expect(detailAfter([...image, passed("rd.break")], policy)).to.match(/PCR 12 .* differs at rd.break$/);
    expect(detailAfter([...image, { ...passed("rd.break"), data: "Credentials initrd" }], policy)).to.match(
      /PCR 12 .* not approved$/,
    );
    expect(detailAfter(image)).to.equal("commandLines: no command line was measured");
  });

  it("matches kernel command lines against patterns word by word", () => {
    const cases = [
      ["/vmlinuz-* root=UUID=*-* ro", "/vmlinuz-6.1  root=UUID=a-b-c ro", undefined],
      ["/k root=*", "/k root=x init=/bin/sh", "init=/bin/sh"],
      ["/k root=* lockdown", '/k root=x" lockdown', 'root=x"'],
      ["/k root=*", "/k root=x\tinit=sh", "root=x\tinit=sh"],
      ["/k root=*", "/k root=x\u00a0init=sh", "root=x\u00a0init=sh"],
      ["/k ** ro", "/k ro", undefined],
      ["/k ** ro", "/k a b ro", undefined],
      ["/k ** ro", "/k a ro b", "b"],
      ["ab*ba", "aba", "aba"],
      [exactPattern("/k a=** b"), "/k a=** b", undefined],
      [exactPattern("/k a=*"), "/k a=x", "a=x"],
    ] as const;
    for (const [pattern, line, word] of cases)
      expect(unmatchedWord([pattern], line), `${pattern} on ${line}`).to.equal(word);
  });

  it("bounds the work for command-line patterns that would cause backtracking", () => {
    const commandLines = Array.from({ length: 256 }, (_, at) => `/${"*a".repeat(120)}*b${at}`);
    const lines = (count: number, length: number): MadeEvent[] =>
      Array<MadeEvent>(count).fill(grub(`/${"a".repeat(length - 1)}`));
    expect(detailAfter(lines(8, 4_096), only({ commandLines })))
      .to.match(/ differs at \/a+$/)
      .and.have.length(128);
    for (const events of [lines(9, 9), lines(1, 4_097), [grub(`/k${" a".repeat(256)}`)]])
      expect(detailAfter(events, only({ commandLines }))).to.match(/exceeds the limits/);
  });

  it("extends boot rules to a new kernel, but never to a machine without Secure Boot", () => {
    const next = bootEvents({ kernel: "linux-2", initrd: "initrd 2", line: `${LINE} quiet` });
    const policy = throughFile(policyWith(rulesPolicy(), TPM2, claimsAfter(next)));
    expect([GOOD, next].map((events) => detailAfter(events, policy))).to.deep.equal(["", ""]);
    expect(detailAfter(bootEvents({ kernel: "linux-3" }), policy)).to.match(/^bootChains/);
    expect(encodePolicy(policyWith(policy, TPM2, claimsAfter(next)))).to.deep.equal(encodePolicy(policy));
    expect(codeOfCall(() => policyWith(policy, TPM2, claimsAfter(bootEvents({ secureBoot: 0 }))))).to.equal(
      "rules-unsatisfied",
    );
  });

  it("pins PCR 8 and 12 in the policy if the kernel command line is unreadable", () => {
    const binary = (value: number) => ({ register: 12, measured: Uint8Array.of(1, 0, 1, 64, value, 0) });
    const claims = claimsAfter([...GOOD, binary(1)]);
    const policy = throughFile(policyFor(TPM2, claims, 3_600, { rules: true }));
    expect(detailAfter([...GOOD, binary(1)], policy)).to.equal("");
    expect(detailAfter([...GOOD, binary(2)], policy)).to.match(/^pcr12/);
    expect(detailAfter([...bootEvents({ line: `${LINE} single` }), binary(1)], policy)).to.match(/^pcr8/);
    const explained = new Map([...claims.boot!.explained].filter(([register]) => register !== 8));
    const measurements = new Map([...claims.measurements].filter(([name]) => name !== "pcr8"));
    const partial = { ...claims, measurements, boot: { ...claims.boot!, explained } };
    expect(codeOfCall(() => policyFor(TPM2, partial, 3_600, { rules: true }))).to.equal("rules-unsatisfied");
  });

  it("encodes boot rules canonically, without changing the encoding of older policies", () => {
    const [age, [row]] = decodeCbor(encodePolicy(rulesPolicy()), "policy") as [number, [CborValue[]]];
    const withRules = (rules: CborValue): Uint8Array => encodeCbor([age, [[...row.slice(0, 5), rules]]]);
    for (const rules of [new Map(), new Map([[2, false]]), new Map([[7, ["b", "a"]]]), new Map([[10, true]])]) {
      expect(codeOfCall(() => decodePolicy(withRules(rules)))).to.equal("malformed");
    }
    const file = (more: string): Uint8Array =>
      encodePolicy(
        parsePolicyFile(
          Buffer.from(`{"evidence":{"tpm2":{"measurements":{"endorsementAuthority":"${"ab".repeat(32)}"${more}}}}}`),
          "p",
        ),
      );
    const name = Buffer.from("endorsementAuthority").toString("hex");
    expect(Buffer.from(file("")).toString("hex")).to.equal(
      `821a00015180818501818274${name}815820${"ab".repeat(32)}8080f4`,
    );
    const later = file(`,"pcr7":"${"cd".repeat(32)}","imageSigner":"${"ef".repeat(32)}"`);
    expect(later.at(-1), "an empty map of rules").to.equal(0xa0);
    expect(codeOfCall(() => decodePolicy(Uint8Array.from(later.subarray(0, -1)).with(7, 0x85)))).to.equal("malformed");
  });

  it("refuses a policy file with misspelt or ineffective boot rules", () => {
    const cases = [
      [{ eventLog: { secureboot: true } }, /eventLog.secureboot is not known/],
      [{ eventLog: { secureBoot: "yes" } }, /must be true or false, not "yes"/],
      [{ eventLog: { authorities: [] } }, /authorities is empty/],
      [{ eventLog: { bootChains: ["ab".repeat(32)] } }, /bootChains\[0\] must be a list/],
      [{ eventLog: { commandLines: "a ** b **" } }, /only once/],
      [{ eventLog: { commandLines: "a" } }, /commandLines needs bootChains/],
      [{ measurements: { endorsementAuthority: "ab".repeat(32), secureBoot: "10" } }, /must be 01 for on/],
      [{ measurements: { endorsementAuthority: "ab".repeat(32), pcr0: "ab".repeat(20) } }, /needs acceptSha1/],
    ] as const;
    for (const [fields, message] of cases) {
      const tpm2 = { measurements: { endorsementAuthority: "ab".repeat(32) }, ...fields };
      expect(() => parsePolicyFile(Buffer.from(JSON.stringify({ evidence: { tpm2 } })), "p")).to.throw(message);
    }
  });
});

describe("the default policy of a TPM", () => {
  const policy = (): AttestationPolicy => throughFile(policyFor(TPM2, claimsAfter(GOOD), 3_600));

  it("detects a changed command line, initrd or kernel image with the default TPM policy", () => {
    expect(detailAfter(GOOD, policy())).to.equal("");
    expect(detailAfter(bootEvents({ line: "/vmlinuz single" }), policy())).to.match(/^pcr8: event 13 .*vmlinuz single/);
    expect(detailAfter([...GOOD, { register: 11, measured: ".linux" }], policy())).to.match(/^pcr11: event 17 /);
    const verdict = judge(claimsAfter(bootEvents({ initrd: "other" })), TPM2, policy());
    expect(verdictInWords({ ...verdict, kind: 1 })).to.match(
      /^the measurement pcr9 does not have an approved value: event 16 of PCR 9 \(\/initrd.img, /,
    );
  });

  it("keeps requiring Secure Boot when a machine without it is added to the policy", () => {
    const off = claimsAfter(bootEvents({ secureBoot: 0 }));
    expect(detailOf(off, policyWith(policy(), TPM2, off))).to.equal("secureBoot");
  });

  it("derives from a policy which PCRs and banks a device has to quote", () => {
    const wide = { ...only({}).kinds[0]!, measurements: [{ name: "pcr14", values: [new Uint8Array(48)] }] };
    expect(quoteNeeds({ maximumAge: 3_600, kinds: [wide] })).to.deep.equal({
      registers: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 11, 12, 14],
      banks: ["sha384"],
      needsImageSignature: false,
    });
    expect(quoteNeeds(only({ secureBoot: true }))).to.deep.include({
      banks: ["sha256", "sha384", "sha512"],
    });
  });
});

describe("registers that were extended after the firmware's log", () => {
  const separators = [0, 1, 2, 3, 4, 5, 6, 7, 9, 12].map((register) => ({ register, measured: "os-separator" }));
  const log = logOf(GOOD);

  it("fails only those boot rules whose PCR the event log does not explain", () => {
    const claims = quoted(registersAfter([...GOOD, { register: 7, measured: "later" }]), log);
    expect([claims.measurements.has("pcr7"), claims.measurements.has("secureBoot")]).to.deep.equal([true, false]);
    expect(judge(claims, TPM2, rulesPolicy())).to.deep.equal({
      reason: 3,
      detail: "secureBoot: the event log does not explain PCR 7",
    });
    expect(detailOf(claims, only({ files: [hashOf("initrd 1")] }))).to.equal("");
  });

  it("completes the firmware's event log with systemd's later measurements", () => {
    const own = ["nvpcr-init:hardware:0x1d10200:000b12", "nvpcr-separator"].map((measured) => ({
      register: 9,
      measured,
    }));
    const records = [...separators, ...own, { register: 9, measured: "after the quote" }].map(
      ({ register, measured }) => ({
        pcr: register,
        digests: [{ hashAlg: "sha256", digest: hashOf(measured).toString("hex") }],
        content: { string: measured },
      }),
    );
    const systemdLog = Buffer.from(`${records.map((record) => `\x1e${JSON.stringify(record)}\n`).join("")}\x1e{"pcr":`);
    const policy = rulesPolicy([...GOOD, ...separators]);
    for (const [later, options] of [
      [separators, {}],
      [[...separators, ...own], { systemdLog }],
    ] as const) {
      const registers = registersAfter([...GOOD, ...later]);
      const claims = quoted(registers, eventLogToSend({ log, bank: "sha256", registers, ...options }) ?? log);
      expect(detailOf(claims, policy)).to.equal("");
    }
  });

  it("sends an incomplete event log, but none that members cannot parse", () => {
    const options = {
      log,
      bank: "sha256",
      registers: registersAfter([...GOOD, { register: 0, measured: "unknown" }]),
    } as const;
    expect(eventLogToSend(options)).to.deep.equal(log);
    expect(eventLogToSend({ ...options, log: log.subarray(0, -1) })).to.equal(null);
  });
});

describe("signatures of systemd-measure over PCR 11", () => {
  const file = Buffer.from(`${JSON.stringify(signed.signatures)}\0\0`);

  it("identifies an image's signer only for the values of PCR 11 that it signed", () => {
    for (const bank of ["sha256", "sha384"] as const) {
      for (const value of signed.values[bank].map((hex) => Buffer.from(hex, "hex"))) {
        const signature = imageSignatureFor(file, signed.publicKey, bank, value)!;
        expect(Buffer.from(imageSigner(signature, bank, value)).toString("hex")).to.equal(
          signed.signatures[bank][0]?.pkfp,
        );
        const other = value.with(0, value[0]! ^ 1);
        expect(imageSignatureFor(file, signed.publicKey, bank, other)).to.equal(undefined);
        expect(codeOfCall(() => imageSigner(signature, bank, other))).to.equal("evidence-forged");
      }
    }
  });

  it("accepts every image of an approved signer under one policy", () => {
    const [first, second] = signed.values.sha256.map((hex, at) => {
      const events = bootEvents({ kernel: `image-${at}`, initrd: `initrd ${at}` }).filter(
        ({ register }) => register !== 8,
      );
      const registers = registersAfter(events).set(11, Buffer.from(hex, "hex"));
      const imageSignature = imageSignatureFor(file, signed.publicKey, "sha256", registers.get(11)!);
      const { measurements } = bootClaims({ bank: "sha256", registers, eventLog: null, imageSignature });
      const unsigned = quoted(registers, logOf(events));
      return { unsigned, claims: { ...unsigned, measurements: new Map([...unsigned.measurements, ...measurements]) } };
    });
    const policy = throughFile(policyFor(TPM2, first!.claims, 3_600, { rules: true }));
    expect([detailOf(second!.claims, policy), detailOf(second!.unsigned, policy)]).to.deep.equal(["", "imageSigner"]);
    expect(quoteNeeds(policy).needsImageSignature).to.equal(true);
  });
});
