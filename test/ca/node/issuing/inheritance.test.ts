/** Records that a committee takes over from earlier ones, even if one of them could not do so in time. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { hexlify } from "ethers";

import type { Office, Projection } from "../../../../src/base/ledger/projection.js";
import { formatEndpoint } from "../../../../src/base/net/endpoint.js";
import { MemberServers } from "../../../../src/ca/client/member-servers.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import {
  type IssuedRecord,
  MAXIMUM_SERIALS,
  decodeSerialsAnswer,
  encodeSerialsAnswer,
  encodeSerialsRequest,
} from "../../../../src/ca/core/issued-serials.js";
import { systemClock } from "../../../../src/base/runtime/clock.js";
import { nativeSignatures } from "../../../../src/base/runtime/device-signatures.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { Inheritance } from "../../../../src/ca/node/issuing/inheritance.js";
import { IssuedBook } from "../../../../src/ca/node/issuing/issued-book.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";
import { eventually } from "../../../e2e/waiting.js";
import { closeAll, serve } from "../../../base/net/server-fixture.js";
import { removeScratchFolders, scratchFolder, scratchJournal } from "../../../base/runtime/scratch.js";
import { address } from "../../../committee/node/addresses.js";

const PERIOD = 3_600;
const NOW = 1_900_000_000;
const MEMBERS = [1, 2, 3, 4].map((number) => address(number));
const OWN = address(9);
const office = (ceremony: number, committee = MEMBERS): Office =>
  ({ generation: 1n, epoch: BigInt(ceremony), ceremony: BigInt(ceremony), committee }) as unknown as Office;
const [FIRST, SECOND, THIRD] = [office(1), office(2), office(3, [OWN, ...MEMBERS.slice(0, 3)])];
const nameOf = ({ ceremony }: Office): string => `1/${ceremony}/${ceremony}`;
const record = (index: number): IssuedRecord => ({
  index,
  period: Math.floor(NOW / PERIOD),
  k: 0,
  digest: new Uint8Array(32).fill(index),
});

interface Answer {
  readonly known: Office | null;
  readonly records: readonly IssuedRecord[];
  /** Position at which the response continues. */
  readonly next?: number;
}

