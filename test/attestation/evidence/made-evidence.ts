/** Evidence of machines that exist only here, certified by a test vendor. Every part may be replaced. */
import { createHash, generateKeyPairSync, sign } from "node:crypto";

import { encodeDcap } from "../../../src/attestation/evidence/dcap.js";
import type { Collateral } from "../../../src/attestation/evidence/dcap-collateral.js";
import type { Tee } from "../../../src/attestation/evidence/dcap-quote.js";
import type { EvidenceKind } from "../../../src/attestation/evidence/evidence.js";
import { nitro } from "../../../src/attestation/evidence/kinds/nitro.js";
import { PSA, encodePsa } from "../../../src/attestation/evidence/kinds/psa.js";
import { encodeSevSnp, sevSnp } from "../../../src/attestation/evidence/kinds/sev-snp.js";
import { sgx } from "../../../src/attestation/evidence/kinds/sgx.js";
import { SOFTWARE, signSoftware } from "../../../src/attestation/evidence/kinds/software.js";
import { tdx } from "../../../src/attestation/evidence/kinds/tdx.js";
import { TPM2, encodeTpm2 } from "../../../src/attestation/evidence/kinds/tpm2.js";
import { type CborValue, encodeCbor } from "../../../src/base/encoding/cbor.js";
import { sigStructure } from "../../../src/base/encoding/cose.js";
import { DER, der, derInteger, derOid, derSequence } from "../../../src/base/encoding/der.js";
import { pem } from "../../../src/base/encoding/pem.js";
import { extension } from "../../../src/base/encoding/x509/x509.js";
import { concatBytes, toBytes } from "../../../src/base/crypto/bytes.js";
import { generateDeviceKey, softwareIdentity } from "../../../src/ca/client/provisioning/identity.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { psaToken } from "./psa-device.js";
import { FROM, type Issued, issue, revocationList, rootsOf, signRaw } from "./test-vendor.js";

const repeat = (byte: number, length: number): Uint8Array => new Uint8Array(length).fill(byte);
const littleEndian = (value: number, length: number): Uint8Array => toBytes(value, length).toReversed();
const number = (oid: string, value: number): Uint8Array =>
  extension(derOid(oid), false, derInteger(Uint8Array.of(value)));

/** A kind that trusts the test vendor, and the evidence of one machine. */
export interface Made {
  readonly kind: EvidenceKind;
  readonly evidence: Uint8Array;
}

export const NONCE = repeat(0x4e, 32);

// ---- AMD -----------------------------------------------------------------------------------------------------------

export interface SnpMachine {
  readonly nonce?: Uint8Array;
  readonly launch?: Uint8Array;
  readonly isDebug?: boolean;
  readonly isMigratable?: boolean;
  readonly vmpl?: number;
  readonly version?: number;
  /** Whether the host hides the identifier of the chip. */
  readonly isMasked?: boolean;
  /** The root, so that several machines share one. */
  readonly ark?: Issued;
  /** Whether the key is the cloud provider's, which names no chip. */
  readonly isProviders?: boolean;
  readonly root?: "Milan" | "Genoa" | "Turin";
  readonly snp?: number;
  /** The version and the chip for which the key is certified. */
  readonly certifiedSnp?: number;
  readonly certifiedChip?: Uint8Array;
  /** Serials on a list of the ARK; the ASK has 7. */
  readonly revokedByRoot?: readonly number[];
  /** Serials on a list of the ASK; the key has 7. */
  readonly revokedByAuthority?: readonly number[];
}

const AMD = "1.3.6.1.4.1.3704.1";
const CHIP = repeat(0xc1, 64);

