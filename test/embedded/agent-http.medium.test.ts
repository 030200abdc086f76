/** The HTTP client of swarmkeep-lite: the framing of answers, the choice of a proxy, its password, and addresses. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { LISTED, listing, tokenWith } from "../../scripts/tooling/docs/vectors/tokens.js";
import { proxyFor } from "../../src/base/net/proxy-settings.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { expectNoSecret } from "../secrets.js";
import { type Ran, run, withTool } from "../tools.js";
import { hostAgent, loopbackNetwork } from "./built-agent.js";
import { type Framing, FramingServer, chunks, inChunks, untilClose, withLength } from "./framing-server.js";
import { KEY, TOKEN } from "./simulated-proxy.js";

const PASSWORD = "blue-otter";
const PROXY = "proxy.example:3128";
const URL_WITH_LOGIN = `http://till:${PASSWORD}@${PROXY}`;
const OK = "HTTP/1.1 200 OK\r\n";
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n`;

const basic = (login: string): string => `Basic ${Buffer.from(login).toString("base64")}`;
const attemptsIn = ({ stderr }: Ran): string[] => stderr.match(/(?<=^connect ).*/gm) ?? [];

withTool("cmake", "swarmkeep-lite", () =>
  describe("the HTTP client of swarmkeep-lite", function () {
    this.timeout(600_000);
    const server = new FramingServer();
    let [program, work] = ["", ""];
    let network: string[];

    const file = (name: string): string => join(work, name);
    const lite = (words: string[], variables: string[] = []): Promise<Ran> =>
      run("env", ["-i", ...network, ...variables, program, ...words, `--data=${file("data")}`]);
    function joining(words: string[] = [], variables: string[] = [], token = TOKEN): Promise<Ran> {
      for (const name of ["data", "tls"]) rmSync(file(name), { recursive: true, force: true });
      writeFileSync(file("token"), token);
      server.requests = [];
      return lite(["join", `--token-file=${file("token")}`, `--key=${file("key")}`, "--verbose", ...words], variables);
    }
    const running = (words: string[] = [], variables: string[] = []): Promise<Ran> =>
      lite(["run", "--once", `--out=${file("tls")}`, "--verbose", ...words], variables);
    async function expectEnd(command: Promise<Ran>, exitCode: number, ...texts: string[]): Promise<Ran> {
      const ran = await command;
      expect(ran.code, ran.stderr).to.equal(exitCode);
      for (const text of texts) expect(ran.stderr, ran.stderr).to.contain(text);
      expectNoSecret(ran.stdout + ran.stderr, [PASSWORD, basic(`till:${PASSWORD}`)]);
      return ran;
    }

    before(async () => {
      [program, work] = [hostAgent(), await scratchFolder()];
      network = loopbackNetwork(work, await server.start());
      writeFileSync(file("key"), KEY);
    });
    beforeEach(() => server.reset());
    after(() => server.close());
    after(removeScratchFolders);

    const FRAMINGS: Record<string, Framing> = {
      "in chunks": inChunks,
      "in chunks of one byte, with extensions and trailers": (_, body) =>
        `${CHUNKED}${chunks(body, 1, ' ;a="b;0"')}000;last\r\nDigest: x\r\nA: b\r\n\r\nmore`,
      "in chunks that override a length": (_, body) =>
        `${OK}Content-Length: 1\r\nTRANSFER-ENCODING:\r\n\tChunked \r\n\r\n${chunks(body, 5_000)}0\r\n\r\n`,
      "in chunks with bare line feeds": (_, body) =>
        `HTTP/1.1 200\ntransfer-encoding:chunked\n\n${chunks(body, 250, "", "\n")}0\n\n`,
      "that end with the connection, in HTTP/1.0": (_, body) => `HTTP/1.0 200 OK\r\n\r\n${body}`,
      "after interim answers": (status, body, path) =>
        `HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103\r\nContent-Length: 9\r\n\r\n${withLength(status, body, path)}`,
      "with a repeated length, and bytes after their end": (_, body) =>
        `${OK}content-length: ${body.length}, ${body.length}\r\nCONTENT-LENGTH:\t0${body.length} \r\n\r\n${body}more`,
    };
    for (const [name, framing] of Object.entries(FRAMINGS)) {
      it(`the agent reads answers ${name}, whole or byte by byte`, async () => {
        server.framing = framing;
        await expectEnd(joining([], ["BYTE_BY_BYTE=1"]), 0);
        await expectEnd(running(), 0);
        expect(readFileSync(file("tls/crl.pem"), "utf8")).to.contain("X509 CRL");
      });
    }

    it("the agent drops answers that are cut, too long, or framed wrongly", async () => {
      const cases = [
        [`${OK}Content-Length: 5\r\n\r\nabc`, "closed before the end"],
        [`${OK}Content-Le`, "closed before the end"],
        [`${CHUNKED}5\r\nabc`, "closed before the end"],
        [`${CHUNKED}3\r\nabc\r\n`, "closed before the end"],
        [`${CHUNKED}3\r\nabc\r\n0\r\nA: b\r\n`, "closed before the end"],
        [`${OK}content-length: 100001\r\n\r\n`, "too long"],
        [`${OK}content-length: 18446744073709551617\r\n\r\na`, "too long"],
        [`${CHUNKED}10000000000000001\r\na\r\n0\r\n\r\n`, "invalid chunks"],
        [`${CHUNKED}1\r\nab\r\n0\r\n\r\n`, "invalid chunks"],
        [`${CHUNKED}0x1\r\na\r\n0\r\n\r\n`, "invalid chunks"],
        [`${CHUNKED}1 1\r\na\r\n0\r\n\r\n`, "invalid chunks"],
        [`${CHUNKED}1\ra\r\n0\r\n\r\n`, "invalid chunks"],
        [`${CHUNKED}\r\n\r\n`, "invalid chunks"],
        [`${CHUNKED}${chunks("abc", 1, `;${"x".repeat(3_000)}`)}0\r\n\r\n`, "invalid chunks"],
        [`${CHUNKED}0\r\n${"a: b\r\n".repeat(1_400)}\r\n`, "invalid chunks"],
        [`${OK}content-length: 1\r\ncontent-length: 2\r\n\r\nab`, "not HTTP"],
        [`${OK}content-length: -1\r\n\r\na`, "not HTTP"],
        [`${OK}transfer-encoding: gzip, chunked\r\n\r\n0\r\n\r\n`, "not HTTP"],
        [`${CHUNKED.replace("1.1", "1.0")}0\r\n\r\n`, "not HTTP"],
        [`${OK}x: ${"x".repeat(8_192)}\r\n\r\n`, "not HTTP"],
        ["HTTP/1.1 100\r\n\r\n".repeat(600), "not HTTP"],
        ["SSH-2.0-dropbear\r\n", "not HTTP"],
      ] as const;
      for (const [answer, failure] of cases) {
        server.framing = () => answer;
        await expectEnd(joining([`--proxy=${PROXY}`]), 5, failure, `through the proxy ${PROXY}`, "(unreachable)");
      }
    });

    it("the agent limits a body without a length to the byte, and notices a cut one by its content", async () => {
      for (const framing of [inChunks, untilClose]) {
        for (const [route, size, outcome] of [
          ["/v1/certificate", 4_608, "200, malformed"],
          ["/v1/certificate", 4_609, "too long"],
          ["/v1/bundle", 80_000, "200, malformed"],
        ] as const) {
          server.framing = (status, body, path) => framing(status, path === route ? "x".repeat(size) : body, path);
          await expectEnd(joining(), 5, outcome);
        }
      }
      server.framing = (status, body, path) => untilClose(status, body.slice(0, -1), path);
      await expectEnd(joining(), 5, "200, malformed");
    });

    it("the agent names the proxy, the status and the next step, however odd the proxy's page is", async () => {
      const cases = [
        [407, "HTTP/1.0 407 Who\r\n\r\n<p>Log in</p>", "Check the user and password"],
        [403, `HTTP/1.1 403 No\r\nx: ${"x".repeat(9_000)}`, "Have the proxy allow"],
        [502, `HTTP/1.1 502\n\n${"x".repeat(50_000)}`, "See the proxy's log"],
        [503, "HTTP/1.1 503 Busy\r\nTransfer-Encoding: chunked\r\n\r\nnonsense", "See the proxy's log"],
        [504, "HTTP/1.1 504 Late\r\nContent-Length: 99\r\n\r\ncut", "See the proxy's log"],
        [302, "HTTP/1.1 302 Found\r\nContent-Length: many\r\n\r\n", "a login in a browser"],
        [200, `${OK}Content-Type: text/html; charset=utf-8\r\n\r\n<html>`, "a login in a browser"],
        [200, `${OK}Content-Type: text/html\r\nContent-Length: 9000000\r\n\r\n`, "a login in a browser"],
      ] as const;
      for (const [status, answer, step] of cases) {
        server.framing = () => answer;
        const start = `error: the proxy ${PROXY} of http_proxy has answered`;
        await expectEnd(joining([], [`http_proxy=${URL_WITH_LOGIN}`]), 5, start, `(http-${status})`, step);
      }
      await expectEnd(joining(), 5, "error: a proxy or a login page has answered");
    });

    it("a device that has joined names a proxy that is unknown, or asks for a password", async () => {
      await expectEnd(joining(), 0);
      const unknown = `--proxy=http://till:${PASSWORD}@unknown.example`;
      await expectEnd(running([unknown]), 5, "the proxy unknown.example:80 of --proxy", "(proxy-unreachable)");
      server.framing = () => "HTTP/1.0 407 Who\r\n\r\n";
      await expectEnd(running([`--proxy=${PROXY}`]), 5, `the proxy ${PROXY} of --proxy`, "(http-407)");
    });

    it("the agent takes each form of a proxy's address, and sends no header that it does not need", async () => {
      const cases = [
        [PROXY, "proxy.example", undefined],
        ["[fd00::1]:3128", "fd00::1", undefined],
        ["fd00::1:3128", "fd00::1", undefined],
        ["http://[fe80::1%25eth0]/", "fe80::1%eth0", undefined],
        [`till:${PASSWORD}@${PROXY}`, "proxy.example", basic(`till:${PASSWORD}`)],
        ["HTTP://shop%5Ctill:a%2fb:%C3%A9@1%@proxy.example/", "proxy.example", basic("shop\\till:a/b:é@1%")],
        [`http://till@${PROXY}`, "proxy.example", basic("till:")],
        [`http://${"u".repeat(512)}@${PROXY}`, "proxy.example", basic(`${"u".repeat(512)}:`)],
      ] as const;
      for (const [address, host, login] of cases) {
        const ran = await expectEnd(joining(["--proxy", address], ["http_proxy=other.example", "no_proxy=*"]), 0);
        expect(attemptsIn(ran)[0]).to.equal(`${host} 6`);
        const { host: _, ...headers } = server.requests[0]?.headers ?? {};
        expect(headers).to.deep.equal({ connection: "close", ...(login && { "proxy-authorization": login }) });
      }
    });

    it("the agent refuses a proxy's invalid address with the cause, and without the password", async () => {
      const cases = {
        [`https://till:${PASSWORD}@${PROXY}`]: "has no TLS",
        [`socks5h://till:${PASSWORD}@${PROXY}`]: "SOCKS is not supported",
        [`ftp://till:${PASSWORD}@${PROXY}`]: "is not http://",
        [`http://till:12/${PASSWORD}@${PROXY}`]: "not percent-encoded",
        [`http://till:${PASSWORD}%0d%0a@${PROXY}`]: "control character",
        [`http://till:${PASSWORD.repeat(60)}@${PROXY}`]: "more than 512 bytes",
        [`http://till:${PASSWORD}`]: "its port",
        [`http://${PROXY}:till:${PASSWORD}`]: "its port",
        [`http://till:${PASSWORD}@`]: "its host",
        [`${URL_WITH_LOGIN}/proxy.pac`]: "has a path",
      };
      for (const [address, cause] of Object.entries(cases)) {
        await expectEnd(joining(["--proxy", address]), 2, "--proxy is not", cause, "(bad-proxy)");
        await expectEnd(joining([], [`http_proxy=${address}`]), 2, "http_proxy is not", cause, "(bad-proxy)");
        expect(server.requests).to.deep.equal([]);
      }
      await expectEnd(joining([], ["http_proxy=socks5://proxy.example", "no_proxy=*"]), 0);
    });

    it("the agent repeats no password from a misplaced word", async () => {
      const short = `t:${PASSWORD}@${PROXY}`;
      const lines = [
        [`--proxy=${short}`, "run"],
        [short],
        ["run", URL_WITH_LOGIN],
        ["run", `--proxy${URL_WITH_LOGIN}`],
        ["run", `--proxy ${URL_WITH_LOGIN}`],
        ["run", `-Utill:${PASSWORD}`],
        ["run", `--proxy-user=till:${PASSWORD}`],
        ["run", "--proxy", "http://till:a", `-${PASSWORD}@${PROXY}`],
        ["run", "--out=tls", "--interval", URL_WITH_LOGIN],
        ["run", "--out=tls", `--max-list=${short}`],
        ["join", "--token-file", short],
        ["status", "--proxy", URL_WITH_LOGIN],
      ];
      for (const words of lines) await expectEnd(lite(words), 2, "(usage)");
    });

    it("a proxy's password is not in the process list, the hook's environment or a direct request", async () => {
      const variables = [`http_proxy=${URL_WITH_LOGIN}`, `HTTP_PROXY=${URL_WITH_LOGIN}`];
      await expectEnd(joining([], [...variables, "NO_PROXY=*"]), 0);
      expect(server.requests.filter(({ headers }) => headers["proxy-authorization"])).to.deep.equal([]);
      const hook = "--hook=/bin/cat /proc/$PPID/cmdline /proc/$PPID/environ /proc/self/environ";
      for (const words of [[], ["--proxy", URL_WITH_LOGIN], [`--proxy=${URL_WITH_LOGIN}`]])
        expect((await expectEnd(running([hook, ...words], variables), 0)).stdout).to.contain(`http_proxy=${PROXY}`);
    });

    it("the agent chooses the proxy from the environment as the Node agent does", async () => {
      server.framing = () => "";
      const hosts = ["a.shop.example", "workshop.example", "10.1.2.3", "fd00::1", "127.0.0.1", "localhost", "fe80::1"];
      const lists = [
        ["", "*", "shop.example", ".SHOP.example.", "*.example", "a.shop.example:7443", "example:1", "2.3"],
        ["10.0.0.0/15", "10.0.0.0/16", "10.1.2.3/33", "x, 10.1.2.3 fd00::1", "[fd00::1]:7443", "fc00::/7"],
        ["<-loopback>", "<-loopback>,localhost"],
      ];
      const environments = [
        ...lists.flat().map((no_proxy) => ({ http_proxy: PROXY, no_proxy })),
        { http_proxy: "" },
        { http_proxy: " ", HTTP_PROXY: PROXY, no_proxy: "", NO_PROXY: "example" },
        { http_proxy: PROXY, HTTP_PROXY: "other.example", no_proxy: "x", NO_PROXY: "*" },
        { https_proxy: PROXY, all_proxy: PROXY },
      ];
      for (const host of hosts) {
        const addresses = [host.includes(":") ? `[${host}]:7443` : `${host}:7443`];
        const token = tokenWith({ ...listing(LISTED.p256), addresses });
        for (const environment of environments) {
          const variables = Object.entries(environment).map((pair) => pair.join("="));
          const expected = proxyFor({ host, port: 7443 }, "http", environment)?.host ?? host;
          expect(attemptsIn(await joining([], variables, token))[0], variables.join()).to.equal(`${expected} 6`);
        }
      }
    });

    it("the agent waits for a silent IPv6 address once, and not for each request or validator", async () => {
      for (const words of [[], [`--proxy=${PROXY}`]]) {
        const attempts = attemptsIn(await expectEnd(joining(words, ["SILENT=6"]), 0));
        expect(attempts.map((attempt) => attempt.at(-1)).join("")).to.match(/^64{5,}$/);
      }
    });

    it("the agent leaves a remembered address when that falls silent", async () => {
      const attempts = attemptsIn(await expectEnd(joining([`--proxy=${PROXY}`], ["SILENT=6664"]), 0));
      expect(attempts.map((attempt) => attempt.at(-1)).join("")).to.match(/^64446{3,}$/);
    });
  }),
);
