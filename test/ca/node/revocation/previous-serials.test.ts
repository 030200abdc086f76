/** A member with an empty record reads ahead from four previous members, of which the first may be dishonest. */
import { setImmediate } from "node:timers/promises";

import { expect } from "chai";

import { FakeClock } from "../../../../src/base/runtime/clock.js";
import { quorumOf } from "../../../../src/base/statements/quorum.js";
import { CRL_ROOM, CrlRoom } from "../../../../src/ca/core/crl-room.js";
import { decodeCrl } from "../../../../src/ca/core/x509/x509-crl.js";
import { IssuedStore } from "../../../../src/ca/node/issuing/issued-store.js";
import type { HeadDevice } from "../../../../src/ca/node/revocation/listed-devices.js";
import { PreviousSerials } from "../../../../src/ca/node/revocation/previous-serials.js";
import { recordedSerials } from "../../../../src/ca/node/revocation/recorded-serials.js";
import { type Entry, deviceOf, hexOf, serialOf } from "../../../../src/ca/record/entries.js";
import type { RecordSource } from "../../../../src/ca/record/merging.js";
import { FROST_KIND } from "../../../../src/committee/core/member-messages.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { NOW, meshId, signX509 } from "../../core/fixtures.js";
import { until } from "../record/record-mesh.js";
import { DAY, LARGE, SMALL, type YearLedger, issuedEntry, yearLedger } from "./year-ledger.js";

const CERTIFICATE = issuedEntry(SMALL + 1, NOW - DAY, { k: 2 });
const SILENT: RecordSource = { name: "", read: () => new Promise(() => undefined) };

/** Returns a member whose pages have one device each. */
function memberWith(all: readonly Entry[], { known = "previous", begins = 0 } = {}): RecordSource {
  return {
    name: "",
    read: async ({ from }) => ({ entries: all.filter((one) => deviceOf(one) === from), end: from + 1, known, begins }),
  };
}

