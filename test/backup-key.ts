/** The key of age for the backups and spare root keys of tests. test/setup.ts puts it into the environment. */
import { bech32 } from "@scure/base";

export const IDENTITY = bech32.encodeFromBytes("AGE-SECRET-KEY-", new Uint8Array(32).fill(7)).toUpperCase();
export const RECIPIENT = "age1zwlyl6h27gzv0lfntr7fcqrjrzqazap8sy5zylkxwneh7llf0dksu37mwt";

export const BACKUP_VARIABLES = { SWARMKEEP_BACKUP_RECIPIENT: RECIPIENT, SWARMKEEP_BACKUP_IDENTITY: IDENTITY };
/** Overrides the inherited variables, as on a machine that knows neither key. */
export const NO_BACKUP_KEYS = { SWARMKEEP_BACKUP_RECIPIENT: "", SWARMKEEP_BACKUP_IDENTITY: "" };

/** Options of `backUp` for a folder that keeps its passphrase. */
export const TO_RECIPIENT = { lock: { recipients: [RECIPIENT] }, passphrase: undefined };
/** The option `key` of `restore`. */
export const backupKey = async () => ({ identities: [IDENTITY] });
