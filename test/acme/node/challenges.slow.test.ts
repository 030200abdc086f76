/** Challenges against servers on loopback, whose ports 80 and 443 need a privileged user. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type RequestListener, type Server, createServer } from "node:http";
import { type AddressInfo, type Socket, type Server as TcpServer, createServer as createTcpServer } from "node:net";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { type TLSSocket, createServer as createTlsServer } from "node:tls";

import { expect } from "chai";

import type { AcmeChallengeType } from "../../../src/acme/core/acme.js";
import { systemCode } from "../../../src/base/runtime/errors.js";
import { ChallengeAddresses } from "../../../src/acme/node/addresses.js";
import { CHALLENGE_MILLISECONDS, ChallengeVerifier } from "../../../src/acme/node/challenges.js";
import { type AcmeSettings, parseAcmeSettings } from "../../../src/acme/node/settings.js";
import { type NameServer, startNameServer } from "../../e2e/name-server.js";
import { codeOf } from "../../errors.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";

const [NAME, ADDRESS] = ["shop.grp.m1.swarm.internal", "127.41.80.1"];
/** Another address of this test. */
const INNER = "127.41.80.3";
const TOKEN = "evaGxfADs6pSRb2LAv9IZf17Dt3juxGJ-PCt92wr-oA";
const THUMBPRINT = "9jg46WB3rR_AHD-EBXdN7cBkH1WOu0tA3M9fm21mqTI";
const ANSWER = `${TOKEN}.${THUMBPRINT}`;
const DIGEST = createHash("sha256").update(ANSWER).digest();

describe("addresses for challenges", () => {
  it("are closed by default for loopback, link-local, private and metadata addresses", () => {
    const addresses = new ChallengeAddresses([]);
    const closed =
      "127.0.0.1 0.0.0.0 10.1.2.3 172.16.0.1 172.31.255.255 192.168.1.1 169.254.169.254 100.100.100.200 168.63.129.16 " +
      "224.0.0.1 255.255.255.255 ::1 :: fe80::1 fd00:ec2::254 ::ffff:127.0.0.1 ::ffff:8.8.8.8 64:ff9b::7f00:1 " +
      "2002:7f00:1::1 2001::1 ff02::1 name 127.1";
    expect(closed.split(" ").filter((one) => addresses.permits(one))).to.deep.equal([]);
    const open = "8.8.8.8 172.32.0.1 192.169.0.1 2606:4700::1 2a00:1450::1";
    expect(open.split(" ").filter((one) => !addresses.permits(one))).to.deep.equal([]);
  });

  it("are opened by the operator for single networks", () => {
    const addresses = new ChallengeAddresses(["10.20.0.0/16", "fd12::/16", "192.168.7.7"]);
    const of = (list: string): boolean[] => list.split(" ").map((one) => addresses.permits(one));
    expect(of("10.20.255.1 fd12::5 192.168.7.7")).to.deep.equal([true, true, true]);
    expect(of("10.21.0.1 fd13::5 192.168.7.8 127.0.0.1")).to.deep.equal([false, false, false, false]);
    for (const text of ["10.0.0.0/33", "10.0.0/8", "lan", "", "::/129"]) {
      expect(() => new ChallengeAddresses([text])).to.throw(/is not a network/);
    }
  });
});

describe("settings for challenges", () => {
  const parse = (settings: object) => parseAcmeSettings(settings as AcmeSettings);

  it("are networks and addresses of name servers, also a single one without brackets", () => {
    const acmeResolvers = ["10.20.0.53:53", "[fd12::53]:53"];
    const { addresses, resolvers } = parse({ acmeNetworks: "10.20.0.0/16", acmeResolvers });
    expect(["10.20.0.1", "10.21.0.1"].map((one) => addresses.permits(one))).to.deep.equal([true, false]);
    expect(resolvers).to.deep.equal(acmeResolvers);
    expect(parse({ acmeResolvers: "10.20.0.53:53" }).resolvers).to.deep.equal(["10.20.0.53:53"]);
    expect(parse({}).resolvers).to.equal(undefined);
    for (const acmeNetworks of [["lan"], 7, [null]]) expect(() => parse({ acmeNetworks })).to.throw(/not a network/);
    for (const wrong of ["dns.example:53", ["10.20.0.53"], [53], {}, null]) {
      expect(() => parse({ acmeResolvers: wrong })).to.throw(/not the address of a name server/);
    }
  });
});

