/** Custodians and a transit server in this process, and real HashiCorp Vault as a child. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { FakeClock } from "../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { freePorts } from "../../../src/base/net/free-ports.js";
import { createKey } from "../../../src/custody/client/custody-keys.js";
import { TransitKeys } from "../../../src/custody/vault/keys.js";
import { type TransitServerOptions, startTransitServer } from "../../../src/custody/vault/server.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { type Ran, run } from "../../tools.js";
import { type CustodianServer, keysClient, newKey, startCustodians } from "../client/custodian-servers.js";

export interface Server {
  readonly address: string;
  readonly token: string;
  stop(): Promise<void>;
}

export interface Agent extends Server {
  readonly path: string;
  readonly client: Awaited<ReturnType<typeof keysClient>>;
  readonly custodians: readonly CustodianServer[];
  readonly clock: FakeClock;
  readonly tokens: string;
}

/** Its keys have 2 of 3 shares. */
export async function startAgent(options: Partial<TransitServerOptions> = {}): Promise<Agent> {
  const path = await scratchFolder();
  const client = await keysClient(join(path, "client"));
  const custodians = await startCustodians(path, 3, [client.pin]);
  const sharing = newKey(custodians, 2, client.folder.identity.pin);
  const clock = new FakeClock(Date.now());
  const keys = new TransitKeys(client, (name, kind) => createKey(client, name, { ...sharing, kind }), clock);
  const tokens = join(path, "client", "vault-tokens");
  const server = await startTransitServer({ port: 0, keys, tokens, log: silentLogger, ...options });
  const address = `${options.tls ? "https" : "http"}://127.0.0.1:${server.port}`;
  const token = (await readFile(tokens, "utf8")).trim();
  const stop = async (): Promise<void> => {
    await server.close();
    client.close();
    for (const one of custodians) await one.stop();
  };
  return { address, token, stop, path, client, custodians, clock, tokens };
}

/** Runs a client of Vault with no other environment than the server's address and token, and the given `NAME=value`s. */
export function runAt(
  { address, token }: Omit<Server, "stop">,
  home: string,
  words: readonly string[],
  input?: string,
): Promise<Ran> {
  const variables = [`PATH=${process.env["PATH"]}`, `HOME=${home}`, `VAULT_ADDR=${address}`, `VAULT_TOKEN=${token}`];
  return run("env", ["-i", ...variables, "VAULT_MAX_RETRIES=0", ...words], input, 120);
}

/** Vault and its built-in drivers would look for updates and for the metadata service of a cloud. */
const OFFLINE = {
  CHECKPOINT_DISABLE: "1",
  AWS_EC2_METADATA_DISABLED: "true",
  SNOWFLAKE_DISABLE_PLATFORM_DETECTION: "true",
};

/** Starts `vault server`, and waits until its output has `ready`. Returns the function that stops it. */
export async function startVault(home: string, words: readonly string[], ready: string): Promise<() => Promise<void>> {
  const child = spawn("vault", ["server", ...words], { env: { PATH: process.env["PATH"], HOME: home, ...OFFLINE } });
  const exited = once(child, "exit");
  let output = "";
  await new Promise<void>((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (part: Buffer) => (output += part.toString()).includes(ready) && resolve());
    }
    void exited.then(() => reject(new Error(`Vault has ended:\n${output}`)), reject);
  });
  return async () => {
    child.kill("SIGTERM");
    await exited;
  };
}

/** Real Vault in memory, with an empty transit engine at `transit`. */
export async function startDevelopmentVault(home: string): Promise<Server> {
  const [port] = await freePorts(1);
  const [address, token] = [`http://127.0.0.1:${port}`, "token-of-the-real-vault"];
  const words = ["-dev", "-dev-no-store-token", `-dev-root-token-id=${token}`, `-dev-listen-address=127.0.0.1:${port}`];
  const server = { address, token, stop: await startVault(home, words, "Root Token") };
  await ask(server, "POST", "sys/mounts/transit", { type: "transit" });
  return server;
}

export interface Answered {
  readonly status: number;
  readonly data: Record<string, unknown>;
  readonly error: string | undefined;
  readonly body: Record<string, unknown>;
}

export async function ask(
  { address, token }: Omit<Server, "stop">,
  method: string,
  path: string,
  fields?: object,
  headers: Readonly<Record<string, string>> = {},
): Promise<Answered> {
  const sent = fields && { body: JSON.stringify(fields) };
  const answer = await fetch(`${address}/v1/${path}`, {
    method,
    headers: { "x-vault-token": token, ...headers },
    ...sent,
  });
  const body = JSON.parse((await answer.text()) || "{}") as { data?: Answered["data"]; errors?: string[] };
  return { status: answer.status, data: body.data ?? {}, error: body.errors?.[0], body };
}
