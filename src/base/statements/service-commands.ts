/**
 * Rewrites the commands in a message for machines whose roles run as systemd units, so that root can paste them there.
 * Messages are written with plain `swarmkeep`; only this file knows `swarmkeep-as` and the units of deploy/systemd.
 */

export const SERVICE_ROLES = [
  "device",
  "explorer",
  "holder",
  "operator",
  "own-mesh",
  "registrar",
  "validator",
] as const;
export type ServiceRole = (typeof SERVICE_ROLES)[number];

/** The mesh file of the units of a validator, a holder and the explorer. */
export const SERVICE_MESH_FILE = "/etc/swarmkeep/mesh.json";

/** The roles that have a ledger node and an account. */
const SERVERS: readonly ServiceRole[] = ["validator", "operator", "registrar"];
const WITH_FOLDER = SERVICE_ROLES.filter((role) => role !== "explorer");

/**
 * The roles that can run a command; the first row that matches counts. A reader that has none of them is sent to the first.
 * Commands without a role need no data folder, or that of a person.
 */
const RUN_BY: readonly (readonly [command: RegExp, roles: readonly ServiceRole[]])[] = [
  [/^mesh (root status|issuer show)\b/, SERVERS],
  [
    /^mesh (init|found|create|certify|recover|migrate|root|issuer|company|names \w+|update-profile|claim)\b/,
    ["operator"],
  ],
  [/^mesh (attestation-log|directory|anonymous-credentials|dissolve --statement)\b/, ["operator"]],
  [/^mesh invite\b/, ["operator", "validator"]],
  [/^mesh grant\b/, ["registrar", "validator", "operator"]],
  [/^(mesh|committee|beacon|chain (status|run))\b/, SERVERS],
  [/^(validator|chain)\b/, ["validator"]],
  [/^shards (open|owner-key|check-key|verify)\b|^attest policy (init|diff)\b/, []],
  [/^(fleet|revoke|shards|attest policy)\b/, ["registrar"]],
  [/^(device|anonymous)\b/, ["device"]],
  [/^holder\b/, ["holder"]],
  [/^(doctor|backup|restore|passphrase)\b/, ["validator", ...WITH_FOLDER]],
];

const UNITS: Readonly<Record<string, string>> = {
  "validator run": "validator",
  "chain run": "chain",
  "fleet run": "registrar",
  "shards run": "shards@",
  "holder run": "holder",
  "device run": "device",
  up: "up",
};
/** A daemon with only the options that its unit sets. */
const DAEMON = /^(\w+ run|up)\b((?: --(?:data|mesh|chain-file|fleet) [^\s,]+)*)(?! --|\S*[\w-])/;

