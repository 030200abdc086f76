import { expect } from "chai";

import { GatherError, gather } from "../../../src/committee/core/gather.js";
import { byNearness } from "../../../src/ca/core/nearness.js";

const members = [1, 2, 3, 4, 5, 6, 7];

describe("collecting partial signatures", () => {
  it("contacts only a quorum and one spare member if all respond", async () => {
    const asked: number[] = [];
    const result = await gather({
      members,
      needed: 5,
      ask: async (member) => {
        asked.push(member);
        return member * 10;
      },
    });
    expect(asked).to.deep.equal([1, 2, 3, 4, 5, 6]);
    expect(result.parts.map(({ part }) => part)).to.deep.equal([10, 20, 30, 40, 50]);
  });

  it("collects partial signatures from other members when some fail", async () => {
    const result = await gather({
      members,
      needed: 5,
      ask: async (member) => {
        if (member <= 2) throw new Error(`no ${member}`);
        return member;
      },
    });
    expect(result.parts.map(({ member }) => member)).to.have.members([3, 4, 5, 6, 7]);
    expect(result.failures.map(({ member }) => member)).to.deep.equal([1, 2]);
  });

  it("contacts another member if one does not respond in time", async () => {
    const result = await gather({
      members,
      needed: 5,
      patienceMilliseconds: 5,
      ask: (member, signal) =>
        member <= 2
          ? new Promise((_, reject) => signal.addEventListener("abort", () => reject(new Error("aborted"))))
          : Promise.resolve(member),
    });
    expect(result.parts).to.have.length(5);
  });

  it("replaces a member whose partial signature fails the batch verification", async () => {
    const checked: number[][] = [];
    const result = await gather({
      members,
      needed: 4,
      ask: async (member) => member,
      findInvalid(parts) {
        checked.push(parts.map(({ part }) => part));
        return parts.filter(({ part }) => part === 2).map(({ member }) => ({ member, error: new Error("invalid") }));
      },
    });
    expect(checked).to.deep.equal([
      [1, 2, 3, 4],
      [1, 3, 4, 5],
    ]);
    expect(result.failures.map(({ member }) => member)).to.deep.equal([2]);
  });

  it("reports the members' errors if too few are left for a quorum", async () => {
    const error = await gather({
      members,
      needed: 5,
      ask: async (member) => {
        if (member % 2 === 1) throw new Error("connection refused");
        return member;
      },
    }).then(
      () => undefined,
      (reason: unknown) => reason,
    );
    expect(error).to.be.instanceOf(GatherError);
    expect((error as Error).message).to.contain("connection refused");
  });

  it("collects the pending refusals before it reports a missed quorum", async () => {
    const committee = [1, 2, 3, 4];
    const error = await gather({
      members: committee,
      needed: 3,
      ask: async (member) => {
        if (member === 1) throw new Error("away");
        await new Promise((resolve) => setTimeout(resolve, 5 * member));
        throw new Error("revoked");
      },
    }).catch((reason: unknown) => reason);
    const said = (error as GatherError<number>).failures.map(({ error: each }) => (each as Error).message);
    expect(said).to.deep.equal(["away", "revoked", "revoked", "revoked"]);
  });

  it("stops waiting for silent members once a quorum is out of reach", async () => {
    const error = await gather({
      members: [1, 2, 3, 4],
      needed: 3,
      patienceMilliseconds: 20,
      ask: async (member) => (member < 3 ? Promise.reject(new Error("away")) : new Promise(() => undefined)),
    }).catch((reason: unknown) => reason);
    expect((error as GatherError<number>).failures).to.have.length(2);
  });

  it("quotes two members' errors in its message, and keeps all in its data", async () => {
    const error = await gather({
      members,
      needed: 1,
      ask: (member) => Promise.reject(new Error(`nobody at ${member}`)),
    }).catch((reason: unknown) => reason);
    expect(error).to.be.instanceOf(GatherError);
    const { message, failures } = error as GatherError<number>;
    expect(message).to.match(/errors of others: nobody at \d; nobody at \d; and \d+ more$/);
    expect(failures).to.have.length(members.length);
  });

  it("asks no further member after a refusal that is final", async () => {
    const asked: number[] = [];
    await gather({
      members,
      needed: 5,
      spare: 0,
      isFinal: () => true,
      ask: async (member) => {
        asked.push(member);
        throw new Error("revoked");
      },
    }).catch(() => undefined);
    expect(asked).to.deep.equal([1, 2, 3, 4, 5]);
  });

  it("stops collecting partial signatures when aborted", async () => {
    const caller = new AbortController();
    const pending = gather({ members, needed: 5, signal: caller.signal, ask: () => new Promise(() => undefined) });
    caller.abort(new Error("enough"));
    expect(
      await pending.then(
        () => "",
        (error: Error) => error.message,
      ),
    ).to.equal("enough");
  });
});

describe("the order in which members are asked", () => {
  const at = (seat: number, scope: string) => ({ seat, scope });

  it("orders members by scope and then latency, with failed ones last", () => {
    const order = byNearness(
      [at(1, "grp:other"), at(2, "grp:city"), at(3, "grp:city"), at(4, "grp:other"), at(5, "grp:city")],
      "grp:city/lamps",
      new Map([
        [2, 30],
        [3, 10],
        [5, Infinity],
        [4, 1],
      ]),
      () => 0.5,
    );
    expect(order.map(({ seat }) => seat)).to.deep.equal([3, 2, 4, 1, 5]);
  });
});
