/** Programs that were written for Vault, at their defaults but for their use of public services. */
import { createPublicKey, verify } from "node:crypto";
import { appendFile, mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { importSPKI, jwtVerify } from "jose";

import { freePorts } from "../../../src/base/net/free-ports.js";
import { type HttpListener, plainServer } from "../../../src/base/net/http-listener.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { type Ran, withTool } from "../../tools.js";
import { type Agent, ask, runAt, startAgent, startVault } from "./agent-fixture.js";
import { expectNoSecret } from "../../secrets.js";

describe("clients of the transit API", () => {
  let agent: Agent;
  /** Gets and refuses all that a program would send beyond loopback. */
  let proxy: HttpListener;
  const outside: string[] = [];

  const file = (name: string): string => join(agent.path, name);
  const attempt = (...words: readonly string[]): Promise<Ran> => {
    const proxies = ["HTTP_PROXY", "HTTPS_PROXY"].map((name) => `${name}=http://127.0.0.1:${proxy.port}`);
    return runAt(agent, agent.path, [...proxies, ...words]);
  };
  const succeed = async (...words: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await attempt(...words);
    expect(code, stderr).to.equal(0);
    return stdout;
  };
  const publicKeyOf = async (name: string): Promise<string> =>
    ((await ask(agent, "GET", `transit/export/public-key/${name}`)).data["keys"] as Record<string, string>)["1"] ?? "";

  before(async () => {
    agent = await startAgent();
    const times = { headerMilliseconds: 30_000, requestMilliseconds: 30_000 };
    const http = plainServer(
      { connections: 16, connectionsPerAddress: 16, headerBytes: 8_192, ...times },
      (request) => {
        outside.push(request.url ?? "");
        request.socket.destroy();
      },
    );
    http.server.on("connect", (request) => http.server.emit("request", request));
    proxy = await http.listen("127.0.0.1", 0);
  });
  afterEach(() => expect(outside.splice(0), "requests to other hosts").to.deep.equal([]));
  after(async () => {
    await proxy?.close();
    await agent?.stop();
    await removeScratchFolders();
  });

  it("signs an ES256 token that jose verifies, and with other hash functions for OpenSSL", async () => {
    await ask(agent, "POST", "transit/keys/tokens", { type: "ecdsa-p256" });
    const pem = await publicKeyOf("tokens");
    const sign = async (input: string, fields: object): Promise<string> => {
      const { data } = await ask(agent, "POST", "transit/sign/tokens", { input: btoa(input), ...fields });
      return String(data["signature"]).replace("vault:v1:", "");
    };
    const signed = [{ alg: "ES256" }, { sub: "alice" }]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
      .join(".");
    const token = `${signed}.${await sign(signed, { marshaling_algorithm: "jws" })}`;
    expect((await jwtVerify(token, await importSPKI(pem, "ES256"))).payload).to.deep.equal({ sub: "alice" });

    // Digests that are shorter and longer than the curve's order, and a message that custodians do not take.
    for (const [algorithm, hash, input] of [
      ["sha2-224", "sha224", "short"],
      ["sha3-512", "sha3-512", "long"],
      ["sha2-256", "sha256", "x".repeat(70_000)],
    ] as const) {
      const signature = Buffer.from(await sign(input, { hash_algorithm: algorithm }), "base64");
      expect(verify(hash, Buffer.from(input), createPublicKey(pem), signature), algorithm).to.equal(true);
    }
    for (const fields of [{ input: btoa("\0".repeat(32)) }, { input: "YQ==", hash_algorithm: "sha2-256" }]) {
      const { error } = await ask(agent, "POST", "transit/sign/tokens", { prehashed: true, ...fields });
      expect(error).to.match(/^prehashed input/);
    }
  });

  withTool("cosign", "signatures with cosign", () => {
    it("lets cosign generate a key, sign a blob and verify it", async () => {
      const [key, blob, bundle] = ["hashivault://release", file("blob"), file("blob.bundle")];
      await writeFile(blob, "a release");
      // No transparency log, no authorities and no timestamps, in place of those that TUF would deliver.
      await writeFile(file("root.json"), '{"mediaType":"application/vnd.dev.sigstore.trustedroot+json;version=0.1"}');
      await writeFile(file("config.json"), '{"mediaType":"application/vnd.dev.sigstore.signingconfig.v0.2+json"}');
      const offline = ["--trusted-root", file("root.json"), "--bundle", bundle];
      await succeed("cosign", "generate-key-pair", "--kms", key, "--output-key-prefix", file("release"));
      expect((await readFile(file("release.pub"), "utf8")).trim()).to.equal(await publicKeyOf("release"));
      await succeed("cosign", "sign-blob", "--key", key, "--signing-config", file("config.json"), ...offline, blob);
      const check = (by: string): string[] => [
        "cosign",
        "verify-blob",
        "--key",
        by,
        "--insecure-ignore-tlog",
        ...offline,
        blob,
      ];
      for (const by of [key, file("release.pub")]) await succeed(...check(by));
      await writeFile(blob, "another release");
      expect((await attempt(...check(key))).code).to.equal(1);
    });
  });

  const sops = (): void => {
    it("lets sops encrypt and decrypt under another mount, also after a rotation", async () => {
      await ask(agent, "POST", "sys/mounts/team/sops", { type: "transit" });
      const secrets = file("secrets.yaml");
      await writeFile(secrets, "password: swordfish\n");
      await succeed(
        "sops",
        "encrypt",
        "--in-place",
        "--hc-vault-transit",
        `${agent.address}/v1/team/sops/keys/files`,
        secrets,
      );
      const stored = await readFile(secrets, "utf8");
      expect(stored).to.contain("engine_path: team/sops");
      expectNoSecret(stored, ["swordfish"]);
      expect((await ask(agent, "POST", "team/sops/keys/files/rotate")).data).to.include({ latest_version: 2 });
      expect(await succeed("sops", "decrypt", secrets)).to.equal("password: swordfish\n");
    });
  };
  withTool("sops", "files of sops", sops, "--help");

  withTool("vault", "the seal of Vault", () => {
    it("unseals Vault after a restart, with a token for one key and two operations", async () => {
      const token = "the-token-of-the-seal-of-vault";
      await ask(agent, "POST", "transit/keys/unseal");
      await appendFile(agent.tokens, `${token} unseal allow=encrypt,decrypt\n`);
      const [port] = await freePorts(2);
      const vault = { address: `http://127.0.0.1:${port}`, token: "" };
      await mkdir(file("storage"));
      const configuration = {
        disable_mlock: true,
        storage: { file: { path: file("storage") } },
        listener: [{ tcp: { address: `127.0.0.1:${port}`, tls_disable: true } }],
        seal: [{ transit: { address: agent.address, token, key_name: "unseal", mount_path: "transit/" } }],
      };
      await writeFile(file("vault.json"), JSON.stringify(configuration));
      const words = [`-config=${file("vault.json")}`];
      let stop = await startVault(agent.path, words, "Vault server started");
      try {
        const { body } = await ask(vault, "POST", "sys/init", { recovery_shares: 1, recovery_threshold: 1 });
        vault.token = String(body["root_token"]);
        await stop();
        await ask(agent, "POST", "transit/keys/unseal/rotate");
        stop = await startVault(agent.path, words, "unsealed with stored key");
        expect((await ask(vault, "GET", "sys/seal-status")).body).to.include({ type: "transit", sealed: false });
        expect((await ask(vault, "GET", "auth/token/lookup-self")).data).to.have.deep.property("policies", ["root"]);
      } finally {
        await stop();
      }
    });
  });
});