export function snpMachine(machine: SnpMachine = {}): Made {
  const {
    nonce = NONCE,
    launch = repeat(1, 48),
    isDebug = false,
    isMigratable = false,
    vmpl = 0,
    isProviders = false,
    root = "Milan",
    snp = 9,
  } = machine;
  const { certifiedSnp = snp } = machine;
  const ark = machine.ark ?? issue("ARK", "P-384", undefined, { isAuthority: true });
  const ask = issue("ASK", "P-384", ark, { isAuthority: true, pathLength: 0 });
  const own = root === "Turin" ? CHIP.subarray(0, 8) : CHIP;
  const chip = isProviders ? [] : [extension(derOid(`${AMD}.4`), false, machine.certifiedChip ?? own)];
  const versions = [[1, 3], [2, 0], [3, certifiedSnp], [8, 100], ...(root === "Turin" ? [[9, 1]] : [])] as const;
  const extensions = [...versions.map(([id, value]) => number(`${AMD}.3.${id}`, value as number)), ...chip];
  const signer = issue("VCEK", "P-384", ask, { extensions });
  const tcb = root === "Turin" ? [1, 3, 0, snp, 0, 0, 0, 100] : [3, 0, 0, 0, 0, 0, snp, 100];
  const report = new Uint8Array(1_184);
  report.set([machine.version ?? 3], 0);
  report.set([0, 0, 0x03 | (isDebug ? 0x08 : 0) | (isMigratable ? 0x04 : 0)], 8);
  report.set([vmpl], 0x30);
  report.set([1], 0x34);
  report.set([isProviders ? 1 << 2 : 0], 0x48);
  report.set(nonce, 0x50);
  report.set(launch, 0x90);
  report.set(tcb, 0x180);
  report.set(isProviders || machine.isMasked ? [] : own, 0x1a0);
  const signature = signRaw(signer, report.subarray(0, 0x2a0));
  report.set(signature.slice(0, 48).toReversed(), 0x2a0);
  report.set(signature.slice(48).toReversed(), 0x2a0 + 72);
  const certificates = [signer, ask, ark].map(({ certificate }) => certificate);
  const { revokedByRoot, revokedByAuthority } = machine;
  const lists = [
    ...(revokedByRoot === undefined ? [] : [revocationList(ark, revokedByRoot)]),
    ...(revokedByAuthority === undefined ? [] : [revocationList(ask, revokedByAuthority)]),
  ];
  return { kind: sevSnp(rootsOf(ark, root)), evidence: encodeSevSnp({ report, certificates, lists }) };
}

// ---- Intel ---------------------------------------------------------------------------------------------------------

export interface IntelMachine {
  readonly nonce?: Uint8Array;
  readonly isDebug?: boolean;
  /** Of TDX. */
  readonly isMigratable?: boolean;
  readonly version?: 3 | 4 | 5;
  /** TEE_TCB_SVN_2: makes it a report of TDX 1.5, in version 5. */
  readonly current?: readonly number[];
  /** Intel's status of the platform, of the quoting enclave and of the TDX module. */
  readonly status?: string;
  readonly enclaveStatus?: string;
  readonly moduleStatus?: string;
  /** Serials on the revocation list for platforms. */
  readonly revoked?: readonly number[];
  /** Serials on that of the root: 8 is the authority for platforms, 9 the signer of the collateral. */
  readonly revokedByRoot?: readonly number[];
  /** Fields that replace others in the signed TCB info and identity of the quoting enclave. */
  readonly tcbInfo?: object;
  readonly identity?: object;
  /** Whether the authority for platforms signs the collateral. */
  readonly isSignedByAuthority?: boolean;
  readonly change?: (collateral: Collateral) => Collateral;
}

const SGX = "1.2.840.113741.1.13.1";
const FMSPC = repeat(0xf5, 6);
const INTEL_SIGNER = repeat(0x15, 32);
/** Serial of the platform's certificate. */
export const PLATFORM_SERIAL = 77;

