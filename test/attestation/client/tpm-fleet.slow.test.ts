/** Honest machines stay in their fleet: through later measurements, power cuts, updates and a TPM's errors. With swtpm. */
import { createHash, generateKeyPairSync, sign } from "node:crypto";
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";

import { expect } from "chai";

import { type EvidenceSettings, storeEvidenceSettings } from "../../../src/attestation/client/collectors/settings.js";
import { Tpm } from "../../../src/attestation/client/collectors/tpm.js";
import { tpm2Source } from "../../../src/attestation/client/collectors/tpm2.js";
import type { Claims } from "../../../src/attestation/evidence/evidence.js";
import { claimsOfLog } from "../../../src/attestation/evidence/boot/claims.js";
import { TPM2 } from "../../../src/attestation/evidence/kinds/tpm2.js";
import { type AttestationPolicy, type KindPolicy, encodePolicy } from "../../../src/attestation/evidence/policy.js";
import { policyFor, policyWith } from "../../../src/attestation/evidence/policy-making.js";
import { parsePublicArea } from "../../../src/attestation/evidence/tpm/structures.js";
import { tpmEvidenceFromFiles } from "../../../src/attestation/evidence/tpm/tool-files.js";
import { ATTESTATION_REASON, decodeAttestationRecord } from "../../../src/ca/core/attestation-record.js";
import type { SwarmkeepError } from "../../../src/base/runtime/errors.js";
import { missingForTpm } from "../../../src/demo/software-tpm.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { type TestDevice, expectFailure, makeDevice } from "../../device/device-fixture.js";
import { TestMesh } from "../../device/mesh-fixture.js";
import { codeOfCall } from "../../errors.js";
import { readVectorBytes, withVectors } from "../../vectors.js";
import { letMembersAttest } from "../evidence/attesting-members.js";
import { NONCE, bootedMachine } from "../evidence/made-evidence.js";
import { type Bus, TpmMachine, busTo } from "./tpm-machine.js";

const missing = await missingForTpm();
const QUOTE_COMMAND = 0x158;
const digest = (text: string): string => createHash("sha256").update(text).digest("hex");

