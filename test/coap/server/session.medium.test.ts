/** The message layer and block-wise transfers of the CoAP server, without DTLS. */
import { setImmediate as turn } from "node:timers/promises";

import { expect } from "chai";
import * as fc from "fast-check";

import { CoapError } from "../../../src/coap/server/resource.js";
import { CoapSession } from "../../../src/coap/server/session.js";
import {
  CODE,
  type CoapMessage,
  type CoapOption,
  OPTION,
  TYPE,
  blockOf,
  blockOption,
  codeText,
  decodeCoapMessage,
  encodeCoapMessage,
  uintOf,
  uintOption,
} from "../../../src/coap/messages.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { fromHex } from "../../ca/core/fixtures.js";
import { expectNoSecret } from "../../secrets.js";

const LIMIT = 4_096;
const NOTHING = new Uint8Array();
const path = (name: string): CoapOption => [OPTION.uriPath, Buffer.from(name)];
const block1 = (number: number, more: boolean, size = 16): CoapOption =>
  blockOption(OPTION.block1, { number, more, size });
const block2 = (number: number, size = 16): CoapOption => blockOption(OPTION.block2, { number, more: false, size });
const valueOf = ({ options }: CoapMessage, wanted: number): number | undefined =>
  options.flatMap(([number, value]) => (number === wanted ? [uintOf(value)] : []))[0];

/** A session whose resources return the body of the request. */
class Peer {
  readonly clock = new FakeClock();
  readonly bodies: Uint8Array[] = [];
  readonly faults: unknown[] = [];
  /** Awaited by each operation. */
  work: () => Promise<void> = async () => undefined;
  #sent: CoapMessage[] = [];
  #id = 0;
  readonly session: CoapSession;

  constructor(maximumRecordBytes = 16_384) {
    this.session = new CoapSession({
      maximumRecordBytes,
      clock: this.clock,
      maximumBodyBytes: LIMIT,
      send: (message) => this.#sent.push(decodeCoapMessage(message)),
      onFault: (error) => this.faults.push(error),
      router: () => async (body) => {
        this.bodies.push(body);
        await this.work();
        return { format: 42, body };
      },
    });
  }

