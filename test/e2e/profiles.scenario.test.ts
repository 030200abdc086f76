/** Scenario: follows the guide to profiles, and gives its fleets' certificates to the real programs. */
import { randomUUID } from "node:crypto";
import { copyFileSync, cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { pem } from "../../src/base/encoding/pem.js";
import { meshLabel, scopeDomain } from "../../src/base/encoding/x509/x509-names.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { readProfile } from "../../src/ca/core/profiles/profile.js";
import { readMeshState } from "../../src/committee/client/mesh-state.js";
import { makeAcmeCredential } from "../../src/fleet/acme-credential.js";
import { signFleetSettings } from "../../src/fleet/fleet-settings.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { type Readers, follow } from "../docs/guides/follow.js";
import { PROFILES } from "../docs/guides/pages.js";
import { pathWithProgram } from "../docs/guides/participants.js";
import { stepsOf } from "../docs/guides/steps.js";
import { Terminal } from "../docs/guides/terminal.js";
import { PYTHON, type Ran, run, withTool } from "../tools.js";
import { PROFILE_FAILPOINTS } from "./crashes.js";
import { SCOPE, makeFleet, untilRead } from "./devices.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { JoinedDevice } from "./joined-device.js";
import { command, succeed } from "./processes.js";
import { Programs, postgresProgram } from "./tls-programs.js";
import { PASSPHRASE, eventually } from "./waiting.js";

const JDBC_DRIVER = "/usr/share/java/postgresql.jar";
const STEPS = stepsOf(PROFILES);
const inCheckout = (path: string): string => fileURLToPath(new URL(`../../${path}`, import.meta.url));

withTool("curl", "profiles", () =>
  describe("the fleets of the guide to profiles", () => {
    let mesh: ScenarioMesh;
    let readers: Readers;
    let [gateway, meter, camera, robot] = [] as unknown as [JoinedDevice, JoinedDevice, JoinedDevice, JoinedDevice];
    const programs = new Programs();
    tellLogsOnFailure(() => mesh);

    const file = (...names: string[]): string => join(mesh.folder, "profiles", ...names);
    /** Each agent also writes the files of the P-256 issuer. */
    const twinFile = ({ name }: JoinedDevice, base = ""): string => file(name, "p256", base);

    /** Follows the steps of a section. @param replaced further texts of the page that differ */
    async function followSection(heading: string, replaced = {}, only = /./): Promise<void> {
      const steps = STEPS.filter(({ section, text }) => section === heading && only.test(text));
      expect(steps, heading).not.to.have.length(0);
      for (const step of steps) {
        const typed = await follow([step], { ...readers, replaced: { ...replaced, ...readers.replaced } });
        if (/ fleet register /.test(step.text))
          await readers.own.type(`FLEET=${/^fleet +(\d+)/m.exec(typed?.output() ?? "")?.[1]}`);
      }
    }

    /** Calls a server that has the files of a device. */
    function call(port: number, server: JoinedDevice, path: string, ...options: string[]): Promise<Ran> {
      const host = `${server.commonName}:${port}`;
      const to = ["--noproxy", "*", "--cacert", server.file("ca.crt"), "--resolve", `${host}:127.0.0.1`];
      return run("curl", ["-sS", ...to, ...options, `https://${host}${path}`]);
    }
    const showing = (files: string): string[] => ["--cert", join(files, "tls.crt"), "--key", join(files, "tls.key")];

    before(async function () {
      this.timeout(600_000);
      mesh = await ScenarioMesh.found({ validators: 4 });
      await succeed(["mesh", "issuer", "add", "--yes", `--data=${join(mesh.folder, "operator")}`]);
      const registrar = join(mesh.folder, "registrar-account");
      await (await createRegistrarFolder(registrar, PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
      await writeAccountKeystore(join(registrar, "account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
      cpSync(inCheckout("examples/profiles"), file(), { recursive: true });
      writeFileSync(file("root.pem"), pem("CERTIFICATE", mesh.mesh.rootCertificate));
      writeFileSync(file("password"), "secret", { mode: 0o600 });
      const EST = `127.0.0.1:${mesh.validator(2).place.estPort}`;
      const common = { HOME: file(), PATH: await pathWithProgram(), SWARMKEEP_PASSPHRASE: PASSPHRASE, EST };
      const terminalOf = (SWARMKEEP_DATA: string): Terminal => new Terminal(file(), { ...common, SWARMKEEP_DATA });
      readers = {
        own: terminalOf(registrar),
        validators: mesh.validators.map((one) => terminalOf(one.place.folder)),
        replaced: { "grp:plant": "grp:city" },
      };
      for (const heading of ["Clients and servers", "Grants"]) await followSection(heading);
      await untilRead(mesh, await mesh.ledger.endpoint.newestBlock());
      await followSection("Groups for Kubernetes");
      const { code, output } = await readers.own.type(
        "sed s/cameras/robots/ kubernetes.json > robots.json; sed s/C-/R-/ cameras.csv | " +
          "swarmkeep fleet add robots --profile robots.json --scope grp:city/robots --inventory - --out robot-tokens.csv",
      );
      expect(code, output()).to.equal(0);

      const store = ["--form=pkcs12-leaf", "--pkcs12-alias=user", `--pkcs12-password-file=${file("password")}`];
      const device = (name: string, ...options: string[]): JoinedDevice =>
        new JoinedDevice(file(), name, "ed25519", `--p256-out=${file(name, "p256")}`, ...options);
      [gateway, meter, camera, robot] = [device("GW-1"), device("M-001", ...store), device("C-001"), device("R-001")];
      await Promise.all(
        Object.entries({ gateway, meter, camera, robot }).map(async ([kind, one]) => {
          await one.join(readFileSync(file(`${kind}-tokens.csv`), "utf8"));
          const names = ["tls.crt", "crl.pem", "root.pem", "ca.crt", ...(one === meter ? ["tls.leaf.p12"] : [])];
          await one.until("has its twin", () => names.every((name) => existsSync(twinFile(one, name))));
        }),
      );
    });
    afterEach(() => programs.stop());
    after(async () => {
      await Promise.all([gateway, meter, camera, robot].map((one) => one?.stop()));
      await Promise.all([readers?.own, ...(readers?.validators ?? [])].map((terminal) => terminal?.close()));
      await mesh?.close();
    });

    withTool("openvpn", "OpenVPN", () => {
      it("OpenVPN accepts a server as its server, and refuses a client", async () => {
        const logOfClient = async (server: JoinedDevice): Promise<string | undefined> => {
          const [, client] = await programs.openvpn({ files: twinFile(server) }, { files: twinFile(meter) });
          return client?.until(/Peer Connection Initiated|TLS handshake failed/);
        };
        expect(await logOfClient(gateway)).to.contain("Peer Connection Initiated");
        expect(await logOfClient(camera)).to.match(/VERIFY ERROR: depth=0, error=\w+ certificate purpose/);
      });
    });

    withTool("nginx", "nginx", () => {
      // This scope contains both fleets, so that only the profile tells them apart.
      const config = (): string =>
        readFileSync(inCheckout("examples/nginx.conf"), "utf8")
          .replace("grp:city/lamps", "grp:city")
          .replace("error_log stderr;", "$& error_log refusals.log info;");

      it("nginx accepts a client as its client, and refuses a server", async () => {
        const port = await programs.nginx(gateway.file(), config());
        expect((await call(port, gateway, "/", ...showing(meter.file()))).stdout).to.contain("welcome");
        expect((await call(port, gateway, "/", ...showing(gateway.file()))).stdout).to.contain("certificate error");
        expect(readFileSync(gateway.file("refusals.log"), "utf8")).to.contain("certificate purpose");
      });

      it("curl refuses a client that poses as the gateway, even under that client's own name", async () => {
        const port = await programs.nginx(meter.file(), config());
        expect((await call(port, meter, "/", ...showing(camera.file()))).stderr).to.contain("certificate purpose");
      });
    });

    withTool("kube-apiserver", "Kubernetes", () => {
      it("kube-apiserver gives each of two fleets the rights of its own group, under both issuers", async () => {
        const token = randomUUID();
        const anchors = [gateway.file("ca.crt"), twinFile(gateway, "ca.crt")].map((path) => readFileSync(path));
        writeFileSync(file("clients.crt"), Buffer.concat(anchors));
        const port = await programs.kubernetes(gateway.file(), file("clients.crt"), token);
        const status = async (path: string, ...options: string[]): Promise<string> =>
          (await call(port, gateway, path, "-o", "/dev/null", "-w", "%{http_code}", ...options)).stdout;
        const administrator = ["--oauth2-bearer", token];
        await eventually("it is ready", async () => (await status("/readyz", ...administrator)) === "200" || undefined);
        const create = async (kind: string, name: string, fields: object): Promise<void> => {
          const body = ["--json", JSON.stringify({ metadata: { name }, ...fields })];
          expect(await status(`/apis/rbac.authorization.k8s.io/v1/${kind}`, ...administrator, ...body)).to.equal("201");
        };
        const rights = { cameras: "configmaps", robots: "pods" };
        for (const [name, resource] of Object.entries(rights)) {
          await create("clusterroles", name, {
            rules: [{ apiGroups: [""], resources: [resource], verbs: ["list"] }],
          });
          const binding = { subjects: [{ kind: "Group", name }], roleRef: { kind: "ClusterRole", name } };
          await create("clusterrolebindings", name, binding);
        }
        const answersTo = (files: string): Promise<string[]> =>
          Promise.all(Object.values(rights).map((resource) => status(`/api/v1/${resource}`, ...showing(files))));
        // The authorizer learns of the bindings by a watch, in their order.
        await eventually(
          "the last binding holds",
          async () => (await answersTo(robot.file()))[1] === "200" || undefined,
        );
        for (const filesOf of [(one: JoinedDevice) => one.file(), twinFile]) {
          expect(await answersTo(filesOf(camera))).to.deep.equal(["200", "403"]);
          expect(await answersTo(filesOf(robot))).to.deep.equal(["403", "200"]);
          expect(await answersTo(filesOf(meter))).to.deep.equal(["403", "403"]);
          expect(await answersTo(filesOf(gateway))).to.deep.equal(["401", "401"]);
        }
      });
    });

    withTool(postgresProgram("initdb"), "PostgreSQL", () => {
      if (!existsSync(JDBC_DRIVER)) return void it.skip("JDBC: install libpostgresql-jdbc-java to run these");
      it("PostgreSQL's JDBC driver logs in with the agent's key store, under both issuers", async () => {
        const urls: string[] = [];
        for (const filesOf of [(one: JoinedDevice) => one.file(), twinFile]) {
          const port = await programs.postgres(filesOf(gateway), "unused", meter.commonName);
          const [roots, store] = ["ca.crt", "tls.leaf.p12"].map((name) => join(filesOf(meter), name));
          const url = `jdbc:postgresql://127.0.0.1:${port}/postgres?user=postgres&sslmode=verify-ca&sslrootcert=${roots}`;
          urls.push(`${url}&sslkey=${store}&sslpassword=secret`, url);
        }
        const java = ["-XX:TieredStopAtLevel=1", "-cp", JDBC_DRIVER, inCheckout("test/e2e/clients/Login.java")];
        const { stdout, stderr } = await run("java", [...java, ...urls]);
        expect(stdout, stderr).to.match(/^(postgres\n.*requires a valid client certificate\n){2}$/);
      });
    });

    withTool(PYTHON, "OPC UA", () => {
      it("asyncua's server accepts an RSA key from EST under the example, but no peer, and no Ed25519 issuer", async () => {
        /** Follows some steps of the section, and keeps the key and its certificate under a name. */
        async function enrol(name: string, replaced: Record<string, string>, only?: RegExp): Promise<string> {
          await followSection("OPC UA", replaced, only);
          for (const type of ["pem", "key"]) copyFileSync(file(`plc.${type}`), file(`${name}.${type}`));
          return name;
        }
        const [second, enrolment] = [{ "PLC-1": "PLC-2" }, /fleet code|plc\.b64|plc\.p7/];
        await enrol("server", {});
        const clients = [
          await enrol("client", second, enrolment),
          await enrol("ed25519", { ...second, "/p256/": "/ed25519/" }, enrolment),
        ];
        await followSection("OPC UA", { "opc-ua.json": "peer --yes" }, /fleet profile/);
        clients.push(await enrol("peer", second, enrolment));

        for (const folder of ["trusted", "crls"]) mkdirSync(file(folder));
        // asyncua reads only the first certificate or list of a file.
        copyFileSync(twinFile(gateway, "ca.crt"), file("trusted", "p256.pem"));
        copyFileSync(gateway.file("ca.crt"), file("trusted", "ed25519.pem"));
        copyFileSync(twinFile(gateway, "crl.pem"), file("crls", "p256.pem"));
        const [port = 0] = await freePorts(1);
        const words = [inCheckout("test/e2e/clients/opc-ua.py"), String(port), file(), "server", ...clients];
        const { stdout, stderr } = await run(PYTHON, words);
        expect(stdout.trim().split("\n"), stderr).to.deep.equal([
          "urn:example:plc:PLC-2 reads Server",
          "BadCertificateUntrusted",
          "BadCertificateUriInvalid",
        ]);
      });
    });

    withTool("lego", "ACME", () => {
      it("lego gets no certificate by ACME for a device of a fleet of clients", async () => {
        const lot = { join: "identity-key", keyType: KEY_TYPE.p256, count: 1 } as const;
        const [{ batch, fleetId }, { ledger, registrar: wallet }] = [await makeFleet(mesh, [lot]), mesh];
        const order = { index: batch.facts.base, lifetimeSeconds: 3_600 };
        const { keyId, hmacKey } = await makeAcmeCredential(ledger, wallet, batch, order);
        const fleet = (await readMeshState(ledger)).projection.fleets.get(BigInt(fleetId))!;
        const profile = readProfile({ extendedKeyUsages: ["clientAuth"] });
        await signFleetSettings({ ledger, validators: await mesh.clients(), wallet }, fleet, { profile });
        const [port = 0] = await freePorts(1);
        const { stderr } = await run("env", [
          `LEGO_CA_CERTIFICATES=${file("root.pem")}`,
          "lego",
          `--server=https://127.0.0.1:${mesh.validator(1).place.estPort}/acme/directory`,
          `--path=${file("lego")}`,
          `--domains=shop.${scopeDomain(meshLabel(mesh.mesh.meshId), SCOPE)}`,
          ...`--eab --kid=${keyId} --hmac=${hmacKey} --email=a@b.example --accept-tos`.split(" "),
          ...`--http --http.port=127.0.0.1:${port} run`.split(" "),
        ]);
        expect(stderr).to.match(/403 .*new-order .*unauthorized .*serverAuth/);
      });
    });

    it("a killed fleet add writes no token, and a repetition without --profile keeps the chosen one", async () => {
      const [data, tokens] = [`--data=${join(mesh.folder, "registrar-account")}`, file("pump-tokens.csv")];
      const add = ["fleet", "add", "pumps", data, "--scope=grp:city/pumps", `--out=${tokens}`];
      add.push(`--inventory=${file("meters.csv")}`, "--new-fleet");
      for (const [i, SWARMKEEP_FAILPOINT] of PROFILE_FAILPOINTS.entries()) {
        const { signal } = await command(i === 0 ? [...add, "--profile=client"] : add, { SWARMKEEP_FAILPOINT }).ended;
        expect([signal, existsSync(tokens)]).to.deep.equal(["SIGKILL", false]);
      }
      expect(JSON.parse(await succeed([...add, "--json"]))).to.include({ profile: "client", issued: 1 });
      const shown = JSON.parse(await succeed(["fleet", "profile", "pumps", data, "--json"]));
      expect(shown).to.include({ name: "client", isInForce: true });
    });

    it("a restored registrar does not undo a later correction of another device", async () => {
      const folder = join(mesh.folder, "registrar-account");
      const profile = { extendedKeyUsages: ["clientAuth"], subject: [{ attribute: "L", column: "Site" }] };
      writeFileSync(file("sited.json"), JSON.stringify(profile));
      const add = (data: string, rows: string, option: string) => {
        writeFileSync(file("valves.csv"), `Serial number,Site\n${rows}\n`);
        const files = [`--inventory=${file("valves.csv")}`, `--out=${file("valve-tokens.csv")}`, `--data=${data}`];
        return ["fleet", "add", "valves", "--scope=grp:city/valves", "--new-fleet", ...files, option];
      };
      await succeed(add(folder, "V-1,Rome\nV-2,Rome", `--profile=${file("sited.json")}`));
      await succeed(["backup", `--out=${file("backup")}`, `--data=${folder}`]);
      await succeed(add(folder, "V-1,Oslo", "--update"));
      await succeed(["restore", file("backup"), `--data=${file("restored")}`]);
      const { stderr } = await command(add(file("restored"), "V-2,Bern", "--update")).ended;
      expect(stderr).to.match(/device \d+ has "Oslo" under "Site"[^]*folder-outdated/);
      await succeed(add(file("restored"), "V-1,Oslo", "--update"));
    });

    it("changes a fleet's profile, and undoes the change", () => followSection("Change a profile"));
  }),
);
