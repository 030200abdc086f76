import { expect } from "chai";

import type { CommitteeMember } from "../../../src/ca/core/committee-list.js";
import { MemberTimes } from "../../../src/device/mesh/member-times.js";

const members = [1, 2, 3, 4, 5, 6, 7].map(
  (seat) => ({ seat, account: Uint8Array.of(seat), endpoint: "host:1", scope: "geo:u33" }) as CommitteeMember,
);
const [first, second] = members as [CommitteeMember, CommitteeMember];
const seats = (all: readonly CommitteeMember[]): number[] => all.map(({ seat }) => seat);

describe("members contacted first by a device", () => {
  const timesWith = (random: () => number): MemberTimes => {
    const times = new MemberTimes({ scope: "geo:u33d", random, latencies: new Map() });
    for (const member of members) times.answered(member, 10 * member.seat);
    return times;
  };

  it("asks the fastest members first, and slow or failed ones last", () => {
    const times = timesWith(() => 0.5);
    times.abandoned(first, 900);
    times.failed(second);
    expect(seats(times.order(members))).to.deep.equal([3, 4, 5, 6, 7, 1, 2]);
    times.answered(second, 5);
    times.abandoned(second, 1);
    expect(seats(times.order(members))).to.deep.equal([2, 3, 4, 5, 6, 7, 1]);
  });

  it("stores response times again only after a large change", () => {
    const times = timesWith(() => 0.5);
    const isStored = (milliseconds: number): boolean => (times.answered(first, milliseconds), !!times.takeChanged());
    expect([10, 110, 200, 390, Infinity, Infinity].map(isStored)).to.deep.equal([
      true,
      false,
      true,
      false,
      true,
      false,
    ]);
  });

  it("tries a lower-ranked member as the spare now and then, since it may have recovered", () => {
    const order = timesWith(() => 0.5).order(members);
    expect(seats(timesWith(() => 0.5).withSecondChance(order, 4))).to.deep.equal([1, 2, 3, 4, 5, 6, 7]);
    expect(seats(timesWith(() => 0.2).withSecondChance(order, 4))).to.deep.equal([1, 2, 3, 4, 6, 5, 7]);
    expect(seats(timesWith(() => 0).withSecondChance(order, 6)), "all are asked").to.deep.equal([1, 2, 3, 4, 5, 6, 7]);
  });

  it("honours a member's Retry-After for at most a minute", () => {
    const times = timesWith(() => 0.5);
    times.rest(first, 999_999, 0);
    times.rest(second, 7, 0);
    expect([first, second].map((member) => times.isAvailable(member, 7_000))).to.deep.equal([false, true]);
    expect(times.untilAvailable([first, second], 2)).to.equal(60_000);
    expect(times.untilAvailable([first, second], 1)).to.equal(7_000);
    const third = members[2] as CommitteeMember;
    times.failed(third);
    expect(times.untilAvailable([first, second, third], 1), "besides one that is down").to.equal(7_000);
    expect(times.untilAvailable([first, second, third], 3), "with one that is down").to.equal(60_000);
  });
});
