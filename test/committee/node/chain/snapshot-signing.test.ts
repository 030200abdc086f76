/** Members that sign snapshots in one process, with shares of a test key. */
import { setImmediate as nextTurn } from "node:timers/promises";

import { expect } from "chai";

import { hashed, encodeSnapshotHeader, snapshotDigest } from "../../../../src/ledger/snapshot.js";
import { blstBls as bls } from "../../../../src/base/runtime/blst.js";
import type { Clock } from "../../../../src/base/runtime/clock.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { quorumOf } from "../../../../src/base/statements/quorum.js";
import {
  SnapshotSigning,
  type SnapshotSigningOptions,
  snapshotRoutes,
} from "../../../../src/committee/node/chain/snapshot-signing.js";
import { codeOf, codeOfCall } from "../../../errors.js";
import { callGuarded } from "../network/guarded.js";

const SEATS = [1, 2, 3, 4];
const separator = new Uint8Array(32).fill(7);
const snapshotOf = (block: number, byte = 1) => hashed(block, Uint8Array.of(byte, block >> 8));
const clock = { now: () => 0, sleep: () => nextTurn() } as unknown as Clock;

/** Shares of the polynomial `generation + x + x^2`. */
function officeOf(generation: number) {
  const secretAt = (x: number): Uint8Array =>
    Uint8Array.from({ length: 32 }, (_, i) => (i === 31 ? generation + x + x * x : 0));
  const verificationKeys = new Map(SEATS.map((seat) => [seat, bls.publicKey(secretAt(seat))]));
  const blsKey = { groupKey: bls.publicKey(secretAt(0)), t: 3, verificationKeys };
  const signers = SEATS.map((seat) => ({
    seat,
    partial: (message: Uint8Array) => ({ partial: bls.sign(secretAt(seat), message) }),
  }));
  return { committee: { generation, quorum: quorumOf(4), blsKey }, signers };
}

describe("the signing of snapshots", () => {
  let office: ReturnType<typeof officeOf>;
  let members: SnapshotSigning[];
  let warnings: string[];
  let requests: number;
  /** Replaces the answer of a seat. */
  let instead: Map<number, () => Uint8Array>;
  let isSpeaking: boolean;

  beforeEach(() => {
    [office, warnings, requests, instead, isSpeaking] = [officeOf(1), [], 0, new Map(), false];
    const get = async (seat: number, path: string): Promise<Uint8Array> => {
      requests++;
      return instead.get(seat)?.() ?? encodeSnapshotHeader(member(seat).vote(Number(path.split("/").at(-1))));
    };
    members = SEATS.map((own) => {
      const options = {
        bls,
        separator,
        clock,
        inOffice: () => ({ committee: office.committee, signer: office.signers[own - 1] }),
        peers: () => (isSpeaking ? { seats: SEATS.filter((seat) => seat !== own), get } : undefined),
        log: { info: () => undefined, warn: (_: unknown, message: string) => warnings.push(message) },
      };
      return new SnapshotSigning(options as unknown as SnapshotSigningOptions);
    });
  });

  const member = (seat: number): SnapshotSigning => members[seat - 1] as SnapshotSigning;

  /** Gives each member a snapshot with its byte, and lets the first one collect the votes. */
  async function sign(block: number, bytes = [1, 1, 1, 1]): Promise<void> {
    isSpeaking = false;
    for (const [i, one] of members.entries()) one.offer(snapshotOf(block, bytes[i]));
    isSpeaking = true;
    await member(1).advance();
  }

  const isValid = (): boolean => {
    const header = member(1).header();
    return bls.verify(office.committee.blsKey.groupKey, snapshotDigest(separator, header), header.signature);
  };

  it("serves only the newest snapshot that the committee has signed", async () => {
    expect(codeOfCall(() => member(1).header())).to.equal("no-snapshot");
    await sign(256);
    expect(isValid()).to.equal(true);
    expect(member(1).content(256)).to.deep.equal(snapshotOf(256).content);
    await member(1).advance();
    expect(requests).to.equal(3);
    await sign(512);
    expect(member(1).header().block).to.equal(512);
    expect(codeOfCall(() => member(1).content(256))).to.equal("no-snapshot");
    expect(codeOfCall(() => member(1).vote(768))).to.equal("no-snapshot");
  });

  it("signs a snapshot despite one member with another state or an invalid partial signature", async () => {
    await sign(256, [1, 2, 1, 1]);
    expect(isValid()).to.equal(true);
    instead.set(2, () => encodeSnapshotHeader({ ...member(2).vote(512), signature: member(3).vote(512).signature }));
    await sign(512);
    expect([member(1).header().block, isValid(), warnings]).to.deep.equal([512, true, []]);
  });

  it("signs the same snapshot again with the keys of a new generation", async () => {
    await sign(256);
    office = officeOf(2);
    expect(isValid()).to.equal(false);
    await member(1).advance();
    expect(isValid()).to.equal(true);
  });

  it("keeps the last signed snapshot, with a warning, if its own state differs from the others'", async () => {
    await sign(256);
    await sign(512, [2, 1, 1, 1]);
    expect(warnings.join()).to.include("more than f members have a different ledger state");
    expect(member(1).header().block).to.equal(256);
  });

  it("gives up on a snapshot after nine attempts if too many members refuse to vote", async () => {
    const refuse = (): never => {
      throw new SwarmkeepError("no such path", { kind: "usage", code: "not-found", advice: "" });
    };
    instead.set(3, refuse).set(4, refuse);
    await sign(256);
    await member(1).advance();
    expect(requests).to.equal(27);
    await sign(512);
    expect(warnings).to.have.length(1);
    expect(() => member(1).header()).to.throw("only 2 of the 3 required members sign it");
  });

  it("guards the snapshot routes against anonymous vote requests and excessive downloads", async () => {
    await sign(256);
    const [, content, vote] = snapshotRoutes(member(1));
    const exchange = { parameters: { block: "256" }, peer: { address: "127.0.0.1" } } as never;
    expect(await codeOf(() => callGuarded(vote, exchange, { kind: "anyone" }))).to.equal("not-a-validator");
    const codes = Array.from({ length: 200 }, () => codeOfCall(() => content?.handle(exchange, { kind: "anyone" })));
    expect([codes[0], codes.includes("too-many-requests")]).to.deep.equal(["done", true]);
  });
});
