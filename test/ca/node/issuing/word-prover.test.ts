/**
 * A validator signs only by the proven state of the ledger. Also tests how long a proof is valid while the ledger is
 * unavailable.
 */
import { expect } from "chai";

import type { RevocationWord } from "../../../../src/ledger/bitmap.js";
import { LedgerError } from "../../../../src/ledger/errors.js";
import { Projection } from "../../../../src/ledger/projection.js";
import type { VerifiedHeader } from "../../../../src/ledger/state-proof.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";
import { WordProver } from "../../../../src/ca/node/issuing/word-prover.js";
import { registerFleet } from "../../../ledger/support/events.js";

const LIFETIME = 40;
const START = 1_900_000_000;

/** A chain with a block each second from `START`. */
const header = (number: number) => ({ number, timestamp: START + number }) as VerifiedHeader;

function world() {
  const projection = new Projection();
  projection.genesis = { parameters: { headLifetimeSeconds: BigInt(LIFETIME) } } as never;
  const state = { word: { revoked: 0n, held: 0n } as RevocationWord, fault: undefined as Error | undefined };
  const proofs: number[] = [];
  let now = START;
  const reader = {
    device: () => Promise.resolve(undefined),
    async revocationWords(_words: readonly number[], { number }: VerifiedHeader) {
      await Promise.resolve();
      if (state.fault !== undefined) throw state.fault;
      proofs.push(number);
      return [state.word];
    },
  };
  const status = new SigningStatus(projection);
  const prover = new WordProver(reader, status, () => now);
  const prove = async (index: number, block: number): Promise<string> => {
    now = START + block;
    return prover.prove(index, header(block)).then(
      () => "proven",
      (error: unknown) => (error instanceof SwarmkeepError ? error.code : String(error)),
    );
  };
  return { state, proofs, prove, status, reader };
}

describe("storage proofs of the revocation list", () => {
  it("reuses the storage proof of a revocation word for four blocks", async () => {
    const { proofs, prove } = world();
    for (const block of [1, 2, 4]) expect(await prove(5, block)).to.equal("proven");
    expect(await prove(300, 4)).to.equal("proven");
    expect(await prove(5, 5)).to.equal("proven");
    expect(proofs).to.deep.equal([1, 4, 5]);
  });

  it("refuses a device that the storage proof shows as revoked or held", async () => {
    const { state, prove } = world();
    state.word = { revoked: 1n << 5n, held: 1n << 6n };
    expect(await Promise.all([5, 6, 7].map((index) => prove(index, 1)))).to.deep.equal([
      "revoked",
      "revoked",
      "proven",
    ]);
  });

  it("refuses a device whose revocation became final while its proof was being fetched", async () => {
    const { prove, status } = world();
    const proving = [prove(5, 1), prove(6, 1)];
    const entry = `0x${"0".repeat(70)}20`;
    status.projection.bitmap.change(2, entry, ({ held }, revoked) => ({ revoked, held }));
    status.finalised = header(2);
    expect(await Promise.all(proving)).to.deep.equal(["revoked", "proven"]);
  });

  it("reuses a storage proof for at most a head's lifetime while the ledger is unavailable", async () => {
    const { state, proofs, prove } = world();
    state.word = { revoked: 1n << 6n, held: 0n };
    expect(await prove(5, 1)).to.equal("proven");
    state.fault = new LedgerError("refused", "away");
    expect(await prove(5, 10)).to.equal("proven");
    expect(await prove(6, 10)).to.equal("revoked");
    expect(await prove(5, 1 + LIFETIME)).to.equal("proven");
    expect(await prove(300, 10), "a word that was never proven").to.equal("refused");
    expect(await prove(5, 2 + LIFETIME + 4)).to.equal("refused");
    state.fault = undefined;
    expect(await prove(5, 3 + LIFETIME + 4)).to.equal("proven");
    expect(proofs).to.deep.equal([1, 3 + LIFETIME + 4]);
  });

  it("does not fall back to a cached proof when the endpoint returns an invalid one", async () => {
    const { state, prove } = world();
    expect(await prove(5, 1)).to.equal("proven");
    state.fault = new LedgerError("bad-proof", "wrong");
    expect(await prove(5, 10)).to.equal("bad-proof");
  });

  it("refuses the devices of a batch until the ledger has proven that batch once", async () => {
    const { prove, status, reader } = world();
    const policy = { scopes: ["grp:plant"], maximumLifetime: 3_600, quota: 4, joinMethods: 1, graceSeconds: 0 };
    registerFleet(status.projection, {
      fleetId: 1,
      batch: 0,
      base: 0,
      count: 8,
      manifestRoot: new Uint8Array(32),
      policy,
    });
    let asked = 0;
    reader.device = async () => (++asked === 1 ? Promise.reject(new LedgerError("bad-proof", "wrong")) : undefined);
    expect(await prove(5, 1)).to.equal("bad-proof");
    for (const index of [5, 6, 300]) expect(await prove(index, 1)).to.equal("proven");
    expect(asked).to.equal(2);
  });
});
