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
import { MAXIMUM_BODY_BYTES, MAXIMUM_TEXT_LENGTH } from "../../../src/custody/vault/body.js";
import { ENGINE_ROUTES } from "../../../src/custody/vault/router.js";
import { SYSTEM_ROUTES } from "../../../src/custody/vault/system-routes.js";
import { startTransitServer } from "../../../src/custody/vault/server.js";
import { grantOf } from "../../../src/custody/vault/tokens.js";
import { createLogger } from "../../../src/base/runtime/log.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "../client/custodian-servers.js";
import { expectNoSecret } from "../../secrets.js";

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

describe("the transit API", () => {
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
    expect(await dataOf(post("verify/deploy/sha2-256", other))).to.deep.equal({ valid: false });
  });

  it("the transit API calls nothing valid if the input, the signature or the code is left out", async () => {
    const { signature } = await dataOf(post("sign/deploy", { input: PLAINTEXT }));
    const { hmac } = await dataOf(post("hmac/orders", { input: PLAINTEXT }));
    for (const [key, name, value] of [
      ["deploy", "signature", signature],
      ["orders", "hmac", hmac],
    ] as const) {
      const items = [
        {},
        { [name]: value },
        ...[undefined, null, "", "vault:v1:"].map((empty) => ({ input: PLAINTEXT, [name]: empty })),
      ];
      for (const body of [...items, { batch_input: [] }, ...items.map((item) => ({ batch_input: [item] }))]) {
        expect(JSON.stringify(await post(`verify/${key}`, body)), JSON.stringify(body)).not.to.contain('"valid":true');
      }
    }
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

    const mixed = { batch_input: [sent[0], { ciphertext: `vault:v1:${"A".repeat(64)}` }, { ciphertext: "" }] };
    const failed = await post("decrypt/orders", mixed);
    expect(failed.status).to.equal(400);
    const { batch_results: results } = failed.body.data as { batch_results: Record<string, unknown>[] };
    const [first, second, third] = results;
    expect(first).to.deep.equal(items[0]);
    expect(third).to.include({ error: "missing ciphertext to decrypt" });
    expect(second).to.include({ error: "cipher: message authentication failed" });
    expect((await post("decrypt/orders", { ...mixed, partial_failure_response_code: 207 })).status).to.equal(207);
  });

  it("applies a parameter beside a batch to each item that lacks it", async () => {
    const shared = { key_version: 1, associated_data: base64("row") };
    const batch_input = [{ plaintext: PLAINTEXT }, { plaintext: PLAINTEXT, key_version: 2 }];
    const { batch_results: results } = await dataOf(post("encrypt/orders", { ...shared, batch_input }));
    expect((results as { key_version: number }[]).map((one) => one.key_version)).to.deep.equal([1, 2]);
    expect((await post("decrypt/orders", { batch_input: results })).status).to.equal(400);
    await dataOf(post("decrypt/orders", { associated_data: shared.associated_data, batch_input: results }));
  });

  it("decrypts what Swarmkeep 0.2.0 has encrypted without the parameters beside its batch", async () => {
    const { ciphertext } = await dataOf(post("encrypt/orders", { plaintext: PLAINTEXT }));
    const associated_data = base64("row");
    await dataOf(post("decrypt/orders", { associated_data, batch_input: [{ ciphertext }] }));
    expect((await post("decrypt/orders", { batch_input: [{ ciphertext, associated_data }] })).status).to.equal(400);
  });

  it("verifies a code only with the algorithm that made it", async () => {
    const { hmac } = await dataOf(post("hmac/orders/sha3-256", { input: PLAINTEXT }));
    const batch_input = ["sha3-256", "sha2-256"].map((algorithm) => ({ input: PLAINTEXT, hmac, algorithm }));
    const { batch_results: results } = await dataOf(post("verify/orders", { batch_input }));
    expect((results as { valid: boolean }[]).map(({ valid }) => valid)).to.deep.equal([true, false]);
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
        "cipher: message authentication failed",
      ]);
    }
  });

  it("refuses by name each parameter that it would not honour", async () => {
    const { ciphertext } = await dataOf(post("encrypt/orders", { plaintext: "" }));
    for (const [path, body, name] of [
      ["encrypt/orders", { plaintext: "", constructor: "x" }, "constructor"],
      ["encrypt/orders?key_version=1", { plaintext: "", key_version: 2 }, "key_version"],
      ["encrypt/orders", { plaintext: "", name: "other" }, "name"],
      ["encrypt/orders", { plaintext: "", type: "ed25519" }, "type"],
      ["encrypt/orders", { plaintext: PLAINTEXT, batch_input: [{ plaintext: "" }] }, "plaintext"],
      ["encrypt/orders", { batch_input: [{ plaintext: "", colour: "red" }] }, "colour"],
      ["decrypt/orders", { ciphertext, key_version: 1 }, "key_version"],
      ["decrypt/orders", { ciphertext, partial_failure_response_code: 7 }, "partial_failure_response_code"],
      ["sign/deploy", { input: "", context: "YQ==" }, "context"],
      ["sign/deploy", { input: "", salt_length: "20" }, "salt_length"],
      ["hmac/orders/sha2-512", { input: "", algorithm: "sha2-256" }, "algorithm"],
      ["verify/orders", { input: "", hmac: "vault:v1:", prehashed: true }, "prehashed"],
      ["random/8", { bytes: 9 }, "bytes"],
      ["keys/orders", { auto_rotate_period: "1h" }, "auto_rotate_period"],
      ["keys/new", { type: "hmac", key_size: 64 }, "key_size"],
      // The command `vault write` sends all values as text.
      ["keys/new", { allow_plaintext_backup: "true" }, "allow_plaintext_backup"],
    ] as const) {
      const [status, message] = await errorOf(post(path, body));
      expect([status, message?.includes(name)], `${path}: ${message}`).to.deep.equal([400, true]);
    }
    for (const { pattern, answer } of [...ENGINE_ROUTES, ...SYSTEM_ROUTES]) {
      const refusal = await answer(undefined as never, { colour: "red" }).catch((error: Error) => error.message);
      expect(refusal, pattern.source).to.match(/^unsupported parameter "colour"/);
    }
  });

  it("decrypts the longest plaintext, and refuses what is longer or no HTTP", async () => {
    const plaintext = "A".repeat(MAXIMUM_TEXT_LENGTH);
    const { ciphertext } = await dataOf(post("encrypt/orders", { plaintext }));
    expect((await dataOf(post("decrypt/orders", { ciphertext })))["plaintext"] === plaintext).to.equal(true);
    expect((await post("encrypt/orders", '{"plaintext": "secret')).status).to.equal(500);
    expect((await post("encrypt/orders", { plaintext: ["secret"] })).status).to.equal(400);
    expect((await request("POST", "sys/wrapping/unwrap", " ".repeat(5_000))).status).to.equal(413);
    const raw = async (head: string): Promise<string> => {
      const socket = connect(server.port, "127.0.0.1");
      socket.write(`${head}\r\nhost: localhost\r\n\r\n`);
      const [part] = (await once(socket, "data")) as [Buffer];
      socket.destroy();
      return part.toString().split("\r\n", 1)[0] ?? "";
    };
    expect(await raw("LIST // HTTP/1.1")).to.equal("HTTP/1.1 404 Not Found");
    expect(await raw("LIST /v1/transit/keys HTTP/1.1")).to.equal("HTTP/1.1 403 Forbidden");
    expect(await raw("GET /v1/?list=%ZZ HTTP/1.1")).to.equal("HTTP/1.1 400 Bad Request");
    expect(await raw(`GET / HTTP/1.1\r\nx: ${"x".repeat(20_000)}`)).to.match(/^HTTP\/1.1 431 /);
    expect(await raw("NONSENSE")).to.equal("HTTP/1.1 400 Bad Request");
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
      const [status, message] = await errorOf(as(given, method, path));
      expect([status, message?.includes("permission denied")], path).to.deep.equal([403, true]);
    }
    await chmod(tokens, 0o640);
    expect(await codeOf(grantOf(tokens, token))).to.equal("token-file-shared");
    const unchecked = [503, "tokens cannot be checked: see the log of the agent"];
    expect(await errorOf(as("unknown", "POST", "transit/encrypt/orders"))).to.deep.equal(unchecked);
    expect(log).to.contain("token-file-shared");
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
    // Four digits alone may be part of a port or of the process id.
    expectNoSecret(log, [token, "a-token-for-one", PLAINTEXT, "4111 1111", "vault:v1:", "secret"]);
  });
});
