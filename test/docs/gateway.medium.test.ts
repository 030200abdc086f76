/** deploy/nginx/gateway.conf in the block of "Go to production", beside other settings that an nginx may have. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { ConnectionOptions } from "node:tls";

import { expect } from "chai";

import { removeScratchFolders } from "../base/runtime/scratch.js";
import { PAGE_TEXT, blockIn } from "../deploy/production-page.js";
import { Programs } from "../e2e/tls-programs.js";
import { type Ran, run, withTool } from "../tools.js";
import { withService } from "./named-service.js";
import { FURTHER, HOST, IMITATING, SERVER_NAME, ThrowAwayCa, get } from "./throw-away-ca.js";

const CACHE = "ssl_session_cache shared:web:1m;";
const SERVED = "served [lamp]";
const GUIDE = readFileSync(new URL("../../docs/operate/gateway.md", import.meta.url), "utf8");

interface Settings {
  readonly main?: string;
  readonly http?: string;
  /** Directives of a default server on the same port; without them there is none. */
  readonly site?: string;
  /** Changes the page's block. */
  readonly edit?: (block: string) => string;
}

withTool("nginx", "nginx", () =>
  describe("the gateway's nginx", () => {
    const programs = new Programs();
    const service = withService();
    let ca: ThrowAwayCa;
    let port: number;

    async function start({ main = "", http = "", site, edit = (block) => block }: Settings = {}): Promise<void> {
      const gateway = blockIn("nginx")
        .replaceAll("/var/lib/swarmkeep-tls/", "")
        .replace("listen 443", "listen 127.0.0.1:8443")
        .replace("grp:devices/plant", "grp:city/lamps")
        .replace(/return 200 .*;/, `proxy_pass http://127.0.0.1:${service.port()};`);
      const own = "listen 127.0.0.1:8443 ssl default_server; ssl_certificate tls.crt; ssl_certificate_key tls.key;";
      const other = site === undefined ? "" : `server { ${own} server_name www.example; ${site} return 200 site; }`;
      const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path tmp;`);
      const common = `access_log off; ssl_protocols TLSv1.2 TLSv1.3; ${folders.join(" ")}`;
      const config = `pid nginx.pid; error_log stderr; ${main} events {} http { ${common} ${http} ${other} ${edit(gateway)} }`;
      port = await programs.nginx(ca.folder, config);
    }

    const answer = async (name: string, question = get(HOST), options?: ConnectionOptions): Promise<string> =>
      (await ca.ask(port, name, question, options)).text;
    const adding = (line: string) => (block: string) => block.replace("location /", `${line} location /`);
    const nameless = (block: string): string => block.replace(/server_name .*/, "");

    beforeEach(async () => (ca = await ThrowAwayCa.create()));
    afterEach(() => programs.stop());
    after(removeScratchFolders);

    const SESSIONS: Readonly<Record<string, Settings & { readonly resumes?: string; readonly line?: string }>> = {
      "no other setting": {},
      "a cache and tickets in the http block": { http: `${CACHE} ssl_session_tickets on;` },
      "a default server with tickets": { site: "" },
      "a default server with a cache and tickets": { site: CACHE },
      "a default server with a cache": { site: `${CACHE} ssl_session_tickets off;`, resumes: "TLSv1.3" },
      "that server, and the guide's line for it": {
        site: `${CACHE} ssl_session_tickets off;`,
        line: /`(ssl_conf_command .*?)`/.exec(GUIDE)?.[1] ?? "",
      },
    };
    for (const [what, { resumes, line = "", ...settings }] of Object.entries(SESSIONS)) {
      it(`refuses a revoked device that offers its earlier session, with ${what}`, async () => {
        await start({ ...settings, edit: adding(`ssl_protocols TLSv1.2; ${line}`) });
        const offers: ConnectionOptions[] = [];
        for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
          const { text, session } = await ca.ask(port, "lamp", get(HOST), { maxVersion });
          expect(text).to.include(SERVED);
          offers.push({ maxVersion, session });
          const again = await ca.ask(port, "lamp", get(HOST), { maxVersion, session });
          expect(again.text, maxVersion).to.include(resumes === maxVersion ? "resumed TLS session" : SERVED);
        }
        ca.revoke("lamp");
        await programs.reload(/worker process \d+ exited/);
        expect(await answer("lamp")).to.include("400 The SSL certificate error");
        for (const offer of offers) expect(await answer("lamp", get(HOST), offer)).to.match(/^HTTP\/1.1 40[03] /);
      });
    }

    for (const [what, edit] of Object.entries({ "a name": undefined, "no name": nameless })) {
      it(`refuses a revoked device that another server has verified, in a block with ${what}`, async () => {
        ca.revoke("lamp");
        await start({ site: "ssl_client_certificate ca.crt; ssl_verify_client optional;", ...(edit && { edit }) });
        const questions = [get(HOST), get(), `GET https://${SERVER_NAME}/ HTTP/1.0\r\n\r\n`];
        for (const servername of ["", "www.example", "unknown.example", `${SERVER_NAME}\n`, ` ${SERVER_NAME}`]) {
          for (const question of questions)
            expect(await answer("lamp", question, { servername }), servername).to.match(/^HTTP\/1.1 421 |site$/);
        }
      });
    }

    it("admits a device by its name in any case or by none, and by an address if the block has no name", async () => {
      await start();
      const servername = `${SERVER_NAME.toUpperCase()}.`;
      expect(await answer("lamp", get(`${HOST}:${port}`), { servername })).to.include(SERVED);
      expect(await answer("lamp", get(), { servername: "" })).to.include(SERVED);
      await programs.stop();
      await start({ edit: nameless });
      expect(await answer("lamp", get("Host: 127.0.0.1"), { servername: "" })).to.include(SERVED);
    });

    it("refuses clients although the http block relaxes the verification, and handles errors", async () => {
      const foreign = await ThrowAwayCa.create();
      ca.certify("pump", "grp:city/pumps");
      ca.revoke("lamp");
      await start({
        http: `ssl_verify_client optional_no_ca; ssl_trusted_certificate ${foreign.file("ca.crt")}; satisfy any; allow all;
          recursive_error_pages on; error_page 400 403 421 495 496 497 500 = @service;`,
        edit: adding(
          `listen unix:${ca.file("plain")}; location @service { proxy_pass http://127.0.0.1:${service.port()}; }`,
        ),
      });
      const answers = [
        await answer("lamp"),
        await answer("lamp", get(HOST, HOST)),
        await answer("lamp", get(HOST), { cert: undefined, key: undefined }),
        await answer("pump"),
        (await foreign.ask(port, "lamp", get(HOST))).text,
        (await run("curl", ["-si", "--unix-socket", ca.file("plain"), `http://${SERVER_NAME}/`])).stdout,
      ];
      expect(answers.map((text) => text.slice(9, 12))).to.deep.equal(["400", "400", "400", "403", "400", "400"]);
    });

    const SCOPES = {
      "grp:city/lamps": [["grp:city/lamps/north"], ["grp:city", "grp:city/lamps-2", "grp:city/pumps", "validator"]],
      "geo:u33": [["geo:u33d"], ["geo:u3", "geo:u34", "grp:u33"]],
    } as const;
    for (const [scope, [within, others]] of Object.entries(SCOPES)) {
      it(`admits only devices within ${scope}`, async () => {
        await start({ edit: (block) => block.replace("grp:city/lamps", scope) });
        for (const own of [scope, ...within, ...others]) {
          ca.certify("lamp", own);
          const isAdmitted = !(others as readonly string[]).includes(own);
          expect(await answer("lamp"), own).to.include(isAdmitted ? SERVED : "403 Forbidden");
        }
      });
    }

    it("admits nobody without a scope", async () => {
      await start({ edit: (block) => block.replace(/set .*/, 'set $swarmkeep_scope "";') });
      expect(await answer("lamp")).to.include("403 Forbidden");
    });

    it("takes neither scope nor name from the text of a serial number or a common name", async () => {
      await start();
      for (const rest of ["/CN=x,OU=grp:city\\/lamps,O=y", "/CN=x/serialNumber=,CN=lamp,OU=grp:city\\/lamps,O=y"]) {
        ca.certify("pump", "grp:city/pumps", rest);
        expect(await answer("pump"), rest).to.include("403 Forbidden");
      }
      ca.certify("other", "grp:city/lamps", "/CN=x,CN=lamp");
      expect(await answer("other")).to.include("403 Forbidden");
      ca.certify("lamp", "grp:city/lamps", "/CN=lamp/serialNumber=7,CN=other");
      expect(await answer("lamp")).to.include(SERVED);
    });

    it("admits a device with a profile's attributes, and takes neither scope nor name from them", async () => {
      await start();
      for (const rest of [FURTHER, `/serialNumber=7${FURTHER}`, IMITATING]) {
        ca.certify("other", "grp:city/lamps", `/CN=other${rest}`);
        expect(await answer("other"), rest).to.include("served [other]");
        ca.certify("pump", "grp:city/pumps", `/CN=pump${rest}`);
        expect(await answer("pump"), rest).to.include("403 Forbidden");
      }
      for (const rest of ["/CN=lamp", "/OU=grp:city"]) {
        ca.certify("other", "grp:city/lamps", `/CN=other${rest}`);
        expect(await answer("other"), rest).to.include("403 Forbidden");
      }
    });

    for (const pattern of [",OU=grp:city/lamps,O=[^,]*$", ",OU=grp:city/lamps(/[^,]*)?,O=[^,]*$"]) {
      it(`admits one scope whatever the profile, with the pattern ${pattern} of version 0.6`, async () => {
        const rules = `ssl_verify_client on; if ($ssl_client_s_dn !~ "${pattern}") { return 403; }`;
        await start({ edit: (block) => block.replace(/set .*/, "").replace(/include .*/, rules) });
        for (const rest of [FURTHER, IMITATING]) {
          ca.certify("lamp", "grp:city/lamps", `/CN=lamp${rest}`);
          expect(await answer("lamp"), rest).to.include("served");
          ca.certify("pump", "grp:city/pumps", `/CN=pump${rest}`);
          expect(await answer("pump"), rest).to.include("403 Forbidden");
        }
      });
    }

    it("admits only the devices that the guide's list names", async () => {
      const [, map = "", check = ""] = /^(map .*?^\})\n.*?^(if [^\n]*)/ms.exec(GUIDE) ?? [];
      ca.certify("listed", "grp:city/lamps", `/CN=${/\d+\.\w+\.swarm\.internal/.exec(map)?.[0]}`);
      await start({ http: map, edit: adding(check) });
      expect(await answer("listed")).to.include("served");
      expect(await answer("lamp")).to.include("403 Forbidden");
    });

    it("passes on no identity that a client claims", async () => {
      await start({ http: "underscores_in_headers on;" });
      for (const name of ["X-Device", "X_Device"])
        expect(await answer("lamp", get(HOST, "X-Device:", `${name}: pump`))).to.match(/served \[lamp\]|403 Forbidden/);
      await programs.stop();
      await start({ edit: (block) => block.replace("proxy_pass", "proxy_set_header Host $host; proxy_pass") });
      for (const claim of ["pump", "0"])
        expect(await answer("lamp", get(HOST, `X-Device: ${claim}`))).to.include("only the gateway sets");
    });

    it("ends a revoked device's open connection, and the old worker, with the guide's timeout", async () => {
      await start({ main: /`(worker_shutdown_timeout)`/.exec(GUIDE)?.[1] + " 100ms;" });
      const socket = ca.connect(port, "lamp").on("error", () => undefined);
      socket.resume().write(get(HOST).replace("/", "/open"));
      await once(service.server, "request");
      ca.revoke("lamp");
      await Promise.all([
        new Promise((ended) => socket.on("close", ended)),
        programs.reload(/worker process \d+ exited/),
      ]);
    });

    it("is refused by the clients of the page and the guide once it is revoked itself", async () => {
      await start();
      const [curl = ""] = /^curl .*?"https:\/\/\$NAME"/ms.exec(PAGE_TEXT) ?? [];
      const call = curl
        .replaceAll(/\S+\/tls\.(crt|key)/g, ca.file("lamp.$1"))
        .replaceAll("/var/lib/swarmkeep-tls", ca.folder)
        .replace("gateway.example:", `127.0.0.1:${port} --noproxy '*'`)
        .replace("$NAME", SERVER_NAME);
      const own = `-connect 127.0.0.1:${port} -servername ${SERVER_NAME} -CAfile ca.crt -cert lamp.crt -key lamp.key`;
      const calls = [call, `${/`(openssl s_client .*?)`/.exec(GUIDE)?.[1]} -quiet ${own}`];
      const ask = (line: string): Promise<Ran> => run("env", ["-C", ca.folder, "sh", "-c", line], get(HOST));
      for (const line of calls) expect((await ask(line)).stdout, line).to.include(SERVED);
      ca.revoke("tls");
      for (const line of calls) {
        const { stdout, stderr } = await ask(line);
        expect(stderr, line).to.include("certificate revoked");
        expect(stdout, line).not.to.include(SERVED);
      }
    });
  }),
);