function platformExtension(): Uint8Array {
  const pair = (suffix: string, value: Uint8Array): Uint8Array => derSequence(derOid(`${SGX}${suffix}`), value);
  const versions = Array.from({ length: 17 }, (_, at) => pair(`.2.${at + 1}`, derInteger(Uint8Array.of(5))));
  const value = derSequence(
    pair(".2", derSequence(...versions)),
    pair(".3", der(DER.octetString, new Uint8Array(2))),
    pair(".4", der(DER.octetString, FMSPC)),
  );
  return extension(derOid(SGX), false, value);
}

function enclaveReport(enclave: number, signer: Uint8Array, data: Uint8Array, attributes = 0x05): Uint8Array {
  const report = new Uint8Array(384);
  report.set([attributes], 48);
  report.set(repeat(enclave, 32), 64);
  report.set(signer, 128);
  report.set([1, 0, 6, 0], 256);
  report.set(data, 320);
  return report;
}

function machineReport(nonce: Uint8Array, isDebug: boolean, isMigratable: boolean): Uint8Array {
  const report = new Uint8Array(584);
  report.set([5, 1, 5], 0);
  report.set([isDebug ? 1 : 0, 0, 0, isMigratable ? 0x30 : 0x10], 120);
  for (const [at, byte] of [136, 184, 232, 280, 328, 376, 424, 472].entries()) report.set(repeat(at + 1, 48), byte);
  report.set(nonce, 520);
  return report;
}

export function intelMachine(tee: Tee, machine: IntelMachine = {}): Made {
  const { nonce = NONCE, isDebug = false, version = tee === "sgx" ? 3 : 4, revoked = [] } = machine;
  const {
    status = "UpToDate",
    enclaveStatus = "UpToDate",
    moduleStatus = "UpToDate",
    change = (same) => same,
  } = machine;
  const root = issue("root", "P-256", undefined, { isAuthority: true, pathLength: 1 });
  const authority = issue("platforms", "P-256", root, { isAuthority: true, pathLength: 0, serial: 8 });
  const platform = issue("platform", "P-256", authority, {
    serial: PLATFORM_SERIAL,
    extensions: [platformExtension()],
  });
  const signer = machine.isSignedByAuthority ? authority : issue("TCB signing", "P-256", root, { serial: 9 });
  const attestationKey = issue("attestation key", "P-256");

  const header = new Uint8Array(48);
  header.set([version, 0, 2, 0, tee === "tdx" ? 0x81 : 0], 0);
  const report =
    tee === "tdx"
      ? machineReport(nonce, isDebug, machine.isMigratable ?? false)
      : enclaveReport(2, repeat(3, 32), nonce, isDebug ? 0x07 : 0x05);
  const { current } = machine;
  const body = current
    ? concatBytes(
        report,
        Uint8Array.from({ length: 16 }, (_, at) => current[at] ?? 0),
        repeat(9, 48),
      )
    : report;
  const type = tee === "sgx" ? 1 : current ? 3 : 2;
  const descriptor = version === 5 ? [littleEndian(type, 2), littleEndian(body.length, 4)] : [];
  const signed = concatBytes(header, ...descriptor, body);
  const authentication = repeat(0xa0, 32);
  const bound = createHash("sha256").update(attestationKey.point).update(authentication).digest();
  const enclave = enclaveReport(4, INTEL_SIGNER, bound);
  const chain = new TextEncoder().encode(
    [platform, authority, root].map((one) => pem("CERTIFICATE", one.certificate)).join(""),
  );
  const sized = (content: Uint8Array, type: number): Uint8Array =>
    concatBytes(littleEndian(type, 2), littleEndian(content.length, 4), content);
  const certification = concatBytes(
    enclave,
    signRaw(platform, enclave),
    littleEndian(authentication.length, 2),
    authentication,
    sized(chain, 5),
  );
  const data = concatBytes(
    signRaw(attestationKey, signed),
    attestationKey.point,
    version === 3 ? certification : sized(certification, 6),
  );
  const json = (content: object): Uint8Array =>
    new TextEncoder().encode(
      JSON.stringify({
        issueDate: "2026-12-20T00:00:00Z",
        nextUpdate: "2027-01-20T00:00:00Z",
        tcbEvaluationDataNumber: 17,
        ...content,
      }),
    );
  const components = Array.from({ length: 16 }, (_, at) => ({ svn: at < 3 ? 5 : 0 }));
  const identity = { mrsigner: "00".repeat(48), attributes: "00".repeat(8), attributesMask: "ff".repeat(8) };
  const tcbInfo = json({
    id: tee.toUpperCase(),
    version: 3,
    fmspc: Buffer.from(FMSPC).toString("hex").toUpperCase(),
    pceId: "0000",
    tcbType: 0,
    tdxModule: identity,
    tdxModuleIdentities: [{ ...identity, id: "TDX_01", tcbLevels: [{ tcb: { isvsvn: 4 }, tcbStatus: moduleStatus }] }],
    tcbLevels: [
      { tcb: { sgxtcbcomponents: components, tdxtcbcomponents: components, pcesvn: 6 }, tcbStatus: "UpToDate" },
      { tcb: { sgxtcbcomponents: components, tdxtcbcomponents: components, pcesvn: 5 }, tcbStatus: status },
    ],
    ...machine.tcbInfo,
  });
  const enclaveIdentity = json({
    id: tee === "tdx" ? "TD_QE" : "QE",
    version: 2,
    miscselect: "00000000",
    miscselectMask: "FFFFFFFF",
    attributes: "05000000000000000000000000000000",
    attributesMask: "FFFFFFFFFFFFFFFF0000000000000000",
    mrsigner: Buffer.from(INTEL_SIGNER).toString("hex").toUpperCase(),
    isvprodid: 1,
    tcbLevels: [{ tcb: { isvsvn: 6 }, tcbStatus: enclaveStatus }],
    ...machine.identity,
  });
  const collateral = change({
    tcbInfo,
    tcbInfoSignature: signRaw(signer, tcbInfo),
    enclaveIdentity,
    enclaveIdentitySignature: signRaw(signer, enclaveIdentity),
    signers: [signer.certificate, root.certificate],
    rootCrl: revocationList(root, machine.revokedByRoot ?? []),
    platformCrl: revocationList(authority, revoked),
  });
  const quote = concatBytes(signed, littleEndian(data.length, 4), data);
  const roots = rootsOf(root, "test");
  return { kind: tee === "tdx" ? tdx(roots) : sgx(roots), evidence: encodeDcap({ quote, collateral }) };
}

