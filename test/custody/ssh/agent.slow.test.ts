/** The SSH agent with OpenSSH's programs and server, and with single requests of RFC 9987. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { type Socket, connect } from "node:net";
import { userInfo } from "node:os";
import { join } from "node:path";

import { expect } from "chai";

import { concatBytes, toBytes } from "../../../src/base/crypto/bytes.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { publicLine } from "../../../src/commands/custody/describe.js";
import { type NewKey, createKey, storedRecord } from "../../../src/custody/client/custody-keys.js";
import { addVersion } from "../../../src/custody/client/whole-key/adding.js";
import { OPERATION } from "../../../src/custody/core/policy.js";
import { sshP256Key, sshSignature, sshString } from "../../../src/custody/core/ssh-format.js";
import { type Offer, offeredKeys } from "../../../src/custody/ssh/offered-keys.js";
import { type RunningAgent, startSshAgent } from "../../../src/custody/ssh/ssh-agent.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type Ran, withTool } from "../../tools.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "../client/custodian-servers.js";
import { SSHD, type SshServer, startSshServer } from "./ssh-server.js";

const [FAILURE, SUCCESS, SIGNATURE] = [5, 6, 14];

describe("the SSH agent", () => {
  let folder: string;
  let servers: CustodianServer[];
  let client: Awaited<ReturnType<typeof keysClient>>;
  let agent: RunningAgent | undefined;
  const sockets: Socket[] = [];

  const at = (name: string): string => join(folder, name);
  const tool = (command: string, ...args: readonly string[]): Promise<Ran> =>
    new Promise((resolve) => {
      const asking = { SSH_ASKPASS: at("askpass"), SSH_ASKPASS_REQUIRE: "force" };
      const env = { PATH: process.env["PATH"], HOME: folder, SSH_AUTH_SOCK: at("socket"), ...asking };
      execFile(command, args, { cwd: folder, env, encoding: "utf8", timeout: 120_000 }, (error, stdout, stderr) =>
        resolve({ code: error === null ? 0 : Number(error.code ?? 1), stdout, stderr }),
      ).stdin?.end();
    });
  const succeed = async (command: string, ...args: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await tool(command, ...args);
    expect(code, stderr).to.equal(0);
    return stdout;
  };
  async function create(name: string, operations: NewKey["policy"]["operations"], kind: NewKey["kind"] = "ed25519") {
    const key = { ...newKey(servers, 2, client.folder.identity.pin, { operations }), kind };
    await writeFile(at(`${name}.pub`), `${publicLine(name, await createKey(client, name, key))}\n`);
  }
  async function serve(offer: Omit<Offer, "log"> = {}): Promise<void> {
    await agent?.stop();
    const keys = await offeredKeys(client, { ...offer, log: silentLogger });
    agent = await startSshAgent({ ...keys, path: at("socket"), log: silentLogger });
  }
  const offered = async (): Promise<string[]> =>
    [...(await tool("ssh-add", "-L")).stdout.matchAll(/^(\S+) AAAA\S+ (\S+)$/gm)].map(
      ([, type = "", name]) => `${name}${type.includes("-cert-") ? " certificate" : ""}`,
    );
  const blobOf = async (name: string): Promise<Buffer> =>
    Buffer.from((await readFile(at(`${name}.pub`), "utf8")).split(" ")[1] ?? "", "base64");
  /** Sends a request on a new connection, which stays open. */
  async function ask(type: number, ...fields: readonly Uint8Array[]): Promise<Buffer> {
    const socket = connect(at("socket"));
    sockets.push(socket);
    socket.write(sshString(concatBytes(Uint8Array.of(type), ...fields)));
    return ((await once(socket, "data")) as [Buffer])[0].subarray(4);
  }
  const sign = async (name: string, flags: Uint8Array = new Uint8Array(4)): Promise<number | undefined> =>
    (await ask(13, sshString(await blobOf(name)), sshString("a message"), flags))[0];

  before(async () => {
    folder = await scratchFolder();
    client = await keysClient(at("client"));
    servers = await startCustodians(folder, 3, [client.pin]);
    await create("any", [OPERATION.any]);
    await create("authority", [OPERATION.sshCertificate]);
    await create("login", [OPERATION.sshLogin]);
    await create("orders", [OPERATION.any]);
    await addVersion(client, "orders");
    await writeFile(at("askpass"), "#!/bin/sh\necho words\n", { mode: 0o755 });
  });
  beforeEach(() => serve());
  afterEach(() => sockets.splice(0).forEach((socket) => socket.destroy()));
  after(async () => {
    await agent?.stop();
    client?.close();
    for (const server of servers ?? []) await server.stop();
    await removeScratchFolders();
  });

  it("signs for 100 connections at once", async () => {
    expect(new Set(await Promise.all(Array.from({ length: 100 }, () => sign("any"))))).to.have.all.keys([SIGNATURE]);
    expect(sockets.filter(({ readyState }) => readyState === "open")).to.have.length(100);
  });

  it("refuses unknown flags and requests, and names its extensions", async () => {
    expect(await sign("any", toBytes(4, 4)), "a flag for RSA").to.equal(SIGNATURE);
    for (const flags of [toBytes(2 ** 31, 4), toBytes(1, 4), new Uint8Array()]) {
      expect(await sign("any", flags)).to.equal(FAILURE);
    }
    for (const request of [await ask(17), await ask(13, toBytes(255, 4)), await ask(27, sshString("other"))]) {
      expect([...request]).to.deep.equal([FAILURE]);
    }
    expect((await ask(27, sshString("query"))).toString("latin1")).to.equal("\x1d\0\0\0\x05query\0\0\0\x05query");
  });

  it("disconnects a client that sends a message of invalid length", async () => {
    for (const length of [0, 256 * 1_024 + 1]) {
      const socket = connect(at("socket")).resume();
      socket.write(toBytes(length, 4));
      await once(socket, "close");
      expect(socket.bytesRead).to.equal(0);
    }
  });

  it("encodes the numbers of an ECDSA signature as the shortest positive ones", () => {
    const [r, s] = [toBytes(0x7f, 32), new Uint8Array(32).fill(0x80)];
    const expected = concatBytes(sshString(Uint8Array.of(0x7f)), sshString(Uint8Array.of(0, ...s)));
    const encoded = sshSignature(sshP256Key(new Uint8Array(65)), concatBytes(r, s));
    expect(encoded).to.deep.equal(concatBytes(sshString("ecdsa-sha2-nistp256"), sshString(expected)));
  });

  withTool("ssh-add", "the agent with OpenSSH", () => {
    it("offers a transit key only by name, and then its current version", async () => {
      expect(await offered())
        .to.include.members(["any", "login"])
        .and.to.satisfy((all: string[]) => !/orders/.test(`${all}`));
      expect(await sign("orders")).to.equal(FAILURE);
      await serve({ names: ["orders", "any"] });
      expect(await offered()).to.deep.equal(["orders@2", "any"]);
      expect(await sign("orders"), "version 1").to.equal(FAILURE);
      await addVersion(client, "orders");
      expect(await offered()).to.deep.equal(["orders@3", "any"]);
      const refused = (offer: Omit<Offer, "log">) => codeOf(offeredKeys(client, { ...offer, log: silentLogger }));
      expect(await refused({ names: ["missing"] })).to.equal("key-unknown");
      expect(await refused({ names: ["orders@2@mac"] })).to.equal("ssh-kind");
      expect(await refused({ certificates: [at("any.pub")] })).to.equal("ssh-certificate");
    });

    it("is locked and unlocked by ssh-add", async () => {
      await succeed("ssh-add", "-x");
      expect([await offered(), await sign("any"), (await ask(19))[0]]).to.deep.equal([[], FAILURE, FAILURE]);
      expect((await ask(22, sshString("other")))[0], "a second lock").to.equal(FAILURE);
      expect((await ask(23, sshString("other")))[0]).to.equal(FAILURE);
      await succeed("ssh-add", "-X");
      expect(await sign("any")).to.equal(SIGNATURE);
      expect((await ask(22, sshString("")))[0]).to.equal(SUCCESS);
    });

    it("stops offering what ssh-add removes, and the key stays in custody", async () => {
      await succeed("ssh-add", "-d", "any.pub");
      expect(await offered())
        .to.include("login")
        .and.not.to.include("any");
      expect(await sign("any")).to.equal(FAILURE);
      await succeed("ssh-add", "-D");
      expect(await offered()).to.deep.equal([]);
      await serve();
      expect(await sign("any")).to.equal(SIGNATURE);
    });

    it("signs certificates only with a key that may, and nothing else with that key", async () => {
      const certify = (by: string) => tool("ssh-keygen", "-Us", `${by}.pub`, "-I", "old", "-V", "-2d:-1d", "any.pub");
      expect((await certify("login")).code).not.to.equal(0);
      expect(await sign("authority")).to.equal(FAILURE);
      expect(
        (await tool("ssh-keygen", "-Y", "sign", "-n", "file", "-f", "authority.pub", "askpass")).code,
      ).not.to.equal(0);
      expect((await certify("authority")).code).to.equal(0);
      await serve({ names: ["any"], certificates: [at("any-cert.pub")] });
      expect(await offered(), "it has expired").to.deep.equal(["any"]);
      expect((await storedRecord(client.folder, "authority")).plan.policy.operations).to.deep.equal([4]);
    });
  });

  withTool(SSHD, "logins by SSH", () => {
    let server: SshServer;
    let ssh: readonly string[];
    const { username } = userInfo();

    before(async () => {
      server = await startSshServer(folder, [
        `AuthorizedKeysFile=${at("any.pub")}`,
        `TrustedUserCAKeys=${at("authority.pub")}`,
      ]);
      ssh = server.words;
    });
    after(() => server?.stop());

    it("logs in while one custodian is away", async () => {
      const [, away] = servers as [CustodianServer, CustodianServer];
      await away.stop();
      const { stdout, stderr } = await tool("ssh", ...ssh, "echo inside").finally(() => away.start());
      expect(stdout, `${stderr}\n${server.log()}`).to.equal("inside\n");
    });

    for (const kind of ["ed25519", "p256"] as const) {
      it(`logs in over two hops with the certificate of a key of the kind ${kind} that may only log in`, async () => {
        await create(kind, [OPERATION.sshLogin], kind);
        await succeed("ssh-keygen", "-Us", "authority.pub", "-I", kind, "-n", username, "-V", "-5m:+1h", `${kind}.pub`);
        await serve({ names: [kind], certificates: [at(`${kind}-cert.pub`)] });
        expect(await offered()).to.deep.equal([`${kind} certificate`, kind]);
        const { stdout, stderr } = await tool("ssh", "-A", ...ssh, `ssh ${ssh.join(" ")} echo second hop`);
        expect(stdout, `${stderr}\n${server.log()}`).to.equal("second hop\n");
        await serve({ names: [kind] });
        expect((await tool("ssh", ...ssh, "true")).stderr).to.include("Permission denied");
        const files = ["-o", "IdentitiesOnly=yes", "-i", `${kind}.pub`, "-o", `CertificateFile=${kind}-cert.pub`];
        expect(await succeed("ssh", ...files, ...ssh, "echo by its file")).to.equal("by its file\n");
      });
    }
  });
});
