/**
 * Errors of tpm2-tools with their remedies. The tools report the TPM's response code ("Trusted Platform Module Library", part 2,
 * section 6.6) only on their standard error.
 */
import { SwarmkeepError, systemCode } from "../../../base/runtime/errors.js";
import { failureOf } from "../../../base/runtime/programs.js";

export type Hierarchy = "owner" | "endorsement";

interface Failure {
  /** Response codes, without the number of the handle, session or parameter. */
  readonly codes?: readonly number[];
  readonly said?: RegExp;
  readonly problem: string;
  readonly advice?: string;
}

/** Known TPM failures. The first matching entry applies. */
const FAILURES = {
  lockout: {
    codes: [0x921],
    problem: "the TPM is locked against guessing of passwords, as it is after several power cuts",
    advice:
      "Wait for its recovery time, or run `tpm2_dictionarylockout --clear-lockout`. To prevent it, replace an attestation key that an older version created (docs/upgrades/checklist.md).",
  },
  password: {
    codes: [0x08e, 0x0a2],
    problem: "the TPM refuses the password of an object",
    advice:
      "Check with `tpm2_readpublic` that no other program keeps its keys under the handles 0x81010a7d to 0x81010a7f.",
  },
  "not-started": {
    codes: [0x100],
    problem: "the firmware has not started the TPM",
    advice: "Enable the TPM in the firmware's settings, and restart the machine.",
  },
  broken: {
    codes: [0x101],
    problem: "the TPM is in failure mode",
    advice:
      "Switch the machine off and on. If `tpm2_gettestresult` still reports a failure, update or replace the TPM.",
  },
  disabled: {
    codes: [0x085, 0x120],
    problem: "a hierarchy of the TPM is disabled",
    advice: "Enable the storage and endorsement hierarchies in the firmware's settings, and restart the machine.",
  },
  full: {
    codes: [0x14b],
    problem: "the TPM has no room for another persistent key",
    advice: "List the keys with `tpm2_getcap handles-persistent`, and remove an unused one with `tpm2_evictcontrol`.",
  },
  memory: {
    codes: [0x902, 0x903, 0x904, 0x905],
    problem: "objects or sessions of other programs fill the TPM's memory",
    advice: "Use the kernel's resource manager, /dev/tpmrm0, or remove them with `tpm2_flushcontext`.",
  },
  busy: {
    codes: [0x908, 0x909, 0x90a, 0x920, 0x922, 0x923],
    said: /Device or resource busy/,
    problem: "the TPM is busy",
    advice: "Try again. If another program keeps /dev/tpm0 open, let both use /dev/tpmrm0.",
  },
  missing: {
    codes: [0x08b],
    problem: "the TPM lacks a key or index that it had",
    advice: "If the TPM was cleared, enrol the device again, and have its new attestation key listed in the policy.",
  },
  unsupported: {
    codes: [0x083, 0x087, 0x08c, 0x092, 0x096, 0x0a6, 0x143],
    problem: "the TPM lacks an algorithm or command",
    advice: "Check that `tpm2_getcap algorithms` lists ecdsa and sha256, and update the TPM's firmware if not.",
  },
  changing: {
    said: /Error validating calculated PCR composite/,
    problem: "a register of the TPM changed during each quote",
    advice:
      "Try again after the boot, and leave registers that change all the time, such as PCR 10, out of the policy.",
  },
  denied: {
    said: /Permission denied|Operation not permitted/,
    problem: "this user may not open the TPM",
    advice: "Add the user to the group of /dev/tpmrm0, usually tss. A systemd unit also needs DeviceAllow=/dev/tpmrm0.",
  },
  unreachable: {
    said: /Could not load tcti/,
    problem: "no TPM answers",
    advice:
      "Check that /dev/tpmrm0 exists, and that no PrivateDevices= of systemd hides it, or check TPM2TOOLS_TCTI. Without a TPM, choose other evidence.",
  },
} as const satisfies Record<string, Failure>;

/** `details.reason` of the error `tpm-failed`. */
export type TpmReason = keyof typeof FAILURES | `${Hierarchy}-password` | "timeout" | "unknown";

/** Returns the response codes in lines such as "ERROR: Esys_Quote(0x921) - tpm:warn(2.0): ...". */
function responseCodes(said: string): readonly number[] {
  return [...said.matchAll(/\(0x([0-9a-f]{1,8})\) - /gi)].map(([, digits = ""]) => {
    // Mask out the layer number that the resource manager adds above bit 15. Format-1 codes (bit 7 set) also name the
    // offending argument in bits 6 and 8 to 11, so mask those too.
    const code = Number.parseInt(digits, 16) & 0xffff;
    return (code & 0x80) === 0 ? code : code & 0xbf;
  });
}

function diagnose(cause: unknown, hierarchy: Hierarchy | undefined): Failure & { readonly reason: TpmReason } {
  const { exit, said } = failureOf(cause);
  const codes = responseCodes(said);
  const [reason, failure] =
    Object.entries<Failure>(FAILURES).find(
      ([, one]) => one.codes?.some((code) => codes.includes(code)) || one.said?.test(said),
    ) ?? [];
  if (reason === "password" && hierarchy !== undefined) {
    return {
      reason: `${hierarchy}-password`,
      problem: `the TPM's ${hierarchy} password is missing or wrong`,
      advice: `Set SWARMKEEP_TPM_${hierarchy.toUpperCase()}_PASSWORD_FILE to a file with it that only you can read.`,
    };
  }
  if (failure !== undefined) return { ...failure, reason: reason as TpmReason };
  if ((cause as { readonly killed?: boolean }).killed === true) {
    const advice = "Look for errors of the TPM's driver with `dmesg`, and restart the machine.";
    return { reason: "timeout", problem: "the TPM does not answer in time", advice };
  }
  return { reason: "unknown", problem: `it exited with ${exit}` };
}

/**
 * Converts a failure of the tool `name` to an error that explains the problem and its remedy.
 * @param cause the error of `runProgram`
 * @param hierarchy whose password the tool used
 */
export function tpmError(name: string, cause: unknown, hierarchy?: Hierarchy): SwarmkeepError {
  if (systemCode(cause) === "ENOENT") {
    return new SwarmkeepError(`${name} is not installed`, {
      kind: "environment",
      code: "tpm-tools-missing",
      advice: "Install tpm2-tools, or choose another kind of evidence.",
      details: { name },
      cause,
    });
  }
  const { reason, problem, advice } = diagnose(cause, hierarchy);
  return new SwarmkeepError(`${name} failed: ${problem}`, {
    kind: "environment",
    code: "tpm-failed",
    advice: advice ?? "Check that `tpm2_getrandom 8` works; `tpm2_rc_decode` explains the TPM's response codes.",
    details: { name, reason, said: failureOf(cause).said },
    cause,
  });
}

/** Returns whether this is a failure of the TPM for one of the reasons. */
export function failedFor(error: unknown, ...reasons: readonly TpmReason[]): boolean {
  if (!(error instanceof SwarmkeepError) || error.code !== "tpm-failed") return false;
  return reasons.includes(error.details["reason"] as TpmReason);
}
