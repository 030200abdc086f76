/** Requests that the differential test sends both to HashiCorp Vault and to the agent. Later ones use the answers to earlier ones. */

export type Data = Record<string, unknown>;
export interface Reply {
  readonly status: number;
  /** The JSON of the answer, or else its text. */
  readonly body: unknown;
}
interface Extras {
  /** Distinguishes the request from others with the same path and fields. */
  readonly label?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

const b = (text: string): string => Buffer.from(text).toString("base64");
const X = b("x");

/** The server of one side, and its replies by the description of each request. */
class Side {
  readonly replies = new Map<string, Reply>();
  readonly #address: string;
  readonly token: string;

  constructor(address: string, token: string) {
    this.#address = address;
    this.token = token;
  }

  /** Returns `data` of the answer, with its `wrap_info`. A text is sent as it is. */
  readonly ask = async (
    method: string,
    path: string,
    body?: unknown,
    { label, headers }: Extras = {},
  ): Promise<Data> => {
    const sent = typeof body === "string" ? body : JSON.stringify(body);
    const answer = await fetch(`${this.#address}/v1/${path}`, {
      method,
      headers: { "x-vault-token": this.token, ...headers },
      ...(body === undefined ? {} : { body: sent }),
    });
    const text = await answer.text();
    const json = (text.startsWith("{") ? JSON.parse(text) : undefined) as Record<string, Data> | undefined;
    const shown = label ?? (sent ?? "").replaceAll(/(vault:v\d+:)[\w+/=-]{20,}/g, "$1").replaceAll('"', "");
    let name = `${method} ${path} ${shown.slice(0, 160)}`.trim();
    while (this.replies.has(name)) name += " again";
    this.replies.set(name, { status: answer.status, body: json ?? text });
    return { ...json?.["wrap_info"], ...json?.["data"] };
  };

  readonly get = (path: string): Promise<Data> => this.ask("GET", `transit/${path}`);

  readonly post = (path: string, body?: unknown, extras?: Extras): Promise<Data> =>
    this.ask("POST", `transit/${path}`, body, extras);