/** The text before a daemon's command that the reader is to run. Any other mention gets only the unit's name. */
const IMPERATIVE = /(\b(run|runs|start|with|then)|:) `$|(^|\n|: |\(| {2})$/i;
/** Commands that cannot open a device's folder while its agent runs. */
const NEEDS_AGENTS_FOLDER = /^device (renew|enroll|recover)\b(?!.*--watch)/;

/** Commands that write a proposal into the working folder, unless they get `--out`. */
const PROPOSAL =
  /^mesh (admit|attested-validators|cancel-[a-z-]+|dissolve|grant|handover|migrate|rekey|remove|replace-registrar|resize|revoke|root replace|succeed|transfer)(?= --|$)/;

/** A quoted command, a command that ends its line, or the first words of a command within a sentence. */
const COMMAND =
  /(?<=`)swarmkeep ([^`\n]+)(?=`)|(?<=^ *|: | {2}|\()swarmkeep ([^`\n()]+)|(?<= )swarmkeep (\w+(?: \w+)?)/gm;
/**
 * A file's name that may be moved. A command can quote a user's text, and a match can begin inside those quotes, so it has
 * no character that the shell interprets, and its quotes are a pair.
 */
const WORD = String.raw`('[\p{L}\w ./@+=:\0-]*'|[\p{L}\w./@+=:\0-]+)(?![^\s,])`;
/** Matches where the rest of a command has paired quotes, and so not within a quoted word. */
const UNQUOTED = String.raw`(?=(?:\\.|'[^']*'|[^'\\])*$)`;

/**
 * @param own the role of the program that prints the message
 * @param redirected the file into which that program's `--out -` goes
 */
export function asServiceCommands(text: string, own: ServiceRole, redirected = "FILE"): string {
  return text.replace(COMMAND, (whole: string, quoted?: string, line?: string, inSentence?: string, at: number = 0) => {
    const words = quoted ?? line ?? inSentence ?? "";
    const before = text.slice(Math.max(0, at - 120), at);
    // These two suit several roles, so only their sentence shows that they are meant for a validator's machine.
    const isForSites = /^(doctor|chain run)\b/.test(words) && /\b(operators?|nodes)\b[^.\n]*$/.test(before);
    const role = roleFor(words, isForSites ? "validator" : own);
    if (role === undefined) return whole;
    const [daemon = "", command = "", options = ""] = DAEMON.exec(words) ?? [];
    const unit = unitOf(command, options, role);
    if (unit !== undefined)
      return `${IMPERATIVE.test(before) ? `systemctl enable --now ${unit}` : `${unit}.service`}${words.slice(daemon.length)}`;
    const typed = `swarmkeep-as ${role} ${inSentence ?? withReachableFiles(words, role, redirected)}`;
    return inSentence === undefined && NEEDS_AGENTS_FOLDER.test(words)
      ? `systemctl stop swarmkeep-device; ${typed}; systemctl start swarmkeep-device`
      : typed;
  });
}

function roleFor(words: string, own: ServiceRole): ServiceRole | undefined {
  const [, roles = []] = RUN_BY.find(([command]) => command.test(words)) ?? [];
  if (own === "own-mesh" && (/^up\b/.test(words) || roles.some((role) => SERVERS.includes(role)))) return own;
  return roles.includes(own) ? own : roles[0];
}

function unitOf(command: string, options: string, role: ServiceRole): string | undefined {
  const unit = UNITS[command];
  if (unit === undefined) return undefined;
  if (role === "own-mesh") return "swarmkeep-up";
  if (unit === "chain" && role !== "validator") return `swarmkeep-reader@${role}`;
  return `swarmkeep-${unit}${unit.endsWith("@") ? (/--fleet (\S+)/.exec(options)?.[1] ?? "FLEET") : ""}`;
}

/** A role's user cannot open files in root's working folder, so root's shell opens them. */
function withReachableFiles(given: string, role: ServiceRole, redirected: string): string {
  // Within a word, a user's text can look like an option or a placeholder. NUL, which no argument has, hides it.
  const command = given.replace(/(?:\\.|'[^']*'|[^\s'\\])+/g, (word) =>
    word.replace(/(?<!^)-(?=-)|(?<='.*)</g, "$&\0"),
  );
  const home = `/var/lib/swarmkeep-${role}/`;
  const proposal = /--(statement|out|help|abandon)\b|--(?!stolen)[\w-]+$/.test(command)
    ? undefined
    : PROPOSAL.exec(command)?.[1];
  const redirections: string[] = [];
  const words = `${command}${proposal === undefined ? "" : ` --out ${proposal.replace(" ", "-")}.json`}`
    .replaceAll("<file>", "FILE")
    .replace(
      new RegExp(`(?: --mesh (?:mesh\\.json|FILE|${SERVICE_MESH_FILE})| --data ${home}${role}(?!\\S))${UNQUOTED}`, "g"),
      "",
    )
    .replace(
      new RegExp(
        `(^restore(?: --check)?|^attest policy set|(?<!^mesh (?:found|recover).*)--member|--(?:statement|token-file|invitation-file|inventory)) (?!--)${WORD}(?! <)${UNQUOTED}`,
        "u",
      ),
      (whole, option: string, file: string) => {
        if (file.startsWith(home)) return whole;
        // A file of another role is on another machine, from which the reader gets a copy.
        redirections.push(`< ${file === "-" ? redirected : file.replace(/^\/var\/lib\/swarmkeep-.*\//, "")}`);
        return `${option} -`;
      },
    )
    .replace(new RegExp(`--out (?![-/])${WORD}${UNQUOTED}`, "u"), (_, file: string) => {
      // Folders cannot be redirected, and a secret would get the mode of root's umask.
      if (!/^(backup|mesh (?!issuer))/.test(command)) return `--out ${home}${file}`;
      redirections.push(`> ${file}`);
      return "--out -";
    });
  return [words, ...redirections].join(" ").replaceAll("\0", "");
}