describe("the serials that a member reads ahead of a handover", () => {
  const [signer, other] = [memberWith([CERTIFICATE]), memberWith([])];
  let ledger: YearLedger, issued: IssuedStore, clock: FakeClock, ahead: PreviousSerials, room: number;

  async function reported(...sources: RecordSource[]): Promise<string[]> {
    const [{ head, finalised }, lists, { signal }] = [ledger, ledger.newLists(), new AbortController()];
    const listed = await lists.devicesOf(head, finalised);
    await ahead.read(listed, { sources, quorum: quorumOf(sources.length), terms: ["previous"], signal });
    const { ordinals } = await recordedSerials(
      listed,
      { meshId, issued, gaps: [[0, Infinity]], ahead },
      new CrlRoom(room),
    );
    const list = await lists.toSign(FROST_KIND.crl, head, finalised, undefined, ordinals);
    return decodeCrl(signX509(list as Uint8Array)).entries.map(({ serial }) => hexOf(serial));
  }
  beforeEach(async () => {
    [ledger, issued] = [await yearLedger(), await IssuedStore.open(await scratchFolder())];
    ahead = new PreviousSerials(meshId, (clock = new FakeClock(1000 * NOW)));
    ledger.flip("revoked", SMALL, 2);
    room = CRL_ROOM;
  });
  afterEach(() => issued.close().then(removeScratchFolders));

  it("include one that a dishonest signer denies, and none that it invents", async () => {
    const liar = memberWith([issuedEntry(SMALL)], { begins: NOW });
    expect(await reported(liar, other, signer, signer)).to.deep.equal([serialOf(CERTIFICATE)]);
  });

  it("are kept for later heads, which add the devices that were revoked since", async () => {
    await reported(SILENT, other, signer, signer);
    ledger.flip("revoked", LARGE, 1, 11);
    Object.assign(ledger.head, { number: 11, blockNumber: 11, issued: NOW + 100 * DAY, expires: NOW + 101 * DAY });
    const later = memberWith([issuedEntry(LARGE)]);
    expect(await reported(SILENT, other, later, later)).to.deep.equal([CERTIFICATE, issuedEntry(LARGE)].map(serialOf));
  });

  /** Returns the requests of a member whose pages have `span` devices unless they are named, and the reported serials. */
  async function readFrom(span: number, all: readonly Entry[]): Promise<{ requests: number; serials: string[] }> {
    const member: RecordSource = {
      name: "",
      async read({ from, to, only }) {
        const end = only ? to : Math.min(to, from + span);
        const isWanted = (index: number): boolean => only?.includes(index) ?? (index >= from && index < end);
        return { entries: all.filter((one) => isWanted(deviceOf(one))), end, known: "previous", begins: 0 };
      },
    };
    let requests = 0;
    const counted: RecordSource = { name: "", read: (...request) => (requests++, member.read(...request)) };
    const serials = await reported(SILENT, counted, member, member);
    return { requests, serials };
  }

  it("take one ordinary page, and then one request for each 256 scattered devices", async () => {
    const indexes = Array.from({ length: 300 }, (_, i) => LARGE + 256 * i);
    for (const index of indexes) ledger.flip("revoked", index, 1);
    const all = indexes.map((index) => issuedEntry(index));
    expect(await readFrom(100, all)).to.deep.equal({ requests: 3, serials: all.map(serialOf) });
  });

  it("return to ordinary pages where the named devices have no certificates", async () => {
    for (let i = 0; i < 16; i++) ledger.flip("held", LARGE + 256 * i, 100);
    const isNamed: boolean[] = [];
    const member: RecordSource = {
      name: "",
      async read({ from, to, only }) {
        isNamed.push(only !== undefined);
        return { entries: [], end: from === SMALL ? from + 1 : to, known: "previous", begins: 0 };
      },
    };
    await reported(SILENT, member, other, other);
    expect(isNamed).to.deep.equal([false, true, false]);
  });

  it("take one request if a page covers all devices", async () => {
    ledger.flip("revoked", LARGE, 600);
    expect(await readFrom(1_000, [CERTIFICATE])).to.deep.equal({ requests: 1, serials: [serialOf(CERTIFICATE)] });
  });

  for (const [what, page] of [
    ["have a gap", { begins: NOW }],
    ["had not completed their own handover", { known: "earlier" }],
  ] as const) {
    it(`are all possible ones if more than f members ${what}`, async () => {
      expect(await reported(other, memberWith([], page), memberWith([], page), other)).to.include(
        serialOf(CERTIFICATE),
      );
    });
  }

  it("are all possible ones if the reading finds a gap while a report is being made", async () => {
    const listed = await ledger.newLists().devicesOf(ledger.head, ledger.finalised);
    const record = { meshId, issued, gaps: [[0, Infinity]], ahead } as const;
    const withGap = memberWith([], { begins: NOW });
    const inWord = listed.inWord.bind(listed);
    listed.inWord = (word) => reported(other, withGap, withGap, other).then(() => inWord(word));
    const during = await recordedSerials(listed, record);
    const afterwards = await recordedSerials(listed, record);
    expect(afterwards.ordinals.length).to.be.above(0);
    expect(during.ordinals).to.deep.equal(afterwards.ordinals);
  });

  describe("if answers exceed the room of a list", () => {
    const many = [0, 1, 2].map((k) => issuedEntry(SMALL + 1, NOW - DAY, { k }));
    const failing: RecordSource = { name: "", read: () => Promise.reject(new Error("unreachable")) };
    const crowded = memberWith(many);
    beforeEach(() => void (ahead = new PreviousSerials(meshId, clock, many.length - 1)));

    it("include those that were cut, once the list has room for them", async () => {
      expect(await reported(failing, other, crowded, crowded)).to.include.members(many.map(serialOf));
    });

    it("include one that is cut from one signer's answer, denied by a dishonest signer and reported by the third", async () => {
      const third = memberWith(many.slice(-1));
      expect(await reported(other, other, crowded, third)).to.include.members(many.slice(-1).map(serialOf));
    });

    it("include those that are cut from one signer's answer, if a dishonest signer denies them and the third fails", async () => {
      expect(await reported(other, other, crowded, failing)).to.include.members(many.map(serialOf));
    });

    it("stay exact for the devices that the same registrar revokes later", async () => {
      const large = memberWith([0, 1, 2].map((k) => issuedEntry(LARGE, NOW - DAY, { k })));
      ledger.flip("revoked", LARGE, 1);
      const earlier = await reported(failing, other, large, large);
      ledger.flip("revoked", LARGE + 256, 1, 11);
      Object.assign(ledger.head, { number: 11, blockNumber: 11 });
      expect(await reported(failing, other, large, large)).to.deep.equal(earlier);
    });

    it("stay exact if two of seven members invent different ones, and an honest member answers last", async () => {
      const invented = [0, 1, 2].map((k) => issuedEntry(SMALL, NOW - DAY, { k }));
      const last: RecordSource = { name: "", read: (...all) => setImmediate().then(() => other.read(...all)) };
      expect(await reported(crowded, memberWith(invented), other, other, other, other, last)).to.deep.equal([]);
    });

    it("stay exact if only f members have so many", async () => {
      expect(await reported(crowded, signer, signer, signer)).to.deep.equal([serialOf(CERTIFICATE)]);
    });
  });

  it("are all possible ones if fewer than t members answer within 20 s", async () => {
    const slow: RecordSource = { name: "", read: (...all) => clock.advance(20_000).then(() => SILENT.read(...all)) };
    expect(await reported(other, other, SILENT, slow)).to.include(serialOf(CERTIFICATE));
  });

  it("keep their places in a full list if more than f members report them, although fewer than t answer", async () => {
    room = 10;
    const slow: RecordSource = { name: "", read: (...all) => clock.advance(20_000).then(() => SILENT.read(...all)) };
    const late: RecordSource = { name: "", read: (...all) => until(isKept).then(() => slow.read(...all)) };
    const listed = await ledger.newLists().devicesOf(ledger.head, ledger.finalised);
    const [, device] = await listed.inWord(0);
    const isKept = (): boolean => ahead.positionsOf(device as HeadDevice).length > 0;
    expect(await reported(signer, signer, SILENT, late))
      .to.have.length(room)
      .and.include(serialOf(CERTIFICATE));
  });
});