describe("counters taken over by a committee", function () {
  afterEach(closeAll);
  after(removeScratchFolders);

  /**
   * This validator in the third committee, with the given responses of earlier members; undefined for an unavailable
   * one.
   */
  async function world(answers: readonly (Answer | undefined)[]) {
    const contacts = new Map<string, object>();
    /** Number of requests to each member. */
    const asked: number[] = [];
    for (const [i, answer] of answers.entries()) {
      if (answer === undefined) continue;
      const { known, records, next = null } = answer;
      const body = encodeSerialsAnswer({ records, next, known: known && nameOf(known) });
      const { server, identity } = await serve({
        routes: [
          {
            method: "POST",
            path: CA_PATH.counters,
            handle: () => {
              asked[i] = (asked[i] ?? 0) + 1;
              return { body };
            },
          },
        ],
      });
      const contact = { tlsPin: hexlify(identity.pin), endpoint: formatEndpoint(server), scope: "" };
      contacts.set(MEMBERS[i] as string, { contact });
    }
    const projection = {
      genesis: { parameters: { certificatePeriodSeconds: BigInt(PERIOD), phaseSeconds: 10n } },
      member: (account: string) => contacts.get(account),
      takeoverOf: (one: Office) =>
        one === SECOND ? { before: FIRST } : one === THIRD ? { before: SECOND } : undefined,
    } as unknown as Projection;
    const folder = await scratchFolder();
    const signingStatus = new SigningStatus(projection);
    signingStatus.doubts = () => undefined;
    const issued = await IssuedBook.open(await scratchJournal(join(folder, "issued")));
    const path = join(folder, "inherited");
    const { identity } = await serve();
    const inheritance = new Inheritance({
      signingStatus,
      issued,
      channel: {
        credentials: () => ({ key: identity.key, chain: [identity.certificate] }),
        servers: new MemberServers({
          trust: () => undefined,
          nowSeconds: () => NOW,
          signatures: nativeSignatures,
          bareAfterEnd: true,
        }),
      },
      account: OWN,
      path,
      clock: systemClock,
      log: silentLogger,
    });
    await inheritance.begin(THIRD, { office: SECOND, isDisputed: false }, NOW, true);
    const isKnown = (): boolean => {
      try {
        inheritance.expectKnown(Math.floor(NOW / PERIOD));
        return true;
      } catch (error) {
        if (error instanceof SwarmkeepError && error.code === "counters-pending") return false;
        throw error;
      }
    };
    return { inheritance, issued, isKnown, path, asked, signingStatus };
  }

  const untilKnown = (isKnown: () => boolean): Promise<true> =>
    eventually("the counters are known", async () => (isKnown() ? true : undefined));

  it("are those of the previous committee, if enough of its members had all earlier ones", async () => {
    const whole = { known: SECOND, records: [record(1), record(2)] };
    const { inheritance, issued, isKnown, path } = await world([whole, whole, { known: null, records: [] }, whole]);
    await untilKnown(isKnown);
    expect(issued.records).to.deep.equal(whole.records);
    expect((await readFile(path, "utf8")).trim()).to.equal(nameOf(THIRD));
    inheritance.close();
  });

  it("are not read from a report that never ends", async () => {
    const whole = { known: SECOND, records: [record(1)] };
    const endless = { known: SECOND, records: [record(1)], next: 1 };
    const { inheritance, issued, isKnown, asked } = await world([endless, whole, whole, whole]);
    await untilKnown(isKnown);
    expect(issued.records).to.deep.equal(whole.records);
    expect(asked[0]).to.be.below(20);
    inheritance.close();
  });

  it("are requested from earlier committees if too few members could take them over in time", async () => {
    // One member took the records over. Two returned too late, and know their own signatures in the previous committee.
    // One is unavailable.
    const { inheritance, issued, isKnown } = await world([
      { known: SECOND, records: [record(1)] },
      { known: FIRST, records: [record(1)] },
      { known: FIRST, records: [record(1), record(7)] },
      undefined,
    ]);
    await untilKnown(isKnown);
    expect(issued.records, "what more than f report").to.deep.equal([record(1)]);
    inheritance.close();
  });

  it("are sent in pages that do not change while old records are deleted, separately to each reader", async () => {
    const { inheritance, issued, signingStatus } = await world([undefined, undefined, undefined, undefined]);
    const period = Math.floor(NOW / PERIOD);
    const records = Array.from({ length: MAXIMUM_SERIALS + 100 }, (_, index) => ({
      ...record(index),
      period: index < 50 ? period - 1 : period,
    }));
    await issued.inherit(records);
    Object.assign(signingStatus.projection, { office: THIRD });
    Object.assign(signingStatus, { committee: { epoch: Number(THIRD.epoch) } });
    const read = (reader: string, offset: number) =>
      decodeSerialsAnswer(inheritance.answer(encodeSerialsRequest({ ceremony: 3, offset }), reader));

    const first = read("a", 0);
    expect(first.next).to.equal(MAXIMUM_SERIALS);
    await issued.forgetBefore(period);
    const another = read("b", 0);
    const last = read("a", MAXIMUM_SERIALS);
    expect([...first.records, ...last.records].map(({ index }) => index)).to.deep.equal(
      records.map(({ index }) => index),
    );
    expect(another.records[0]?.index).to.equal(50);
    expect(read("b", MAXIMUM_SERIALS)).to.deep.include({ next: null }).and.to.have.property("records").of.length(50);
    expect(() => read("a", MAXIMUM_SERIALS))
      .to.throw()
      .with.property("code", "report-over");
    inheritance.close();
  });

  it("are unknown while fewer than n - f members of the previous committee respond", async () => {
    const whole = { known: SECOND, records: [record(1)] };
    const { inheritance, isKnown } = await world([whole, whole, undefined, undefined]);
    await new Promise((resolve) => setTimeout(resolve, 1_500));
    expect(isKnown()).to.equal(false);
    inheritance.close();
  });
});