describe("a fleet of machines with TPMs", () => {
  if (missing !== undefined) return void it.skip(`install ${missing} to run these`);
  let machine: TpmMachine;
  let bus: Bus;
  let mesh: TestMesh;
  const devices: TestDevice[] = [];

  before(async () => {
    machine = await TpmMachine.start();
    bus = await busTo(machine.tpm);
    mesh = await TestMesh.create(4);
    letMembersAttest(mesh);
  });
  afterEach(() => void (bus.before = async () => undefined));
  after(async () => {
    for (const { agent } of devices) await agent.close();
    bus.close();
    await machine.tpm.off();
    await removeScratchFolders();
  });

  const source = (options: Parameters<typeof tpm2Source>[0] = {}) =>
    tpm2Source({ tpm: Tpm.at(machine.tpm.tcti), hasEventLog: false, ...options });
  const claims = async (from = source(), policy?: AttestationPolicy): Promise<Claims> =>
    TPM2.verify((await from(NONCE, undefined, policy)).evidence, 0);
  const withLog = () => source({ eventLog: machine.path("log") });
  const policyOf = (
    measured: Readonly<Record<string, Uint8Array | undefined>>,
    more: Partial<KindPolicy> = {},
  ): AttestationPolicy => {
    const measurements = Object.entries(measured).map(([name, value]) => ({ name, values: [value as Uint8Array] }));
    const own = { kind: TPM2.number, measurements, versions: [], statuses: [], acceptsDebug: false, ...more };
    return { maximumAge: 3_600, kinds: [own] };
  };

  async function enrolled(policy: AttestationPolicy, settings: Partial<EvidenceSettings> = {}): Promise<TestDevice> {
    mesh.appraisal = encodePolicy(policy);
    const device = await makeDevice(mesh, { base: 256 * (devices.length + 1) });
    devices.push(device);
    await device.agent.adoptBundle(mesh.bundle);
    await storeEvidenceSettings(join(device.path, "evidence.json"), {
      kind: "tpm2",
      tcti: machine.tpm.tcti,
      ...settings,
    });
    await device.agent.enrol();
    return device;
  }

  /** Returns the record of the next heartbeat. Only one with a failure puts a device on hold. */
  async function heartbeat({ agent, store }: TestDevice): Promise<{ reason: number; detail: string }> {
    mesh.nextHead();
    await agent.renew().catch((error: SwarmkeepError) => expect(error.code, error.stack).to.equal("not-attested"));
    const { reason, detail } = decodeAttestationRecord((await store.attestation()) as Uint8Array);
    return { reason, detail };
  }
  const GOOD = { reason: ATTESTATION_REASON.accepted, detail: "" };

  it("quotes the registers that the policy names, also beside those of an earlier option", async () => {
    await machine.tpm.boot({ 15: new Uint8Array(32).fill(1) });
    const { measurements } = await claims(source({ registers: [15, 23] }));
    expect([...measurements.keys()]).to.deep.equal(["attestationKey", "pcr15", "pcr23"]);
    const policy = policyOf({ attestationKey: measurements.get("attestationKey"), pcr15: measurements.get("pcr15") });
    const device = await enrolled(policy);
    const both = await claims(source({ registers: [23] }), policy);
    expect([...both.measurements.keys()]).to.include.members(["pcr8", "pcr9", "pcr11", "pcr15", "pcr23"]);
    await machine.tools(`pcrextend 15:sha256=${digest("other")}`);
    expect(await heartbeat(device)).to.deep.equal({ reason: ATTESTATION_REASON.measurement, detail: "pcr15" });
  });

  it("attests after each of ten power cuts", async () => {
    const device = await enrolled(policyOf({ attestationKey: (await claims()).measurements.get("attestationKey") }));
    for (let cut = 1; cut <= 10; cut++) {
      await machine.tpm.off(false);
      await machine.tpm.boot({});
      expect((await claims()).nonce, `cut ${cut}`).to.deep.equal(NONCE);
    }
    expect(await heartbeat(device)).to.deep.equal(GOOD);
  });

  it("keeps the attestation key of an earlier release while policies list it, and otherwise survives its lockout", async () => {
    await machine.tools("evictcontrol -c 0x81010a7e", "createek -G ecc -c @ek", "flushcontext -t");
    await machine.tools("createak -C @ek -c @ak -G ecc -g sha256 -s ecdsa -n @name", "flushcontext -t");
    await machine.tools("evictcontrol -c @ak 0x81010a7e", "flushcontext -t");
    const updated = source();
    const listing = policyOf({ attestationKey: await machine.read("name") });
    try {
      for (let cut = 1; cut <= 3; cut++) {
        const { measurements } = await claims(updated, listing);
        expect(measurements.get("attestationKey")).to.deep.equal(await machine.read("name"));
        await machine.tpm.off(false);
        await machine.tpm.boot({});
      }
      expect(await expectFailure(claims(updated, listing), "tpm-failed")).to.have.nested.property(
        "details.reason",
        "lockout",
      );
      const { measurements } = await claims(updated, policyOf({ endorsementAuthority: NONCE }));
      expect(measurements.get("attestationKey")).not.to.deep.equal(await machine.read("name"));
    } finally {
      await machine.tools("dictionarylockout --clear-lockout", "evictcontrol -c 0x81010a7e");
    }
    const { area } = await Tpm.at(machine.tpm.tcti).attestationKey();
    expect(parsePublicArea(area, "attestation key", "key").isLockable).to.equal(false);
  });

  it("repeats a quote during which a register changes, but not for ever", async () => {
    let [races, quotes] = [2, 0];
    let last = 0;
    bus.before = async (command) => {
      if (command === QUOTE_COMMAND) quotes++;
      const isBetween = last === QUOTE_COMMAND && command !== QUOTE_COMMAND;
      last = command;
      if (isBetween && races-- > 0) await machine.tools(`pcrextend 11:sha256=${digest("ready")}`);
      return undefined;
    };
    const racing = source({ tpm: Tpm.at(bus.tcti), registers: [11] });
    expect((await claims(racing)).nonce).to.deep.equal(NONCE);
    expect(quotes).to.equal(3);
    races = Infinity;
    expect(await expectFailure(claims(racing), "tpm-failed")).to.have.nested.property("details.reason", "changing");
  });

  it("has its own advice for each error of the TPM", async () => {
    const codes = { "not-started": 0x100, broken: 0x101, full: 0x14b, memory: 0x902, busy: 0x920, disabled: 0x185 };
    const expected = { ...codes, missing: 0x18b, unsupported: 0x2d2, password: 0x98e, lockout: 0x921, unknown: 0x1c4 };
    const advice = new Set<string>();
    const failure = async (work: Promise<unknown>): Promise<unknown> => {
      const error = (await expectFailure(work, "tpm-failed")) as SwarmkeepError;
      advice.add(error.advice);
      return error.details["reason"];
    };
    const tpm = Tpm.at(bus.tcti);
    const key = await tpm.attestationKey();
    for (const [reason, code] of Object.entries(expected)) {
      bus.before = async (command) => (command === QUOTE_COMMAND ? code : undefined);
      expect(await failure(tpm.quote(key, { bank: "sha256", registers: [0] }, NONCE))).to.equal(reason);
    }
    expect(await failure(Tpm.at(`device:${machine.path("none")}`).attestationKey())).to.equal("unreachable");
    expect(advice.size).to.equal(Object.keys(expected).length + 1);
  });

  it("reports a log that it cannot read only if the policy needs it", async () => {
    const unreadable = source({ eventLog: machine.path("none") });
    expect((await claims(unreadable, policyOf({ pcr0: NONCE }))).boot).to.equal(undefined);
    await expectFailure(claims(unreadable, policyOf({ secureBoot: Uint8Array.of(1) })), "event-log-unusable");
    await expectFailure(claims(source(), policyOf({ secureBoot: Uint8Array.of(1) })), "evidence-option-missing");
    const endless = source({ eventLog: "/dev/zero" });
    await expectFailure(claims(endless, policyOf({ secureBoot: Uint8Array.of(1) })), "event-log-unusable");
  });

  it("adds systemd's later measurements, and the signature of PCR 11 if the policy names a signer", async () => {
    await machine.boot(bootedMachine().eventLog);
    await machine.tools(`pcrextend 11:sha256=${digest("ready")}`, "createpolicy --policy-pcr -l sha256:11 -L @policy");
    const { privateKey, publicKey } = generateKeyPairSync("rsa", { modulusLength: 2_048 });
    const sig = sign("sha256", await machine.read("policy"), privateKey).toString("base64");
    const record = { pcr: 11, digests: [{ hashAlg: "sha256", digest: digest("ready") }], content: { string: "ready" } };
    const files = {
      "systemd/tpm2-pcr-signature.json": JSON.stringify({ sha256: [{ sig }] }),
      "systemd/tpm2-pcr-public-key.pem": publicKey.export({ format: "pem", type: "spki" }),
      "log/systemd/tpm2-measure.log": `\x1e${JSON.stringify(record)}\n`,
    };
    for (const [name, content] of Object.entries(files)) {
      await mkdir(dirname(machine.path(`run/${name}`)), { recursive: true });
      await writeFile(machine.path(`run/${name}`), content);
    }
    const ofSystemd = source({ eventLog: machine.path("log"), runFolder: machine.path("run") });
    const { measurements, boot } = await claims(ofSystemd, policyOf({ imageSigner: NONCE }));
    const signer = createHash("sha256").update(publicKey.export({ format: "der", type: "pkcs1" }));
    expect(Buffer.from(measurements.get("imageSigner") ?? [])).to.deep.equal(signer.digest());
    expect(boot?.explained.get(11)).to.have.length(1);
  });

  it("makes evidence of the files of tpm2_quote, in any order and in each of their formats", async () => {
    await machine.boot(bootedMachine().eventLog);
    await machine.tools("createek -G ecc -c @ek", "flushcontext -t");
    await machine.tools("createak -C @ek -c @ak -G rsa -g sha256 -s rsassa -u @tss -n @name", "flushcontext -t");
    await machine.tools(
      ...["pem", "der", "tpmt"].flatMap((form) => [`readpublic -c @ak -f ${form} -o @${form}`, "flushcontext -t"]),
    );
    const quote = "quote -c @ak -q 4e4e -l sha256:0,1,2,3,4,5,6,7,8,9,11 -m @message -s @signature -o @registers";
    for (const [format, keys] of Object.entries({ serialized: ["tss", "pem"], values: ["der", "tpmt"] })) {
      await machine.tools(`${quote} -F ${format}`, "flushcontext -t");
      for (const key of keys) {
        const files = await Promise.all(
          ["log", "registers", "name", key, "signature", "message"].map((name) => machine.read(name)),
        );
        const { measurements } = TPM2.verify(tpmEvidenceFromFiles(files) as Uint8Array, 0);
        expect(measurements.get("attestationKey"), key).to.deep.equal(await machine.read("name"));
        expect(measurements.get("secureBoot"), format).to.deep.equal(Uint8Array.of(1));
        for (const at of [1, 3, 4])
          expect(codeOfCall(() => tpmEvidenceFromFiles(files.toSpliced(at, 1)))).to.equal("quote-files");
        expect(tpmEvidenceFromFiles(files.slice(0, -1))).to.equal(undefined);
      }
    }
  });

  it("quotes a bank of SHA-1 only for a policy that accepts it, and prefers another one in a quote of both", async () => {
    const allocate = async (banks: string): Promise<void> => {
      await machine.tools(`pcrallocate ${banks}`);
      await machine.tpm.boot({});
    };
    try {
      await allocate("sha1:all+sha256:all");
      await machine.tools(
        "quote -c 0x81010a7e -l sha1:0,1+sha256:7 -m @message -s @signature -o @registers",
        "readpublic -c 0x81010a7e -o @tss",
      );
      const files = await Promise.all(["message", "signature", "registers", "tss"].map((name) => machine.read(name)));
      const both = TPM2.verify(tpmEvidenceFromFiles(files) as Uint8Array, 0);
      expect([...both.measurements.keys()]).to.deep.equal(["attestationKey", "pcr7"]);
      expect(both).to.include({ usesSha1: false });

      await allocate("sha1:all+sha256:none");
      const old = await claims();
      expect(old).to.include({ usesSha1: true });
      const measured = { attestationKey: old.measurements.get("attestationKey") };
      await expectFailure(claims(source(), policyOf(measured)), "no-register-bank");
      await enrolled(policyOf({ ...measured, pcr0: new Uint8Array(20) }, { rules: { acceptsSha1: true } }));
    } finally {
      await allocate("sha1:none+sha256:all");
    }
  });

  withVectors("logs of real machines", () => {
    const logOf = (name: string): Uint8Array =>
      Uint8Array.from(readVectorBytes("attestation-field", `log/go-tpm-tools-${name}.bin`));

    it("stays in when the system extends the firmware's registers, unless a rule needs what the log does not explain", async () => {
      await machine.boot(logOf("cos-101-amd-sev"));
      const booted = await claims(withLog());
      const rules = policyFor(TPM2, booted, 3_600, { rules: true }).kinds[0]?.rules ?? {};
      const identifying = { attestationKey: booted.measurements.get("attestationKey"), secureBoot: Uint8Array.of(1) };
      const device = await enrolled(policyOf(identifying, { rules }), { eventLog: machine.path("log") });
      const separators = [0, 1, 2, 3, 4, 5, 6, 7, 9].map((at) => `${at}:sha256=${digest("os-separator")}`);
      await machine.tools(`pcrextend ${separators.join(" ")}`);
      expect(await heartbeat(device)).to.deep.equal(GOOD);

      await machine.tools(`pcrextend 7:sha256=${digest("unknown")}`);
      expect(await heartbeat(device))
        .to.include({ reason: ATTESTATION_REASON.missing })
        .and.property("detail")
        .match(/^secureBoot/);
      const { measurements } = await claims(withLog());
      mesh.appraisal = encodePolicy(
        policyOf({ attestationKey: measurements.get("attestationKey"), pcr7: measurements.get("pcr7") }),
      );
      expect(await heartbeat(device)).to.deep.equal(GOOD);
    });

    it("has no failure on record during two updates of the kernel, and refuses a release that was not added", async () => {
      await machine.boot(logOf("cos-85-amd-sev"));
      let policy = policyFor(TPM2, await claims(withLog()), 3_600, { rules: true });
      const first = policy;
      const device = await enrolled(policy, { eventLog: machine.path("log") });
      for (const release of ["cos-93-amd-sev", "cos-101-amd-sev"]) {
        policy = policyWith(policy, TPM2, claimsOfLog(logOf(release)));
        mesh.appraisal = encodePolicy(policy);
        expect(await heartbeat(device), `before ${release}`).to.deep.equal(GOOD);
        await machine.boot(logOf(release));
        expect(await heartbeat(device), release).to.deep.equal(GOOD);
      }
      mesh.appraisal = encodePolicy(first);
      expect((await heartbeat(device)).detail).to.match(/event \d+ of PCR \d+/);
    });
  });
});
