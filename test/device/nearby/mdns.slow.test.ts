/** Multicast DNS on loopback. Other hosts are other addresses of 127.0.0.0/8, which only Linux has by default. */
import { setTimeout as sleep } from "node:timers/promises";

import { expect } from "chai";
import { type Answer, type Packet, type Question, encode } from "dns-packet";

import { type AnnouncingEvent, keepAnnounced } from "../../../src/base/net/mdns/announcing.js";
import { browse } from "../../../src/base/net/mdns/browser.js";
import { type Link, linksOf, parseInterfaces } from "../../../src/base/net/mdns/links.js";
import { Responder } from "../../../src/base/net/mdns/responder.js";
import { SERVICE_TYPE, type Service } from "../../../src/base/net/mdns/service.js";
import { eventually } from "../../e2e/waiting.js";
import { mutate, numbers } from "../../fuzz-inputs.js";
import { Peer, claim, privateLink, response } from "./mdns-peer.js";

const meshId = new Uint8Array(32).fill(0xab);
const SERVICE: Service = { meshId, role: "validator", port: 7443, endpoint: "v1.example:443" };
const FOR_SERVERS: Question = { name: SERVICE_TYPE, type: "PTR" };
const query = (id: number, more: Packet = {}): Packet => ({ type: "query", id, questions: [FOR_SERVERS], ...more });
const recordsOf = ({ answers = [], additionals = [] }: Packet): Answer[] => [...answers, ...additionals];