// ---- AWS -----------------------------------------------------------------------------------------------------------

export interface Enclave {
  readonly nonce?: Uint8Array | null;
  readonly isDebug?: boolean;
  /** Signs instead of the enclave's certified key. */
  readonly signer?: Issued;
  readonly algorithm?: number;
  /** Whether the map of the document has an indefinite length. */
  readonly isIndefinite?: boolean;
}

const text = (value: string): Uint8Array => encodeCbor(value);

export function nitroEnclave({
  nonce = NONCE,
  isDebug = false,
  signer,
  algorithm = -35,
  isIndefinite,
}: Enclave = {}): Made {
  const root = issue("aws.nitro-enclaves", "P-384", undefined, { isAuthority: true });
  const region = issue("region", "P-384", root, { isAuthority: true, pathLength: 1 });
  const instance = issue("instance", "P-384", region, { isAuthority: true, pathLength: 0 });
  const enclave = issue("enclave", "P-384", instance);
  const registers = new Map([0, 1, 2, 3, 4, 8].map((at) => [at, repeat(isDebug ? 0 : at + 1, 48)]));
  // In the order of the real documents, which is not that of deterministic CBOR.
  const fields: readonly (readonly [string, CborValue])[] = [
    ["module_id", "i-0809849710bf1b61b-enc01823d643e639aa0"],
    ["digest", "SHA384"],
    ["timestamp", FROM * 1_000],
    ["pcrs", registers],
    ["certificate", enclave.certificate],
    ["cabundle", [root, region, instance].map(({ certificate }) => certificate)],
    ["public_key", null],
    ["user_data", null],
    ["nonce", nonce],
  ];
  const payload = concatBytes(
    Uint8Array.of(isIndefinite ? 0xbf : 0xa0 | fields.length),
    ...fields.flatMap(([name, value]) => [text(name), encodeCbor(value)]),
    Uint8Array.from(isIndefinite ? [0xff] : []),
  );
  const header = new Map([[1, algorithm]]);
  const signature = signRaw(signer ?? enclave, sigStructure(header, new Uint8Array(), payload));
  const evidence = encodeCbor([encodeCbor(header), new Map(), payload, signature]);
  return { kind: nitro(rootsOf(root, "test")), evidence };
}

