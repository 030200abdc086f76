/** The options of `keys agent` for the transit API of HashiCorp Vault. */
import type { Command } from "commander";

import { withCustodians } from "../client/choosing.js";
import { type KeyAccess, createKey } from "../client/custody-keys.js";
import { type KeyMaker, TransitKeys } from "../vault/keys.js";
import { startTransitServer } from "../vault/server.js";
import type { Logger } from "../../base/runtime/log.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { type NewKeyOptions, parseNewKey, withNewKeyOptions } from "./options.js";

const TOKENS = "vault-tokens";

export interface TransitOptions extends NewKeyOptions {
  readonly vault?: string;
}

export interface ServedTransit {
  /** The field `vault` of the agent's JSON output. */
  readonly vault: { readonly address: string; readonly tokens: string };
  /** Shell commands that direct Vault's clients to the server. */
  readonly lines: readonly string[];
  stop(): Promise<void>;
}

/** Adds the server's options, and those of `keys create` for the keys that programs create. */
export function withTransitOptions(command: Command): Command {
  return withNewKeyOptions(
    command.option("--vault <port>", "also serve Vault's transit API, on this port of 127.0.0.1"),
  );
}

/** Returns undefined without `--vault`. @throws SwarmkeepError of the options, and as `startTransitServer` */
export async function serveTransit(
  options: TransitOptions,
  access: KeyAccess,
  log: Logger,
): Promise<ServedTransit | undefined> {
  if (options.vault === undefined) return undefined;
  const port = parseCount(options.vault, "--vault", 65_535);
  const tokens = `${access.folder.path}/${TOKENS}`;
  const keys = new TransitKeys(access, await keyMaker(options, access));
  const server = await startTransitServer({ port, keys, tokens, log });
  const address = `http://127.0.0.1:${server.port}`;
  return {
    vault: { address, tokens },
    lines: [`export VAULT_ADDR=${address}`, `export VAULT_TOKEN=$(head -n 1 '${tokens}')`],
    stop: () => server.close(),
  };
}

async function keyMaker(options: TransitOptions, access: KeyAccess): Promise<KeyMaker | undefined> {
  if (options.custodian === undefined && options.custodians === undefined) return undefined;
  await parseNewKey(options);
  // Parsed again for each key: its lifetime begins now, and the file of candidates may have changed.
  return async (name, kind) =>
    withCustodians(access, name, { ...(await parseNewKey(options)), kind }, (key) => createKey(access, name, key));
}