  request(
    options: readonly CoapOption[] = [],
    payload: Uint8Array = NOTHING,
    rest: Partial<CoapMessage> = {},
  ): Uint8Array {
    const fields = { type: TYPE.confirmable, code: CODE.post, id: ++this.#id, token: Uint8Array.of(7) };
    return encodeCoapMessage({ ...fields, options, payload, ...rest });
  }

  /** Returns the messages that the server has sent since the last call. */
  async send(message?: Uint8Array): Promise<CoapMessage[]> {
    if (message !== undefined) this.session.receive(message);
    await turn();
    return this.#sent.splice(0);
  }

  async ask(...request: Parameters<Peer["request"]>): Promise<CoapMessage> {
    const answers = await this.send(this.request(...request));
    expect(answers).to.have.length(1);
    return answers[0] as CoapMessage;
  }

  async code(...request: Parameters<Peer["request"]>): Promise<string> {
    return codeText((await this.ask(...request)).code);
  }
}

describe("a CoAP session", () => {
  let peer: Peer;
  beforeEach(() => (peer = new Peer()));
  afterEach(() => peer.session.close());
  const full = new Uint8Array(16).fill(1);

  it("answers in the acknowledgement, and a non-confirmable request in kind", async () => {
    const answer = await peer.ask([], full);
    expect(answer).to.deep.include({
      type: TYPE.acknowledgement,
      code: CODE.changed,
      id: 1,
      token: Uint8Array.of(7),
      payload: full,
    });
    expect(valueOf(answer, OPTION.contentFormat)).to.equal(42);
    expect(await peer.ask([], NOTHING, { type: TYPE.nonConfirmable, code: CODE.get })).to.include({
      type: TYPE.nonConfirmable,
      code: CODE.content,
    });
  });

  it("transfers bodies of any length in blocks of any size, and executes the request once", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ minLength: 1, maxLength: LIMIT, size: "max" }), fc.nat(6), async (body, exponent) => {
        const [own, size] = [new Peer(), 16 << exponent];
        let answer!: CoapMessage;
        for (let number = 0; number * size < body.length; number++) {
          const more = (number + 1) * size < body.length;
          answer = await own.ask([block1(number, more, size)], body.subarray(number * size, (number + 1) * size));
          expect(answer.code).to.equal(more ? CODE.continue : CODE.changed);
          expect(blockOf(valueOf(answer, OPTION.block1) ?? -1)).to.deep.equal({ number, more, size });
        }
        const parts = [answer.payload];
        while (blockOf(valueOf(answer, OPTION.block2) ?? 0).more) {
          expect(parts.length * size, "the start of an announced block").to.be.below(body.length);
          parts.push((answer = await own.ask([block2(parts.length, size)])).payload);
        }
        expect(Buffer.concat(parts).equals(body)).to.equal(true);
        expect(parts.length).to.equal(Math.ceil(body.length / size));
        expect(own.bodies).to.have.length(1);
      }),
      {
        numRuns: 30,
        examples: [
          [new Uint8Array(LIMIT), 6],
          [new Uint8Array(32), 0],
        ],
      },
    );
  });

  it("uses smaller blocks than the client asks for if its records are short", async () => {
    peer = new Peer(512);
    const body = Uint8Array.from({ length: 2_000 }, (_, i) => i / 8);
    expect((await peer.ask([], body)).payload).to.deep.equal(body.subarray(0, 256));
    const later = await peer.ask([block2(1, 1_024)]);
    expect(blockOf(valueOf(later, OPTION.block2) ?? 0)).to.deep.equal({ number: 4, more: true, size: 256 });
    expect(later.payload).to.deep.equal(body.subarray(1_024, 1_280));
  });

  it("repeats the response to a replayed message, and does not execute it again", async () => {
    const request = peer.request([], full);
    const first = await peer.send(request);
    await peer.ask();
    expect(await peer.send(request)).to.deep.equal(first);
    const unconfirmed = peer.request([], full, { type: TYPE.nonConfirmable });
    expect(await peer.send(unconfirmed)).to.have.length(1);
    expect(await peer.send(unconfirmed)).to.deep.equal([]);
    expect(peer.bodies).to.have.length(3);
    await peer.clock.advance(247_000);
    await peer.send(request);
    expect(peer.bodies, "a message id may be used again after EXCHANGE_LIFETIME").to.have.length(4);
  });

  it("resets malformed messages, pings and responses, and ignores what has no header", async () => {
    for (const bytes of ["49020009", "40020009f0", "40020009b561", "50020009ff", "40000009", "40450009", "40e00009"]) {
      const answers = await peer.send(fromHex(bytes));
      expect(
        answers.map(({ type, code, id }) => [type, code, id]),
        bytes,
      ).to.deep.equal([[TYPE.reset, CODE.empty, 9]]);
    }
    for (const bytes of ["", "4002", "80020009", "60000009", "70000009", "69020009"]) {
      expect(await peer.send(fromHex(bytes)), bytes).to.deep.equal([]);
    }
    expect(peer.bodies).to.deep.equal([]);
  });

  it("refuses unknown, repeated and overlong critical options with 4.02, and ignores elective ones", async () => {
    const accept = uintOption(OPTION.accept, 42);
    expect(await peer.code([[9, NOTHING]])).to.equal("4.02");
    expect(await peer.code([accept, accept])).to.equal("4.02");
    expect(await peer.code([[OPTION.block1, new Uint8Array(4)]])).to.equal("4.02");
    expect(await peer.ask([[9, NOTHING]], NOTHING, { type: TYPE.nonConfirmable })).to.include({ type: TYPE.reset });
    expect(await peer.code([[OPTION.proxyScheme, Buffer.from("coap")]])).to.equal("5.05");
    expect(
      await peer.code([
        [292, full],
        [OPTION.size1, full],
      ]),
    ).to.equal("2.04");
  });

  it("refuses oversized bodies with 4.13 and the limit, however they arrive", async () => {
    for (const [options, payload] of [
      [[], new Uint8Array(LIMIT + 1)],
      [[block1(0, true), uintOption(OPTION.size1, LIMIT + 1)], full],
      [[block1(LIMIT / 16, true)], full],
      [[block1(2 ** 20 - 1, false, 1_024)], full],
    ] as const) {
      const answer = await peer.ask(options, payload);
      expect([codeText(answer.code), valueOf(answer, OPTION.size1)]).to.deep.equal(["4.13", LIMIT]);
    }
    expect(peer.bodies).to.deep.equal([]);
  });

  it("refuses missing, replayed and foreign blocks with 4.08, and those of a wrong size with 4.00", async () => {
    expect(await peer.code([block1(1, false)], full)).to.equal("4.08");
    for (const number of [0, 1]) expect(await peer.code([path("a"), block1(number, true)], full)).to.equal("2.31");
    expect(await peer.code([path("a"), block1(1, true)], full)).to.equal("4.08");
    expect(await peer.code([path("a"), block1(3, true)], full)).to.equal("4.08");
    expect(await peer.code([path("b"), block1(2, false)], full)).to.equal("4.08");
    expect(await peer.code([path("a"), block1(2, true)], full.subarray(1))).to.equal("4.00");
    expect(await peer.code([path("a"), block1(2, false)], new Uint8Array(17))).to.equal("4.00");
    expect(await peer.code([path("a"), uintOption(OPTION.block1, 7)], full)).to.equal("4.00");
    expect(await peer.code([path("a"), block2(1)])).to.equal("4.08");
    expect(peer.bodies).to.deep.equal([]);
    expect(await peer.code([path("a"), block1(2, false)], full)).to.equal("2.04");
    expect(await peer.code([path("a"), block1(2, false)], full)).to.equal("4.08");
    expect(await peer.code([path("a"), block2(3)])).to.equal("4.02");
    expect(await peer.code([path("b"), block2(1)])).to.equal("4.08");
  });

  it("cuts the diagnostic payload to the client's block size, and hides faults", async () => {
    const fields = { response: CODE.unavailable, code: "away", advice: "Wait.", retryAfter: 9 };
    peer.work = () => Promise.reject(new CoapError("é".repeat(100), fields));
    const answer = await peer.ask([block2(0, 64)]);
    expect(Buffer.from(answer.payload).toString()).to.equal(`away: ${"é".repeat(29)}`);
    expect(valueOf(answer, OPTION.maxAge)).to.equal(9);
    peer.work = () => Promise.reject(new Error("a secret path"));
    const failed = await peer.ask();
    expect(codeText(failed.code)).to.equal("5.00");
    expectNoSecret(failed.payload, ["secret"]);
    expect(peer.faults).to.have.length(1);
  });

  describe("with a slow resource", () => {
    /** Returns the separate response to a request that was acknowledged before. */
    async function separate(): Promise<CoapMessage> {
      let finish!: () => void;
      peer.work = () => new Promise((resolve) => (finish = resolve));
      const request = peer.request([], full);
      expect([...(await peer.send(request)), ...(await peer.send(request))]).to.deep.equal([]);
      await peer.clock.advance(1_000);
      const acknowledged = await peer.send();
      expect(acknowledged[0]).to.include({ type: TYPE.acknowledgement, code: CODE.empty, id: 1 });
      expect(await peer.send(request)).to.deep.equal(acknowledged);
      expect(await peer.code(), "another request meanwhile").to.equal("5.03");
      finish();
      const [response] = await peer.send();
      expect(response).to.deep.include({ type: TYPE.confirmable, code: CODE.changed, token: Uint8Array.of(7) });
      expect(peer.bodies).to.have.length(1);
      return response as CoapMessage;
    }

    it("repeats a separate response four times", async () => {
      const response = await separate();
      await peer.clock.advance(1_999);
      expect(await peer.send()).to.deep.equal([]);
      await peer.clock.advance(600_000);
      expect(await peer.send()).to.deep.equal([response, response, response, response]);
    });

    it("stops when the response is acknowledged", async () => {
      const { id } = await separate();
      await peer.send(Uint8Array.of(0x60, 0, id >> 8, id));
      await peer.clock.advance(600_000);
      expect(await peer.send()).to.deep.equal([]);
    });
  });

  it("has no fault and at most one answer for any options", async () => {
    const option = fc.tuple(fc.constantFrom(...Object.values(OPTION)), fc.uint8Array({ maxLength: 4 }));
    await fc.assert(
      fc.property(
        fc.array(option, { maxLength: 3 }),
        fc.constantFrom(NOTHING, full),
        fc.constantFrom(1, 2, 9),
        async (options, body, code) => {
          expect((await peer.ask(options, body, { code })).code).not.to.equal(CODE.internalError);
        },
      ),
      { numRuns: 1_000 },
    );
  });
});