// ---- TPM -----------------------------------------------------------------------------------------------------------

export interface TpmMachine {
  readonly nonce?: Uint8Array;
  /** Values of the registers by number. */
  readonly registers?: ReadonlyMap<number, Uint8Array>;
  readonly eventLog?: Uint8Array | null;
  /** Attributes of the attestation key. */
  readonly attributes?: number;
  /** The first bytes of the quote. */
  readonly magic?: number;
  readonly type?: number;
  /** The values in the evidence, if they are not the quoted ones. */
  readonly claimed?: readonly Uint8Array[];
  readonly scheme?: "ecdsa" | "rsassa" | "rsapss";
}

const sized = (content: Uint8Array): Uint8Array => concatBytes(toBytes(content.length, 2), content);
const ATTESTATION_KEY = 0x0005_0072;

/** Measurement of the variable SecureBoot, as firmware encodes it. */
export const secureBootVariable = (state: number): Uint8Array =>
  concatBytes(
    Buffer.from("61dfe48bca93d211aa0d00e098032b8c0a000000000000000100000000000000", "hex"),
    Buffer.from("SecureBoot", "utf16le"),
    Uint8Array.of(state),
  );

export interface BootEvent {
  readonly register: number;
  readonly data: Uint8Array;
  readonly type?: number;
}

/** The log of a firmware, and the registers after it. */
export function eventLog(events: readonly BootEvent[]): {
  log: Uint8Array;
  registers: ReadonlyMap<number, Uint8Array>;
} {
  const specification = concatBytes(
    Buffer.from("Spec ID Event03\0", "latin1"),
    Uint8Array.of(0, 0, 0, 0, 0, 2, 0, 2),
    littleEndian(1, 4),
    littleEndian(0x000b, 2),
    littleEndian(32, 2),
    Uint8Array.of(0),
  );
  const head = concatBytes(
    littleEndian(0, 4),
    littleEndian(3, 4),
    new Uint8Array(20),
    littleEndian(specification.length, 4),
  );
  const registers = new Map<number, Uint8Array>();
  const parts = events.map(({ register, data, type = 0x8000_0001 }) => {
    const digest = createHash("sha256").update(data).digest();
    const before = registers.get(register) ?? new Uint8Array(32);
    registers.set(register, createHash("sha256").update(before).update(digest).digest());
    const start = concatBytes(
      littleEndian(register, 4),
      littleEndian(type, 4),
      littleEndian(1, 4),
      littleEndian(0x000b, 2),
    );
    return concatBytes(start, digest, littleEndian(data.length, 4), data);
  });
  return { log: concatBytes(head, specification, ...parts), registers };
}

