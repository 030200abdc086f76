/** Vault's PKI engine on three nodes with raft storage. Its role stores each certificate, as by default. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { createSecureContext } from "node:tls";

import { freePorts } from "../../src/base/net/free-ports.js";
import { retry } from "../../src/base/runtime/retry.js";

const NODES = 3;
const KEY = { key_type: "ec", key_bits: 256 } as const;
/** Vault and its built-in drivers would look for updates and for the metadata service of a cloud. */
const OFFLINE = {
  CHECKPOINT_DISABLE: "1",
  AWS_EC2_METADATA_DISABLED: "true",
  SNOWFLAKE_DISABLE_PLATFORM_DETECTION: "true",
  DBUS_SESSION_BUS_ADDRESS: "/dev/null",
} as const;

export interface Vault {
  readonly pids: readonly number[];
  /** Requests one certificate from the active node, with a token, over a new TLS connection. */
  readonly ask: () => Promise<unknown>;
}

type Call = <Answer>(port: number, path: string, body?: object, token?: string) => Promise<Answer>;

export async function withVault<T>(work: (vault: Vault) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), "swarmkeep-vault-"));
  const servers: ChildProcess[] = [];
  try {
    const authority = openssl(folder, "tls", "-x509", "-addext", "subjectAltName=IP:127.0.0.1");
    const free = await freePorts(2 * NODES);
    const ports = free.slice(0, NODES);
    servers.push(...ports.map((port, i) => startNode(folder, port, free[NODES + i] as number)));
    const call = callerTrusting(authority);
    const token = await setUp(call, ports, authority);
    const order = { csr: openssl(folder, "device"), common_name: "device.example" };
    const ask = (): Promise<unknown> => call(ports[0] as number, "pki/sign/device", order, token);
    return await work({ pids: servers.map(({ pid }) => pid as number), ask });
  } finally {
    for (const server of servers) server.kill("SIGKILL");
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** Creates a P-256 key and returns its request, or its certificate with `-x509`. */
function openssl(folder: string, name: string, ...more: string[]): string {
  const [key, out] = [join(folder, `${name}.key`), join(folder, `${name}.pem`)];
  const made = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", key, "-out", out];
  execFileSync("openssl", ["req", ...made, "-subj", "/CN=device.example", ...more], { stdio: "ignore" });
  return readFileSync(out, "utf8");
}

function startNode(folder: string, port: number, clusterPort: number): ChildProcess {
  const [path, address, cluster] = [join(folder, String(port)), `127.0.0.1:${port}`, `127.0.0.1:${clusterPort}`];
  mkdirSync(path);
  const tls = { tls_cert_file: join(folder, "tls.pem"), tls_key_file: join(folder, "tls.key") };
  const settings = {
    storage: { raft: { path, node_id: String(port) } },
    listener: [{ tcp: { address, cluster_address: cluster, ...tls } }],
    api_addr: `https://${address}`,
    cluster_addr: `https://${cluster}`,
    disable_mlock: true,
  };
  writeFileSync(`${path}.json`, JSON.stringify(settings));
  const env = { PATH: process.env["PATH"], HOME: path, ...OFFLINE };
  return spawn("vault", ["server", `-config=${path}.json`], { stdio: "ignore", env });
}

function callerTrusting(ca: string): Call {
  const tls = { secureContext: createSecureContext({ ca }), agent: false, host: "127.0.0.1" };
  return (port, path, body, token) =>
    new Promise((resolve, reject) => {
      const headers = token === undefined ? {} : { "x-vault-token": token };
      const sent = request({ ...tls, port, path: `/v1/${path}`, method: body ? "POST" : "GET", headers });
      sent.once("error", reject).once("response", (response) => {
        text(response).then((answer) => {
          if ((response.statusCode ?? 500) < 300) resolve(JSON.parse(answer || "{}"));
          else reject(new Error(`Vault has refused ${path}: ${answer}`));
        }, reject);
      });
      sent.end(body && JSON.stringify(body));
    });
}

/** Forms the cluster with a CA and a role, and returns a token that may only request certificates. */
async function setUp(call: Call, ports: readonly number[], authority: string): Promise<string> {
  const signal = AbortSignal.timeout(120_000);
  const until = <T>(work: () => Promise<T>): Promise<T> => retry(work, { signal, delayAfter: () => 500 });
  const [first, ...others] = ports as [number, ...number[]];
  for (const port of ports) await until(() => call(port, "sys/seal-status"));
  const { keys, root_token: root } = await call<{ keys: string[]; root_token: string }>(first, "sys/init", {
    secret_shares: 1,
    secret_threshold: 1,
  });
  const asRoot = <Answer>(path: string, body?: object): Promise<Answer> => call(first, path, body, root);
  await call(first, "sys/unseal", { key: keys[0] });
  await until(() => asRoot("sys/mounts/pki", { type: "pki" }));
  for (const port of others) {
    const leader = { leader_api_addr: `https://127.0.0.1:${first}`, leader_ca_cert: authority };
    await until(() => call(port, "sys/storage/raft/join", leader));
    await call(port, "sys/unseal", { key: keys[0] });
  }
  await asRoot("pki/root/generate/internal", { common_name: "ca", ttl: "720h", ...KEY });
  await asRoot("pki/roles/device", { allow_any_name: true, ttl: "12h", ...KEY });
  await asRoot("sys/policies/acl/device", { policy: 'path "pki/sign/device" { capabilities = ["update"] }' });
  await until(async () => {
    type Raft = { data: { config: { servers: { voter: boolean }[] } } };
    const { servers } = (await asRoot<Raft>("sys/storage/raft/configuration")).data.config;
    if (servers.filter(({ voter }) => voter).length < NODES) throw new Error("not all nodes of Vault vote yet");
  });
  const created = await asRoot<{ auth: { client_token: string } }>("auth/token/create", { policies: ["device"] });
  return created.auth.client_token;
}
