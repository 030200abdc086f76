/** Command and flag names from older versions. They keep working as aliases, but are hidden from the help. */
import { type Command, Option } from "commander";

/** Maps a command's current name to its former name. */
export const FORMER_COMMANDS: Readonly<Record<string, string>> = {
  "keys run": "agent",
  "shards run": "serve",
};

const PROPOSAL = { "--expires-in": "--lifetime" };
const SHARDS = { "--valid": "--lifetime" };
const SEALING = { "--domain": "--seal-domain" };
const DEVICE = { "--index": "--device" };

/** Former flags with their present ones, by command. */
export const FORMER_FLAGS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "mesh deploy": { "--registrar": "--initial-grant" },
  "mesh admit": PROPOSAL,
  "mesh attested-validators": PROPOSAL,
  "mesh grant": { ...PROPOSAL, "--candidates": "--gateway-candidates" },
  "mesh rekey": PROPOSAL,
  "mesh resize": PROPOSAL,
  "mesh succeed": PROPOSAL,
  "validator apply": { "--device": "--device-folder" },
  "validator history": { "--validator": "--account" },
  "fleet export": DEVICE,
  "fleet code": { "--expires": "--lifetime" },
  "fleet acme": { "--expires": "--lifetime" },
  "fleet host-names": { "--allow": "--allow-name" },
  revoke: DEVICE,
  "shards generate": SHARDS,
  "shards run": SHARDS,
  "shards shorten": SHARDS,
  "shards open": SEALING,
  "device recover": { "--certificate": "--fingerprint" },
  "device iv": SEALING,
  "device seal": SEALING,
  "device open": SEALING,
  "device reseal": SEALING,
  "attest verify": DEVICE,
  "attest verify-claims": DEVICE,
  "attest policy init": { "--age": "--lifetime" },
  "holder init": { "--quota": "--capacity" },
  "keys identify": { "--device": "--tls-folder", "--signature": "--account-signature" },
  "keys audit": { "--anchor": "--to-ledger" },
  "keys run": { "--key": "--ssh-key" },
  explorer: { "--memory": "--in-memory" },
  "drl proof": DEVICE,
  "committee explain": { "--validator": "--account" },
  "beacon verify": { "--key": "--group-key" },
};

/** Marks a bare number as a device index. Otherwise an old script could revoke a device with that serial number. */
function collectIndex(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, /^(0|[1-9][0-9]*)$/.test(text) ? `index:${text}` : text];
}

/** A hidden flag that sets the value of another one, so that defaults, conflicts and requirements apply to both. */
class FormerFlag extends Option {
  readonly #present: Option;

  constructor(flag: string, present: Option) {
    super(present.flags.replace(/^\S+/, flag));
    this.#present = present;
    this.hideHelp();
    if (present.parseArg !== undefined) this.parseArg = present.parseArg;
    if (flag === "--index" && present.flags.endsWith("<device...>")) this.argParser(collectIndex);
  }

  override attributeName(): string {
    return this.#present.attributeName();
  }
}

/** Adds the former spellings to the commands of a group. */
export function acceptFormerSpellings(command: Command, words = command.name()): void {
  const alias = FORMER_COMMANDS[words];
  if (alias !== undefined) command.alias(alias);
  for (const [former, flag] of Object.entries(FORMER_FLAGS[words] ?? {})) {
    const present = command.options.find(({ long }) => long === flag);
    if (present !== undefined) command.addOption(new FormerFlag(former, present));
  }
  for (const inner of command.commands) acceptFormerSpellings(inner, `${words} ${inner.name()}`);
}
