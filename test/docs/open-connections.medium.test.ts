/** deploy/systemd/swarmkeep-reload with the real servers. Scripts stand in for systemd, and for the wait. */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { removeScratchFolders } from "../base/runtime/scratch.js";
import { Programs } from "../e2e/tls-programs.js";
import { run, withTool } from "../tools.js";
import { withService } from "./named-service.js";
import { HOST, ThrowAwayCa, get } from "./throw-away-ca.js";

const path = (name: string): string => fileURLToPath(new URL(`../../${name}`, import.meta.url));
const UNTIL_RETIRED = `until grep -qs 'is shutting down' $(sed 's|.*|/proc/&/cmdline|' workers); do /bin/sleep 0.05; done`;

describe("the open connections of a revoked device", () => {
  const programs = new Programs();
  const service = withService();
  let ca: ThrowAwayCa;

  const script = (name: string, text: string): void =>
    writeFileSync(ca.file(name), `#!/bin/sh\ncd "${ca.folder}"\n${text}\n`, { mode: 0o755 });
  /** Runs the script, and returns its calls of systemctl. */
  async function reload(server: string): Promise<string> {
    writeFileSync(ca.file("calls"), "");
    const variables = ["SWARMKEEP_FOLDER", "RUNTIME_DIRECTORY"].map((name) => `${name}=${ca.folder}`);
    const words = [`PATH=${ca.folder}:${process.env["PATH"]}`, ...variables, path("deploy/systemd/swarmkeep-reload")];
    expect(await run("env", [...words, server])).to.include({ code: 0, stderr: "" });
    return ca.read("calls").toString();
  }

  beforeEach(async () => (ca = await ThrowAwayCa.create("p256")));
  afterEach(() => programs.stop());
  after(removeScratchFolders);

  withTool("nginx", "nginx", () => {
    beforeEach(() => script("systemd-run", 'shift 3; exec "$@"'));

    it("swarmkeep-reload ends a revoked device's connection to an nginx without a timeout of its own", async () => {
      const config = readFileSync(path("examples/nginx.conf"), "utf8")
        .replace(/^worker_shutdown_timeout.*/m, "")
        .replace(/return 200 .*/, `proxy_pass http://127.0.0.1:${service.port()};`);
      const port = await programs.nginx(ca.folder, config);
      const socket = ca.connect(port, "lamp").on("error", () => undefined);
      socket.resume().write(get(HOST).replace("/", "/open"));
      await once(service.server, "request");
      const master = ca.read("nginx.pid").toString().trim();
      const workers = `grep -ls "^PPid:.${master}$" /proc/[0-9]*/status | cut -d / -f 3 > workers`;
      script("systemctl", `if [ $1 = show ]; then echo ${master}; else ${workers}; kill -HUP ${master}; fi`);
      script("sleep", UNTIL_RETIRED);
      ca.revoke("lamp");
      await Promise.all([new Promise((ended) => socket.on("close", ended)), reload("nginx")]);
      expect((await ca.ask(port, "lamp", get(HOST))).text).to.include(" 400 ");
      expect((await ca.ask(port, "tls", get(HOST))).text).to.include(" 200 ");
    });

    it("swarmkeep-reload leaves the workers to an nginx that has a timeout of its own, and runs no nginx", async () => {
      await programs.nginx(ca.folder, readFileSync(path("examples/nginx.conf"), "utf8"));
      script("systemctl", 'if [ $1 = show ]; then cat nginx.pid; else echo "$*" >> calls; fi');
      for (const name of ["nginx", "sleep"]) script(name, `echo ${name} >> calls`);
      expect(await reload("nginx")).to.equal("try-reload-or-restart nginx.service\n");
    });
  });

  withTool("mosquitto_pub", "mosquitto", () => {
    it("swarmkeep-reload restarts mosquitto when the list gains an entry, and only then", async () => {
      /** CONNECT, without an end of the session. */
      const CONNECT = "\x10\x0c\x00\x04MQTT\x04\x02\x00\x00\x00\x00";
      expect(readFileSync(path("examples/mosquitto.conf"), "utf8")).to.contain("swarmkeep-reload mosquitto'");
      const { port, pid } = await programs.mosquitto(ca.folder);
      const socket = ca.connect(port, "lamp").on("error", () => undefined);
      socket.write(CONNECT);
      expect(String((await once(socket, "data"))[0])).to.equal("\x20\x02\x00\x00");
      script("systemctl", `echo $1 >> calls; [ $1 != try-restart ] || kill ${pid}`);
      expect(await reload("mosquitto")).to.equal("try-reload-or-restart\n");
      ca.revoke("lamp");
      const [calls] = await Promise.all([reload("mosquitto"), new Promise((ended) => socket.on("close", ended))]);
      expect(calls).to.equal("is-active\nreset-failed\ntry-restart\n");
      expect(await reload("mosquitto")).to.equal("try-reload-or-restart\n");
    });
  });
});