  /** Posts each body in turn. */
  readonly each = async (path: string, ...bodies: readonly unknown[]): Promise<void> => {
    for (const body of bodies) await this.post(path, body);
  };
}

async function system({ ask }: Side): Promise<void> {
  for (const path of ["health", "seal-status", "leader", "init", "internal/ui/mounts/transit", "mounts/transit"]) {
    await ask("GET", `sys/${path}`);
  }
  for (const path of ["mounts", "mounts/none", "internal/ui/mounts/transit/keys/e", "internal/ui/mounts/none"]) {
    await ask("GET", `sys/${path}`);
  }
  await ask("HEAD", "sys/health");
  await ask("GET", "sys/health?activecode=299&standbyok=true");
  await ask("GET", "sys/health?activecode=x");
  await ask("POST", "sys/health", {});
  await ask("POST", "sys/mounts/transit", { type: "transit" });
  await ask("GET", "auth/token/lookup-self");
  await ask("POST", "auth/token/renew-self", {});
  await ask("POST", "sys/capabilities-self", { paths: ["transit/encrypt/e"] });
  await ask("POST", "sys/capabilities-self", {});
  await ask("GET", "none/keys/e");
  await ask("GET", "transit/none");
  await ask("LIST", "transit/keys");
  for (const token of ["nope", ""]) {
    await ask("GET", "transit/keys/e", undefined, { label: `token "${token}"`, headers: { "x-vault-token": token } });
  }
}

async function creation({ ask, get, post, each, token }: Side): Promise<void> {
  await each("keys/e", undefined, {}, { type: "ed25519" }, { type: "" }, { type: "rot13" }, { derived: "maybe" });
  await post("keys/s", { type: "ed25519" });
  await post("keys/p", { type: "ecdsa-p256" });
  await post("keys/d", { derived: true });
  await post("keys/h", { type: "hmac", key_size: 32 });
  await each("keys/e", { key_size: 32 }, { auto_rotate_period: "5m" }, { auto_rotate_period: "soon" });
  await each("keys/e", { convergent_encryption: true }, { exportable: false, derived: "false", auto_rotate_period: 0 });
  await post("keys/dp", { type: "ecdsa-p256", derived: true });
  await post("keys/ar", { auto_rotate_period: "24h" });
  for (const name of ["e", "s", "p", "d", "none", "a%20b"]) await get(`keys/${name}`);
  await ask("LIST", "transit/keys");
  await get("keys/?list=true");
  await get("keys?list=maybe");
  await get("keys");
  const headers = { "x-vault-token": "", authorization: `Bearer ${token}` };
  await ask("LIST", "transit/keys", undefined, { label: "bearer", headers });
  await post("encrypt/up", { plaintext: X, context: b("t") });
  await get("keys/up");
  await post("encrypt/up2", { plaintext: X, type: "ed25519" });
  await post("encrypt/up2", { plaintext: X, type: "rot13" });
  await get("config/keys");
  await post("config/keys", { disable_upsert: true });
  await post("encrypt/up3", { plaintext: X });
  await post("config/keys", { disable_upsert: false });
  for (const path of ["decrypt", "rewrap"]) await post(`${path}/none`, { ciphertext: "vault:v1:YWJj" });
  for (const path of ["sign", "hmac"]) await post(`${path}/none`, { input: X });
  for (const field of ["signature", "hmac"]) await post("verify/none", { input: X, [field]: "vault:v1:YWJj" });
  for (const path of ["datakey/wrapped/none", "keys/none/rotate", "keys/none/config"]) await post(path);
  await post("keys/none/trim", { min_available_version: 1 });
  for (const name of ["e", "none"]) await ask("DELETE", `transit/keys/${name}`);
}

async function encryption({ post, each, get }: Side): Promise<void> {
  const { ciphertext } = await post("encrypt/e", { plaintext: b("hello") });
  const text = String(ciphertext);
  const changed = `${text.slice(0, -12)}AAAAAAAA${text.slice(-4)}`;
  for (const [label, one] of Object.entries({ text, changed, newline: `${text}\n` })) {
    await post("decrypt/e", { ciphertext: one }, { label });
  }
  const wrong = ["", "abc", "vault:v1", "vault:v1:", "vault:v1:YWJj", "vault:v1:%", "vault:vx:YWJj", "vault:v1:a:b"];
  for (const one of [...wrong, text.replace("v1", "v9"), text.replace("v1", "v0")]) {
    await post("decrypt/e", { ciphertext: one });
  }
  await each("decrypt/e", {}, await post("encrypt/e", { plaintext: "" }).then(ciphertextOf));
  await each(
    "encrypt/e",
    {},
    { plaintext: "a b" },
    { plaintext: "YWJjZA" },
    { plaintext: "YQ=x" },
    { plaintext: 1234 },
  );
  await each("encrypt/e", { plaintext: null }, { plaintext: ["a"] }, { plaintext: X, context: "%" });
  await each("encrypt/e", { plaintext: X, nonce: b("123456789012") }, { plaintext: X, associated_data: "%" });
  for (const version of ["", "1", 9, -1, "x", 1.5]) await post("encrypt/e", { plaintext: X, key_version: version });
  await post("encrypt/e", { plaintext: X, type: "aes256-gcm96", convergent_encryption: false, nonce: "" });
  for (const name of ["s", "h"]) await post(`encrypt/${name}`, { plaintext: X });
  await post("decrypt/s", { ciphertext });

  const bound = await post("encrypt/e", { plaintext: X, associated_data: b("a") }).then(ciphertextOf);
  await each("decrypt/e", { ...bound, associated_data: b("a") }, { ...bound, associated_data: b("z") });
  const derived = await post("encrypt/d", { plaintext: X, context: b("t1") }).then(ciphertextOf);
  await each("decrypt/d", { ...derived, context: b("t1") }, { ...derived, context: b("t2") }, derived);
  await each("rewrap/d", { ...derived, context: b("t1") }, derived);
  await post("encrypt/d", { plaintext: X });
  await each("datakey/wrapped/d", {}, { context: b("t1") });
  await post("hmac/d", { input: X });

  await post("keys/e/rotate");
  await each("rewrap/e", { ciphertext }, { ciphertext, key_version: 1 }, { ciphertext, key_version: 9 }, {});
  await post("datakey/plaintext/e");
  await each("datakey/wrapped/e", { bits: 512, key_version: 1 }, { bits: 100 });
  for (const path of ["datakey/other/e", "datakey/wrapped/s"]) await post(path);
  await get("encrypt/e");

  const [good, bad] = [{ ciphertext, reference: "r" }, { ciphertext: "x" }];
  for (const path of ["decrypt/e", "rewrap/e"]) {
    await each(path, { batch_input: [good, bad, {}] }, { batch_input: [bad] }, { batch_input: [] });
  }
  await post("decrypt/e", { partial_failure_response_code: 207, batch_input: [good, bad] });
  await post("decrypt/e", { partial_failure_response_code: 207, batch_input: [bad] });
  await each(
    "encrypt/e",
    { batch_input: [{ plaintext: X, key_version: 1, reference: "r" }] },
    { batch_input: [{ plaintext: X }, { plaintext: "%" }, { plaintext: X, key_version: 9 }] },
    { batch_input: [{ plaintext: X }, {}] },
    { batch_input: [{ plaintext: 5 }] },
    { batch_input: [] },
    { batch_input: "x" },
    { batch_input: [5] },
  );
  await post("encrypt/d", { batch_input: [{ plaintext: X, context: b("t1") }, { plaintext: X }] });
}

function ciphertextOf({ ciphertext }: Data): Data {
  return { ciphertext };
}

async function signing({ post, each, get }: Side): Promise<void> {
  await post("keys/s/rotate");
  for (const name of ["s", "p"]) {
    const [sign, verify] = [`sign/${name}`, `verify/${name}`];
    const { signature } = await post(sign, { input: X });
    const signed = { input: X, signature };
    await each(verify, signed, { ...signed, input: b("y") }, { ...signed, hmac: "" }, { input: X }, { signature });
    for (const wrong of ["", "x", "vault:v1", "vault:v1:YWJj", "vault:v1:%", "vault:v9:YWJj", "vault:vx:YWJj"]) {
      await post(verify, { input: X, signature: wrong });
    }
    const jws = { input: X, marshaling_algorithm: "jws" };
    await post(verify, { ...jws, signature: (await post(sign, jws))["signature"] });
    const hashed = { input: b("x".repeat(32)), prehashed: true };
    await post(`${verify}/sha2-256`, { ...hashed, signature: (await post(`${sign}/sha2-256`, hashed))["signature"] });
    const long = { input: X, hash_algorithm: "sha2-512" };
    const made = { input: X, signature: (await post(sign, long))["signature"] };
    await each(verify, { ...made, ...long }, made);
    await each(sign, {}, { input: "%" }, { input: X, key_version: 9 }, { input: X, marshaling_algorithm: "xml" });
    await each(sign, { input: X, hash_algorithm: "none" }, { batch_input: [] });
    await post(`${sign}/md9`, { input: X });
    await post(sign, { key_version: 1, batch_input: [{ input: X, reference: "r" }, { input: "%" }, {}] });
    await post(verify, { batch_input: [signed, { input: X, signature: "x" }, { input: "%", signature }] });
  }
  await each("sign/s", { input: X, signature_context: b("c") }, { prehashed: true, batch_input: [{ input: X }] });
  await each("verify/s", { batch_input: [{ input: X }] }, { batch_input: [] });
  await post("verify/s/", { input: X });
  await post("sign/e", { input: X });

  const { hmac } = await post("hmac/e", { input: X });
  await each("verify/e", { input: X, hmac }, { input: b("y"), hmac }, { hmac }, { input: "%", hmac });
  for (const wrong of ["", "x", "vault:v1", "vault:v1:YWJj", "vault:v1:%", "vault:v9:YWJj", "vault:vx:YWJj"]) {
    await post("verify/e", { input: X, hmac: wrong });
  }
  await post("verify/e", { input: X, hmac, signature: "vault:v1:YWJj" });
  await post("verify/e", { batch_input: [{ input: X, hmac, reference: "r" }, { input: X, hmac: "x" }, { hmac }] });
  await post("verify/e", { batch_input: [{ input: X, hmac }, { input: X }] });
  await post("verify/s", {
    batch_input: [
      { input: X, hmac },
      { input: X, signature: "x" },
    ],
  });
  const long = { input: X, hmac: (await post("hmac/e", { input: X, algorithm: "sha2-512" }))["hmac"] };
  await each("verify/e", { ...long, hash_algorithm: "sha2-512" }, { ...long, algorithm: "sha2-512" }, long);
  await post("verify/e/sha2-512", long);
  for (const algorithm of ["sha3-256", "sha1", "md5"]) await post(`hmac/e/${algorithm}`, { input: X });
  await each("hmac/e", {}, { input: "%" }, { input: X, key_version: 9 }, { batch_input: [] });
  await post("hmac/e", { key_version: 1, batch_input: [{ input: X }, { input: "%" }, {}] });
  await post("hmac/h", { input: X });

  for (const path of ["s", "s/1", "s/latest", "s/v2", "s/9", "s/x", "p", "e", "none"]) {
    await get(`export/public-key/${path}`);
  }
  for (const path of ["encryption-key/e", "signing-key/s", "hmac-key/e", "other/e"]) await get(`export/${path}`);
}

async function configuration({ post, each, get }: Side): Promise<void> {
  const old = {
    ciphertext: (await post("encrypt/e", { plaintext: X, key_version: 1 }))["ciphertext"],
    hmac: (await post("hmac/e", { input: X, key_version: 1 }))["hmac"],
    signature: (await post("sign/s", { input: X, key_version: 1 }))["signature"],
  };
  await each("keys/e/trim", {}, { min_available_version: 1 });
  for (const field of ["min_decryption_version", "min_encryption_version"]) {
    await each("keys/e/config", { [field]: 9 }, { [field]: -1 });
  }
  await each("keys/e/config", {}, { min_decryption_version: 2, min_encryption_version: 1 });
  await each("keys/e/config", { auto_rotate_period: "5m" }, { auto_rotate_period: "2d" }, { auto_rotate_period: 0 });
  for (const name of ["e", "s"]) await post(`keys/${name}/config`, { min_decryption_version: 2 });
  for (const path of ["decrypt/e", "rewrap/e"]) await post(path, { ciphertext: old.ciphertext });
  await post("verify/e", { input: X, hmac: old.hmac });
  await post("verify/s", { input: X, signature: old.signature });
  for (const path of ["s", "s/1"]) await get(`export/public-key/${path}`);
  await post("keys/e/config", { min_decryption_version: 0 });
  await post("decrypt/e", { ciphertext: old.ciphertext });
  for (const name of ["e", "s"]) await post(`keys/${name}/config`, { min_encryption_version: 2 });
  await post("encrypt/e", { plaintext: X, key_version: 1 });
  for (const path of ["hmac/e", "sign/s"]) await post(path, { input: X, key_version: 1 });
  await each("keys/e/trim", { min_available_version: 2 }, { min_available_version: 3 });
  await post("keys/e/config", { min_decryption_version: 2 });
  for (const version of [0, -1, 2, 1]) await post("keys/e/trim", { min_available_version: version });
  await each("keys/e/config", { min_decryption_version: 1 }, { min_encryption_version: 0 });
  await post("keys/e/config", { exportable: false, deletion_allowed: false, allow_plaintext_backup: false });
  await get("keys/e");
}

async function tools({ post, each }: Side): Promise<void> {
  for (const path of ["", "/16", "/platform", "/all/8", "/seal", "/other/8", "/0", "/x", "/20000000"]) {
    await post(`random${path}`);
  }
  await each("random", { bytes: 4, format: "hex" }, { format: "octal" }, { bytes: -1 });
  for (const path of ["", "/sha1", "/sha2-224", "/sha3-512", "/md5"]) await post(`hash${path}`, { input: X });
  await each("hash", {}, { input: "" }, { input: "%" }, { input: X, format: "octal" });
  await post("hash", { input: X, algorithm: "sha2-384", format: "base64" });
}

async function wrapping({ ask, post }: Side): Promise<void> {
  const wrapped = (ttl: string, body = { input: X }): Promise<Data> =>
    post("hash", body, { label: `wrapped for ${ttl}`, headers: { "x-vault-wrap-ttl": ttl } });
  const { token } = await wrapped("60s");
  await ask("POST", "sys/wrapping/lookup", { token }, { label: "a token" });
  for (let i = 0; i < 2; i++) await ask("POST", "sys/wrapping/unwrap", { token }, { label: "a token" });
  const headers = { "x-vault-token": String((await wrapped("90"))["token"]) };
  await ask("GET", "transit/keys/e", undefined, { label: "with a wrapping token", headers });
  headers["x-vault-token"] = String((await wrapped("2m"))["token"]);
  for (let i = 0; i < 2; i++) await ask("POST", "sys/wrapping/unwrap", undefined, { headers });
  await ask("POST", "sys/wrapping/lookup", { token: "nope" });
  for (const ttl of ["soon", "-1s", "0"]) await wrapped(ttl);
  await wrapped("1h", { input: "%" });
}

async function malformed({ ask, post, each }: Side): Promise<void> {
  await each(
    "encrypt/e",
    '{"plaintext": "a',
    "[]",
    "text",
    '"a"',
    "null",
    "{,}",
    "{",
    '{"plaintext":"","plaintext":""}',
  );
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  await post("encrypt/e", "plaintext=eA%3D%3D", { headers });
  await post("encrypt/e", { plaintext: b("curl") }, { headers });
  await post("encrypt/e", { plaintext: X }, { label: "root", headers: { "x-vault-namespace": "root" } });
  await post("encrypt/e", { plaintext: b("x".repeat(4_000_000)) }, { label: "4 MB" });
  await post("encrypt/e", " ".repeat((32 << 20) + 1), { label: "32 MiB" });
  await post("encrypt/e", `${'{"a":'.repeat(600)}1${"}".repeat(600)}`, { label: "deep" });
  await post("encrypt/e", { batch_input: Array.from({ length: 10_001 }, () => ({})) }, { label: "10,001 items" });
  const many = Object.fromEntries(Array.from({ length: 10_001 }, (_, i) => [`f${i}`, 1]));
  await post("encrypt/e", many, { label: "10,001 fields" });
  for (const method of ["DELETE", "OPTIONS"]) await ask(method, "transit/encrypt/e");
  await ask("LIST", "transit/keys/e");
  for (const path of ["encrypt", "encrypt/e/more", "keys/a@2", "keys/-a"]) await post(path, {});
}

/** Requests to which Vault and the agent give different answers on purpose. */
async function different({ post }: Side): Promise<void> {
  for (const type of ["rsa-2048", "chacha20-poly1305"]) await post(`keys/${type}`, { type });
  await post("keys/ds", { type: "ed25519", derived: true });
  await post("keys/x", { exportable: true });
  await post("keys/_u");
  await post("keys/p/config", { deletion_allowed: true });
  await post("sign/s", { input: b("x".repeat(100_000)) }, { label: "100 kB" });
  await post("encrypt/e", { plaintext: X, colour: "red" });
  await post("encrypt/e", { plaintext: X }, { label: "namespace", headers: { "x-vault-namespace": "other" } });
  await post("encrypt/ar2", { plaintext: X, convergent_encryption: true, context: X });
  const bound = await post("encrypt/e", { plaintext: X, context: b("t1") }).then(ciphertextOf);
  await post("decrypt/e", bound, { label: "without its context" });
  await post("encrypt/up", { key_version: 9, batch_input: [{ plaintext: X, context: X }] });
}

/** Sends all requests to a server with an empty transit engine at `transit`. */
export async function askAll(address: string, token: string): Promise<ReadonlyMap<string, Reply>> {
  const side = new Side(address, token);
  for (const part of [system, creation, encryption, signing, configuration, tools, wrapping, malformed, different]) {
    await part(side);
  }
  return side.replies;
}
