/** The example configurations in the real servers, with certificates of a throw-away authority instead of a mesh. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { Programs } from "../e2e/tls-programs.js";
import { run, withTool } from "../tools.js";

const read = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");

type Exchange = readonly [question: string, answer: string];
const HTTP: Exchange = ["GET / HTTP/1.0\r\n\r\n", " 200 OK"];
/** CONNECT and DISCONNECT, and the CONNACK that accepts the client. */
const MQTT: Exchange = ["\x10\x0c\x00\x04MQTT\x04\x02\x00\x3c\x00\x00\xe0\x00", "\x20\x02\x00\x00"];

describe("the example configurations of servers", () => {
  const programs = new Programs();
  let folder: string;
  const file = (name: string): string => join(folder, name);

  async function makeFiles(): Promise<void> {
    folder = await scratchFolder();
    const openssl = (words: string) => execFileSync("openssl", words.split(" "), { cwd: folder, stdio: "pipe" });
    const certify = (name: string, rest: string) =>
      openssl(`req -x509 -newkey ed25519 -noenc -keyout ${name}.key -out ${name}.crt -subj /O=mesh${rest}`);
    certify("ca", "");
    for (const name of ["tls", "lamp"]) certify(name, `/OU=grp:city\\/lamps/CN=${name} -CA ca.crt -CAkey ca.key`);
    writeFileSync(file("index"), "");
    writeFileSync(file("ca.cnf"), "[ca]\ndefault_ca=mesh\n[mesh]\ndatabase=index\ndefault_md=default\n");
    openssl("ca -config ca.cnf -gencrl -crldays 1 -cert ca.crt -keyfile ca.key -out crl.pem");
    writeFileSync(file("tls.pem"), readFileSync(file("tls.crt"), "utf8") + readFileSync(file("tls.key"), "utf8"));
    for (const name of ["server", "tls"]) symlinkSync(".", file(name));
  }

  /** Sends a request twice, and offers the first connection's session. @returns whether the server resumed it */
  async function isResumed(port: number, [question, answer] = HTTP): Promise<boolean> {
    const [cert, key, ca] = ["lamp.crt", "lamp.key", "ca.crt"].map((name) => readFileSync(file(name)));
    let session: Buffer | undefined;
    const request = async (): Promise<boolean> => {
      const socket = connect({ host: "127.0.0.1", port, servername: "tls", cert, key, ca, session });
      socket.on("session", (next: Buffer) => (session = next));
      await once(socket, "secureConnect");
      const isReused = socket.isSessionReused();
      socket.write(question, "latin1");
      expect(Buffer.concat(await socket.toArray()).toString()).to.include(answer);
      return isReused;
    };
    await request();
    return request();
  }

  afterEach(() => programs.stop());
  after(removeScratchFolders);

  withTool("nginx", "nginx", () => {
    const [, tutorial = ""] = /cat > nginx.conf <<'END'\n(.*?)^END/ms.exec(read("docs/begin/tutorial.md")) ?? [];
    for (const [name, config] of Object.entries({ example: read("examples/nginx.conf"), tutorial }))
      it(`resume no TLS session, which would skip the CRL, in the ${name}'s nginx`, async () => {
        await makeFiles();
        expect(await isResumed(await programs.nginx(folder, config.replace("grp:local", "grp:city/lamps")))).to.equal(
          false,
        );
      });
  });

  withTool("haproxy", "HAProxy", () => {
    it("resume no TLS session in HAProxy", async () => {
      await makeFiles();
      expect(await isResumed(await programs.haproxy(folder, "ca.crt"))).to.equal(false);
    });
  });

  withTool("mosquitto_pub", "mosquitto", () => {
    it("resume no TLS session in mosquitto", async () => {
      await makeFiles();
      expect(await isResumed((await programs.mosquitto(folder, false)).port, MQTT)).to.equal(false);
    });

    it("give a device neither the topics nor the client id of another in mosquitto", async () => {
      await makeFiles();
      const broker = await programs.mosquitto(folder, false);
      const shown = ["--cafile", file("ca.crt"), "--insecure", "--cert", file("lamp.crt"), "--key", file("lamp.key")];
      const words = `-h 127.0.0.1 -p ${broker.port} -i pump -q 1 -m on`.split(" ");
      for (const owner of ["pump", "lamp"])
        await run("mosquitto_pub", [...words, ...shown, "-t", `devices/${owner}/state`]);
      const log = await broker.until(/Received PUBLISH .*'devices\/lamp\/state'/);
      expect(log).to.match(/Denied PUBLISH from lamp .*'devices\/pump\/state'/);
    });
  });
});