export function tpmMachine(machine: TpmMachine = {}): Made {
  const { nonce = NONCE, registers = new Map([[0, repeat(1, 32)]]), attributes = ATTESTATION_KEY } = machine;
  const { scheme = "ecdsa" } = machine;
  const numbers = [...registers.keys()].toSorted((a, b) => a - b);
  const values = numbers.map((at) => registers.get(at) as Uint8Array);
  const selection = new Uint8Array(3);
  for (const at of numbers) selection[at >> 3] = (selection[at >> 3] as number) | (1 << (at % 8));
  const quote = concatBytes(
    toBytes(machine.magic ?? 0xff544347, 4),
    toBytes(machine.type ?? 0x8018, 2),
    sized(repeat(0x11, 34)),
    sized(nonce),
    new Uint8Array(17 + 8),
    toBytes(1, 4),
    toBytes(0x000b, 2),
    Uint8Array.of(3),
    selection,
    sized(
      createHash("sha256")
        .update(concatBytes(...values))
        .digest(),
    ),
  );
  const isEcdsa = scheme === "ecdsa";
  const { privateKey, publicKey } = isEcdsa
    ? generateKeyPairSync("ec", { namedCurve: "P-256" })
    : generateKeyPairSync("rsa", { modulusLength: 2_048 });
  const jwk = publicKey.export({ format: "jwk" });
  const part = (name: "x" | "y" | "n"): Uint8Array => sized(Buffer.from(jwk[name] as string, "base64url"));
  const area = concatBytes(
    toBytes(isEcdsa ? 0x0023 : 0x0001, 2),
    toBytes(0x000b, 2),
    toBytes(attributes, 4),
    sized(new Uint8Array()),
    toBytes(0x0010, 2),
    toBytes(isEcdsa ? 0x0018 : 0x0014, 2),
    toBytes(0x000b, 2),
    ...(isEcdsa
      ? [toBytes(3, 2), toBytes(0x0010, 2), part("x"), part("y")]
      : [toBytes(2_048, 2), toBytes(0, 4), part("n")]),
  );
  const raw = sign("sha256", quote, {
    key: privateKey,
    ...(isEcdsa ? { dsaEncoding: "ieee-p1363" } : scheme === "rsapss" ? { padding: 6, saltLength: 32 } : {}),
  });
  const numbersOf = isEcdsa ? [raw.subarray(0, 32), raw.subarray(32)] : [raw];
  const identifier = { ecdsa: 0x0018, rsassa: 0x0014, rsapss: 0x0016 }[scheme];
  const signature = concatBytes(toBytes(identifier, 2), toBytes(0x000b, 2), ...numbersOf.map(sized));
  const parts = {
    quote,
    signature,
    key: sized(area),
    registers: machine.claimed ?? values,
    eventLog: machine.eventLog ?? null,
  };
  return { kind: TPM2, evidence: encodeTpm2(parts) };
}

// ---- Software ------------------------------------------------------------------------------------------------------

export async function softwareMachine(nonce: Uint8Array = NONCE): Promise<Made> {
  const { key, sign: signed } = softwareIdentity(generateDeviceKey(KEY_TYPE.ed25519));
  const files = [
    { name: "/boot/vmlinuz", digest: repeat(8, 32) },
    { name: "/boot/initrd.img", digest: repeat(9, 32) },
  ];
  return { kind: SOFTWARE, evidence: await signSoftware({ nonce, key, files }, signed) };
}

/** One valid machine of each kind. */
export async function oneOfEachKind(): Promise<readonly Made[]> {
  return [
    tpmMachine({ ...bootedMachine() }),
    snpMachine(),
    intelMachine("sgx"),
    intelMachine("tdx"),
    nitroEnclave(),
    await softwareMachine(),
    { kind: PSA, evidence: encodePsa(psaToken(NONCE)) },
  ];
}

/** Registers and log of a machine that booted with Secure Boot. */
export function bootedMachine(state = 1): { registers: ReadonlyMap<number, Uint8Array>; eventLog: Uint8Array } {
  const { log, registers } = eventLog([
    { register: 0, data: Buffer.from("firmware 1.2") },
    { register: 7, data: secureBootVariable(state) },
    { register: 4, data: Buffer.from("bootloader") },
    { register: 7, data: Buffer.from("db") },
  ]);
  return { registers, eventLog: log };
}
