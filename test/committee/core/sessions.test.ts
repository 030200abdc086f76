import { expect } from "chai";

import { indexOfIdentity, preSharedKeyIdentity } from "../../../src/ca/core/pre-shared-key.js";
import { SessionStore } from "../../../src/committee/core/sessions.js";

describe("signing sessions", () => {
  let now = 0;
  let next = 0;
  let wiped: number[] = [];
  const book = (capacity: number): SessionStore<number> =>
    new SessionStore({
      randomId: () => Uint8Array.of(next++),
      nowMilliseconds: () => now,
      wipe: (nonces) => wiped.push(nonces),
      capacity,
      lifetimeMilliseconds: 100,
    });
  const session = (nonces: number) => ({ message: new Uint8Array(), nonces });

  beforeEach(() => {
    now = 0;
    next = 0;
    wiped = [];
  });

  it("returns the nonces of a signing session only once", () => {
    const sessions = book(4);
    const id = sessions.open(session(7), "device 1");
    expect(sessions.take(id)?.nonces).to.equal(7);
    expect(sessions.take(id)).to.equal(undefined);
  });

  it("erases an expired signing session instead of returning it", () => {
    const sessions = book(4);
    const id = sessions.open(session(7), "device 1");
    now = 100;
    expect(sessions.take(id)).to.equal(undefined);
    expect(wiped).to.deep.equal([7]);
  });

  it("erases only the expired signing sessions in a sweep", () => {
    const sessions = book(4);
    sessions.open(session(7), "device 1");
    now = 50;
    const later = sessions.open(session(8), "device 1");
    now = 100;
    sessions.dropExpired();
    expect(wiped).to.deep.equal([7]);
    expect(sessions.take(later)?.nonces).to.equal(8);
  });

  it("erases the oldest signing session when the store is full", () => {
    const sessions = book(2);
    const ids = [1, 2, 3].map((nonces) => sessions.open(session(nonces), `device ${nonces}`));
    expect(wiped).to.deep.equal([1]);
    expect(ids.map((id) => sessions.take(id)?.nonces)).to.deep.equal([undefined, 2, 3]);
  });

  it("evicts signing sessions of the busiest client first", () => {
    const sessions = book(6);
    const other = sessions.open(session(0), "device 1");
    const ids = Array.from({ length: 7 }, (_, i) => sessions.open(session(i + 1), "seat 2"));
    expect(sessions.take(other)?.nonces).to.equal(0);
    expect(ids.filter((id) => sessions.take(id) !== undefined)).to.have.length(5);
    expect(wiped).to.deep.equal([1, 2]);
  });

  it("limits the signing sessions of one client without affecting others", () => {
    const sessions = book(64);
    const other = sessions.open(session(0), "device 1");
    const ids = Array.from({ length: 60 }, (_, i) => sessions.open(session(i + 1), "seat 2"));
    expect(sessions.take(other)?.nonces).to.equal(0);
    expect(ids.filter((id) => sessions.take(id) !== undefined)).to.have.length(8);
    expect(wiped).to.have.length(52);
  });
});

describe("pre-shared key identities", () => {
  const mesh = new Uint8Array(32).fill(1);

  it("reads the device index from a pre-shared key identity", () => {
    expect(indexOfIdentity(mesh, preSharedKeyIdentity(mesh, 4711))).to.equal(4711);
  });

  it("finds no device in a pre-shared key identity that is malformed or of another mesh", () => {
    for (const identity of [
      preSharedKeyIdentity(new Uint8Array(32), 1),
      "",
      `${preSharedKeyIdentity(mesh, 1)}x`,
      preSharedKeyIdentity(mesh, 1).replace("/1", "/01"),
    ]) {
      expect(indexOfIdentity(mesh, identity)).to.equal(undefined);
    }
  });
});
