/**
 * The files of each role that it needs or that a backup leaves out, and the steps after a restore. A backup takes every file that no rule
 * here names, so a file that a later version adds is included.
 */
import { isLockEntry } from "../../base/runtime/lock.js";
import { RESEALED } from "../../base/runtime/resealed.js";
import { OWN_MESH } from "../../terminal/contexts.js";

interface Omission {
  /** Matches the path of a file or folder within its data folder, with `/`. */
  readonly path: RegExp;
  readonly reason: string;
  /** Whether `--with-shares` includes it. */
  readonly isShare?: true;
}

/**
 * The custodian's files that a backup omits. Shares of customers' keys are not among them: they are backed up, because
 * other members cannot repair them.
 */
const CUSTODY: readonly Omission[] = [
  { path: /^custody\/runs$/, reason: "secrets of unfinished dealings, which their customers repeat" },
  { path: /^custody\/approvals$/, reason: "approvals, which must not be used a second time" },
];

const BLOCKS: Omission = {
  path: /^chain\/data$/,
  reason: "the ledger's blocks and the record of its node's votes; the node rejoins without them",
};

const LOGS: Omission = { path: /^logs$/, reason: "logs" };

const OMISSIONS: Readonly<Record<string, readonly Omission[]>> = {
  validator: [
    {
      path: /^(ceremonies|issuer-keys)$/,
      reason: "shares of the group keys: a copy would outlast their term; the other members repair them",
      isShare: true,
    },
    BLOCKS,
    ...CUSTODY,
  ],
  operator: [BLOCKS],
  registrar: [BLOCKS, { path: /^tallies$/, reason: "counts of devices, which are read again from the validators" }],
  holder: CUSTODY,
  [OWN_MESH]: [LOGS],
  "local-mesh": [LOGS],
};

/** The files that each role needs to start. Each inner list contains alternatives. */
const REQUIRED: ReadonlyMap<string, readonly (readonly string[])[]> = new Map([
  ["validator", [["validator.json"], ["kdf.json"], ["tls.sealed"], ["identity.json"], ["account.json"]]],
  ["holder", [["holder.json"], ["kdf.json"], ["tls.sealed"]]],
  ["keys", [["kdf.json"], ["tls.sealed"]]],
  ["operator", [["seal.json"], ["root.pem"], ["account.json", "account-custody.json"]]],
  ["registrar", [["seal.json"], ["mesh.json"], ["account.json", "token.json", "custody.json"]]],
  ["device", [["provisioning.json"]]],
  ["coap-gateway", [["gateway.json"], ["seal.json"]]],
  ["own-mesh", [["start.json"], ["passphrase"]]],
]);

/** Names the files without which a role cannot start, and which its folder lacks. */
export function missingFiles(role: string, has: (name: string) => boolean): string[] {
  return (REQUIRED.get(role) ?? []).filter((names) => !names.some(has)).map((names) => names.join(" or "));
}

/** Locks, unfinished writes and a replaced database, which mean nothing in a copy. */
const TRANSIENT = /^(\..+\.[0-9a-f]{12}\.tmp|.+\.sqlite(-shm|\.lock|\.copying)|issued\.(new|damaged)|lost\+found)$/;

export function isTransient(name: string): boolean {
  return isLockEntry(name) || TRANSIENT.test(name) || name === RESEALED.draft;
}

/** Whether a folder has all validators of its mesh, so that no other member could repair a share. */
export function isWholeMesh(role: string): boolean {
  return role === OWN_MESH || role === "local-mesh";
}

/** Returns the role of the innermost data folder that contains a path, and the path within that folder. */
export function ownerOf(roles: ReadonlyMap<string, string>, path: string): { role: string; inner: string } {
  const [owner = "", role = ""] = [...roles].findLast(([one]) => one === "" || path.startsWith(`${one}/`)) ?? [];
  return { role, inner: owner === "" ? path : path.slice(owner.length + 1) };
}

/** Returns why a path of a role's folder is left out; undefined if it is not. */
export function omissionOf(role: string, path: string, withShares: boolean): string | undefined {
  const rules = Object.hasOwn(OMISSIONS, role) ? OMISSIONS[role] : undefined;
  return rules?.find((rule) => rule.path.test(path) && !(withShares && rule.isShare))?.reason;
}

