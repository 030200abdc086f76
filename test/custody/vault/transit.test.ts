/** The transit API with `node-vault`, an unchanged client of HashiCorp Vault, and with requests that it never sends. */
import { once } from "node:events";
import { chmod, readFile, stat, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { connect } from "node:net";
import { join } from "node:path";

import { expect } from "chai";

import type { HttpListener } from "../../../src/base/net/http-listener.js";
import { createKey } from "../../../src/custody/client/custody-keys.js";
import { TransitKeys } from "../../../src/custody/vault/keys.js";
import { MAXIMUM_BODY_BYTES, startTransitServer } from "../../../src/custody/vault/server.js";
import { grantOf } from "../../../src/custody/vault/tokens.js";
import { createLogger } from "../../../src/base/runtime/log.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "../client/custodian-servers.js";

const base64 = (text: string): string => Buffer.from(text).toString("base64");
const PLAINTEXT = base64("card 4111 1111 1111 1111");

/** The part of the client that is used here. */
type VaultCall<T> = (request: T) => Promise<{ readonly data: Record<string, unknown> }>;
interface VaultClient {
  readonly transitCreateKey: VaultCall<{ name: string }>;
  readonly transitReadKey: VaultCall<{ name: string }>;
  readonly transitListKeys: VaultCall<void>;
  readonly encryptData: VaultCall<{ name: string; plaintext: string }>;
  readonly decryptData: VaultCall<{ name: string; ciphertext: string }>;
  readonly rewrapData: VaultCall<{ name: string; ciphertext: string }>;
  write(path: string, fields: object): ReturnType<VaultCall<void>>;
}
const nodeVault = createRequire(import.meta.url)("node-vault") as (options: {
  readonly endpoint: string;
  readonly token: string;
}) => VaultClient;

interface Reply {
  readonly status: number;
  readonly body: { readonly data?: Record<string, unknown>; readonly errors?: string[] };
}

describe("the transit API", function () {
  this.timeout(300_000);
  let client: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[];
  let server: HttpListener;
  let vault: VaultClient;
  let tokens: string;
  let token: string;
  let log = "";

  const request = async (method: string, path: string, body?: unknown, headers = {}): Promise<Reply> => {
    const given = typeof body === "string" ? body : JSON.stringify(body);
    const answer = await fetch(`http://127.0.0.1:${server.port}/v1/${path}`, {
      method,
      headers: { "x-vault-token": token, ...headers },
      ...(body === undefined ? {} : { body: given }),
    });
    return { status: answer.status, body: (await answer.json()) as Reply["body"] };
  };
  const post = (path: string, body: unknown = {}): Promise<Reply> => request("POST", `transit/${path}`, body);
  const dataOf = async (answer: Promise<Reply>): Promise<Record<string, unknown>> => {
    const { status, body } = await answer;
    expect(status, JSON.stringify(body.errors ?? body.data)).to.equal(200);
    return body.data as Record<string, unknown>;
  };
  const errorOf = async (answer: Promise<Reply>): Promise<[number, string | undefined]> => {
    const { status, body } = await answer;
    expect(body).not.to.have.property("data");
    return [status, body.errors?.[0]];
  };

  before(async () => {
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    servers = await startCustodians(path, 3, [client.pin]);
    const { kind: _, ...sharing } = newKey(servers, 2, client.folder.identity.pin);
    tokens = join(path, "client", "vault-tokens");
    server = await startTransitServer({
      port: 0,
      keys: new TransitKeys(client, (name, kind) => createKey(client, name, { ...sharing, kind })),
      tokens,
      log: createLogger({ name: "test", level: "info", destination: { write: (line) => void (log += line) } }),
    });
    token = (await readFile(tokens, "utf8")).trim();
    vault = nodeVault({ endpoint: `http://127.0.0.1:${server.port}`, token });
    await vault.transitCreateKey({ name: "orders" });
    await createKey(client, "deploy", newKey(servers, 2, client.folder.identity.pin));
  });
  after(async () => {
    await server?.close();
    client.close();
    for (const one of servers ?? []) await one.stop();
    await removeScratchFolders();
  });

  it("serves an application written for Vault: encrypt, decrypt, rotate, rewrap, data keys and codes", async () => {
    const encrypted = await vault.encryptData({ name: "orders", plaintext: PLAINTEXT });
    const { ciphertext } = encrypted.data as { ciphertext: string };
    expect(ciphertext).to.match(/^vault:v1:[A-Za-z0-9+/]+=*$/);
    expect((await vault.decryptData({ name: "orders", ciphertext })).data).to.deep.equal({ plaintext: PLAINTEXT });

    const { hmac } = (await vault.write("transit/hmac/orders", { input: PLAINTEXT })).data as { hmac: string };
    await vault.write("transit/keys/orders/rotate", {});
    const { data: key } = await vault.transitReadKey({ name: "orders" });
    expect(key).to.include({ type: "aes256-gcm96", latest_version: 2, supports_encryption: true });
    expect(Object.keys(key["keys"] as object)).to.deep.equal(["1", "2"]);

    const { data: wrapped } = await vault.rewrapData({ name: "orders", ciphertext });
    expect(wrapped)
      .to.have.property("ciphertext")
      .that.matches(/^vault:v2:/);
    for (const text of [ciphertext, wrapped["ciphertext"] as string]) {
      const { data } = await vault.decryptData({ name: "orders", ciphertext: text });
      expect(data).to.deep.equal({ plaintext: PLAINTEXT });
    }
    expect((await vault.write("transit/verify/orders", { input: PLAINTEXT, hmac })).data).to.deep.equal({
      valid: true,
    });
    const other = await vault.write("transit/verify/orders", { input: base64("other"), hmac });
    expect(other.data).to.deep.equal({ valid: false });

    const { data: made } = await vault.write("transit/datakey/plaintext/orders", { bits: 512 });
    expect(Buffer.from(made["plaintext"] as string, "base64")).to.have.length(64);
    const { data: again } = await vault.decryptData({ name: "orders", ciphertext: made["ciphertext"] as string });
    expect(again["plaintext"]).to.equal(made["plaintext"]);
    expect(await dataOf(post("datakey/wrapped/orders"))).not.to.have.property("plaintext");

    expect((await vault.transitListKeys()).data).to.deep.equal({ keys: ["deploy", "orders"] });
  });

  it("signs with Ed25519, and verifies signatures", async () => {
    const { signature } = await dataOf(post("sign/deploy", { input: PLAINTEXT }));
    expect(signature).to.match(/^vault:v1:[A-Za-z0-9+/]{86}==$/);
    expect(await dataOf(post("verify/deploy", { input: PLAINTEXT, signature }))).to.deep.equal({ valid: true });
    const other = { input: base64("other"), signature };
    expect(await dataOf(post("verify/deploy/sha2-512", other))).to.deep.equal({ valid: false });
  });

  it("processes batches in order, and reports the error of each item", async () => {
    const items = Array.from({ length: 10 }, (_, i) => ({ plaintext: base64(`item ${i}`), reference: `${i}` }));
    const { batch_results: encrypted } = await dataOf(post("encrypt/orders", { batch_input: items }));
    const sent = (encrypted as { ciphertext: string; reference: string }[]).map(({ ciphertext, reference }) => ({
      ciphertext,
      reference,
    }));
    expect(sent.map(({ reference }) => reference)).to.deep.equal(items.map(({ reference }) => reference));
    const { batch_results: decrypted } = await dataOf(post("decrypt/orders", { batch_input: sent }));
    expect(decrypted).to.deep.equal(items);

    const mixed = { batch_input: [sent[0], { ciphertext: `vault:v1:${"A".repeat(64)}` }, {}] };
    const failed = await post("decrypt/orders", mixed);
    expect(failed.status).to.equal(400);
    const { batch_results: results } = failed.body.data as { batch_results: Record<string, unknown>[] };
    const [first, second, third] = results;
    expect(first).to.deep.equal(items[0]);
    expect(third).to.include({ error: "missing ciphertext to decrypt" });
    expect(second).to.include({ error: "invalid ciphertext: unable to decrypt" });
    expect((await post("decrypt/orders", { ...mixed, partial_failure_response_code: 207 })).status).to.equal(207);
    expect(await errorOf(post("encrypt/orders", { batch_input: [] }))).to.deep.equal([
      400,
      "missing batch input to process",
    ]);
    const [status] = await errorOf(post("encrypt/orders", { batch_input: Array.from({ length: 1_025 }, () => ({})) }));
    expect(status).to.equal(413);
  });

  it("binds ciphertexts to their context and associated data, and refuses changed ones", async () => {
    const binding = { context: base64("tenant 7"), associated_data: base64("row 3") };
    const { ciphertext } = await dataOf(post("encrypt/orders", { plaintext: PLAINTEXT, ...binding }));
    expect(await dataOf(post("decrypt/orders", { ciphertext, ...binding }))).to.deep.equal({ plaintext: PLAINTEXT });
    const changed = `${String(ciphertext).slice(0, -6)}AAAAA=`;
    for (const wrong of [
      { ciphertext },
      { ciphertext, ...binding, context: base64("tenant 8") },
      { ciphertext, ...binding, associated_data: base64("row 4") },
      { ciphertext: changed, ...binding },
    ]) {
      expect(await errorOf(post("decrypt/orders", wrong))).to.deep.equal([
        400,
        "invalid ciphertext: unable to decrypt",
      ]);
    }
  });

  it("answers invalid requests as Vault does", async () => {
    for (const [path, body, status, message] of [
      ["encrypt/unknown", { plaintext: "" }, 400, "encryption key not found"],
      ["encrypt/orders", {}, 400, "missing plaintext to encrypt"],
      ["encrypt/orders", { plaintext: "not base64!" }, 400, "illegal base64 data at input byte 3"],
      ["encrypt/orders", { plaintext: "YWJjZA" }, 400, "illegal base64 data at input byte 4"],
      ["encrypt/orders", { plaintext: 5 }, 400, 'field "plaintext" must be a string'],
      ["encrypt/orders", '{"plaintext": "secret', 400, "failed to parse JSON input: it is malformed"],
      ["encrypt/orders", "[]", 400, "failed to parse JSON input: it must be an object"],
      ["encrypt/deploy", { plaintext: "" }, 400, "key type ed25519 does not support encryption"],
      ["sign/orders", { input: "" }, 400, "key type aes256-gcm96 does not support signing"],
      ["decrypt/orders", { ciphertext: "plain" }, 400, "invalid ciphertext: no prefix"],
      ["decrypt/orders", { ciphertext: "vault:v1:AAAA" }, 400, "invalid ciphertext: unable to decrypt"],
      ["decrypt/orders", { ciphertext: "vault:v99:AAAA" }, 400, "invalid ciphertext: version is too new"],
      [
        "hmac/orders/md5",
        { input: "" },
        400,
        'unsupported algorithm "md5": use sha2-224, sha2-256, sha2-384, sha2-512',
      ],
      [
        "hmac/orders",
        { input: "", algorithm: "x".repeat(100_000) },
        400,
        `unsupported algorithm "${"x".repeat(40)}...": use sha2-224, sha2-256, sha2-384, sha2-512`,
      ],
      ["keys/new", { type: "rsa-4096" }, 400, "unknown key type rsa-4096: use aes256-gcm96, ed25519, hmac, bls12-381"],
      ["keys/new", { exportable: true }, 400, "keys in custody do not support exportable"],
      // The command `vault write` sends all values as text.
      ["keys/new", { derived: "true" }, 400, "keys in custody do not support derived"],
      ["keys/new", { derived: "maybe" }, 400, 'field "derived" must be true or false'],
      ["sign/deploy", { input: "", prehashed: 1 }, 400, "prehashed input is not supported"],
      ["keys/a@2", {}, 400, "invalid key name: use 1 to 52 letters, digits, dots, hyphens and underscores"],
      ["export/encryption-key/orders", {}, 404, 'no handler for route "transit/export/encryption-key/orders"'],
    ] as const) {
      expect(await errorOf(post(path, body)), path).to.deep.equal([status, message]);
    }
    const raw = async (head: string): Promise<string> => {
      const socket = connect(server.port, "127.0.0.1");
      socket.write(`${head}\r\nhost: localhost\r\n\r\n`);
      const [part] = (await once(socket, "data")) as [Buffer];
      socket.destroy();
      return part.toString().split("\r\n", 1)[0] ?? "";
    };
    expect(await raw("LIST // HTTP/1.1")).to.equal("HTTP/1.1 403 ");
    expect(await raw("GET //?list=%ZZ HTTP/1.1")).to.equal("HTTP/1.1 403 Forbidden");
    expect(await raw("NONSENSE")).to.equal("HTTP/1.1 400 Bad Request");
    expect(await errorOf(request("GET", "transit/encrypt/orders"))).to.deep.equal([405, "unsupported operation"]);
    expect(await errorOf(request("GET", "transit/keys/unknown"))).to.deep.equal([404, undefined]);
    const [status] = await errorOf(post("encrypt/orders", " ".repeat(MAXIMUM_BODY_BYTES + 1)));
    expect(status).to.equal(413);
    const large = { input: Buffer.alloc(65_537).toString("base64") };
    expect((await errorOf(post("sign/deploy", large)))[1]).to.match(/^input has 65537 bytes, more than 65536/);
  });

  it("admits tokens of a file that only its owner can read, some for certain keys only", async () => {
    expect((await stat(tokens)).mode & 0o777).to.equal(0o600);
    const limited = "a-token-for-one-application";
    await writeFile(tokens, `${token}\n# the web shop\n${limited} orders\n`);
    const as = (given: string, method: string, path: string) =>
      request(method, path, method === "POST" ? { plaintext: "" } : undefined, { "x-vault-token": given });
    expect((await as(limited, "POST", "transit/encrypt/orders")).status).to.equal(200);
    for (const [given, method, path] of [
      [limited, "GET", "transit/keys/deploy"],
      [limited, "POST", "transit/keys/orders/rotate"],
      [limited, "POST", "transit/keys/new"],
      ["", "POST", "transit/encrypt/orders"],
      ["#", "POST", "transit/encrypt/orders"],
      [`${token}x`, "POST", "transit/encrypt/orders"],
    ] as const) {
      expect(await errorOf(as(given, method, path)), path).to.deep.equal([403, "permission denied"]);
    }
    await chmod(tokens, 0o640);
    expect(await codeOf(grantOf(tokens, token))).to.equal("token-file-shared");
    expect((await post("encrypt/orders", { plaintext: "" })).status).to.equal(503);
    await chmod(tokens, 0o600);
  });

  it("names missing custodians, and encrypts without them", async () => {
    const [first, second] = servers as [CustodianServer, CustodianServer];
    const missing = [first, second].map(({ endpoint }) => endpoint);
    await first.stop();
    await second.stop();
    const { ciphertext } = await dataOf(post("encrypt/orders", { plaintext: PLAINTEXT }));
    const [status, message = ""] = await errorOf(post("decrypt/orders", { ciphertext }));
    expect(status).to.equal(503);
    expect(message).to.contain("1 of the 2 shares that the key needs took part");
    for (const endpoint of missing) expect(message).to.contain(endpoint);
    await first.start();
    await second.start();
    expect(await dataOf(post("decrypt/orders", { ciphertext }))).to.deep.equal({ plaintext: PLAINTEXT });
  });

  it("logs neither tokens nor data", () => {
    expect(log).to.contain("transit/decrypt/orders");
    for (const secret of [token, "a-token-for-one", PLAINTEXT, "4111", "vault:v1:", "secret"]) {
      expect(log).not.to.contain(secret);
    }
  });
});
