/** Converts a contract's custom error to a readable message: its NatSpec notice, with the argument values filled in. */
import { AbiCoder, type ErrorDescription, Interface, ZeroAddress } from "ethers";

import { when } from "../base/statements/time.js";
import { INTERFACES } from "./contracts.js";
import { ERROR_NOTICES } from "./error-notices.js";
import { LedgerError } from "./errors.js";
import { plainFields } from "./events.js";

/** `Error(string)` and `Panic(uint256)`, which the compiler generates. */
const ERROR_STRING = "0x08c379a0";
const PANIC = "0x4e487b71";

/** Errors of the library DeviceMessages. It is compiled into users' contracts, so no ABI of the mesh has them. */
const LIBRARY_ERRORS = [
  "error CertificateOutOfScope(string found, string required)",
  "error CertificateNotInForce(uint64 notBefore, uint64 expires)",
  "error CertificateOfOtherKeys(uint64 found, uint64 current)",
  "error AnchorSuperseded(address successor)",
  "error GroupKeysDisabled()",
  "error DeviceNotCertified(uint64 device)",
  "error DeviceRevoked(uint64 device)",
  "error MessageTimeInvalid(uint64 signedAt)",
  "error MessageNotSigned(uint64 device, string audience)",
];

/** Whether revert data is an error of the library DeviceMessages. */
export function isLibraryError(data: string): boolean {
  return new Interface(LIBRARY_ERRORS).getError(data.slice(0, 10)) !== null;
}

const WITHOUT_REGISTRAR = "the grant does not exist, or was cancelled by the operators (NotRegistrar)";

const UNSIGNED_ADVICE =
  "The group keys may have been replaced or declared stolen since they signed: `swarmkeep mesh status` shows it.";

/** Names of states and phases, which contracts encode as numbers, by error and argument. */
const STATES = ["none", "admitted", "active", "exiting", "exited"];
const PHASES = ["none", "accept", "deal", "complain", "acknowledge", "active", "abandoned"];
const ROUND_PHASES = ["none", "commit", "reveal", "settle", "settled"];
const STAGES = ["none", "requested", "cancelled", "begun", "expired"];
const NAMES: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  "WrongState(address,uint8,uint8)": { state: STATES, expected: STATES },
  "WrongPhase(uint8,uint8)": { actual: PHASES, expected: PHASES },
  "WrongPhase(uint64,uint8,uint8)": { phase: ROUND_PHASES, expected: ROUND_PHASES },
  "WrongStage(uint8,uint8)": { stage: STAGES, expected: STAGES },
};

/**
 * Arguments that are usually times of the chain. In some errors they are epochs or blocks, which are much smaller
 * numbers.
 */
const TIMES: ReadonlySet<unknown> = new Set([
  "comes",
  "deadline",
  "expiry",
  "from",
  "latest",
  "moved",
  "now_",
  "number",
  "time",
  "until",
  "validFrom",
  "validUntil",
  "withdrawable",
]);
const EARLIEST_TIME = 1_000_000_000;

/** Returns, for example, "grp:x lies in none of the grant's scopes (ScopeNotGranted)". */
function describe({ name, signature }: ErrorDescription, args: Readonly<Record<string, unknown>>): string {
  const shown = (argument: string): string => {
    // If the argument is called `value`, the argument `field` says what it represents.
    const isTime = TIMES.has(argument === "value" ? args["field"] : argument);
    const value = Number(args[argument]);
    return isTime && value >= EARLIEST_TIME ? when(value) : String(args[argument]);
  };
  const argumentsOf = (text: string): string[] => [...text.matchAll(/`(\w+)`/g)].map((match) => match[1] as string);
  const notice = ERROR_NOTICES[name]?.find((text) => argumentsOf(text).every((argument) => argument in args));
  if (notice === undefined) {
    const list = Object.keys(args).map((argument) => `${argument}: ${shown(argument)}`);
    return `${name}(${list.join(", ")})`;
  }
  const valueOf = (argument: string): string => {
    const word = NAMES[signature]?.[argument]?.[Number(args[argument])];
    return word === undefined ? shown(argument) : JSON.stringify(word);
  };
  const sentence = notice.replace(/`(\w+)`/g, (_, argument: string) => valueOf(argument)).replace(/\.$/, "");
  // If the notice mentions no arguments, append them all.
  const said = argumentsOf(notice);
  const rest = said.length > 0 ? [] : Object.keys(args).map((argument) => `${argument} ${shown(argument)}`);
  return `${sentence.replace(/[{}]/g, "")} (${rest.length === 0 ? name : `${name}: ${rest.join(", ")}`})`;
}

/**
 * @param data revert data in hex, if the node returned any
 * @param action the attempted action, for the message: "register the validator"
 * @param more further details of the error
 */
export function revertError(data: string | undefined, action: string, cause?: unknown, more?: object): LedgerError {
  const { reason, details } =
    data === undefined || data === "0x" ? { reason: "no reason given", details: {} } : decodeRevert(data);
  const advice = "error" in details && details["error"] === "InvalidSwarmSignature" ? UNSIGNED_ADVICE : undefined;
  return new LedgerError(
    "reverted",
    `the ledger refused to ${action}: ${reason}`,
    { ...details, ...more },
    cause,
    advice,
  );
}

function decodeRevert(data: string): { readonly reason: string; readonly details: Record<string, unknown> } {
  try {
    if (data.startsWith(ERROR_STRING) || data.startsWith(PANIC)) {
      const type = data.startsWith(PANIC) ? "uint256" : "string";
      const reason = String(AbiCoder.defaultAbiCoder().decode([type], `0x${data.slice(10)}`)[0]);
      return { reason, details: { error: type === "string" ? "Error" : "Panic" } };
    }
    for (const abi of [...Object.values(INTERFACES), new Interface(LIBRARY_ERRORS)]) {
      const error = abi.parseError(data);
      if (error === null) continue;
      const args = plainFields(error.fragment.inputs, error.args);
      const isOrphan = error.name === "NotRegistrar" && args["registrar"] === ZeroAddress;
      return { reason: isOrphan ? WITHOUT_REGISTRAR : describe(error, args), details: { error: error.name, args } };
    }
  } catch {
    // A contract outside the mesh may revert with any bytes.
  }
  return { reason: `unknown error ${data.slice(0, 10)}`, details: { data } };
}