/** Compares the end of `work` with timers, whose order a slow machine does not change. */
async function endsAtTheLimit<T>(work: () => Promise<T>): Promise<T> {
  const early = AbortSignal.timeout(CHALLENGE_MILLISECONDS - 100);
  const result = work();
  const late = AbortSignal.timeout(CHALLENGE_MILLISECONDS + 1_000);
  // A cancelled query reports its end in a later phase of the event loop.
  const tooLate = once(late, "abort").then(() => setImmediate().then(() => setImmediate("too late")));
  expect(await Promise.race([result, tooLate])).not.to.equal("too late");
  expect(early.aborted, "it has waited for the limit").to.equal(true);
  return result;
}

describe("name servers for challenges", () => {
  it("have no more time than the challenge, however many there are", async () => {
    const silent = await Promise.all(
      [1, 2].map(async () => {
        const socket = createSocket("udp4").bind(0, "127.0.0.1");
        await once(socket, "listening");
        return socket;
      }),
    );
    const resolvers = silent.map((socket) => `127.0.0.1:${socket.address().port}`);
    const verifier = new ChallengeVerifier({ addresses: new ChallengeAddresses([]), resolvers });
    const verify = (type: AcmeChallengeType): Promise<string> =>
      codeOf(verifier.verify({ name: NAME, type, token: TOKEN, thumbprint: THUMBPRINT }));
    try {
      const codes = await endsAtTheLimit(() => Promise.all([verify("dns-01"), verify("http-01")]));
      expect(codes).to.deep.equal(["challenge-dns", "challenge-dns"]);
    } finally {
      for (const socket of silent) socket.close();
    }
  });
});

