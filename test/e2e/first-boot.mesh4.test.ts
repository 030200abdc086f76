/** Scenario: a factory knows only serial numbers, and its devices make their keys at first boot. */
import { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { parse } from "csv-parse/sync";

import { SOFTWARE } from "../../src/attestation/evidence/kinds/software.js";
import { softwareSource } from "../../src/attestation/client/collectors/software.js";
import { formatPolicyFile } from "../../src/attestation/evidence/policy-file.js";
import { policyFor } from "../../src/attestation/evidence/policy-making.js";
import { pem } from "../../src/base/encoding/pem.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { systemClock } from "../../src/base/runtime/clock.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { proofOfCode } from "../../src/ca/client/provisioning/code-proof.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { generateDeviceKey, softwareIdentity } from "../../src/ca/client/provisioning/identity.js";
import { openSealedKeystore } from "../../src/ca/client/provisioning/keystore.js";
import { openDeviceStore, readProvisioning } from "../../src/device/store.js";
import { decodeProvisioning } from "../../src/ca/client/provisioning/provisioning.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { checkTightenedFleets } from "../../src/commands/doctor/tightened-fleets.js";
import { putOnLedger } from "../../src/registrar/operations/register.js";
import { openRegistrar } from "../../src/registrar/session.js";
import { createAgent } from "../../src/device/agent.js";
import { loadChecks, tlsTransport } from "../../src/device/open.js";
import { p256Holder } from "../ca/core/fixtures.js";
import { plainRequest } from "../est/node/est-world.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { withConsent } from "../cli/permanent-commands.js";
import { run, withTool } from "../tools.js";
import { SCOPE, untilRead } from "./devices.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { command, succeed } from "./processes.js";
import { PASSPHRASE, eventually } from "./waiting.js";

const MODULES = ["/usr/lib/softhsm/libsofthsm2.so", "/usr/lib/x86_64-linux-gnu/softhsm/libsofthsm2.so"];

describe("devices that make their key at first boot", () => {
  let mesh: ScenarioMesh;
  let codes: { serial: string; index: string; code: string }[];
  tellLogsOnFailure(() => mesh);

  const path = (...names: string[]): string => join(mesh.folder, "first-boot", ...names);
  const lasting = (): string => `localhost:${mesh.validator(1).place.port}`;
  const shared = (): string => path("registrar", "batches", "lamps", "first-boot.json");
  const tried = (folder: string, ...words: string[]) =>
    swarmkeepInProcess([`--data=${path(folder)}`, ...withConsent(words)], { SWARMKEEP_PASSPHRASE: PASSPHRASE });
  async function done(folder: string, ...words: string[]) {
    const outcome = await tried(folder, ...words);
    expect(outcome.code, outcome.stderr).to.equal(0);
    return outcome;
  }
  const init = (serial: string): string[] => [
    "device",
    "init",
    `--provisioning=${shared()}`,
    `--code-file=${path(serial)}`,
  ];

  async function provision(name: string, client: string, serials: readonly string[]): Promise<string> {
    await writeFile(path("list.csv"), ["serial", ...serials].join("\n"));
    const options = [
      `--inventory=${path("list.csv")}`,
      `--scope=${SCOPE}`,
      "--lifetime=600",
      `--lasting-name=${lasting()}`,
    ];
    const { stderr } = await done("registrar", "fleet", "provision", name, `--first-boot=${client}`, ...options);
    return stderr;
  }

  async function register(
    name: string,
    client: string,
    serials: readonly string[],
    ...policy: string[]
  ): Promise<string> {
    const stderr = await provision(name, client, serials);
    await done("registrar", "fleet", "register", name, "--allow-overlap", "--new-fleet", ...policy);
    await untilRead(mesh, await mesh.ledger.endpoint.newestBlock());
    return stderr;
  }

  /** Sends an EST request for a key with curl, and returns the answer followed by its status. */
  async function post(operation: string, key: string, ...proof: string[]): Promise<string> {
    const url = `https://127.0.0.1:${mesh.validator(1).place.estPort}/.well-known/est/${operation}`;
    const options = ["--cacert", path("root.pem"), "-w", " %{http_code}", "-H", "content-type: application/pkcs10"];
    const body = Buffer.from(await plainRequest(p256Holder(key))).toString("base64");
    const { stdout, stderr } = await run("curl", ["-sS", ...options, ...proof, "--data-binary", body, url]);
    return stdout + stderr;
  }

  before(async () => {
    mesh = await sharedMesh("four");
    await mkdir(path());
    await writeFile(path("root.pem"), pem("CERTIFICATE", mesh.mesh.rootCertificate));
    await (await createRegistrarFolder(path("registrar"), PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
    await writeAccountKeystore(path("registrar", "account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
    await register("lamps", "agent", ["SN-0", "SN-1", "SN-2", "SN-3"], "--allow-csr");
    await done("registrar", "fleet", "code", "lamps", "--all", `--out=${path("codes.csv")}`);
    codes = parse(await readFile(path("codes.csv")), { columns: true });
    for (const { serial, code } of codes) await writeFile(path(serial), `${code}\n`);
  });

  it("names the group keys in the file that all devices of the batch get", async () => {
    const { generation, keys } = (await mesh.clients()).trust;
    expect(decodeProvisioning(await readFile(shared()), shared()).groupKeys).to.deep.include({ generation, keys });
  });

  it("enrols one key with a code, and another only with a new code", async () => {
    expect((await readProvisioning(shared())).validators).to.include(lasting());
    await writeFile(path("mistyped"), codes[1]?.code.replace(/\../, ".u") ?? "");
    expect((await tried("lamp", ...init("mistyped"))).stderr).to.include("incomplete or mistyped");
    for (const name of ["lamp", "other"]) await done(name, ...init("SN-1"));
    const { stdout } = await done("lamp", "device", "run", "--once", `--out=${path("tls")}`);
    expect(stdout).to.include(`device ${codes[1]?.index} is certified`);
    expect(await readdir(path("lamp"))).not.to.include("code.sealed");
    expect((await tried("other", "device", "enroll")).stderr).to.include("code-used");
    await done("registrar", "fleet", "code", "lamps", "--device=SN-1", `--out=${path("new")}`);
    await done("other", ...init("new"));
    await done("other", "device", "enroll");
  });

  it("enrols in 1970, and renews with a clock that is days ahead", async () => {
    await done("early", ...init("SN-0"));
    for (const [operation, ahead] of [
      ["enrol", -Date.now()],
      ["renew", 3 * 86_400_000],
    ] as const) {
      const store = await openDeviceStore(path("early"));
      const keystore = await openSealedKeystore(store.folder, PASSPHRASE);
      const clock = { ...systemClock, now: () => Date.now() + ahead };
      const agent = await createAgent({ store, keystore, clock, transport: tlsTransport, checks: await loadChecks() });
      const { expires } = await agent[operation]().finally(() => agent.close());
      expect(expires - Date.now() / 1000).to.be.within(0, 660);
    }
  });

  it("attests when its fleet gets a policy, and before its enrolment from then on", async () => {
    await provision("gates", "agent", ["G-1", "G-2"]);
    const { stdout } = await done(
      "registrar",
      "--json",
      "fleet",
      "register",
      "gates",
      "--allow-overlap",
      "--new-fleet",
      "--maximum-lifetime=2h",
    );
    await untilRead(mesh, await mesh.ledger.endpoint.newestBlock());
    expect(JSON.parse(stdout)).to.include({ tightened: true, csr: false });
    async function enrol(serial: string): Promise<void> {
      const [code, provisioning] = [path(`${serial}.txt`), path("registrar", "batches", "gates", "first-boot.json")];
      await done("registrar", "fleet", "code", "gates", `--device=${serial}`, `--out=${code}`);
      await done(serial, "device", "init", `--provisioning=${provisioning}`, `--code-file=${code}`);
      await done(serial, "device", "enroll", "--lifetime=2h", "--evidence=software", `--file=${path("root.pem")}`);
    }
    await enrol("G-1");
    const { evidence } = await softwareSource(
      [path("root.pem")],
      softwareIdentity(generateDeviceKey(KEY_TYPE.p256)),
    )(new Uint8Array(32));
    await writeFile(path("policy.json"), formatPolicyFile(policyFor(SOFTWARE, SOFTWARE.verify(evidence, 0), 3_600)));
    const set = ["attest", "policy", "set", path("policy.json"), `--fleet=${JSON.parse(stdout).fleet}`];
    expect((await done("registrar", ...set)).stdout).to.include("are held from 24 hours");
    await untilRead(mesh, await mesh.ledger.endpoint.newestBlock());
    await eventually("the enrolled device has attested", async () => {
      await done("G-1", "device", "run", "--once", `--out=${path("gate-tls")}`);
      return existsSync(path("G-1", "attestation.cbor")) || undefined;
    });
    await enrol("G-2");
    expect(await readdir(path("G-2"))).to.include("attestation.cbor");
  });

  withTool("curl", "a stock EST client", () => {
    it("enrols any key once, and only in a batch that has opted in", async () => {
      const enrol = (user: string, key: string): Promise<string> => post("simpleenroll", key, "-u", user);
      const { index, code } = codes[3] as (typeof codes)[number];
      expect(await enrol(`SN-3:${code}`, "a")).to.include("wrong-code");
      expect(await enrol(`${index}:${proofOfCode(mesh.mesh.meshId, code).ticket}`, "a")).to.include("wrong-key");

      expect(await register("meters", "est", ["M-1"])).to.include("could enrol its own key");
      const { stdout, stderr } = await done("registrar", "--json", "fleet", "code", "meters", "--device=M-1");
      expect(stderr).to.include("could enrol its own key");
      const user = `M-1:${(JSON.parse(stdout) as { code: string }).code}`;
      expect(await enrol(user, "a")).to.match(/ 200$/);
      expect(await enrol(user, "b")).to.include("code-used");
    });
  });

  withTool("curl", "a fleet without the join method csr", () => {
    before(() => register("locks", "agent", ["L-1"]));

    /** Enrols an agent, and returns the answer to a stranger's key in a connection of that device's TLS software. */
    async function substituteKey(batch: string, serial: string): Promise<string> {
      await done("registrar", "fleet", "code", batch, `--device=${serial}`, `--out=${path(serial)}`);
      const provisioning = path("registrar", "batches", batch, "first-boot.json");
      await done(batch, "device", "init", `--provisioning=${provisioning}`, `--code-file=${path(serial)}`);
      const tls = (name = ""): string => path(`${batch}-tls`, name);
      await done(batch, "device", "run", "--once", `--out=${tls()}`);
      return post("simplereenroll", "a stranger", "--cert", tls("tls.crt"), "--key", tls("tls.key"));
    }

    it("certifies no key that only a handshake of the device authorises, while its agent can change keys", async () => {
      await register("doors", "agent", ["D-1"], "--allow-csr");
      expect(await substituteKey("doors", "D-1")).to.include("wrong-key");
      expect(await substituteKey("locks", "L-1")).to.include("join-method");
      await done("locks", "device", "renew", "--new-key=p256");
    });

    it("doctor names the EST client for which an older fleet waits, and `fleet tighten` ends the wait", async () => {
      await provision("hatches", "agent", ["H-1"]);
      const session = await openRegistrar(path("registrar"), PASSPHRASE);
      const request = { batch: "hatches", terms: { csr: true, allowOverlap: true, newFleet: true } };
      const { fleet, base } = await putOnLedger(session, request).finally(() => session.close());
      await untilRead(mesh, await mesh.ledger.endpoint.newestBlock());
      const doctor = async (): Promise<string> =>
        (await checkTightenedFleets(mesh.ledger, mesh.registrar.address, path("registrar"), async () => PASSPHRASE))
          .filter(({ level, message }) => level === "warning" && message.startsWith(`fleet ${fleet} `))
          .map(({ message, remedy }) => `${message} ${remedy}`)
          .join();
      expect(await doctor()).to.contain("swarmkeep fleet run");
      expect(await substituteKey("hatches", "H-1")).to.match(/ 200$/);
      const waiting = new RegExp(`EST client of device ${base},.*fleet tighten --fleet ${fleet}`);
      await eventually("doctor names the client", async () => expect(await doctor()).to.match(waiting));
      await done("registrar", "fleet", "tighten", `--fleet=${fleet}`);
      expect(await doctor()).to.equal("");
    });

    it("refuses batches, codes and factory keys that could never enrol", async () => {
      const { fleet } = JSON.parse(
        (await done("registrar", "--json", "fleet", "register", "locks", "--no-csr")).stdout,
      );
      await provision("pumps", "est", ["P-1"]);
      await writeFile(path("lock.csr"), pem("CERTIFICATE REQUEST", await plainRequest(p256Holder("lock"))));
      for (const words of [
        ["register", "pumps", "--no-csr"],
        ["append", "pumps", `--fleet=${fleet}`],
        ["code", "locks", "--device=L-1", `--csr=${path("lock.csr")}`],
        ["factory-keys", "locks"],
      ]) {
        expect((await tried("registrar", "fleet", ...words)).stderr, words[0]).to.include("(join-method)");
      }
    });

    it("refuses --no-csr for a fleet that permits csr already", async () => {
      expect((await tried("registrar", "fleet", "register", "lamps", "--no-csr")).stderr).to.include(
        "(option-conflict)",
      );
    });

    it("refuses another policy or fleet for a batch that is registered", async () => {
      for (const words of [
        ["register", "lamps", "--quota=9"],
        ["append", "lamps", "--fleet=9999"],
      ])
        expect((await tried("registrar", "fleet", ...words)).stderr).to.include("(option-unused)");
    });
  });

  withTool("softhsm2-util", "a device's key in a token", () => {
    // In processes of their own: SoftHSM reads its configuration once.
    it("enrols and renews with a key in a token, and writes no key to a file", async () => {
      const env = { SOFTHSM2_CONF: path("softhsm2.conf"), SWARMKEEP_PIN: "2468" };
      await mkdir(path("tokens"));
      await writeFile(env.SOFTHSM2_CONF, `directories.tokendir = ${path("tokens")}\nlog.level = ERROR\n`);
      const token = ["--init-token", "--free", "--label", "lamp", "--pin", "2468", "--so-pin", "13579"];
      await run("env", [`SOFTHSM2_CONF=${env.SOFTHSM2_CONF}`, "softhsm2-util", ...token]);
      const data = `--data=${path("token")}`;
      await succeed([data, ...init("SN-2"), `--pkcs11=${MODULES.find(existsSync)}`, "--token=lamp"], env);
      await succeed([data, "device", "run", "--once", `--out=${path("token-tls")}`], env);
      await succeed([data, "device", "renew"], env);
      expect(await readdir(path("token-tls"))).to.have.members(["tls.crt", "ca.crt", "crl.pem"]);
      expect((await readdir(path("token"), { recursive: true })).join()).not.to.include(".sealed");
      const { x = "" } = new X509Certificate(await readFile(path("token-tls", "tls.crt"))).publicKey.export({
        format: "jwk",
      });
      expect(await readFile(path("token", "key-token.json"), "utf8")).to.include(
        Buffer.from(x, "base64url").toString("hex"),
      );
      const refused = await command([data, "device", "renew"], { ...env, SWARMKEEP_PIN: "1111" }).ended;
      expect(refused.stderr).to.include("wrong-pin");
      expect((await tried("token", "device", "renew", "--new-key=p256")).stderr).to.include("key-in-token");
    });
  });
});