(process.platform === "linux" ? describe : describe.skip)("multicast DNS", () => {
  let link: Link;
  let open: { close(): unknown }[] = [];
  const kept = async <T extends { close(): unknown }>(opening: Promise<T>): Promise<T> => {
    open.push(await opening);
    return opening;
  };
  /** A lookup may end before a busy machine has delivered the answers. */
  const found = (count: number) =>
    eventually(
      `${count} servers are found`,
      async () => {
        const servers = await browse(link, meshId);
        return servers.length >= count ? servers : undefined;
      },
      30,
    );

  /** Repeats a question until its answer arrives by unicast: all earlier datagrams were then handled. */
  const answerTo = (resolver: Peer, packet: Packet): Promise<Packet> =>
    eventually(
      "the responder answers",
      async () => {
        const answer = resolver.responses.find(({ id }) => id === packet.id);
        if (answer === undefined) await resolver.send(packet);
        return answer;
      },
      30,
    );

  beforeEach(async () => void (link = await privateLink()));
  afterEach(async () => {
    for (const one of open) await one.close();
    open = [];
  });

  describe("a responder", () => {
    it("announces its records twice, and withdraws them at its end", async () => {
      const peer = await kept(Peer.open(link));
      const responder = await kept(Responder.open(link, SERVICE));
      const [first] = await eventually("it announces twice", async () =>
        peer.responses[1] ? peer.responses : undefined,
      );
      const records = recordsOf(first as Packet) as { type: string; data: unknown }[];
      expect(records.map(({ type }) => type)).to.deep.equal(["PTR", "PTR", "SRV", "TXT", "A", "NSEC"]);
      expect(String(records[3]?.data)).to.equal(
        "txtvers=1,mesh=abababababababab,role=validator,endpoint=v1.example:443",
      );
      await answerTo(await kept(Peer.open(link, link.address, 0)), query(1));
      await responder.close();
      const isGoodbye = (packet: Packet): boolean => recordsOf(packet).every((one) => "ttl" in one && one.ttl === 0);
      await eventually("it says goodbye", async () => peer.responses.find(isGoodbye), 10);
    });

    it("answers an ordinary resolver by unicast, with its question and short lifetimes", async () => {
      await kept(Responder.open(link, SERVICE));
      const questions = [{ name: SERVICE_TYPE.toUpperCase(), type: "PTR" } as const];
      const answer = await answerTo(await kept(Peer.open(link, link.address, 0)), query(7, { questions }));
      expect(answer.questions).to.have.length(1);
      expect(answer.answers?.map(({ type }) => type)).to.deep.equal(["PTR"]);
      expect(recordsOf(answer)).to.have.length(5);
      for (const record of recordsOf(answer)) expect(record).to.include({ ttl: 10, flush: false });
    });

    it("ignores malformed and oversized messages, errors, other names, known answers and other networks", async () => {
      await kept(Responder.open({ ...link, has: (address) => address === link.address }, SERVICE));
      const [resolver, stranger] = [
        await kept(Peer.open(link, link.address, 0)),
        await kept(Peer.open(link, "127.0.0.9", 0)),
      ];
      const { answers: known = [] } = await answerTo(resolver, query(1));
      const loop = Buffer.concat([encode(query(2)).subarray(0, 12), Buffer.of(0xc0, 12, 0, 12, 0, 1)]);
      const ignored = [
        loop,
        new Uint8Array(),
        encode(query(3)).subarray(0, -1),
        Buffer.concat([encode(query(4)), Buffer.alloc(9_000)]),
        query(5, { questions: Array.from({ length: 129 }, () => FOR_SERVERS) }),
        query(6, { flags: 5 << 11 }),
        query(7, { flags: 2 }),
        query(8, { type: "response" }),
        query(9, { questions: [{ name: "_http._tcp.local", type: "PTR" }] }),
        query(10, { answers: known.map((record) => ({ ...record, ttl: 60 })) }),
      ];
      for (const message of ignored) await resolver.send(message);
      await stranger.send(query(11));
      // A copy that is about to expire suppresses nothing.
      await answerTo(resolver, query(12, { answers: known }));
      expect([...new Set(resolver.responses.map(({ id }) => id))]).to.deep.equal([1, 12]);
      expect(stranger.heard).to.deep.equal([]);
    });

    it("goes on answering after mutated questions", async () => {
      await kept(Responder.open(link, SERVICE));
      const resolver = await kept(Peer.open(link, link.address, 0));
      const [sample, below] = [encode(query(1, { answers: claim("a", link.address, SERVICE) })), numbers(5)];
      for (let run = 0; run < 190; run++) await resolver.send(mutate(sample, below));
      await answerTo(resolver, query(0x7777));
    });

    it("answers a flood of replayed questions once a second, reads few of them, and is still found", async () => {
      let read = 0;
      await kept(Responder.open({ ...link, has: () => ++read > 0 }, SERVICE));
      const [flooder, resolver] = [
        await kept(Peer.open(link, "127.0.0.2")),
        await kept(Peer.open(link, "127.0.0.3", 0)),
      ];
      const begun = performance.now();
      const over = new AbortController();
      const flood = async (): Promise<void> => {
        for (let sent = 0; !over.signal.aborted || sent < 4_000; await sleep(1)) {
          for (let i = 0; i < 5; i++, sent += 2) await Promise.all([flooder.send(query(0)), resolver.send(query(1))]);
        }
      };
      const [servers] = await Promise.all([found(1).finally(() => over.abort()), flood()]);
      const seconds = Math.ceil((performance.now() - begun) / 1000) + 1;
      expect(servers[0]?.local).to.equal("127.0.0.1:7443");
      expect(flooder.responses.length).to.be.at.most(seconds);
      expect(resolver.responses.length).to.be.at.most(10 * seconds);
      expect(read).to.be.at.most(200 * seconds);
    });
  });

  describe("a lookup", () => {
    it("finds the servers of its mesh, and lists them in its second question", async () => {
      const peer = await kept(Peer.open(link));
      await kept(Responder.open(link, SERVICE));
      await kept(Responder.open(link, { meshId, role: "neighbour", port: 7444 }));
      await kept(Responder.open(link, { ...SERVICE, meshId: new Uint8Array(32), port: 7445 }));
      expect(await found(2)).to.have.deep.members([
        { role: "validator", local: "127.0.0.1:7443", endpoint: "v1.example:443" },
        { role: "neighbour", local: "127.0.0.1:7444", endpoint: undefined },
      ]);
      const hasKnown = ({ type, answers = [] }: Packet): boolean => type === "query" && answers.length === 2;
      await eventually("a question lists both", async () => peer.heard.find(hasKnown) ?? void (await found(2)), 30);
    });

    it("asks for records that an answer left out", async () => {
      const peer = await kept(Peer.open(link, "127.0.0.2"));
      const records = claim("Terse", "127.0.0.2", SERVICE);
      peer.onQuery = ({ questions = [] }) => {
        const asked = records.filter((one) =>
          questions.some(({ name, type }) => one.name === name && one.type === type),
        );
        void peer.send(response(...asked));
      };
      expect((await found(1))[0]?.local).to.equal("127.0.0.2:7443");
    });

    it("asks three times if nobody answers", async () => {
      const peer = await kept(Peer.open(link));
      expect(await browse(link, meshId)).to.deep.equal([]);
      await eventually("the questions have arrived", async () => peer.heard[2], 10);
      expect(peer.heard).to.have.length(3);
    });

    it("ignores other networks' addresses, malformed answers, and goodbyes for another host's records", async () => {
      const [honest, liar] = [await kept(Peer.open(link, "127.0.0.2")), await kept(Peer.open(link, "127.0.0.3"))];
      const [records, below] = [claim("honest", "127.0.0.2", SERVICE), numbers(9)];
      const otherPort = await kept(Peer.open(link, "127.0.0.4", 0));
      const fuzzer = await kept(Peer.open(link, "127.0.0.5"));
      const foreign = encode(response(...claim("fuzzed", "192.0.2.2", { ...SERVICE, meshId: new Uint8Array(32) })));
      fuzzer.answerWith(...Array.from({ length: 40 }, () => mutate(foreign, below)));
      honest.onQuery = () => {
        void honest.send(response(...records));
        void otherPort.send(response(...claim("port", "127.0.0.4", SERVICE)));
      };
      liar.answerWith(
        response(...claim("remote", "192.0.2.1", SERVICE)),
        response(...claim("zero", "127.0.0.3", { ...SERVICE, port: 0 })),
        response(...claim("role", "127.0.0.3", { ...SERVICE, role: "admin" as never })),
        Buffer.concat([encode(response(...claim("large", "127.0.0.3", SERVICE))), Buffer.alloc(9_000)]),
        { ...response(...claim("error", "127.0.0.3", SERVICE)), flags: 3 },
        response(...claim("gone", "127.0.0.3", SERVICE).map((record) => ({ ...record, ttl: 0 }))),
        response(...records.map((record) => ({ ...record, ttl: 0 }))),
      );
      expect((await found(1)).map(({ local }) => local)).to.deep.equal(["127.0.0.2:7443"]);
    });

    it("returns at most 32 servers, and one of each sender before the second of any", async () => {
      for (const address of ["127.0.0.3", "127.0.0.4", "127.0.0.5"]) {
        const many = Array.from({ length: 30 }, (_, i) => claim(`n${i}`, address, { ...SERVICE, port: 1 + i }));
        (await kept(Peer.open(link, address))).answerWith(response(...many.flat()));
      }
      (await kept(Peer.open(link, "127.0.0.2"))).answerWith(response(...claim("honest", "127.0.0.2", SERVICE)));
      const servers = await found(32);
      expect(servers).to.have.length(32);
      expect(servers.slice(0, 4).map(({ local }) => local)).to.include("127.0.0.2:7443");
    });
  });

  describe("interfaces", () => {
    it("are chosen by name or address, and `all` leaves loopback out", () => {
      expect(linksOf(["lo", "127.0.0.1"]).map(({ address }) => address)).to.deep.equal(["127.0.0.1"]);
      expect(linksOf(["all"]).map(({ name }) => name)).not.to.include("lo");
      expect(parseInterfaces("eth0, wlan0")).to.deep.equal(["eth0", "wlan0"]);
      for (const text of ["", "eth0,", "a\nb", "a,b,c,d,e,f,g,h,i"]) {
        expect(() => parseInterfaces(text), text).to.throw("is not a valid list of interfaces");
      }
    });

    it("that are missing are reported once, and the others are used while the service is ready", async () => {
      const [events, stop] = [[] as AnnouncingEvent[], new AbortController()];
      const onEvent = (event: AnnouncingEvent): void => {
        events.push(event);
        if (event.event === "withdrawn") stop.abort();
      };
      const isReady = async (): Promise<boolean> => events.length === 0;
      const offer = () => ({ service: SERVICE });
      open.push({ close: () => stop.abort() });
      await keepAnnounced({ interfaces: ["nothing0", "lo"], offer, isReady, onEvent }, stop.signal);
      expect(events.map(({ event }) => event)).to.deep.equal(["announced", "failed", "withdrawn"]);
      expect(events[1]).to.have.nested.property("error.code", "no-interface");
    });
  });
});