describe("challenges", () => {
  let names: NameServer;
  let web: Server;
  let answer: RequestListener;
  let requests: string[];
  const others: { close(): unknown }[] = [];

  const verify = (type: AcmeChallengeType, { networks = ["127.0.0.0/8"], name = NAME } = {}): Promise<void> =>
    new ChallengeVerifier({ addresses: new ChallengeAddresses(networks), resolvers: [names.endpoint] }).verify({
      name,
      type,
      token: TOKEN,
      thumbprint: THUMBPRINT,
    });

  before(async function () {
    names = await startNameServer();
    names.addresses.set(NAME, ADDRESS);
    web = createServer((request, response) => {
      requests.push(`${request.headers.host} ${request.url}`);
      answer(request, response);
    });
    const error = await new Promise<Error | undefined>((resolve) => {
      web.once("error", resolve);
      web.listen(80, ADDRESS, () => resolve(undefined));
    });
    // Not a privileged user, or a system with a single address on loopback.
    if (["EACCES", "EADDRNOTAVAIL"].includes(systemCode(error) ?? "")) this.skip();
    if (error !== undefined) throw error;
  });
  beforeEach(() => {
    requests = [];
  });
  after(async () => {
    for (const one of [...others, web, names]) one.close();
    await removeScratchFolders();
  });

  it("http-01 accepts the key authorization at the name's address", async () => {
    answer = (_, response) => response.end(`${ANSWER}\n`);
    await verify("http-01");
    expect(requests).to.deep.equal([`${NAME} /.well-known/acme-challenge/${TOKEN}`]);
  });

  it("http-01 refuses other answers, long ones, and servers that do not answer in time", async () => {
    answer = (_, response) => response.end(`${TOKEN}.other`);
    expect(await codeOf(verify("http-01"))).to.equal("challenge-failed");
    answer = (_, response) => response.writeHead(404).end(ANSWER);
    expect(await codeOf(verify("http-01"))).to.equal("challenge-failed");
    answer = (_, response) => response.end(ANSWER + " ".repeat(2_000));
    expect(await codeOf(verify("http-01"))).to.equal("challenge-failed");
    answer = (_, response) => response.write(ANSWER);
    expect(await endsAtTheLimit(() => codeOf(verify("http-01")))).to.equal("challenge-unreachable");
  });

  /** Starts a server of this test that no challenge may reach. @returns its port, and the number of its connections */
  async function forbidden(port: number, address: string) {
    const server = createServer((_, response) => response.end(ANSWER));
    others.push(server);
    const state = { connections: 0, port };
    server.on("connection", () => (state.connections += 1));
    await new Promise<void>((resolve) => server.listen(port, address, resolve));
    state.port = (server.address() as AddressInfo).port;
    return state;
  }

  it("connects to no address that the operator has not opened, also after a redirect", async () => {
    answer = (_, response) => response.end(ANSWER);
    expect(await codeOf(verify("http-01", { networks: [] }))).to.equal("challenge-address");
    expect(await codeOf(verify("tls-alpn-01", { networks: [] }))).to.equal("challenge-address");
    expect(requests).to.deep.equal([]);
    const inner = await forbidden(80, INNER);
    names.addresses.set("inner.internal", INNER);
    for (const location of [`http://${INNER}/`, "http://inner.internal/"]) {
      answer = (_, response) => response.writeHead(302, { location }).end();
      expect(await codeOf(verify("http-01", { networks: [ADDRESS] })), location).to.equal("challenge-address");
    }
    expect(inner.connections).to.equal(0);
  });

  it("follows a redirect to the default ports only, and not endlessly", async () => {
    answer = ({ url }, response) =>
      url === "/moved" ? response.end(ANSWER) : response.writeHead(301, { location: "/moved" }).end();
    await verify("http-01");
    const other = await forbidden(0, ADDRESS);
    for (const location of [`http://${NAME}:${other.port}/`, `ftp://${NAME}/`, "/again", "http://["]) {
      requests = [];
      answer = (_, response) => response.writeHead(301, { location }).end();
      expect(await codeOf(verify("http-01")), location).to.equal("challenge-failed");
      expect(requests.length).to.be.at.most(4);
    }
    expect(other.connections).to.equal(0);
  });

  it("tls-alpn-01 gives up on silent servers, however many addresses a name has", async () => {
    const open = new Set<Socket>();
    const silent = [ADDRESS, INNER].map((address) => {
      const server = createTcpServer((socket) => {
        open.add(socket.on("error", () => undefined).on("close", () => open.delete(socket)));
      });
      return new Promise<TcpServer>((resolve) => server.listen(443, address, () => resolve(server)));
    });
    names.addresses.set(NAME, `${ADDRESS} ${INNER}`);
    try {
      expect(await codeOf(verify("tls-alpn-01"))).to.equal("challenge-unreachable");
    } finally {
      names.addresses.set(NAME, ADDRESS);
      for (const one of open) one.destroy();
      for (const server of await Promise.all(silent)) await new Promise((resolve) => server.close(resolve));
    }
  });

  it("dns-01 compares the TXT record", async () => {
    expect(await codeOf(verify("dns-01"))).to.equal("challenge-dns");
    names.texts.set(`_acme-challenge.${NAME}`, "other");
    expect(await codeOf(verify("dns-01"))).to.equal("challenge-failed");
    names.texts.set(`_acme-challenge.${NAME}`, DIGEST.toString("base64url"));
    await verify("dns-01", { networks: [] });
  });

  it("a wildcard is proven by dns-01 of its domain alone, and an address never by dns-01", async () => {
    names.texts.set(`_acme-challenge.${NAME}`, DIGEST.toString("base64url"));
    names.texts.set(`_acme-challenge.${ADDRESS}`, DIGEST.toString("base64url"));
    answer = (_, response) => response.end(ANSWER);
    await verify("dns-01", { name: `*.${NAME}` });
    for (const type of ["http-01", "tls-alpn-01"] as const) {
      expect(await codeOf(verify(type, { name: `*.${NAME}` }))).to.equal("challenge-failed");
    }
    expect(await codeOf(verify("dns-01", { name: ADDRESS }))).to.equal("challenge-failed");
    expect(requests).to.deep.equal([]);
  });

  it("http-01 of an address has it as the host, and needs its network permitted", async () => {
    answer = (_, response) => response.end(ANSWER);
    expect(await codeOf(verify("http-01", { name: ADDRESS, networks: [] }))).to.equal("challenge-address");
    await verify("http-01", { name: ADDRESS });
    expect(requests).to.deep.equal([`${ADDRESS} /.well-known/acme-challenge/${TOKEN}`]);
  });

  it("http-01 follows a redirect with a long page, and names the status of a long error page", async () => {
    const page = "x".repeat(100_000);
    answer = ({ url }, response) =>
      url === "/there" ? response.end(ANSWER) : response.writeHead(301, { location: "/there" }).end(page);
    await verify("http-01");
    answer = (_, response) => response.writeHead(404).end(page);
    expect(await verify("http-01").catch(String)).to.include("status 404");
  });

  it("checks CAA records only if the CA's own domain is configured", async () => {
    const [domain, us] = ["example.test", "ca.example.test"];
    const name = `www.${domain}`;
    names.texts.set(`_acme-challenge.${name}`, DIGEST.toString("base64url"));
    const network = parseAcmeSettings({ acmeResolvers: [names.endpoint], acmeCaa: us });
    const challenge = { type: "dns-01", token: TOKEN, thumbprint: THUMBPRINT } as const;
    const verdict = (wanted: string) => codeOf(new ChallengeVerifier(network).verify({ ...challenge, name: wanted }));
    const [yes, no] = ["done", "caa-forbids"];
    // prettier-ignore
    const cases: [records: [number, string, string][], plain: string, wildcard: string][] = [
      [[], yes, yes],
      [[[0, "iodef", "mailto:a@example.test"], [0, "new", "x"]], yes, yes],
      [[[0, "issue", "public.test"]], no, no],
      [[[0, "issue", ";"]], no, no],
      [[[0, "issue", "public.test"], [0, "ISSUE", ` ${us} ; note=1`]], yes, yes],
      [[[0, "issue", us], [0, "issuewild", ";"]], yes, no],
      [[[0, "issue", ";"], [0, "issuewild", us]], no, yes],
      [[[0, "issue", us], [128, "new", "x"]], no, no],
      [[[0, "issue", `${us}; validationmethods=http-01,dns-01`]], yes, yes],
      [[[0, "issue", `${us}; validationmethods=http-01`]], no, no],
      [[[0, "issue", `${us}; accounturi=https://ca.example.test/1`]], no, no],
    ];
    for (const [records, ...wanted] of cases) {
      names.caa.set(domain, records);
      expect([await verdict(name), await verdict(`*.${name}`)], JSON.stringify(records)).to.deep.equal(wanted);
    }
    await verify("dns-01", { name });
    names.caa.set(name, [[0, "issue", us]]);
    expect(await verdict(name), "the closest records count").to.equal(yes);
    names.caa.set(name, "fails");
    expect(await verdict(name)).to.equal("challenge-dns");
    expect(() => parseAcmeSettings({ acmeCaa: "CA example" })).to.throw(/not a name for CAA records/);
  });

  it("tls-alpn-01 requires the protocol, the name and the critical extension", async () => {
    const folder = await scratchFolder();
    const certificateFor = (name: string, value: Uint8Array, critical = "critical,"): { cert: Buffer; key: Buffer } => {
      const [key, cert] = [join(folder, "key"), join(folder, "cert")];
      const made = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=x"];
      const hex = Buffer.from([4, 32, ...value]).toString("hex");
      const extensions = [
        `subjectAltName=${name.includes(":") ? name : `DNS:${name}`}`,
        `1.3.6.1.5.5.7.1.31=${critical}DER:${hex}`,
      ];
      const added = extensions.flatMap((one) => ["-addext", one]);
      execFileSync("openssl", [...made, "-keyout", key, "-out", cert, ...added], { stdio: "pipe" });
      return { cert: readFileSync(cert), key: readFileSync(key) };
    };
    let [protocol, asked] = ["acme-tls/1", ""];
    // Node throws if the callback selects a protocol that the client has not offered.
    const ALPNCallback = ({ servername, protocols }: { servername: string; protocols: string[] }) => {
      asked = servername;
      return protocols.find((offered) => offered === protocol);
    };
    const server = createTlsServer({ ...certificateFor(NAME, DIGEST), ALPNCallback } as object, (socket: TLSSocket) =>
      socket.on("error", () => undefined),
    );
    others.push(server);
    await new Promise<void>((resolve) => server.listen(443, ADDRESS, resolve));
    await verify("tls-alpn-01");
    const wrong = [
      certificateFor(`other.${NAME}`, DIGEST),
      certificateFor(NAME, new Uint8Array(32)),
      certificateFor(NAME, DIGEST, ""),
    ];
    for (const credentials of wrong) {
      server.setSecureContext(credentials);
      expect(await codeOf(verify("tls-alpn-01"))).to.equal("challenge-failed");
    }
    for (const shown of [`DNS:${ADDRESS}`, `IP:${INNER}`, `IP:${ADDRESS},DNS:${NAME}`]) {
      server.setSecureContext(certificateFor(shown, DIGEST));
      expect(await codeOf(verify("tls-alpn-01", { name: ADDRESS })), shown).to.equal("challenge-failed");
    }
    server.setSecureContext(certificateFor(`IP:${ADDRESS}`, DIGEST));
    await verify("tls-alpn-01", { name: ADDRESS });
    expect(asked).to.equal("1.80.41.127.in-addr.arpa");
    server.setSecureContext(certificateFor(NAME, DIGEST));
    protocol = "http/1.1";
    expect(await codeOf(verify("tls-alpn-01"))).to.be.oneOf(["challenge-failed", "challenge-unreachable"]);
  });
});
