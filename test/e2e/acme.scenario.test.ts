/**
 * Scenario: ACME clients get certificates for servers (docs/other-software/interoperability.md). Each validator has a name server of its
 * own, like validators in different networks. Tests are skipped with a message without their program.
 */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import { pem } from "../../src/base/encoding/pem.js";
import { meshLabel, scopeDomain } from "../../src/base/encoding/x509/x509-names.js";
import { type AcmeCredential, makeAcmeCredential } from "../../src/fleet/acme-credential.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { type Ran, run, withTool } from "../tools.js";
import { type Fleet, SCOPE, makeFleet } from "./devices.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { estWithTwins } from "./est-twins.js";
import { type NameServer, startNameServer } from "./name-server.js";
import { giveFleetIssuer } from "../../src/fleet/fleet-issuer.js";
import { ownNameCases } from "./own-name-cases.js";
import { succeed } from "./processes.js";
import { eventually } from "./waiting.js";

const SIZE = 4;
/** A client waits for its challenges, on a busy machine too. */
const CLIENT_SECONDS = 120;
/** Where the clients listen on the ports 80 and 443. */
const ADDRESS = "127.41.80.2";

describe("ACME", () => {
  if (process.getuid?.() !== 0) {
    it.skip("run these tests as a user who can open port 80");
    return;
  }

  let mesh: ScenarioMesh;
  let fleet: Fleet;
  let domain: string;
  const views: NameServer[] = [];
  let p256Ports: number[];
  tellLogsOnFailure(() => mesh);

  const file = (name: string): string => join(mesh.folder, name);
  const directory = (validator: number): string =>
    `https://127.0.0.1:${mesh.validator(validator).place.estPort}/acme/directory`;
  const credential = (position: number): Promise<AcmeCredential> =>
    makeAcmeCredential(mesh.ledger, mesh.registrar, fleet.batch, {
      index: fleet.batch.facts.base + position,
      lifetimeSeconds: 3_600,
    });
  /** Adds a name for the first validators. */
  function publish(name: string, validators = SIZE): string {
    for (const view of views.slice(0, validators)) view.addresses.set(`${name}.${domain}`, ADDRESS);
    return `${name}.${domain}`;
  }
  function expectCertificate(path: string, name: string): void {
    const chain = ["-x509_strict", "-purpose", "sslserver", "-verify_hostname", name, "-CAfile", file("root.pem")];
    execFileSync("openssl", ["verify", ...chain, "-untrusted", path, path], { stdio: "pipe" });
  }

  before(async () => {
    for (let i = 0; i < SIZE; i++) views.push(await startNameServer());
    p256Ports = await freePorts(SIZE);
    mesh = await ScenarioMesh.found({
      validators: SIZE,
      settings: (number) => ({
        p256Listen: `127.0.0.1:${p256Ports[number - 1]}`,
        acmeNetworks: [ADDRESS],
        acmeResolvers: [(views[number - 1] as NameServer).endpoint],
      }),
    });
    writeFileSync(file("root.pem"), pem("CERTIFICATE", mesh.mesh.rootCertificate));
    domain = scopeDomain(meshLabel(mesh.mesh.meshId), SCOPE);
    const lot = { join: "identity-key", keyType: KEY_TYPE.ed25519, count: 4 } as const;
    fleet = await makeFleet(mesh, [lot], { maximumLifetime: 3_600, quota: 8 });
    await eventually("every validator shows its certificate", async () => {
      for (let number = 1; number <= SIZE; number++) {
        const { code, stderr } = await run("curl", ["-sSf", "--cacert", file("root.pem"), directory(number)]);
        if (code !== 0) throw new Error(stderr);
      }
      return true;
    });
  });
  after(() => views.forEach((view) => view.close()));

  withTool("certbot", "ACME by certbot", () => {
    const certbot = (...args: readonly string[]): Promise<Ran> => {
      const folders = ["config", "work", "logs"].flatMap((name) => [`--${name}-dir`, file(`certbot-${name}`)]);
      const trust = `REQUESTS_CA_BUNDLE=${file("root.pem")}`;
      return run("env", [trust, "certbot", ...args, "-n", ...folders], "", CLIENT_SECONDS);
    };

    it("certbot gets a certificate by http-01 once t validators reach its server, renews and revokes it", async () => {
      const { keyId, hmacKey } = await credential(0);
      const account = [
        "--eab-kid",
        keyId,
        "--eab-hmac-key",
        hmacKey,
        "--agree-tos",
        "--register-unsafely-without-email",
      ];
      const how = ["--standalone", "--http-01-address", ADDRESS, "--server", directory(1)];
      const order = (): Promise<Ran> => certbot("certonly", ...how, ...account, "-d", `shop.${domain}`);
      const name = publish("shop", 2);
      const refused = await order();
      expect(refused.code).to.equal(1);
      expect(refused.stdout + refused.stderr).to.include("cannot be resolved");
      publish("shop", 3);
      const { code, stdout, stderr } = await order();
      expect(code, stdout + stderr).to.equal(0);
      const path = file(`certbot-config/live/${name}/fullchain.pem`);
      expectCertificate(path, name);
      const before = readFileSync(path, "utf8");
      const renewed = await certbot("renew", "--no-random-sleep-on-renew");
      expect(renewed.code, renewed.stdout + renewed.stderr).to.equal(0);
      expect(readFileSync(path, "utf8")).not.to.equal(before);
      expectCertificate(path, name);

      const options = ["--server", directory(2), "--cert-path", path, "--no-delete-after-revoke"];
      const key = ["--key-path", file(`certbot-config/live/${name}/privkey.pem`), "--reason", "keycompromise"];
      const revoked = await certbot("revoke", ...options, ...key);
      expect(revoked.code, revoked.stdout + revoked.stderr).to.equal(0);
      await eventually("the revocation list has the certificate", async () => {
        const url = `https://127.0.0.1:${mesh.validator(3).place.port}/crl/mesh.crl`;
        await run("curl", ["-sSf", "--cacert", file("root.pem"), "-o", file("crl.der"), url]);
        await run("openssl", ["crl", "-inform", "DER", "-in", file("crl.der"), "-out", file("crl.pem")]);
        const checks = ["-crl_check", "-CAfile", file("root.pem"), "-CRLfile", file("crl.pem"), "-untrusted", path];
        return (await run("openssl", ["verify", ...checks, path])).stderr.includes("certificate revoked") || undefined;
      });
    });
  });

  withTool("lego", "ACME by lego", () => {
    it("lego gets a certificate by tls-alpn-01, and renews it by dns-01 at another validator", async () => {
      const { keyId, hmacKey } = await credential(1);
      const name = publish("till");
      const hook = file("lego-hook");
      writeFileSync(hook, `#!/bin/sh\n[ "$1" = cleanup ] || echo "$3" > ${file("lego-text")}\n`, { mode: 0o755 });
      const lego = async (validator: number, ...args: readonly string[]): Promise<void> => {
        const account = ["--eab", "--kid", keyId, "--hmac", hmacKey, "--email", "a@b.example", "--accept-tos"];
        const env = [`LEGO_CA_CERTIFICATES=${file("root.pem")}`, `EXEC_PATH=${hook}`, "EXEC_PROPAGATION_TIMEOUT=2"];
        const place = ["--server", directory(validator), "--path", file(`lego-${validator}`), "-d", name];
        const { code, stdout, stderr } = await run(
          "env",
          [...env, "lego", ...place, ...account, ...args],
          "",
          CLIENT_SECONDS,
        );
        expect(code, stdout + stderr).to.equal(0);
        expectCertificate(file(`lego-${validator}/certificates/${name}.crt`), name);
      };
      await lego(2, "--tls", "--tls.port", `${ADDRESS}:443`, "run");
      // The name servers publish what lego's hook wrote.
      const copying = setInterval(() => {
        try {
          const text = readFileSync(file("lego-text"), "utf8").trim();
          for (const view of views) view.texts.set(`_acme-challenge.${name}`, text);
        } catch {
          // Not written yet.
        }
      }, 50);
      const resolver = ["--dns.disable-cp", "--dns.resolvers", (views[0] as NameServer).endpoint];
      await lego(3, "--dns", "exec", ...resolver, "run").finally(() => clearInterval(copying));
    });
  });

  describe("with the P-256 issuer", () => {
    const root = (): string => file("roots/p256-root.pem");
    const base = (validator: number): string => `https://127.0.0.1:${p256Ports[validator - 1]}`;

    before(async () => {
      const operator = ["--data", file("operator")];
      await succeed(["mesh", "issuer", "add", "--yes", ...operator]);
      await succeed(["mesh", "issuer", "show", "--out", file("roots"), ...operator]);
      await eventually("every validator shows its twin, and has the lists' twins", async () => {
        for (let number = 1; number <= SIZE; number++) {
          const { code, stderr } = await run("curl", ["-sSf", "--cacert", root(), `${base(number)}/crl/mesh-p256.pem`]);
          if (code !== 0) throw new Error(stderr);
        }
        return true;
      });
    });

    withTool("certbot", "ACME with twins by certbot", () => {
      it("certbot gets a chain under the P-256 root alone, and revokes with it", async () => {
        const folders = ["config", "work", "logs"].flatMap((name) => [`--${name}-dir`, file(`p256-${name}`)]);
        async function certbot(validator: number, ...args: readonly string[]): Promise<void> {
          const all = [...args, "--server", `${base(validator)}/acme/directory`, "-n", ...folders];
          const ran = await run("env", [`REQUESTS_CA_BUNDLE=${root()}`, "certbot", ...all], "", CLIENT_SECONDS);
          expect(ran.code, ran.stdout + ran.stderr).to.equal(0);
        }
        const [{ keyId, hmacKey }, name] = [await credential(3), publish("gate")];
        const account = [`--eab-kid=${keyId}`, `--eab-hmac-key=${hmacKey}`, "--register-unsafely-without-email"];
        await certbot(
          1,
          "certonly",
          "--standalone",
          "--http-01-address",
          ADDRESS,
          "--agree-tos",
          ...account,
          "-d",
          name,
        );
        const path = file(`p256-config/live/${name}/fullchain.pem`);
        async function verdict(): Promise<string> {
          await run("curl", ["-sSf", "--cacert", root(), "-o", file("p256.pem"), `${base(3)}/crl/mesh-p256.pem`]);
          const checks = ["-x509_strict", "-verify_hostname", name, "-crl_check_all", "-CRLfile", file("p256.pem")];
          const ran = await run("openssl", ["verify", ...checks, "-CAfile", root(), "-untrusted", path, path]);
          return ran.stdout + ran.stderr;
        }
        expect(await verdict()).to.include(": OK");
        const key = ["--key-path", file(`p256-config/live/${name}/privkey.pem`), "--no-delete-after-revoke"];
        await certbot(2, "revoke", "--cert-path", path, ...key);
        await eventually(
          "the list's twin has it",
          async () => (await verdict()).includes("certificate revoked") || undefined,
        );
      });
    });

    withTool("certbot", "routine revocation by certbot", () => {
      it("certbot gets its fleet's issuer at the first port, and revokes a superseded RSA certificate alone", async () => {
        const fleetId = fleet.batch.facts.registered?.fleetId as number;
        const choose = async (issuer: "p256" | "ed25519"): Promise<unknown> =>
          giveFleetIssuer(mesh.ledger, await mesh.clients(), mesh.registrar, fleetId, { issuer });
        const folders = ["config", "work", "logs"].flatMap((name) => [`--${name}-dir`, file(`routine-${name}`)]);
        const certbot = (...args: readonly string[]): Promise<Ran> =>
          run(
            "env",
            [`REQUESTS_CA_BUNDLE=${file("root.pem")}`, "certbot", ...args, "--server", directory(1), "-n", ...folders],
            "",
            CLIENT_SECONDS,
          );
        const succeeds = async (...args: readonly string[]): Promise<void> => {
          const { code, stdout, stderr } = await certbot(...args);
          expect(code, stdout + stderr).to.equal(0);
        };
        // The device of the previous test, which has revoked a certificate.
        const [{ keyId, hmacKey }, name] = [await credential(3), publish("dock")];
        const account = [`--eab-kid=${keyId}`, `--eab-hmac-key=${hmacKey}`, "--register-unsafely-without-email"];
        const how = ["certonly", "--standalone", "--http-01-address", ADDRESS, "--key-type", "rsa", "-d", name];
        const version = (number: number): string => file(`routine-config/archive/${name}/fullchain${number}.pem`);
        await succeeds(...how, "--agree-tos", ...account);
        const revoke = [
          "revoke",
          "--cert-path",
          file("superseded.pem"),
          "--reason",
          "superseded",
          "--no-delete-after-revoke",
        ];
        writeFileSync(file("superseded.pem"), readFileSync(version(1)));
        await succeeds(...revoke);
        expect((await certbot(...revoke)).code).to.equal(1);
        expect(readFileSync(file("routine-logs/letsencrypt.log"), "utf8")).to.include("error:alreadyRevoked");
        await choose("p256");
        await succeeds(...how, "--force-renewal").finally(() => choose("ed25519"));

        const verdict = async (
          path: string,
          authority: string,
          list: string,
          ...convert: readonly string[]
        ): Promise<string> => {
          const url = `https://127.0.0.1:${mesh.validator(4).place.port}/crl/${list}`;
          await run("curl", ["-sSf", "--cacert", file("root.pem"), "-o", file("list"), url]);
          if (convert.length > 0) await run("openssl", ["crl", ...convert, "-in", file("list"), "-out", file("list")]);
          const checks = ["-x509_strict", "-crl_check", "-CRLfile", file("list"), "-CAfile", authority];
          const { stdout, stderr } = await run("openssl", ["verify", ...checks, "-untrusted", path, path]);
          return stdout + stderr;
        };
        await eventually("the list has the first certificate", async () => {
          const said = await verdict(version(1), file("root.pem"), "mesh.crl", "-inform", "DER");
          return said.includes("certificate revoked") || undefined;
        });
        const own = `https://127.0.0.1:${mesh.validator(4).place.port}/v1/drl/proof/${fleet.batch.facts.base}`;
        const { stdout: head } = await run("curl", ["-sSf", "--cacert", file("root.pem"), "-D-", "-o/dev/null", own]);
        expect(head, "the hint for small servers").to.match(/^swarmkeep-entries: \d+\r$/m);
        expect(await verdict(version(2), root(), "mesh-p256.pem")).to.include(": OK");
        expect(await mesh.ledger.contracts.revocations.isRevoked(fleet.batch.facts.base + 3)).to.equal(false);
      });
    });

    it("A P-256 leaf without a valid twin renews or revokes anything: impossible by EST", () =>
      estWithTwins(mesh, base, readFileSync(root(), "utf8")));

    describe("and own names", () =>
      ownNameCases(() => ({ mesh, views, address: ADDRESS, p256: { base: base(1), root: root() } })));
  });
});
