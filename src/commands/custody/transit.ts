/** The options of `keys run` for the transit API of HashiCorp Vault. */
import type { Command } from "commander";

import { withCustodians } from "../../custody/client/choosing.js";
import { type CreatingAccess, type KeyAccess, createKey } from "../../custody/client/custody-keys.js";
import { newKeyOf } from "../../custody/client/new-key.js";
import { recoveryLocks } from "../../custody/client/recovery-locks.js";
import { type KeyMaker, TransitKeys } from "../../custody/vault/keys.js";
import { DEFAULT_MOUNT, mountProblem } from "../../custody/vault/mounts.js";
import { SCHEMES } from "../../custody/vault/schemes.js";
import { startTransitServer } from "../../custody/vault/server.js";
import type { TlsFiles } from "../../base/net/tls-files.js";
import { formatEndpoint, isLoopback, parseListen } from "../../base/net/endpoint.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { Logger } from "../../base/runtime/log.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { type CommandContext, warningsOf } from "../../terminal/command.js";
import { idleAttested } from "./attested-options.js";
import { type NewKeyOptions, parseNewKey, parseSources, withNewKeyOptions } from "./options.js";
import { withRecoveryLock } from "./recovery-keys.js";

const TOKENS = "vault-tokens";

export interface TransitOptions extends NewKeyOptions {
  readonly vault?: string;
  readonly vaultCert?: string;
  readonly vaultKey?: string;
  readonly vaultMount?: readonly string[];
}

export interface ServedTransit {
  /** The field `vault` of the agent's JSON output. */
  readonly vault: { readonly address: string; readonly tokens: string };
  /** Shell commands that direct Vault's clients to the server. */
  readonly lines: readonly string[];
  stop(): Promise<void>;
}

/** Adds the transit server's options, and the options of `keys create`, which apply to keys created through the API. */
export function withTransitOptions(command: Command): Command {
  return withNewKeyOptions(
    command
      .option(
        "--vault <port>",
        "also serve Vault's transit API, on this port of 127.0.0.1 or at host:port; the options below concern it",
      )
      .option("--vault-cert <file>", "certificate chain, to serve it by TLS; required beyond loopback")
      .option("--vault-key <file>", "private key of that certificate")
      .option("--vault-mount <path...>", `where it serves the keys of this folder (default: ${DEFAULT_MOUNT})`),
  );
}

/** Returns undefined without `--vault`. @throws SwarmkeepError of the options, and errors from `startTransitServer` */
export async function serveTransit(
  context: CommandContext,
  options: TransitOptions,
  access: KeyAccess,
  log: Logger,
): Promise<ServedTransit | undefined> {
  if (options.vault === undefined) {
    if ((options.vaultCert ?? options.vaultKey ?? options.vaultMount) === undefined) return undefined;
    throw new SwarmkeepError("options of the transit API are given, but not its address", {
      kind: "usage",
      code: "transit-address",
      advice: "Add --vault with a port.",
    });
  }
  const { host, port } = options.vault.includes(":")
    ? parseListen(options.vault)
    : { host: "127.0.0.1", port: parseCount(options.vault, "--vault", 65_535) };
  const [tls, mounts] = [tlsOf(options, host), mountsOf(options)];
  const tokens = `${access.folder.path}/${TOKENS}`;
  const creating = withRecoveryLock(access, { isAttended: false });
  const keys = new TransitKeys(
    creating,
    await keyMaker(context, options, creating),
    undefined,
    await parseSources(options),
  );
  const server = await startTransitServer({ host, port, tls, mounts, keys, tokens, log });
  const address = `${tls ? "https" : "http"}://${formatEndpoint({ host, port: server.port })}`;
  return {
    vault: { address, tokens },
    lines: [`export VAULT_ADDR=${address}`, `export VAULT_TOKEN=$(head -n 1 '${tokens}')`],
    stop: () => server.close(),
  };
}

function tlsOf({ vaultCert: certificate, vaultKey: key }: TransitOptions, host: string): TlsFiles | undefined {
  if (certificate !== undefined && key !== undefined) return { certificate, key };
  if (isLoopback(host) && (certificate ?? key) === undefined) return undefined;
  const problem = isLoopback(host)
    ? "TLS takes a certificate and its key"
    : `tokens and plaintexts would reach ${host} unencrypted`;
  throw new SwarmkeepError(`the transit API cannot be served: ${problem}`, {
    kind: "usage",
    code: "transit-without-tls",
    advice: "Give both --vault-cert and --vault-key, or neither and a port of 127.0.0.1.",
  });
}

function mountsOf({ vaultMount }: TransitOptions): string[] | undefined {
  const paths = vaultMount?.map((path) => path.replace(/\/$/, ""));
  const problem = paths?.map((path, i) => mountProblem(path, paths.slice(0, i))).find((one) => one !== undefined);
  if (problem === undefined) return paths;
  throw new SwarmkeepError(`--vault-mount is wrong: ${problem}`, {
    kind: "usage",
    code: "transit-mount",
    advice: "Give paths such as transit or team/sops that are not nested in each other.",
  });
}

async function keyMaker(
  context: CommandContext,
  options: TransitOptions,
  access: CreatingAccess,
): Promise<KeyMaker | undefined> {
  if (options.custodian === undefined && options.custodians === undefined) return undefined;
  const { custodians, ...first } = await parseNewKey(context, options);
  const idle = idleAttested(options);
  if (idle !== undefined) warningsOf(context)(idle);
  // Validate the custodians at start-up, instead of failing the first request that creates a key.
  const named = typeof custodians === "number" ? [] : custodians;
  const { policy } = newKeyOf({ ...first, custodians: named }, access.folder.identity.pin);
  const choice = { folders: first.recoveryTo, recipients: first.recoveryRecipients, fallback: access.recoveryLock };
  // Only warn: the existing keys have to be served, even if no new one can be created.
  await recoveryLocks(access.folder, policy, choice).catch((error: unknown) => {
    if (!(error instanceof SwarmkeepError)) throw error;
    warningsOf(context)(error);
  });
  return async (name, kind) => {
    // Parsed again for each key: its lifetime begins now, and the file of candidates may have changed.
    const { operations, ...settings } = await parseNewKey(context, options);
    // `--allow` restricts what a key signs, so apply it to signing keys only.
    const allowed = SCHEMES[kind] && operations && { operations };
    return withCustodians(access, name, { ...settings, ...allowed, kind }, (key) => createKey(access, name, key));
  };
}
