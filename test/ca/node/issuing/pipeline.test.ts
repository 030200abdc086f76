/** The steps before every signature, with a real store. Each collaborator refuses in turn, while all others agree. */
import { expect } from "chai";

import { TokenBuckets } from "../../../../src/base/net/token-buckets.js";
import { refused } from "../../../../src/base/statements/errors.js";
import { FORM, IssuedStore } from "../../../../src/ca/node/issuing/issued-store.js";
import type { IssuingOptions } from "../../../../src/ca/node/issuing/issuing.js";
import { type CertificateToSign, certificateTopic } from "../../../../src/ca/node/issuing/pipeline.js";
import { isForwarderNote } from "../../../../src/ca/record/notes.js";
import { Projection } from "../../../../src/ledger/projection.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { codeOf, errorOf } from "../../../errors.js";
import { NOW, certificateFields, seed } from "../../core/fixtures.js";
import { INDEX, PERIOD, PERIOD_SECONDS, ledgerWith } from "../../core/issuance-fixture.js";

const serial = { index: INDEX, period: PERIOD, k: 0 };
const [compact, x509, other] = [seed("compact"), seed("x509"), seed("another certificate")];
const facts = { ...certificateFields(), way: "est" } as const;
const BURST = 2;
const NOTHING = { compact: false, x509: false, records: 0, uses: 0 };

const refusal = (code: string): Error => refused(code, "a collaborator refuses", "Try again.");
const refuse = (code: string) => (): never => {
  throw refusal(code);
};
const reject = (code: string) => () => Promise.reject(refusal(code));

describe("the issuance pipeline", () => {
  let issued: IssuedStore;
  let world: ReturnType<typeof agreeing>;
  let uses: number;

  const agreeing = () => ({
    devices: new TokenBuckets({ perSecond: 1, burst: BURST, now: () => 0 }),
    inheritance: { learn: async (_serial: typeof serial): Promise<void> => undefined },
    signingStatus: {
      inOffice: () => ({
        committee: { accounts: new Map([[1, `0x${"a1".repeat(20)}`]]) },
        projection: new Projection(),
        finalised: { number: 1 },
      }),
    },
    prover: { prove: async (_index: number, _block: unknown): Promise<void> => undefined },
    singleUse: { assertUnused: (): void => undefined, markUsed: async (): Promise<unknown> => uses++ },
  });

  async function prepare(changes: Partial<CertificateToSign> = {}, seat = 1) {
    const { singleUse, ...options } = { ...world, issued };
    const certificate = { serial, compact, x509, facts, singleUse, message: x509, blsMessage: compact, ...changes };
    return certificateTopic(options as unknown as IssuingOptions, () => certificate)({ seat } as never);
  }
  const sign = async (changes: Partial<CertificateToSign> = {}) => (await prepare(changes)).claim!();
  const written = () => ({
    compact: issued.hasSigned(INDEX, compact),
    x509: issued.hasSigned(INDEX, x509),
    records: issued.certificates.ofDevice(INDEX).length,
    uses,
  });

  beforeEach(async () => {
    [issued, world, uses] = [await IssuedStore.open(await scratchFolder()), agreeing(), 0];
  });
  afterEach(() => issued.close());
  after(removeScratchFolders);

  for (const way of ["own", "est", "acme"] as const) {
    it(`notes ${way === "own" ? "no" : "the"} forwarding member for the protocol ${way}`, async () => {
      await sign({ facts: { ...facts, way } });
      const { entries } = issued.certificates.page({ from: INDEX, to: INDEX + 1 }, 0);
      expect(entries.some(isForwarderNote)).to.equal(way !== "own");
    });
  }

  it("writes the claims, the record and the use of the proof only when the signer claims", async () => {
    const answer = await prepare();
    expect(answer).to.include({ message: x509, blsMessage: compact, claimsLate: true });
    expect(written()).to.deep.equal(NOTHING);
    await answer.claim!();
    expect(written()).to.deep.equal({ compact: true, x509: true, records: 1, uses: 1 });
  });

  for (const [reason, code, arrange] of [
    ["the one-time proof is used", "used", () => (world.singleUse.assertUnused = refuse("used"))],
    ["inherited claims are unknown", "counters-pending", () => (world.inheritance.learn = reject("counters-pending"))],
    ["the member has left office", "not-member", () => (world.signingStatus.inOffice = refuse("not-member"))],
    ["the ledger proves a revocation", "revoked", () => (world.prover.prove = reject("revoked"))],
    ["the compact form's serial is taken", "serial-taken", () => issued.claim(serial, other, FORM.compact)],
    ["the X.509 form's serial is taken", "serial-taken", () => issued.claim(serial, other, FORM.x509)],
  ] as const) {
    it(`refuses without a write if ${reason}`, async () => {
      await arrange();
      expect(await codeOf(prepare())).to.equal(code);
      expect(written()).to.deep.equal(NOTHING);
    });
  }

  it("refuses a serial that it learns from the previous committee", async () => {
    world.inheritance.learn = (asked) => issued.claim(asked, other);
    expect(await codeOf(prepare())).to.equal("serial-taken");
  });

  it("proves the device's status at the block that is final after the wait for inherited claims", async () => {
    const proven: unknown[] = [];
    world.inheritance.learn = async () =>
      void (world.signingStatus.inOffice = () => ({
        ...agreeing().signingStatus.inOffice(),
        finalised: { number: 2 },
      }));
    world.prover.prove = async (...asked) => void proven.push(asked);
    await prepare();
    expect(proven).to.deep.equal([[INDEX, { number: 2 }]]);
  });

  it("limits a device's requests for each coordinator separately", async () => {
    for (let i = 0; i < BURST; i++) await prepare();
    expect(await errorOf(prepare())).to.include({ status: 429 });
    expect(await codeOf(prepare({}, 2))).to.equal("done");
    expect(await codeOf(prepare({ serial: { ...serial, index: INDEX + 1 } }))).to.equal("done");
  });

  it("refuses a late repeat unless it has signed both forms in time", async () => {
    const ledger = ledgerWith({}, NOW + 2 * PERIOD_SECONDS);
    const lateRepeat = { lateness: refusal("wrong-period"), ledger, members: refuse("asked") };
    await issued.claim(serial, compact, FORM.compact);
    expect(await codeOf(prepare({ lateRepeat }))).to.equal("wrong-period");
    await issued.claim(serial, x509, FORM.x509);
    expect(await codeOf(prepare({ lateRepeat }))).to.equal("done");
  });

  it("keeps the serial free if the proof is used between the check and the claim", async () => {
    const { claim } = await prepare();
    world.singleUse.assertUnused = refuse("used");
    expect(await codeOf(claim!)).to.equal("used");
    expect(issued.nextSerial(INDEX, PERIOD)).to.equal(0);
  });

  it("keeps the proof unused if the serial is taken between the check and the claim", async () => {
    const { claim } = await prepare({ x509: undefined });
    await issued.claim(serial, other);
    expect(await codeOf(claim!)).to.equal("serial-taken");
    expect(written()).to.deep.equal(NOTHING);
  });

  it("marks the proof without waiting for the claim of a free serial", async () => {
    const claiming = (await prepare()).claim!();
    expect(uses).to.equal(1);
    await claiming;
  });

  it("fails the claim if the store cannot write", async () => {
    issued.claim = reject("disk-full");
    expect(await codeOf(sign({ singleUse: undefined as never }))).to.equal("disk-full");
  });

  it("fails the claim if the use of the proof cannot be written", async () => {
    world.singleUse.markUsed = reject("disk-full");
    expect(await codeOf(sign())).to.equal("disk-full");
  });
});
