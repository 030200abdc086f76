/** Servers and a browser of third parties on loopback, each with the files that `device run` writes into a folder. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import {
  chmodSync,
  chownSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { freePorts } from "../../src/base/net/free-ports.js";
import { accepts } from "../../src/base/net/port-probe.js";
import { run } from "../tools.js";
import { guarded } from "./processes.js";
import { eventually } from "./waiting.js";

export const MIRROR = readFileSync(new URL("../../examples/nginx-mirror.conf", import.meta.url), "utf8");

const IS_ROOT = process.getuid?.() === 0;
/** PostgreSQL refuses to run as root. */
const UNPRIVILEGED = IS_ROOT ? { uid: 65_534, gid: 65_534 } : undefined;
const POSTGRESQL = "/usr/lib/postgresql";

/** Returns the path of a program of the PostgreSQL server, which Debian keeps out of PATH. */
export function postgresProgram(name: string): string {
  const [version] = existsSync(POSTGRESQL) ? readdirSync(POSTGRESQL).toReversed() : [];
  return version === undefined ? name : join(POSTGRESQL, version, "bin", name);
}

/** Returns whether a process has a handler for a signal, by the mask SigCgt of proc_pid_status(5). */
function handles(pid: number, signal: number): boolean {
  const [, mask] = /^SigCgt:\s*(\w+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8")) ?? [];
  return (BigInt(`0x${mask}`) & (1n << BigInt(signal - 1))) !== 0n;
}

export interface Running {
  readonly pid: number;
  /** Resolves when the program has printed a match. */
  until(printed: RegExp): Promise<string>;
  /** Sends a signal, and returns the exit code. */
  stop(signal: NodeJS.Signals): Promise<number | null>;
}

interface Started extends Running {
  readonly child: ChildProcess;
  readonly ended: Promise<unknown>;
}

export class Programs {
  readonly #running: Started[] = [];
  readonly #folders: string[] = [];
  /** Further variables for the servers that start from now on. */
  variables: NodeJS.ProcessEnv = {};

  /** Ends all programs, and removes their folders. */
  async stop(): Promise<void> {
    // The last first, since kube-apiserver does not end without its etcd.
    for (const program of this.#running.splice(0).toReversed()) await program.stop("SIGINT");
    for (const folder of this.#folders.splice(0)) rmSync(folder, { recursive: true, force: true });
  }

  #folder(): string {
    const folder = mkdtempSync(join(tmpdir(), "swarmkeep-test-"));
    this.#folders.push(folder);
    return folder;
  }

  #start(program: string, words: readonly string[], cwd: string, user?: typeof UNPRIVILEGED): Running {
    const env = { ...process.env, ...this.variables };
    const child = spawn(program, words, { cwd, env, stdio: ["ignore", "pipe", "pipe"], ...user });
    guarded(child);
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (text) => (output += text));
    const printed = async (pattern: RegExp): Promise<string> => {
      if (pattern.test(output)) return output;
      throw new Error(output);
    };
    const started: Started = {
      child,
      ended: once(child, "exit"),
      pid: child.pid as number,
      until: (pattern) => eventually(`${program} prints ${pattern}`, () => printed(pattern)),
      async stop(signal) {
        child.kill(signal);
        await started.ended;
        return child.exitCode;
      },
    };
    this.#running.push(started);
    return started;
  }

  /** Starts a script in this version of Node. */
  node(words: readonly string[], cwd: string): Running {
    return this.#start(process.execPath, words, cwd);
  }

  /** Has the last program read its files again, and waits until it prints a match. */
  async reload(printed: RegExp): Promise<void> {
    const { child, until } = this.#running.at(-1) as Started;
    child.kill(child.spawnfile === "haproxy" ? "SIGUSR2" : "SIGHUP");
    await until(printed);
  }

  /** Starts HAProxy with examples/haproxy.cfg, changed by `edit`. @returns its port */
  async haproxy(files: string, edit: (example: string) => string): Promise<number> {
    const [port = 0] = await freePorts(1);
    const config = join(this.#folder(), "haproxy.cfg");
    const example = readFileSync(new URL("../../examples/haproxy.cfg", import.meta.url), "utf8");
    writeFileSync(config, edit(example).replace(":8443 ", `:${port} `).replace("\nglobal", "$&\n  nbthread 1"));
    const master = this.#start("haproxy", ["-W", "-db", "-f", config], files);
    await master.until(/Loading success/);
    // The master prints that line while it still ignores the signal for a reload.
    await eventually(
      "haproxy handles SIGUSR2",
      async () => handles(master.pid, constants.signals.SIGUSR2) || undefined,
    );
    return port;
  }

  /** Starts nginx with examples/nginx-mirror.conf and further directives. @returns its address */
  async mirror(validatorPorts: number | readonly number[], directives = "", example = MIRROR): Promise<string> {
    const [[port = 0], folder] = [await freePorts(1), this.#folder()];
    const config = example
      .replace(/server 127.0.0.1:7480.*;/g, (line) =>
        [validatorPorts]
          .flat()
          .map((one) => line.replace("7480", String(one)))
          .join(" "),
      )
      .replace(":8080;", `:${port}; ${directives}`)
      .replace("error_log stderr;", `error_log stderr notice; daemon off; ${IS_ROOT ? "user root;" : ""}`);
    writeFileSync(join(folder, "nginx.conf"), config);
    await this.#start("nginx", ["-e", "stderr", "-p", folder, "-c", "nginx.conf"], folder).until(
      /start worker process/,
    );
    return `http://127.0.0.1:${port}`;
  }

  /**
   * Starts Squid as a caching forward proxy to 127.0.0.1, with the rules for freshness of Debian's configuration.
   * @param directives precede its own rules of access
   * @returns its address, and a function that reads its log of requests
   */
  async squid(directives = ""): Promise<{ readonly address: string; log(): string }> {
    const [[port = 0], folder] = [await freePorts(1), this.#folder()];
    const config = String.raw`
      http_port 127.0.0.1:${port}
      ${directives}
      acl loopback dst -n 127.0.0.1
      http_access allow loopback
      http_access deny all
      refresh_pattern -i (/cgi-bin/|\?) 0 0% 0
      refresh_pattern . 0 20% 4320
      visible_hostname proxy.test
      pinger_enable off
      dns_nameservers 127.0.0.1
      udp_incoming_address 127.0.0.1
      pid_filename none
      netdb_filename none
      cache_log /dev/null
      access_log stdio:${folder}/access.log
      shutdown_lifetime 0 seconds
    `;
    writeFileSync(join(folder, "squid.conf"), config);
    if (UNPRIVILEGED) chownSync(folder, UNPRIVILEGED.uid, UNPRIVILEGED.gid);
    // The name keeps its shared memory apart from that of other instances.
    const words = ["-N", "-d", "1", "-n", `test${port}`, "-f", join(folder, "squid.conf")];
    await this.#start("squid", words, folder, UNPRIVILEGED).until(/Accepting HTTP Socket connections/);
    const address = `127.0.0.1:${port}`;
    // Squid prints that line before it listens.
    await eventually("squid listens", async () => (await accepts(address)) || undefined);
    return { address, log: () => readFileSync(join(folder, "access.log"), "utf8") };
  }

  /** Starts tinyproxy with further directives. @returns its address */
  async tinyproxy(directives: string): Promise<string> {
    const [[port = 0], folder] = [await freePorts(1), this.#folder()];
    writeFileSync(join(folder, "tinyproxy.conf"), `Port ${port}\nListen 127.0.0.1\n${directives}\n`);
    await this.#start("tinyproxy", ["-d", "-c", "tinyproxy.conf"], folder).until(/Accepting connections/);
    return `127.0.0.1:${port}`;
  }

  /** Starts nginx with a configuration for the port 8443, whose paths are relative to `files`. @returns its port */
  async nginx(files: string, example: string): Promise<number> {
    const [port = 0] = await freePorts(1);
    const config = withSnippet(example)
      .replaceAll(":8443 ", `:${port} `)
      .replace("daemon off; ", "")
      .replace("error_log stderr;", `error_log stderr notice; daemon off; ${IS_ROOT ? "user root;" : ""}`);
    writeFileSync(join(files, "nginx.conf"), config);
    await this.#start("nginx", ["-e", "stderr", "-p", files, "-c", "nginx.conf"], files).until(/start worker process/);
    return port;
  }

  /** Starts mosquitto with examples/mosquitto.conf. The first parameters are those of `prepareBroker`. */
  async mosquitto(
    files: string,
    isOfMesh = true,
    scopes: readonly string[] = [],
    earlierPort?: number,
  ): Promise<Running & { readonly port: number }> {
    const [port = 0] = earlierPort === undefined ? await freePorts(1) : [earlierPort];
    const config = join(this.#folder(), "mosquitto.conf");
    const example = readFileSync(new URL("../../examples/mosquitto.conf", import.meta.url), "utf8");
    // As its comment says for mbed TLS 2.
    const adapted = example.replace("8883", String(port)).replace("tls_version tlsv1.3", "tls_version tlsv1.2");
    prepareBroker(files, isOfMesh, scopes);
    writeFileSync(config, `${adapted}${IS_ROOT ? "user root\n" : ""}`);
    const openssl = fileURLToPath(new URL("../../examples/mosquitto-openssl.cnf", import.meta.url));
    const broker = this.#start("env", [`OPENSSL_CONF=${openssl}`, "mosquitto", "-v", "-c", config], files);
    await broker.until(/mosquitto version \S+ running/);
    return { ...broker, port };
  }

  /**
   * Starts PostgreSQL, whose user `postgres` connects by TLS with this password.
   * @param client the common name of the only client, which logs in by a certificate under `ca.crt` instead
   * @returns its port
   */
  async postgres(files: string, password: string, client?: string): Promise<number> {
    const [port = 0] = await freePorts(1);
    const cwd = this.#folder();
    for (const name of ["tls.crt", "tls.key", "ca.crt"]) copyFileSync(join(files, name), join(cwd, name));
    writeFileSync(join(cwd, "password"), password);
    chmodSync(join(cwd, "tls.key"), 0o600);
    for (const name of UNPRIVILEGED ? ["", ...readdirSync(cwd)] : []) chownSync(join(cwd, name), 65_534, 65_534);
    const init = [
      "-D",
      "data",
      "-U",
      "postgres",
      "--no-sync",
      "--no-locale",
      "--pwfile=password",
      "-A",
      "scram-sha-256",
    ];
    execFileSync(postgresProgram("initdb"), init, { cwd, stdio: "pipe", ...UNPRIVILEGED });
    const method = client === undefined ? "scram-sha-256" : "cert map=devices";
    writeFileSync(join(cwd, "data", "pg_hba.conf"), `hostssl all all 127.0.0.1/32 ${method}\n`);
    const tls = ["--ssl=on", `--ssl_cert_file=${cwd}/tls.crt`, `--ssl_key_file=${cwd}/tls.key`];
    if (client !== undefined) {
      writeFileSync(join(cwd, "data", "pg_ident.conf"), `devices ${client} postgres\n`);
      tls.push(`--ssl_ca_file=${cwd}/ca.crt`);
    }
    const place = ["-D", "data", "-h", "127.0.0.1", "-p", String(port), "-k", "", "-F"];
    await this.#start(postgresProgram("postgres"), [...place, ...tls], cwd, UNPRIVILEGED).until(/ready to accept conn/);
    return port;
  }

  /** Starts both ends of a tunnel without a network device. Each checks the other's key usage, revocation and any given name. */
  async openvpn(
    server: { files: string; name?: string },
    client: { files: string; name?: string },
  ): Promise<Running[]> {
    const [first = 0, second = 0] = await freePorts(2);
    const common = "--dev null --verb 3 --ca root.pem --cert tls.crt --key tls.key --crl-verify crl.pem";
    const end = (files: string, words: string): Running =>
      this.#start("openvpn", `${common} --local 127.0.0.1 --remote 127.0.0.1 ${words}`.split(" "), files);
    const peer = (role: string, name?: string): string =>
      `--remote-cert-tls ${role}${name === undefined ? "" : ` --verify-x509-name ${name} name`}`;
    const listening = end(
      server.files,
      `--lport ${first} --rport ${second} --tls-server --dh none ${peer("client", client.name)}`,
    );
    await listening.until(/link local/);
    return [
      listening,
      end(client.files, `--lport ${second} --rport ${first} --tls-client ${peer("server", server.name)}`),
    ];
  }

  /**
   * Starts kube-apiserver with RBAC, and its etcd.
   * @param clientCa the file of the CAs whose certificates log in
   * @param token logs the administrator in
   * @returns its port, which may not be ready yet
   */
  async kubernetes(files: string, clientCa: string, token: string): Promise<number> {
    const [[port = 0, ...ofEtcd], cwd] = [await freePorts(3), this.#folder()];
    const [store, peer] = ofEtcd.map((one) => `http://127.0.0.1:${one}`);
    const urls = `--listen-client-urls=${store} --advertise-client-urls=${store} --listen-peer-urls=${peer}`;
    const cluster = `--initial-advertise-peer-urls=${peer} --initial-cluster=default=${peer}`;
    await this.#start("etcd", `${urls} ${cluster}`.split(" "), cwd).until(/serving insecure client requests/);
    writeFileSync(join(cwd, "tokens.csv"), `${token},administrator,1,system:masters\n`);
    const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    writeFileSync(join(cwd, "accounts.key"), privateKey.export({ format: "pem", type: "sec1" }));
    const options = {
      "etcd-servers": store,
      "bind-address": "127.0.0.1",
      "advertise-address": "127.0.0.1",
      // The default refuses a loopback address.
      "endpoint-reconciler-type": "none",
      "secure-port": port,
      "tls-cert-file": join(files, "tls.crt"),
      "tls-private-key-file": join(files, "tls.key"),
      "client-ca-file": clientCa,
      "authorization-mode": "RBAC",
      "token-auth-file": "tokens.csv",
      // Required, although nothing uses a service account.
      "service-account-issuer": "test",
      "service-account-key-file": "accounts.key",
      "service-account-signing-key-file": "accounts.key",
    };
    const words = Object.entries(options).map(([name, value]) => `--${name}=${value}`);
    await this.#start("kube-apiserver", words, cwd).until(/Serving securely/);
    return port;
  }

  /** Returns the page of a server on loopback in Chromium, with one root added to a new profile. No other name resolves. */
  async chromium(root: string, name: string, port: number): Promise<string> {
    const home = this.#folder();
    const database = join(home, ".pki", "nssdb");
    mkdirSync(database, { recursive: true });
    execFileSync("certutil", ["-N", "-d", `sql:${database}`, "--empty-password"]);
    execFileSync("certutil", ["-A", "-d", `sql:${database}`, "-n", "root", "-t", "C,,", "-i", root]);
    const quiet =
      "--headless --no-sandbox --no-first-run --no-proxy-server --disable-gpu --disable-background-networking --disable-component-update";
    const words = [
      ...quiet.split(" "),
      `--user-data-dir=${home}/profile`,
      `--host-resolver-rules=MAP ${name} 127.0.0.1, MAP * ~NOTFOUND`,
    ];
    return (await run("env", [`HOME=${home}`, "chromium", ...words, "--dump-dom", `https://${name}:${port}/`], "", 180))
      .stdout;
  }
}

/** Lets a configuration of nginx include the checkout's snippet, in place of an installed one. */
export function withSnippet(config: string): string {
  const snippet = fileURLToPath(new URL("../../deploy/nginx/gateway.conf", import.meta.url));
  return config.replace(/include \S*gateway\.conf;/g, `include "${snippet}";`);
}

/** Returns a change of examples/haproxy.cfg: it admits this scope, and answers with the common name itself. */
export function answeringFor(scope: string, anchors: string): (example: string) => string {
  return (example) =>
    example
      .replace("grp:city/lamps", scope)
      .replace("ca-file ca.crt", `ca-file ${anchors}`)
      .replace("default_backend service", 'http-request return content-type text/plain lf-string "%[ssl_c_s_dn(cn)]"');
}

/**
 * Adds the files that examples/mosquitto.conf needs besides those of `device run`.
 * @param isOfMesh false if `ca.crt` is that of another CA
 * @param scopes the admitted scopes; all if there are none
 */
export function prepareBroker(files: string, isOfMesh = true, scopes: readonly string[] = []): void {
  for (const name of ["mosquitto.acl", "mosquitto-ca.sh"])
    copyFileSync(new URL(`../../examples/${name}`, import.meta.url), join(files, name));
  if (isOfMesh)
    execFileSync("sh", ["mosquitto-ca.sh", "ca.crt", "devices-ca.crt", ...(scopes.length === 0 ? ["all"] : scopes)], {
      cwd: files,
    });
  else copyFileSync(join(files, "ca.crt"), join(files, "devices-ca.crt"));
}
