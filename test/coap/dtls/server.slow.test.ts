/** The DTLS server and its program, with OpenSSL's client. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { buildDtlsProgram } from "../../../src/coap/dtls/build.js";
import { type DtlsLimits, type DtlsServer, startDtlsServer } from "../../../src/coap/dtls/server.js";
import { eventually } from "../../e2e/waiting.js";
import { codeOf, errorOf } from "../../errors.js";
import { mutate, numbers } from "../../fuzz-inputs.js";
import { Relay, withMbedTls } from "../clients.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { withTool } from "../../tools.js";

const KEYS = new Map(["lamp", "meter", "gate"].map((name) => [name, randomBytes(32)]));
const patience = () => ({ signal: AbortSignal.timeout(60_000) });
const until = (what: string, look: () => boolean): Promise<true> =>
  eventually(what, async () => look() || undefined, 60);
/** Types of records, and of handshake messages. */
const [APPLICATION_DATA, SERVER_HELLO, HELLO_VERIFY_REQUEST] = [23, 2, 3];
const isHello = (datagram: Buffer): boolean => datagram[0] === 22 && datagram[13] === 1;

describe("DTLS", () => {
  after(removeScratchFolders);

  it("reports a missing compiler", async () => {
    const folder = await scratchFolder();
    const error = await errorOf(buildDtlsProgram(join(folder, "dtls"), { CC: join(folder, "no-cc") }));
    expect(error).to.include({ code: "compiler-missing", kind: "environment" });
  });

  withMbedTls(() => {
    let program: string;
    let server: DtlsServer;
    let relay: Relay;
    /** For records of the newest session. */
    let room: number;
    let [opened, closed, received, failed]: [string[], string[], string[], string[]] = [[], [], [], []];
    const events = new EventEmitter();
    const cleanUp: (() => unknown)[] = [];

    before(async () => {
      program = join(await scratchFolder(), "dtls");
      await buildDtlsProgram(program, { ...process.env, CFLAGS: "-Wall -Werror" });
    });
    afterEach(() => Promise.all(cleanUp.splice(0).map((end) => end())));

    /** Starts a server that echoes each record. */
    async function start(
      limits: Partial<DtlsLimits> = {},
      rest: { program?: string; port?: number } = {},
    ): Promise<void> {
      [opened, closed, received, failed] = [[], [], [], []];
      const started = await startDtlsServer({
        host: "127.0.0.1",
        port: 0,
        program,
        limits,
        keyOf: (identity) => KEYS.get(identity),
        onFailure: (identity) => events.emit("failure", failed.push(identity)),
        accept({ identity, send, maximumRecordBytes }) {
          room = maximumRecordBytes;
          opened.push(identity);
          return {
            receive(data) {
              received.push(Buffer.from(data).toString());
              send(data);
            },
            close: () => events.emit("close", closed.push(identity)),
          };
        },
        ...rest,
      });
      const own = await Relay.to(started.port);
      [server, relay] = [started, own];
      cleanUp.push(started.stop, () => own.close());
    }

    it("reports a missing library and other failures of the build, and leaves no file", async () => {
      const folder = await scratchFolder();
      const build = (CFLAGS: string): Promise<string> =>
        codeOf(buildDtlsProgram(join(folder, "dtls"), { ...process.env, CFLAGS }));
      // The compiler's and the linker's messages are those of a machine without the library.
      expect(await build("-include mbedtls/absent.h")).to.equal("library-missing");
      expect(await build("-lmbedabsent")).to.equal("library-missing");
      expect(await build("-Dmain=other")).to.equal("build-failed");
      expect(await readdir(folder)).to.deep.equal([]);
    });

    it("reports a missing or foreign program, its end, and a port in use", async () => {
      const script = async (text: string): Promise<string> => {
        const path = join(await scratchFolder(), "program");
        await writeFile(path, `#!/bin/sh\n${text}\n`, { mode: 0o700 });
        return path;
      };
      expect(await codeOf(start({}, { program: `${program}.absent` }))).to.equal("dtls-failed");
      const newer = await script(String.raw`printf '\0\0\0\0\1\2'; read line`);
      expect((await errorOf(start({}, { program: newer }))).message).to.include("not the program of this version");
      await start({}, { program: await script(String.raw`printf '\0\0\0\0\1\1'; exit 7`) });
      expect((await errorOf(server.ended)).message).to.include("it ended with 7");
      await start();
      expect(await codeOf(start({}, { port: server.port }))).to.equal("port-in-use");
    });

    withTool("openssl", "DTLS", () => {
      interface Options {
        readonly key?: Buffer;
        readonly cipher?: string;
        readonly version?: string;
        readonly port?: number;
        readonly more?: readonly string[];
      }
      type Client = ChildProcessWithoutNullStreams;

      function connect(identity: string, options: Options = {}): Client {
        const {
          key = KEYS.get(identity) ?? randomBytes(32),
          cipher = "PSK-AES128-CCM8",
          version = "-dtls1_2",
          port = relay.port,
        } = options;
        const secret = ["-psk_identity", identity, "-psk", key.toString("hex"), "-cipher", `${cipher}:@SECLEVEL=0`];
        // Without -nbio it blocks after a datagram that it discards, and no longer reads its input.
        const client = spawn("openssl", [
          "s_client",
          "-quiet",
          "-nbio",
          version,
          ...secret,
          ...(options.more ?? []),
          "-connect",
          `127.0.0.1:${port}`,
        ]);
        client.stdin.on("error", () => undefined);
        client.stderr.resume();
        cleanUp.push(() => client.kill("SIGKILL"));
        return client;
      }

      async function echoes(client: Client, text = "hello"): Promise<Client> {
        client.stdin.write(text);
        expect(String((await once(client.stdout, "data", patience()))[0])).to.equal(text);
        return client;
      }

      it("has the suite that CoAP requires and three others, but no CBC and no DTLS 1.0", async () => {
        await start();
        for (const cipher of [
          "PSK-AES128-CCM8",
          "PSK-AES128-CCM",
          "PSK-AES128-GCM-SHA256",
          "ECDHE-PSK-CHACHA20-POLY1305",
        ]) {
          await echoes(connect("lamp", { cipher, port: server.port }));
        }
        for (const old of [{ cipher: "PSK-AES128-CBC-SHA256" }, { cipher: "PSK-AES128-CBC-SHA", version: "-dtls1" }]) {
          expect((await once(connect("lamp", { ...old, port: server.port }), "exit", patience()))[0]).to.equal(1);
        }
        expect(opened).to.have.length(4);
      });

      it("reports the fragment length that a client asks for", async () => {
        await start();
        await echoes(connect("lamp", { more: ["-maxfraglen", "512"] }));
        expect(room).to.equal(512);
      });

      it("answers a wrong key and an unknown identity with the same alert", async () => {
        await start();
        const alerts: string[] = [];
        for (const identity of ["lamp", "nobody"]) {
          await once(connect(identity, { key: KEYS.get("meter") as Buffer }), "exit", patience());
          const last = relay.fromServer.at(-1) as Buffer;
          alerts.push(`${last[0]} ${last.subarray(13).toString("hex")}`);
        }
        expect(alerts, "fatal, bad_record_mac").to.deep.equal(["21 0214", "21 0214"]);
        await until("both failures are reported", () => failed.length === 2);
        expect([opened, failed]).to.deep.equal([[], ["lamp", "nobody"]]);
      });

      it("drops replayed, changed and random datagrams, and the session goes on", async () => {
        await start();
        const client = await echoes(connect("lamp"), "once");
        const recorded = [...relay.fromClient];
        // Answers to changed hellos would test the client.
        relay.loses = (datagram, from) => from === "server" && datagram[0] !== APPLICATION_DATA;
        expect(recorded.at(-1)?.[0]).to.equal(APPLICATION_DATA);
        for (const datagram of recorded) await relay.inject(datagram);
        await relay.inject(Buffer.concat([recorded.at(-1) as Buffer, Buffer.of(0)]));
        // A hello with a valid cookie, behind a record that is discarded.
        await relay.inject(Buffer.concat([recorded.at(-1) as Buffer, recorded.findLast(isHello) as Buffer]));
        await echoes(client, "after replays");
        const next = numbers(1);
        for (let round = 0; round < 20; round++) {
          for (let i = 0; i < 25; i++) await relay.inject(mutate(recorded[i % recorded.length] as Buffer, next));
          await relay.inject(randomBytes(round === 0 ? 20_000 : 10 * round));
          await echoes(client, "still");
        }
        expect(received.filter((text) => text !== "still")).to.deep.equal(["once", "after replays"]);
        expect([opened, closed]).to.deep.equal([["lamp"], []]);
      });

      it("answers a hello from an unverified address with a shorter request for its cookie", async () => {
        await start();
        await echoes(connect("lamp"));
        const other = await Relay.to(server.port);
        cleanUp.push(() => other.close());
        const withCookie = relay.fromClient.findLast(isHello) as Buffer;
        await other.inject(withCookie);
        await until("the server answers", () => other.fromServer.length > 0);
        expect(other.fromServer.map((datagram) => datagram[13])).to.deep.equal([HELLO_VERIFY_REQUEST]);
        expect(other.fromServer[0]?.length).to.be.below(withCookie.length);
      });

      it("completes a handshake although each flight of the server is lost once", async () => {
        await start();
        const lost = new Set<string>();
        relay.loses = (datagram, from) => {
          const isFlight =
            datagram[0] === 20 ||
            (datagram[0] === 22 &&
              datagram[4] === 0 &&
              [SERVER_HELLO, HELLO_VERIFY_REQUEST].includes(datagram[13] as number));
          const name = `${datagram[0]} ${datagram[13]}`;
          return from === "server" && isFlight && !lost.has(name) && lost.add(name).size > 0;
        };
        await echoes(connect("lamp"));
        expect(lost.size).to.equal(3);
      });

      it("replaces the session of an address and port only after a complete handshake", async () => {
        await start();
        const first = await echoes(connect("lamp"));
        await once(connect("meter", { key: randomBytes(32) }), "exit", patience());
        await echoes(first);
        expect(closed).to.deep.equal([]);
        await echoes(connect("meter"));
        expect([opened, closed]).to.deep.equal([["lamp", "meter"], ["lamp"]]);
        expect(
          relay.fromServer.filter((datagram) => datagram[0] === 21 && datagram[4] === 1),
          "encrypted alerts",
        ).to.deep.equal([]);
      });

      it("closes the session that was idle longest: of the same identity, or of any on a full server", async () => {
        await start({ sessions: 2, sessionsPerIdentity: 1 });
        const open = (identity: string): Promise<Client> => echoes(connect(identity, { port: server.port }));
        const lamp = await open("lamp");
        await open("meter");
        await open("meter");
        expect(closed).to.deep.equal(["meter"]);
        await echoes(lamp);
        await open("gate");
        expect(closed).to.deep.equal(["meter", "meter"]);
        await echoes(lamp);
      });

      it("closes an idle session, and tells its client", async () => {
        await start({ idleMilliseconds: 50 });
        await once(connect("lamp"), "exit", patience());
        expect(closed).to.deep.equal(["lamp"]);
      });

      it("lets a handshake finish while another one of its address waits", async () => {
        await start({ handshakesPerAddress: 1, protectedMilliseconds: 60_000 });
        const other = await Relay.to(server.port);
        cleanUp.push(() => other.close());
        relay.loses = (datagram, from) => from === "client" && !isHello(datagram);
        const lamp = connect("lamp");
        await until("the handshake is stuck", () => relay.fromClient.some((datagram) => !isHello(datagram)));
        const meter = connect("meter", { port: other.port });
        await until("the other client repeats its hello", () => other.fromClient.length >= 3);
        expect(other.fromServer.map((datagram) => datagram[13])).not.to.include(SERVER_HELLO);
        relay.loses = () => false;
        await Promise.all([echoes(lamp), echoes(meter)]);
      });

      for (const limits of [
        { handshakesPerAddress: 1, protectedMilliseconds: 0 },
        { handshakes: 1 },
        { handshakeMilliseconds: 5_000 },
      ]) {
        it(`ends an unfinished handshake with ${JSON.stringify(limits)}`, async () => {
          await start(limits);
          // Of the client's last flight only the first record arrives, which has its identity.
          let isStuck = false;
          relay.loses = (datagram, from) => {
            if (from === "server" || datagram[13] === 1) return false;
            if (!isStuck) void relay.inject(datagram.subarray(0, 13 + datagram.readUInt16BE(11)));
            return (isStuck = true);
          };
          const failure = once(events, "failure", patience());
          connect("lamp");
          await until("the handshake is stuck", () => isStuck);
          if (!("handshakeMilliseconds" in limits)) await echoes(connect("meter", { port: server.port }));
          await failure;
          expect(failed).to.deep.equal(["lamp"]);
        });
      }
    });
  });
});
