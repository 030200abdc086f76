/** The device commands, with validators over TLS on loopback. Most run in the process of the test. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { X509Certificate, randomBytes } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import { chmod, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { once } from "node:events";
import { createServer } from "node:net";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { enrolmentOf } from "../../src/ca/core/x509/csr-proofs.js";
import { requestedNames } from "../../src/ca/core/x509/csr-names.js";
import { verifyCertificateRequest } from "../../src/ca/core/x509/pkcs10.js";
import { nobleSignatures } from "../../src/base/encoding/signatures.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { PRE_SHARED_KEY_LENGTH, preSharedKeyIdentity } from "../../src/ca/core/pre-shared-key.js";
import {
  type DeviceSecret,
  readShardRoot,
  sealShardRoot,
  writeDelivery,
} from "../../src/ca/client/provisioning/keystore.js";
import { initDevice } from "../../src/device/open.js";
import { encodeProvisioning } from "../../src/ca/client/provisioning/provisioning.js";
import { EXCLUSION_FILE, shardStanding } from "../../src/device/shards/shard-exclusion.js";
import { LIGHT_KDF, openSealer } from "../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { generateDeviceKey } from "../../src/ca/client/provisioning/identity.js";
import { meshId } from "../ca/core/fixtures.js";
import { answered } from "../cli/at-terminal.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { MAIN } from "../cli/command-line.js";
import { eventually } from "../e2e/waiting.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { withTool } from "../tools.js";
import { type TlsMesh, startTlsMesh } from "./tls-mesh.js";

const PASSPHRASE = "correct horse";
const CHALLENGE = "ab".repeat(16);

interface Outcome {
  readonly code: number | null;
  readonly signal: string | null;
  readonly stdout: string;
  readonly stderr: string;
}

describe("commands of a device", function () {
  let tls: TlsMesh;
  let folder = "";
  let passphraseFile = "";

  beforeEach(async () => {
    tls = await startTlsMesh(4);
    folder = await scratchFolder();
    passphraseFile = join(folder, "passphrase");
    await writeFile(passphraseFile, `${PASSPHRASE}\n`, { mode: 0o600 });
  });
  afterEach(() => tls.close());
  after(removeScratchFolders);

  const globals = (): string[] => ["--data", join(folder, "device"), "--passphrase-file", passphraseFile];
  const start = (args: readonly string[], failpoint?: string): ChildProcess =>
    spawn(process.execPath, [MAIN, ...globals(), ...args], {
      env: { ...process.env, HOME: folder, ...(failpoint === undefined ? {} : { SWARMKEEP_FAILPOINT: failpoint }) },
      stdio: ["ignore", "pipe", "pipe"],
    });

  async function run(args: readonly string[], failpoint?: string): Promise<Outcome> {
    const child = start(args, failpoint);
    let [stdout, stderr] = ["", ""];
    child.stdout?.setEncoding("utf8").on("data", (text: string) => (stdout += text));
    child.stderr?.setEncoding("utf8").on("data", (text: string) => (stderr += text));
    const [code, signal] = (await once(child, "close")) as [number | null, string | null];
    return { code, signal, stdout, stderr };
  }

  /** `device run` sets flags of V8 for its whole process, and `device revoke` would ask at the terminal of the test. */
  const execute = (args: readonly string[]): Promise<Omit<Outcome, "signal">> =>
    args[1] === "run" || args[1] === "revoke" ? run(args) : swarmkeepInProcess([...globals(), ...args], {});

  async function succeed(args: readonly string[], by = execute): Promise<string> {
    const { code, stdout, stderr } = await by(args);
    expect(code, stderr).to.equal(0);
    return stdout.trim();
  }

  /** Expects one sentence and one line of advice, without a stack. */
  async function fail(args: readonly string[], code: number, name: string): Promise<string> {
    const outcome = await execute(args);
    expect(outcome.stderr).to.match(/^error: [^\n]+[^.\n] \([a-z0-9-]+\)\n {2}[^\n]+\n$/);
    expect(outcome.stderr).to.contain(`(${name})`);
    expect(outcome.code).to.equal(code);
    return outcome.stderr;
  }

  /** Creates the folder of a device with a weak password hash, since many processes open it. */
  async function init(secret: DeviceSecret): Promise<void> {
    const provisioning = tls.mesh.provision(secret, { validators: [tls.mesh.validator(1).endpoint] });
    await initDevice(join(folder, "device"), PASSPHRASE, provisioning, secret, { cost: LIGHT_KDF });
  }

  /** Creates the same folder by the command, from a delivery in the format of a factory. */
  async function initFromDelivery(secret: DeviceSecret): Promise<void> {
    const delivery = join(folder, "delivery");
    await mkdir(delivery);
    const sealer = await openSealer(join(delivery, "seal.json"), PASSPHRASE, LIGHT_KDF);
    await writeDelivery(sealer, (name) => join(delivery, name), secret);
    const validators = [tls.mesh.validator(1).endpoint];
    await writeFile(
      join(delivery, "provisioning.json"),
      encodeProvisioning(tls.mesh.provision(secret, { validators })),
    );
    await succeed(["device", "init", delivery]);
  }

  const identityKey = (): DeviceSecret => ({ kind: "key", privateKey: generateDeviceKey(KEY_TYPE.ed25519) });

  it("report a delivery that was copied before its registration, and enrol with the final provisioning file", async () => {
    const privateKey = generateDeviceKey(KEY_TYPE.ed25519);
    const validators = [tls.mesh.validator(1).endpoint];
    const final = tls.mesh.provision({ kind: "key", privateKey }, { validators });
    const [file, key] = [join(folder, "provisioning.json"), join(folder, "key.pem")];
    await writeFile(key, privateKey.export({ format: "pem", type: "pkcs8" }));
    await writeFile(file, encodeProvisioning({ ...final, enrolment: { ...final.enrolment, fleetId: 0 } }));
    const withFile = ["device", "init", "--provisioning", file];
    expect(await succeed([...withFile, "--key", key])).to.contain("is not ready");
    await fail(["device", "enroll"], 2, "delivery-not-final");
    await fail(["device", "csr"], 2, "delivery-not-final");

    await writeFile(file, encodeProvisioning(tls.mesh.provision(identityKey(), { validators })));
    await fail([...withFile, "--key", key], 2, "device-exists");
    await writeFile(file, encodeProvisioning(final));
    expect(JSON.parse(await succeed([...withFile, "--json"]))).to.include({ isReady: true });
    expect(JSON.parse(await succeed(["device", "enroll", "--json"]))).to.include({ index: final.index });
    await fail([...withFile, "--key", key], 2, "device-exists");
  });

  it("add the shard root of a delivery to a device that was created without it, and show a known revocation", async () => {
    const privateKey = generateDeviceKey(KEY_TYPE.ed25519);
    const [delivery, key] = [join(folder, "delivery"), join(folder, "key.pem")];
    const [file, root] = [(name: string) => join(delivery, name), new Uint8Array(32).fill(7)];
    await mkdir(delivery);
    await sealShardRoot(await openSealer(file("seal.json"), PASSPHRASE, LIGHT_KDF), file, root);
    await writeFile(file("provisioning.json"), encodeProvisioning(tls.mesh.provision({ kind: "key", privateKey })));
    await writeFile(key, privateKey.export({ format: "pem", type: "pkcs8" }));
    expect(await fail(["device", "init", delivery], 3, "key-missing")).to.contain("--key");
    const created = await succeed(["device", "init", "--provisioning", file("provisioning.json"), "--key", key]);
    expect(created).to.contain(`device init ${delivery}`);
    await succeed(["device", "init", delivery]);
    expect([...((await readShardRoot((name) => join(folder, "device", name), PASSPHRASE)) ?? [])]).to.deep.equal([
      ...root,
    ]);

    await shardStanding(join(folder, "device", EXCLUSION_FILE), 0, async () => {}).record("revoked");
    expect(JSON.parse(await succeed(["device", "show", "--json"]))).to.include({ state: "revoked" });
  });

  it("serve neighbours until stopped, and report wrong interfaces", async () => {
    await init(identityKey());
    await fail(["device", "renew", "--announce", "127.0.0.1"], 2, "option-missing");
    await fail(["device", "enroll", "--discover", "eth0,"], 2, "bad-interface");
    await fail(["device", "discover", "nothing0"], 3, "no-interface");
    const child = start(["device", "renew", "--watch", "--announce", "127.0.0.1"]);
    const closed = once(child, "close");
    let said = "";
    child.stdout?.on("data", (text: Buffer) => (said += String(text)));
    try {
      const address = await eventually("it is announced", async () => /^announced .* at (\S+)\n/m.exec(said)?.[1]);
      expect(await succeed(["drl", "proof", "--device", "3", "--validator", address])).to.match(/^proof +[0-9a-f]+$/m);
    } finally {
      child.kill("SIGTERM");
    }
    expect(await closed).to.deep.equal([0, null]);
    expect(said).to.match(/^device 257 is certified.*\nannounced .*\nwithdrawn .*\n$/);
  });

  it("enrol, prove to a verifier that is offline, and renew", async () => {
    await init(identityKey());
    // A separate process has to end although it has connected to validators.
    expect(await succeed(["device", "enroll"], run)).to.match(/^device 257 is certified for geo:u33d until \d{4}-/);
    const shown = JSON.parse(await succeed(["device", "show", "--json"])) as Record<string, unknown>;
    expect(shown).to.include({ index: 257, state: "certified", joinMethod: "identity-key" });

    const presentation = join(folder, "presentation");
    await succeed(["device", "prove", CHALLENGE, "--out", presentation, "--audience", "gate 7"]);
    await tls.close();
    const verify = ["cert", "verify", presentation, "--scope", "geo:u3", "--audience", "gate 7"];
    expect(await succeed([...verify, "--challenge", CHALLENGE])).to.match(/^accepted\n/);
    await fail([...verify, "--challenge", "cd".repeat(16)], 4, "wrong-challenge");
    await fail(
      ["cert", "verify", presentation, "--scope", "geo:9", "--audience", "gate 7", "--challenge", CHALLENGE],
      4,
      "out-of-scope",
    );
    expect(await succeed(["cert", "show", presentation])).to.match(/^presentation\n/);
    await fail(["device", "renew", "--attempts", "1"], 5, "too-few-validators");

    const certificate = join(folder, "device", "certificate.cbor");
    const proof = join(folder, "device", "proof.cbor");
    await fail(["cert", "verify", certificate, "--offline"], 2, "option-missing");
    await fail(
      ["cert", "verify", certificate, "--no-revocation", "--scope", "geo:u3", "--challenge", CHALLENGE],
      4,
      "malformed",
    );
    expect(await succeed(["cert", "verify", certificate, "--no-revocation"])).to.match(/^accepted\n[^]*not checked/);
    expect(await succeed(["cert", "verify", certificate, "--proof", proof])).to.match(/^accepted\n[^]*head/);
  });

  it("name the damaged file of the device's folder, and the remedy", async () => {
    await init(identityKey());
    await succeed(["device", "enroll"]);
    await succeed(["device", "prove", CHALLENGE, "--out", join(folder, "presentation")]);
    for (const name of ["bundle.cbor", "certificate.cbor", "proof.cbor"]) {
      const path = join(folder, "device", name);
      const whole = await readFile(path);
      for (const damage of [whole.subarray(0, -1), Buffer.alloc(0), Buffer.from("no CBOR")]) {
        await writeFile(path, damage);
        expect(await fail(["device", "show"], 3, "device-folder-damaged"))
          .to.include(path)
          .and.include("Remove the file");
      }
      await writeFile(path, whole);
    }
    // The decoded fields of a certificate with a damaged signature are correct, but no verifier would accept it.
    const certificate = join(folder, "device", "certificate.cbor");
    const sound = await readFile(certificate);
    const unsound = Uint8Array.from(sound);
    unsound[unsound.length - 1] = (unsound[unsound.length - 1] as number) ^ 1;
    await writeFile(certificate, unsound);
    expect(await fail(["device", "prove", CHALLENGE], 3, "device-folder-damaged")).to.include(certificate);
    await writeFile(certificate, sound);
    // It can be decoded, but the root signed another one.
    const path = join(folder, "device", "bundle.cbor");
    const whole = await readFile(path);
    const altered = Uint8Array.from(whole);
    altered[altered.length - 1] = (altered[altered.length - 1] as number) ^ 1;
    await writeFile(path, altered);
    expect(await fail(["device", "renew", "--attempts", "1"], 3, "device-folder-damaged")).to.include(path);
    await rm(path);
    await succeed(["device", "renew"]);
  });

  it("enrol with a pre-shared key, over channels that it secures", async () => {
    const preSharedKey = new Uint8Array(randomBytes(PRE_SHARED_KEY_LENGTH));
    tls.mesh.sharePreSharedKey(preSharedKeyIdentity(meshId, 257), preSharedKey);
    await initFromDelivery({ kind: "pre-shared-key", preSharedKey });
    await succeed(["device", "enroll"]);
    await succeed(["device", "renew", "--alg", "ed25519"]);
    expect(await succeed(["cert", "show", join(folder, "device", "certificate.cbor")])).to.contain("ed25519");
  });

  it("enrol with a key and a certificate request of openssl", async function () {
    try {
      execFileSync("openssl", ["version"]);
    } catch {
      return this.skip();
    }
    const [key, csr, provisioning] = ["key.pem", "request.pem", "provisioning.json"].map((name) => join(folder, name));
    if (key === undefined || csr === undefined || provisioning === undefined) throw new TypeError("three paths");
    execFileSync("openssl", ["ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", key]);
    execFileSync("openssl", ["req", "-new", "-key", key, "-subj", "/CN=pump 4", "-out", csr]);
    const { createPrivateKey } = await import("node:crypto");
    const secret: DeviceSecret = { kind: "key", privateKey: createPrivateKey(await readFile(key)) };
    await writeFile(provisioning, encodeProvisioning(tls.mesh.provision(secret)));
    await succeed(["device", "init", "--provisioning", provisioning, "--key", key]);
    const validator = tls.mesh.validator(2).endpoint;
    const certificate = JSON.parse(
      await succeed(["device", "enroll", "--csr", csr, "--validator", validator, "--json"]),
    ) as { key: { type: string } };
    expect(certificate.key.type).to.equal("p256");
  });

  it("run updates the files of other programs until it is stopped, and executes their hook", async () => {
    await init(identityKey());
    const out = join(folder, "out");
    const told = join(folder, "told");
    const written = ["device", "run", "--out", out, "--once", "--hook", `echo "$SWARMKEEP_CHANGED" > ${told}`];
    expect(await succeed(written)).to.match(/^device 257 is certified [^\n]+\ntls.key, ca.crt, tls.crt, crl.pem in /);
    expect(await readFile(told, "utf8")).to.equal("tls.key ca.crt tls.crt crl.pem\n");
    expect(await succeed(["device", "run", "--out", out, "--once"])).to.equal(`no changes in ${out}`);
    expect(readdirSync(out).sort()).to.deep.equal(["ca.crt", "crl.pem", "tls.crt", "tls.key"]);
    tls.mesh.headNumber += 1;
    const running = start(["device", "run", "--out", out, "--interval", "1s", "--json"]);
    try {
      const [line] = (await once(running.stdout as Readable, "data")) as [Buffer];
      expect(JSON.parse(line.toString())).to.deep.equal({ folder: out, files: ["crl.pem"] });
    } finally {
      running.kill("SIGTERM");
    }
    expect(await once(running, "close")).to.deep.equal([0, null]);
    const quiet = `${out}-quiet`;
    expect(await succeed(["device", "run", "--out", quiet, "--once", "--no-crl"])).to.equal(
      `tls.key, ca.crt, tls.crt in ${quiet}`,
    );
    await fail(["device", "run", "--out", out, "--mirror", "no address"], 2, "bad-mirror");
    await fail(["device", "run", "--out", out, "--interval", "often"], 2, "bad-duration");
    const once256 = ["device", "run", "--out", out, "--once", "--issuer"];
    await fail([...once256, "rsa"], 2, "bad-choice");
    await fail([...once256, "p256", "--form", "jks"], 2, "bad-choice");
    await fail([...once256, "p256", "--form", "pkcs12"], 2, "pkcs12-password-missing");
    await fail([...once256, "p256", "--pkcs12-password-file", passphraseFile], 2, "option-unused");
    await fail([...once256, "p256", "--pkcs12-alias", "user"], 2, "option-unused");
    await fail([...once256, "p256", "--p256-out", `${out}-p256`], 2, "issuer-folders");
    await fail([...once256, "p256"], 4, "no-p256-issuer");
    await fail(["device", "run", "--out", out, "--once", "--hook", "exit 7"], 3, "hook-failed");
    await fail(["device", "run", "--out", passphraseFile, "--once"], 3, "not-a-folder");
  });

  it("run serves the times of its files, and keeps running if the port is taken", async () => {
    await init(identityKey());
    const [[port = 0], out] = [await freePorts(1), join(folder, "out")];
    const words = ["device", "run", "--out", out, "--listen", `127.0.0.1:${port}`];
    const page = (path: string): Promise<Response> => fetch(`http://127.0.0.1:${port}/${path}`);
    async function whileRunning(check: (agent: ChildProcess) => Promise<unknown>): Promise<void> {
      const running = start(words);
      await check(running).finally(() => running.kill("SIGTERM"));
      expect(await once(running, "close")).to.deep.equal([0, null]);
    }
    await whileRunning(async () => {
      await eventually("the files are valid", async () => (await page("health")).ok || undefined);
      const { validTo } = new X509Certificate(await readFile(join(out, "tls.crt")));
      expect(await (await page("metrics")).text()).to.contain(
        `\nswarmkeep_agent_certificate_expiry_timestamp_seconds ${Date.parse(validTo) / 1000}\n`,
      );
    });
    await rm(out, { recursive: true });
    const taken = createServer().listen(port, "127.0.0.1");
    await whileRunning(async ({ stderr }) => {
      expect(String(await once(stderr as Readable, "data"))).to.contain("(metrics-not-served)");
      await eventually("the list is written", () => readFile(join(out, "crl.pem")));
    }).finally(() => taken.close());
    await fail([...words, "--once"], 2, "option-unused");
    await fail(["device", "run", "--out", out, "--listen", "9472"], 2, "bad-endpoint");
  });

  it("csr creates a request with the manifest key and the given names, and reports errors", async () => {
    await fail(["device", "csr"], 2, "no-device");
    await init(identityKey());
    const label = Buffer.from(meshId.subarray(0, 4)).toString("hex");
    const name = `pump.257.${label}.swarm.internal`;
    const csr = join(folder, "request.pem");
    expect(await succeed(["device", "csr", "--out", csr, "--name", name])).to.contain("/.well-known/est/simpleenroll");
    const [printed] = [await succeed(["device", "csr"])];
    expect(printed).to.match(/^-----BEGIN CERTIFICATE REQUEST-----\n[\s\S]+\n-----END CERTIFICATE REQUEST-----$/);
    const [body = ""] = (await readFile(csr, "utf8")).match(/(?<=-----\n)[^-]+/) ?? [];
    const request = verifyCertificateRequest(new Uint8Array(Buffer.from(body, "base64")), nobleSignatures);
    expect(requestedNames(request)).to.deep.equal([name]);
    expect(enrolmentOf(request)).to.deep.include({ index: 257, scope: "geo:u33d" });
    await fail(["device", "csr", "--scope", "everywhere"], 2, "bad-scope");
    await fail(["device", "csr", "--out", join(folder, "nowhere", "x")], 3, "file-missing");
  });

  it("show and verify the revocation list's head, and revoke", async () => {
    await init(identityKey());
    await succeed(["device", "enroll"]);
    expect(await succeed(["drl", "show"])).to.contain("number");
    expect(await succeed(["drl", "proof", "--alg", "ed25519"])).to.match(/revoked +false/);
    await succeed(["device", "revoke", "--reason", "keyCompromise", "--yes"]);
    tls.mesh.headNumber += 1;
    expect(await succeed(["drl", "proof"])).to.match(/revoked +true/);
    await fail(["device", "prove", CHALLENGE], 4, "revoked");
    await fail(["device", "enroll"], 4, "revoked");
  });

  withTool("script", "a real terminal", () => {
    it("revoke at a terminal only after a yes, and then show the device as revoked", async () => {
      await init(identityKey());
      await succeed(["device", "enroll"]);
      const revoke = [...globals(), "device", "revoke", "--reason", "keyCompromise"];
      const declined = await answered("n", revoke, { HOME: folder });
      expect(declined.shown).to.match(/about to revoke device \d+ permanently[^]*\(not-confirmed\)/);
      expect(await succeed(["device", "show", "--offline"])).to.match(/^state +certified$/m);
      const agreed = await answered("y", revoke, { HOME: folder });
      expect(agreed.code, agreed.shown).to.equal(0);
      expect(await succeed(["device", "show", "--offline"])).to.match(/^state +revoked$/m);
    });
  });

  it("read the list without a device, given a root and a validator", async () => {
    const root = Buffer.from(tls.mesh.rootFingerprint).toString("hex");
    const from = ["--validator", tls.mesh.validator(3).endpoint];
    expect(await succeed(["drl", "show", "--root", root, ...from])).to.contain("number");
    await fail(["drl", "show", "--root", "00".repeat(32), ...from], 4, "wrong-mesh");
    await fail(["drl", "show", ...from], 2, "root-missing");
    await fail(["drl", "show", "--root", root], 2, "no-bundle");
    await fail(["drl", "show", "--root", "xyz", ...from], 2, "bad-hex");
  });

  it("report errors in one sentence", async () => {
    await fail(["device", "renwe"], 2, "unknown-command");
    await fail(["device", "show", "--dat", folder], 2, "unknown-option");
    await fail(["device", "show"], 2, "no-device");
    await fail(["device", "enroll"], 2, "no-device");
    await fail(["device", "prove"], 2, "option-missing");
    await fail(["device", "init"], 2, "option-missing");
    await fail(["device", "init", join(folder, "nowhere")], 3, "file-missing");
    await fail(["cert", "show", passphraseFile], 2, "unknown-object");
    await initFromDelivery(identityKey());
    await fail(["device", "prove", CHALLENGE], 2, "no-certificate");
    await fail(["device", "init", join(folder, "delivery")], 2, "device-exists");
    await fail(["device", "enroll", "--alg", "rsa"], 2, "bad-choice");
    await fail(["device", "enroll", "--lifetime", "soon"], 2, "bad-duration");
    await writeFile(passphraseFile, "wrong\n");
    await fail(["device", "enroll"], 3, "wrong-passphrase");
    await chmod(passphraseFile, 0o644);
    await fail(["device", "enroll"], 3, "passphrase-exposed");
  });

  const source = fileURLToPath(new URL("../../src", import.meta.url));
  const failpoints = readdirSync(source, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts"))
    .map((name) => readFileSync(join(source, name), "utf8"))
    .flatMap((text) => [...text.matchAll(/failpoint\("(device\.[^"]+)"\)/g)].map((match) => match[1] as string))
    .filter((name) => name !== "device.before-provisioning");

  // The first and the third response of the committee, to one request for each member.
  for (const failpoint of [...failpoints, "client.before-send:3", "client.after-answer:2", "client.after-answer:4"]) {
    it(`killed at ${failpoint}, continues with the same certificate`, async () => {
      await init(identityKey());
      const { signal } = await run(["device", "enroll", "--new-key", "p256"], failpoint);
      expect(signal).to.equal("SIGKILL");
      await succeed(["device", "enroll", "--new-key", "p256"]);
      // The TBS structure is the same before and after, so there is one k and one certificate.
      const signed = tls.mesh.validators.flatMap((validator) =>
        [...validator.signed].map(([slot, tbs]) => slot + tbs.join()),
      );
      expect(new Set(signed).size).to.equal(1);
      expect(readdirSync(join(folder, "device", "keys"))).to.have.length(1);
      await succeed(["device", "prove", CHALLENGE]);
    });
  }

  it("killed during the creation of the device's folder, can create it again", async () => {
    const secret = identityKey();
    const key = join(folder, "key.pem");
    const provisioning = join(folder, "provisioning.json");
    if (secret.kind === "key") await writeFile(key, secret.privateKey.export({ format: "pem", type: "pkcs8" }));
    await writeFile(provisioning, encodeProvisioning(tls.mesh.provision(secret)));
    const args = ["device", "init", "--provisioning", provisioning, "--key", key];
    expect((await run(args, "device.before-provisioning")).signal).to.equal("SIGKILL");
    await succeed(args);
  });
});