const WHOLE_MESH =
  "The chain and the record of issued certificates are back at the time of the backup. Later revocations, codes and rules are kept only if --replace has set the earlier data aside: otherwise repeat them before devices reach the validators.";
const OWN_SHARDS =
  "With --replace, the next start also repeats later invalidations, rotations on an alert and changes of owner of shards. Otherwise repeat those yourself, and in any case each later `swarmkeep shards limit` and `shards delegate --replace`.";
const RECOVERY_FILES =
  "The backup lacks the recovery files of later keys. Before you delete an earlier folder, save those in its folder `recovery`.";
const READER =
  "Otherwise, if it has a reading node of a consortium's ledger, start that first with `swarmkeep chain run --data FOLDER`.";
const STOLEN =
  "If the original was stolen, start nothing in this folder: the thief has its account and node keys. Follow docs/operate/thefts.md.";
const CUSTOMERS = "For a key in custody that was created or rotated since, its owner has to replace this custodian.";

const AFTER_RESTORE: Readonly<Record<string, readonly string[]>> = {
  validator: [
    "Make sure that the original is stopped, then start it with `swarmkeep validator run`.",
    "The other members repair its shares after their operators have approved `swarmkeep mesh handover --restored ACCOUNT`.",
    "If `swarmkeep validator replace-tls-key` was used after the backup, run it again.",
    "Only --replace keeps a later `swarmkeep validator approve-shard-master`. Without it, run that again.",
    "If it has a node of a consortium's ledger, start that first with `swarmkeep chain run`.",
    "If the original ran after the backup began, it signs nothing until another committee takes office or a certificate period is over. `swarmkeep mesh handover` ends that wait early.",
    "It gets later codes and rules from the other members, and channel keys from the `swarmkeep fleet run` of each registrar.",
    CUSTOMERS,
  ],
  holder: [
    "Start it with `swarmkeep holder run`. Shards that it lacks are repaired by `swarmkeep shards run`.",
    CUSTOMERS,
  ],
  operator: [
    STOLEN,
    READER,
    "Its commands take the newest CRLs and issuers from the validators. Check it with `swarmkeep doctor`.",
  ],
  registrar: [
    STOLEN,
    READER,
    "Batches that were provisioned after the backup are missing; their devices can still be revoked by index.",
    "Repeat all later corrections of the inventory in one list. Until then, a change of names or groups can fail with `folder-outdated`.",
    "Run `swarmkeep fleet audit` soon: it collects the entries since the backup, while the validators still have them.",
    "Later idempotency keys are missing too: a backend that repeats such a request would register its devices again.",
    "If `swarmkeep shards delegate --replace` or `replace-master` was used since, run it again.",
    "Only --replace keeps a later choice of joint shards or of their owner. Without it, alerts fail until you repeat that choice: `swarmkeep doctor` names the fleets.",
    "If `swarmkeep fleet keys NAME --withhold` was used since, run it again before you start a daemon.",
    "All tokens of its API have ended, since the backup misses later revocations: run `swarmkeep fleet token create NAME --fleet NUMBER --allow OPERATIONS`.",
  ],
  keys: [
    RECOVERY_FILES,
    "Settings, mounts and tokens of the transit API are those of the backup: repeat later changes.",
    "Run `swarmkeep keys held`: it adds the keys and versions that were created after the backup.",
  ],
  device: [
    "Make sure that the original is stopped, then run `swarmkeep device renew`.",
    "With joint shards, it takes a new key at its next online use. With shards from the registrar, it makes one-time signatures again from their next version on.",
    "Later changes of its owner or master are kept only if --replace has set its earlier folder aside: otherwise pin the present one with `swarmkeep device reconstruct --owner CODE`.",
  ],
  [OWN_MESH]: [WHOLE_MESH, OWN_SHARDS, RECOVERY_FILES, "Start it with `swarmkeep up`."],
  "local-mesh": [WHOLE_MESH],
};

export function stepsAfterRestore(role: string): readonly string[] {
  return (Object.hasOwn(AFTER_RESTORE, role) ? AFTER_RESTORE[role] : undefined) ?? [];
}
