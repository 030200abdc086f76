/**
 * Scenario: people change the directory of the ACME client that they run, and add a credential. All clients have their default
 * keys, names below the user's domain, and one address: HAProxy in front of five validators, of which four are in office.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { type Server, createServer } from "node:http";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { pem } from "../../src/base/encoding/pem.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { makeAcmeCredential } from "../../src/fleet/acme-credential.js";
import { run, withTool } from "../tools.js";
import { type Fleet, makeFleet } from "./devices.js";
import { ON_DEMAND, rotate } from "./epochs.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { type NameServer, startNameServer } from "./name-server.js";
import { grantOwnNames } from "./own-names.js";
import { guarded, succeed } from "./processes.js";
import { eventually } from "./waiting.js";

const DOMAIN = "example.test";
/** Where the web server with the challenges, Caddy and traefik listen, and from where HAProxy connects. */
const ADDRESS = { webroot: "127.41.81.2", caddy: "127.41.81.3", traefik: "127.41.81.4", proxy: "127.41.81.9" } as const;
const CLIENT_SECONDS = 180;
const inCheckout = (path: string): string => fileURLToPath(new URL(`../../${path}`, import.meta.url));

type Environment = Record<string, string>;

describe("ACME clients at their defaults, behind one address", function () {
  this.timeout(900_000);
  if (process.getuid?.() !== 0) {
    it.skip("run these tests as a user who can open port 80");
    return;
  }

  withTool("haproxy", "ACME behind HAProxy", () => {
    let mesh: ScenarioMesh;
    let fleet: Fleet;
    let names: NameServer;
    let web: Server;
    let directory: string;
    let devices = 0;
    let proxyLog = "";
    const servers: ChildProcess[] = [];
    /** Paths of chains, and whether their clients have revoked them. */
    const issued = new Map<string, boolean>();
    tellLogsOnFailure(() => mesh);

    const file = (...path: string[]): string => join(mesh.folder, ...path);
    function serve(command: string, args: readonly string[], env: Environment): ChildProcess {
      const child = spawn(command, args, {
        env: { PATH: process.env["PATH"], ...env },
        stdio: ["ignore", "pipe", "ignore"],
      });
      guarded(child);
      servers.push(child);
      return child;
    }
    /** Gives a client a folder, a name and the credential of another device. */
    async function customer(label: string, address: string = ADDRESS.webroot) {
      const order = { index: fleet.batch.facts.base + devices++, lifetimeSeconds: 3_600 };
      const { keyId, hmacKey } = await makeAcmeCredential(mesh.ledger, mesh.registrar, fleet.batch, order);
      const [NAME, FOLDER, ROOT] = [`${label}.${DOMAIN}`, file(label), file("root.pem")];
      names.addresses.set(NAME, address);
      mkdirSync(FOLDER);
      const trust = {
        REQUESTS_CA_BUNDLE: ROOT,
        LEGO_CA_CERTIFICATES: ROOT,
        SSL_CERT_FILE: ROOT,
        NODE_EXTRA_CA_CERTS: ROOT,
      };
      const env = { DIRECTORY: directory, KEY_ID: keyId, HMAC_KEY: hmacKey, NAME, FOLDER, ROOT, WEBROOT: file("www") };
      return { ...env, ...trust, CURL_CA_BUNDLE: ROOT, HOME: FOLDER, XDG_DATA_HOME: FOLDER, XDG_CONFIG_HOME: FOLDER };
    }
    async function client(env: Environment, ...words: readonly string[]): Promise<void> {
      const variables = Object.entries(env).map((pair) => pair.join("="));
      const { code, stdout, stderr } = await run("env", [...variables, ...words], "", CLIENT_SECONDS);
      expect(code, `${words.join(" ").slice(0, 80)}: ${stdout}${stderr}`).to.equal(0);
    }
    async function verdict(path: string, ...checks: readonly string[]): Promise<string> {
      const words = [
        "verify",
        "-purpose",
        "sslserver",
        "-CAfile",
        file("root.pem"),
        ...checks,
        "-untrusted",
        path,
        path,
      ];
      const { stdout, stderr } = await run("openssl", words);
      return stdout + stderr;
    }
    /** Expects a valid chain that was not seen before, and returns the path of its copy. */
    async function expectNew(path: string, name: string): Promise<string> {
      const copy = file(`${name}-${new X509Certificate(readFileSync(path)).serialNumber}.pem`);
      expect(issued.has(copy), "it is the earlier certificate").to.equal(false);
      copyFileSync(path, copy);
      expect(await verdict(copy, "-x509_strict", "-verify_hostname", name)).to.include(": OK");
      issued.set(copy, false);
      return copy;
    }
    /** Issues, revokes, and renews: the revocation must leave the account alone. */
    async function life(name: string, path: string, steps: Record<"issue" | "revoke" | "renew", () => Promise<void>>) {
      await steps.issue();
      const first = await expectNew(path, name);
      await steps.revoke();
      issued.set(first, true);
      await steps.renew();
      await expectNew(path, name);
    }
    const served = (name: string, address: string, status: string): Promise<true> =>
      eventually(`${name} is served with a certificate of the mesh`, async () => {
        const to = ["--cacert", file("root.pem"), "--resolve", `${name}:443:${address}`, `https://${name}/`];
        const { stdout, stderr } = await run("curl", ["-sS", "-o", "/dev/null", "-w", "%{http_code}", ...to]);
        if (stdout !== status) throw new Error(stderr);
        return true as const;
      });
    /** Waits until the proxy has exactly the running members in office. */
    const untilProxied = (): Promise<true> =>
      eventually("HAProxy sends clients to the committee", async () => {
        const committee = (await mesh.ledger.contracts.groupKeys.committee()).map((one) => one.toLowerCase());
        const isRight = mesh.validators.every(({ place, isUp }) => {
          const changes = [...proxyLog.matchAll(new RegExp(`Server mesh/validator-${place.number} is (UP|DOWN)`, "g"))];
          return (changes.at(-1)?.[1] !== "DOWN") === (isUp && committee.includes(place.account.toLowerCase()));
        });
        const { code, stderr } = await run("curl", ["-sSf", "--cacert", file("root.pem"), directory]);
        if (code !== 0) throw new Error(stderr);
        return isRight || undefined;
      });

    before(async () => {
      names = await startNameServer();
      const [port = 0] = await freePorts(1);
      directory = `https://localhost:${port}/acme/directory`;
      const reached = { estEndpoint: `localhost:${port}`, estProxies: [ADDRESS.proxy] };
      mesh = await ScenarioMesh.found({
        validators: 5,
        parameters: { ...ON_DEMAND, committeeSize: 4 },
        settings: () => ({ ...reached, acmeNetworks: ["127.41.81.0/29"], acmeResolvers: [names.endpoint] }),
      });
      writeFileSync(file("root.pem"), pem("CERTIFICATE", mesh.mesh.rootCertificate));
      await succeed(["mesh", "names", "share", "localhost", "--data", file("operator")]);
      await grantOwnNames(mesh, DOMAIN);
      const lot = { join: "identity-key", keyType: KEY_TYPE.ed25519, count: 8 } as const;
      fleet = await makeFleet(mesh, [lot], { maximumLifetime: 3_600, quota: 8 });

      const challenges = file("www", ".well-known", "acme-challenge");
      mkdirSync(challenges, { recursive: true });
      web = createServer(({ url = "" }, answer) => {
        void readFile(join(challenges, basename(url))).then(
          (content) => answer.end(content),
          () => answer.writeHead(404).end(),
        );
      }).listen(80, ADDRESS.webroot);
      await once(web, "listening");
      const validators = mesh.validators.map(({ place }) => [
        `VALIDATOR_${place.number}`,
        `127.0.0.1:${place.estPort}`,
      ]);
      const places = { LISTEN: `127.0.0.1:${port}`, SOURCE: ADDRESS.proxy, ROOT: file("root.pem") };
      const proxy = serve("haproxy", ["-db", "-f", inCheckout("examples/haproxy-acme.cfg")], {
        ...places,
        ...Object.fromEntries(validators),
      });
      proxy.stdout?.on("data", (part: Buffer) => (proxyLog += part.toString()));
      await untilProxied();
    });
    after(async () => {
      for (const server of servers) server.kill();
      names?.close();
      web?.close();
      await mesh?.close();
    });

    withTool("certbot", "ACME by certbot", () => {
      it("certbot issues, revokes, renews and changes its contact", async () => {
        const env = await customer("certbot");
        const folders = ["config", "work", "logs"].map((name) => `--${name}-dir=${env.FOLDER}`);
        const certbot = (...words: string[]) =>
          client(env, "certbot", ...words, "-n", `--server=${directory}`, ...folders);
        const account = [
          `--eab-kid=${env.KEY_ID}`,
          `--eab-hmac-key=${env.HMAC_KEY}`,
          "--agree-tos",
          "-m",
          `ops@${DOMAIN}`,
        ];
        await life(env.NAME, join(env.FOLDER, "live", env.NAME, "fullchain.pem"), {
          issue: () =>
            certbot("certonly", "--webroot", "-w", env.WEBROOT, "-d", env.NAME, "--no-eff-email", ...account),
          revoke: () => certbot("revoke", "--cert-name", env.NAME, "--no-delete-after-revoke"),
          renew: () => certbot("renew", "--no-random-sleep-on-renew"),
        });
        // Another account at the same address takes the link in its nonces, so certbot has to repeat its second change.
        const other = (...words: string[]) =>
          client(env, "certbot", ...words, "-n", `--server=${directory}`, ...folders.map((one) => `${one}/other`));
        await other("register", "--no-eff-email", ...account);
        for (const [i, one] of [certbot, other, certbot].entries())
          await one("update_account", "--no-eff-email", "-m", `ops${i}@${DOMAIN}`);
        expect(readFileSync(join(env.FOLDER, "letsencrypt.log"), "utf8")).to.include("badNonce");
      });
    });

    withTool("lego", "ACME by lego", () => {
      it("lego issues, revokes and renews", async () => {
        const env = await customer("lego");
        const account = ["--eab", "--kid", env.KEY_ID, "--hmac", env.HMAC_KEY, "-m", `ops@${DOMAIN}`, "--accept-tos"];
        const place = ["-s", directory, "--path", env.FOLDER, "-d", env.NAME, "--http", "--http.webroot", env.WEBROOT];
        const lego = (...words: string[]) => client(env, "lego", ...place, ...account, ...words);
        await life(env.NAME, join(env.FOLDER, "certificates", `${env.NAME}.crt`), {
          issue: () => lego("run"),
          revoke: () => lego("revoke", "--keep"),
          renew: () => lego("renew", "--no-random-sleep"),
        });
      });
    });

    withTool("dehydrated", "ACME by dehydrated", () => {
      it("dehydrated issues, revokes and renews", async () => {
        const env = await customer("dehydrated");
        const folders = `BASEDIR=${env.FOLDER}\nWELLKNOWN=${env.WEBROOT}/.well-known/acme-challenge`;
        const settings = join(env.FOLDER, "config");
        writeFileSync(settings, `CA=${directory}\nEAB_KID=${env.KEY_ID}\nEAB_HMAC_KEY=${env.HMAC_KEY}\n${folders}\n`);
        const dehydrated = (...words: string[]) => client(env, "dehydrated", "-f", settings, ...words);
        await dehydrated("--register", "--accept-terms");
        const order = () => dehydrated("-c", "-d", env.NAME);
        const folder = join(env.FOLDER, "certs", env.NAME);
        const revoke = () => dehydrated("--revoke", join(folder, "cert.pem"));
        await life(env.NAME, join(folder, "fullchain.pem"), { issue: order, revoke, renew: order });
      });
    });

    it("acme-client of npm issues, changes its key, revokes and renews", async function () {
      if (process.env["SWARMKEEP_ACME_CLIENT"] === undefined) this.skip();
      const env = await customer("node");
      const step = (name: string) => () =>
        client(env, process.execPath, inCheckout("test/e2e/clients/acme-client.mjs"), name);
      await life(env.NAME, join(env.FOLDER, "chain.pem"), {
        issue: step("order"),
        revoke: () => step("change-key")().then(step("revoke")),
        renew: step("order"),
      });
    });

    withTool("caddy", "ACME by Caddy", () => {
      it("Caddy serves HTTPS with a certificate that it gets itself", async () => {
        const env = await customer("caddy", ADDRESS.caddy);
        const settings = join(env.FOLDER, "Caddyfile");
        const example = readFileSync(inCheckout("examples/Caddyfile"), "utf8");
        writeFileSync(settings, `{\n  admin off\n  default_bind ${ADDRESS.caddy}\n}\n${example}`);
        const caddy = serve("caddy", ["run", "--config", settings, "--adapter", "caddyfile"], env);
        await served(env.NAME, ADDRESS.caddy, "200").finally(() => caddy.kill());
      });
    });

    withTool("traefik", "ACME by traefik", () => {
      it("traefik serves HTTPS, and renews at its next start, since it assumes 90 days", async () => {
        const env = await customer("traefik", ADDRESS.traefik);
        const [routes, storage] = [join(env.FOLDER, "routes.yml"), join(env.FOLDER, "acme.json")];
        const router = { rule: `Host(\`${env.NAME}\`)`, service: "noop@internal", tls: { certResolver: "mesh" } };
        writeFileSync(routes, JSON.stringify({ http: { routers: { router } } }));
        const account = [`eab.kid=${env.KEY_ID}`, `eab.hmacencoded=${env.HMAC_KEY}`, `email=ops@${DOMAIN}`];
        const resolver = [`caserver=${directory}`, `storage=${storage}`, "tlschallenge", ...account];
        const words = [
          "--global.checknewversion=false",
          "--global.sendanonymoususage=false",
          `--entrypoints.tls.address=${ADDRESS.traefik}:443`,
          `--providers.file.filename=${routes}`,
          ...resolver.map((option) => `--certificatesresolvers.mesh.acme.${option}`),
        ];
        const stored = (): unknown => JSON.parse(readFileSync(storage, "utf8")).mesh.Certificates[0].certificate;
        const first = serve("traefik", words, env);
        await served(env.NAME, ADDRESS.traefik, "418");
        const before = await eventually("traefik has stored it", async () => stored());
        first.kill("SIGKILL");
        await once(first, "exit");
        const second = serve("traefik", words, env);
        await eventually("traefik has renewed", async () => stored() !== before || undefined);
        await served(env.NAME, ADDRESS.traefik, "418").finally(() => second.kill("SIGKILL"));
      });
    });

    withTool("cert-manager-client", "ACME by the client of cert-manager", () => {
      it("cert-manager's client finds its account by its key, also after a rotation and the loss of its validator", async () => {
        const env = await customer("cluster");
        const step = (name: string) => client(env, "cert-manager-client", name);
        await step("register");
        await life(env.NAME, join(env.FOLDER, "chain.pem"), {
          issue: () => step("order"),
          revoke: () => step("revoke"),
          async renew() {
            await rotate(mesh);
            await untilProxied();
            await step("order");
          },
        });
        const [, used] = [...proxyLog.matchAll(/ mesh\/validator-(\d) \d/g)].at(-1) ?? [];
        await mesh.validator(Number(used)).kill();
        await untilProxied();
        await step("order");
        await expectNew(join(env.FOLDER, "chain.pem"), env.NAME);
      });
    });

    it("the revocation list has the revoked certificates of these clients, and no others", async () => {
      // A validator that has left office serves its last list, which may be older than the last revocation.
      const committee = (await mesh.ledger.contracts.groupKeys.committee()).map((one) => one.toLowerCase());
      const member = mesh.validators.find(({ isUp, place }) => isUp && committee.includes(place.account.toLowerCase()));
      const { port } = member!.place;
      await eventually("OpenSSL refuses exactly the revoked ones", async () => {
        await run("curl", [
          "-sSf",
          "--cacert",
          file("root.pem"),
          "-o",
          file("crl"),
          `https://localhost:${port}/crl/mesh.crl`,
        ]);
        for (const [path, isRevoked] of issued) {
          expect(await verdict(path, "-crl_check", "-CRLfile", file("crl")), path).to.include(
            isRevoked ? "revoked" : ": OK",
          );
        }
        return true;
      });
    });
  });
});
