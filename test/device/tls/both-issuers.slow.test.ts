/** One agent with the files of both issuers: `device run --p256-out`, its unit, and the nginx of the guide. */
import { spawn } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ConnectionOptions, connect } from "node:tls";

import { expect } from "chai";

import { freePorts } from "../../../src/base/net/free-ports.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { generateDeviceKey } from "../../../src/ca/client/provisioning/identity.js";
import { type RunOptions, runOnce } from "../../../src/device/run-once.js";
import { checkIssuerFolders, issuerFolders } from "../../../src/device/tls/issuer-folders.js";
import { keepTlsFolders, writeTlsFolder } from "../../../src/device/tls/tls-folder.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { MAIN } from "../../cli/command-line.js";
import { SYSTEMD } from "../../deploy/instructions.js";
import { blockIn } from "../../deploy/production-page.js";
import { Programs } from "../../e2e/tls-programs.js";
import { eventually } from "../../e2e/waiting.js";
import { withTool } from "../../tools.js";
import { PASSPHRASE, type TestDevice, expectFailure, makeDevice, openTestDevice } from "../device-fixture.js";
import { type TlsMesh, startTlsMesh } from "../tls-mesh.js";
import { TwinMesh } from "../twin-mesh.js";

const GUIDE = readFileSync(new URL("../../../docs/options/issuer-clients.md", import.meta.url), "utf8");
const { signal } = new AbortController();

