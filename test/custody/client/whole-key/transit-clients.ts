/** Clients that serve the transit API to `node-vault`, and keys as Swarmkeep 0.2.0 stored them. */
import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { join } from "node:path";

import { type KeyAccess, type NewKey, createKey, storedRecord } from "../../../../src/custody/client/custody-keys.js";
import { connectAs, readRecoveryFiles } from "../../../../src/custody/client/recovery-files.js";
import { TransitKeys } from "../../../../src/custody/vault/keys.js";
import { startTransitServer } from "../../../../src/custody/vault/server.js";
import { WholeKey } from "../../../../src/custody/client/whole-key/whole-key.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import type { Clock } from "../../../../src/base/runtime/clock.js";
import { KEEPER_KEY } from "../keeper.js";

export const PLAINTEXT = Buffer.from("an order").toString("base64");

type Data = Record<string, unknown>;
type Call = (path: string, fields?: object) => Promise<{ readonly data: Data }>;
const nodeVault = createRequire(import.meta.url)("node-vault") as (options: {
  readonly endpoint: string;
  readonly token: string;
}) => Record<"write" | "read" | "list", Call>;

export interface Application {
  /** The data of the answer; for a refusal, `error` with its message. */
  post(path: string, fields?: object): Promise<Data>;
  read(name: string): Promise<Data>;
  names(): Promise<readonly string[]>;
  encrypt(name: string, version?: number): Promise<Data>;
  /** The plaintext, or the message of the refusal. */
  decrypt(name: string, encrypted: Data): Promise<unknown>;
  close(): Promise<void>;
}

export type KeySharing = Omit<NewKey, "kind">;

export async function startApplication(client: KeyAccess, sharing?: KeySharing, clock?: Clock): Promise<Application> {
  const tokens = join(client.folder.path, "vault-tokens");
  const keys = new TransitKeys(
    client,
    sharing && ((name, kind) => createKey(client, name, { ...sharing, kind })),
    clock,
  );
  const server = await startTransitServer({ port: 0, keys, tokens, log: silentLogger });
  const token = (await readFile(tokens, "utf8")).trim();
  const vault = nodeVault({ endpoint: `http://127.0.0.1:${server.port}`, token });
  const dataOf = (answer: ReturnType<Call>): Promise<Data> =>
    answer.then(
      ({ data }) => data,
      (error: Error) => ({ error: error.message }),
    );
  const post = (path: string, fields = {}): Promise<Data> => dataOf(vault.write(`transit/${path}`, fields));
  return {
    post,
    read: (name) => dataOf(vault.read(`transit/keys/${name}`)),
    names: async () => ((await dataOf(vault.list("transit/keys")))["keys"] ?? []) as string[],
    encrypt: (name, version = 0) => post(`encrypt/${name}`, { plaintext: PLAINTEXT, key_version: version }),
    async decrypt(name, { ciphertext }) {
      const { plaintext, error } = await post(`decrypt/${name}`, { ciphertext });
      return plaintext ?? error;
    },
    close: () => server.close(),
  };
}

/** Acts as the approver in a file on the machine of a client, as `--recovery` does. */
export async function byFile<T>(
  { folder }: KeyAccess,
  name: string,
  file: string,
  work: (key: WholeKey) => Promise<T>,
): Promise<T> {
  const files = await readRecoveryFiles(file, undefined, KEEPER_KEY);
  const custodians = await connectAs(folder, name, files.own);
  try {
    return await work(new WholeKey({ folder, custodians }, name, files));
  } finally {
    custodians.close();
  }
}

/** Approves the first change or deletion that `keys approve` lists. */
export async function approveListed(key: WholeKey): Promise<void> {
  const [[change], [request]] = [await key.changes(), await key.requests()];
  if (request !== undefined) await key.approveRequest(request);
  else if (change !== undefined) await key.approveChange(change);
  else throw new Error("nothing awaits approval");
}

/** Adds a version with random ids. The codes of version 1 get recovery files of their own. */
export async function addUnmarked(client: KeyAccess, name: string, version: number, first: NewKey): Promise<void> {
  const { kind, threshold, custodians, policy } =
    version === 1 ? first : (await storedRecord(client.folder, name)).plan;
  const own = version === 1 ? name : `${name}@${version}`;
  const key = { threshold, custodians, policy };
  await createKey(client, `${own}@mac`, { ...key, kind: "prf", keyId: new Uint8Array(randomBytes(16)) });
  await createKey(client, own, { ...key, kind, keyId: new Uint8Array(randomBytes(16)) });
}