describe("one agent with both issuers", () => {
  let tls: TlsMesh;
  let twins: TwinMesh;
  let gateway: TestDevice;
  let options: RunOptions;
  let top: string;
  const cleanUp: (() => unknown)[] = [];

  async function enrolled(base: number): Promise<TestDevice> {
    const secret = { kind: "key", privateKey: generateDeviceKey(KEY_TYPE.p256) } as const;
    const made = await makeDevice(tls.mesh, { secret, base });
    await made.agent.close();
    const device = await openTestDevice(tls.mesh, made.path, twins.transport);
    cleanUp.push(() => device.agent.close());
    await device.agent.adoptBundle(tls.mesh.bundle);
    await device.agent.enrol();
    return device;
  }

  beforeEach(async () => {
    tls = await startTlsMesh(4, (mesh) => (twins = new TwinMesh(mesh)).routes());
    await twins.publish([1]);
    [gateway, top] = [await enrolled(256), await scratchFolder()];
    options = { ...gateway, folder: join(top, "tls"), p256Folder: join(top, "tls-p256"), intervalSeconds: 0.02 };
  });
  afterEach(async () => {
    for (const step of cleanUp.splice(0).reverse()) await step();
    await tls.close();
  });
  after(removeScratchFolders);

  const text = (path: string): string => (existsSync(join(top, path)) ? readFileSync(join(top, path), "utf8") : "");
  const until = (what: string, check: () => boolean): Promise<true> =>
    eventually(what, async () => check() || undefined);
  const issuerKeys = (): unknown[] =>
    ["tls", "tls-p256"].map((name) => new X509Certificate(text(`${name}/ca.crt`)).publicKey.asymmetricKeyType);

  function keep(hook: string): void {
    const stop = new AbortController();
    const kept = keepTlsFolders(issuerFolders({ ...options, hook }), stop.signal);
    cleanUp.push(() => (stop.abort(), kept));
  }

  it("writes both folders before the first hook of a single pass, whatever the fleet's default", async () => {
    for (const { seat } of tls.mesh.validators) twins.named.set(seat, "p256 5");
    await gateway.agent.renew();
    expect(await gateway.agent.defaultIssuer()).to.equal("p256");
    const hook = `cd ${top} && test -e tls/crl.pem -a -e tls-p256/crl.pem && basename "$SWARMKEEP_FOLDER" >> told`;
    await runOnce({ ...options, hook }, signal);
    expect([issuerKeys(), text("told")]).to.deep.equal([["ed25519", "ec"], "tls\ntls-p256\n"]);
  });

  it("fails a single pass without twins, after it has written the other folder and run its hook", async () => {
    twins.signsTwins = false;
    await expectFailure(runOnce({ ...options, hook: `echo "$SWARMKEEP_CHANGED" >> ${top}/told` }, signal), "no-twin");
    expect(text("told")).to.equal("tls.key ca.crt tls.crt crl.pem\n");
  });

  it("keeps the lists of ed25519 current while the P-256 issuer fails, and catches up afterwards", async () => {
    twins.signsTwins = false;
    keep(`cp "$SWARMKEEP_FOLDER/crl.pem" "$SWARMKEEP_FOLDER/loaded"`);
    await until("the first list", () => text("tls/loaded") !== "");
    const first = text("tls/loaded");
    tls.mesh.headNumber++;
    await until("the next list", () => text("tls/loaded") !== first);
    twins.signsTwins = true;
    await until("the list of the P-256 issuer", () => text("tls-p256/loaded") !== "");
  });

  it("runs the hook of one folder only after that of the other has ended", async () => {
    keep(`cd ${top}; echo start >> told; until test -e go; do sleep 0.02; done; echo end >> told`);
    await until("both folders", () => text("tls/crl.pem") !== "" && text("tls-p256/crl.pem") !== "");
    const lists = (): string[] => [text("tls/crl.pem"), text("tls-p256/crl.pem")];
    const before = lists();
    tls.mesh.headNumber++;
    await until("new lists during the hook", () => lists().every((list) => !before.includes(list)));
    writeFileSync(join(top, "go"), "");
    await until("the second run", () => text("told").split("\n").length > 4);
    expect(text("told")).to.match(/^start\nend\nstart\nend\n/);
  });

  it("refuses one folder for both issuers, also under another name", async () => {
    symlinkSync(top, join(top, "link"));
    for (const p256Folder of ["", `${options.folder}/`, join(top, "link", "tls")])
      await expectFailure((async () => checkIssuerFolders({ ...options, p256Folder }))(), "issuer-folders");
    checkIssuerFolders({ ...options, issuer: "ed25519" });
  });

  it("gives a group both keys, with the command line of the unit and its drop-in", async () => {
    await gateway.agent.close();
    const read = (name: string): string =>
      readFileSync(join(SYSTEMD, name), "utf8").replaceAll("/var/lib/swarmkeep-", `${top}/`).replaceAll("\\\n", "");
    const words = /^ExecStart=.* swarmkeep (device run .*)/m.exec(read("swarmkeep-device.service"))?.[1] ?? "";
    const line = words
      .replaceAll("$$", "$")
      .replace("${STATE_DIRECTORY}/device", gateway.path)
      .replace(":9472", `:${(await freePorts(1))[0]}`);
    const OPTIONS = /^Environment="OPTIONS=(.*)"/m.exec(read("drop-ins/both-issuers.conf"))?.[1];
    const forms = "--form leaf pkcs12-leaf --pkcs12-alias user";
    const secrets = { SWARMKEEP_PASSPHRASE: PASSPHRASE, SWARMKEEP_PKCS12_PASSWORD: "secret" };
    const child = spawn("sh", ["-c", `exec "$0" "$1" ${line} ${forms}`, process.execPath, MAIN], {
      env: { ...process.env, ...secrets, HOME: top, OPTIONS },
    });
    const closed = once(child, "close");
    cleanUp.push(() => (child.kill(), closed));
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (output += String(chunk)));
    const modeOf = (path: string): number => (statSync(join(top, path), { throwIfNoEntry: false })?.mode ?? 0) & 0o777;
    const isShared = (): boolean => ["tls", "tls-p256"].every((name) => modeOf(`${name}/tls.key`) === 0o640);
    await until("both hooks", () => child.exitCode !== null || (isShared() && modeOf("tls/updated") !== 0));
    await until("the report", () => child.exitCode !== null || output.includes("tls-p256\n"));
    expect(output).to.include(`root.pem, tls.leaf.crt, tls.leaf.p12 in ${top}/tls-p256\n`);
    expect(issuerKeys()).to.deep.equal(["ed25519", "ec"]);
    expect(readFileSync(join(top, "tls/tls.leaf.p12")).includes(Buffer.from("user", "utf16le").swap16())).to.equal(
      true,
    );
  });

  withTool("nginx", "nginx", () => {
    it("lets nginx admit the devices of both issuers by the guide's blocks, until they are revoked", async () => {
      const programs = new Programs();
      cleanUp.push(() => programs.stop());
      const device = await enrolled(512);
      for (const issuer of ["ed25519", "p256"] as const)
        await writeTlsFolder({ ...device, issuer, folder: join(top, issuer), intervalSeconds: 30 });
      await runOnce(options, signal);
      const [second = 0] = await freePorts(1);
      const blocks = [
        blockIn("nginx").replace("listen 443", "listen 127.0.0.1:8443"),
        /```nginx\n([^`]*)/.exec(GUIDE)?.[1]?.replace("listen 8443", `listen 127.0.0.1:${second}`),
      ]
        .join("")
        .replaceAll("/var/lib/swarmkeep-", "")
        .replaceAll("grp:devices/plant", device.agent.provisioning.scope);
      const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path tmp;`);
      const config = `pid nginx.pid; error_log stderr; events {} http { access_log off; ${folders.join(" ")} ${blocks} }`;
      const first = await programs.nginx(top, config);
      const servername = /CN=(.*)/.exec(new X509Certificate(text("tls/tls.crt")).subject)?.[1] ?? "";

      /** Returns the HTTP status, or the code of the failure. */
      async function ask(port: number, issuer: string, more: ConnectionOptions = {}): Promise<string | undefined> {
        const [key, cert, ca] = ["tls.key", "tls.crt", "ca.crt"].map((name) => text(`${issuer}/${name}`));
        const socket = connect({ host: "127.0.0.1", port, servername, key, cert, ca, ...more });
        socket.write(`GET / HTTP/1.0\r\nHost: ${servername}\r\n\r\n`);
        return socket.toArray().then(
          (chunks) => Buffer.concat(chunks).toString().slice(9, 12),
          (error: NodeJS.ErrnoException) => error.code,
        );
      }
      const old = { maxVersion: "TLSv1.2" } as const;
      const all = (): Promise<unknown[]> =>
        Promise.all([ask(first, "ed25519"), ask(second, "p256"), ask(second, "p256", old)]);
      expect(await all()).to.deep.equal(["200", "200", "200"]);
      expect(await ask(first, "ed25519", old)).to.match(/PROTOCOL_VERSION|EPROTO/);
      expect(await ask(first, "p256", { ca: text("ed25519/ca.crt") })).to.equal("400");
      tls.mesh.revoked.add(device.agent.provisioning.index);
      tls.mesh.headNumber++;
      await runOnce(options, signal);
      await programs.reload(/worker process \d+ exited/);
      expect(await all()).to.deep.equal(["400", "400", "400"]);
    });
  });
});
