import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";

import { expect } from "chai";
import { toBeHex } from "ethers";

import { toBytes } from "../../../../src/base/crypto/bytes.js";
import { encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { RevocationBitmap } from "../../../../src/ledger/bitmap.js";
import { INTERFACES } from "../../../../src/ledger/contracts.js";
import { LedgerError } from "../../../../src/ledger/errors.js";
import { signatureStruct } from "../../../../src/ledger/points.js";
import type { Batch, Projection } from "../../../../src/ledger/projection.js";
import { assembleSignature } from "../../../../src/base/crypto/threshold-bls.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import type { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { revocationDigest, revocationEntries } from "../../../../src/ca/core/revocation.js";
import {
  type LostRevocationsHost,
  type LostRevocationsModule,
  openLostRevocations,
} from "../../../../src/ca/node/revocation/lost-revocations.js";
import type { Committee, Signer } from "../../../../src/committee/node/published.js";
import { type FinalisedBlock, SigningStatus } from "../../../../src/committee/node/signing-status.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { sharedKeys } from "../../../custody/core/shared-key-fixture.js";
import { context } from "../../../est/node/est-world.js";
import { callGuarded } from "../../../committee/node/network/guarded.js";

const SEATS = [1, 2, 3, 4];
const NOW = 1_800_000_000;
const keys = sharedKeys(4, "lost revocations");
const signed = (seat: number, digest: Uint8Array) => blstBls.sign(keys.blsShares.get(seat) as Uint8Array, digest);

interface Member {
  readonly status: SigningStatus;
  readonly module: LostRevocationsModule;
}

/** One history of a chain with validators on it. Batches have 256 devices, and are named by a number. */
class Branch {
  readonly bitmap = new RevocationBitmap();
  readonly batches: Batch[] = [];
  readonly members: Member[] = [];
  /** Data of the members' transactions. */
  readonly sent: string[] = [];
  /** The first block that the node still has. */
  oldest = 0;
  readonly #name: number;
  #number: number;

  constructor(name: number, number: number, batches: readonly number[] = [1]) {
    [this.#name, this.#number] = [name, number];
    for (const batch of batches) this.register(batch);
  }

  register(name: number): void {
    this.batches.push({ manifestRoot: toBeHex(name, 32), base: 256n * BigInt(this.batches.length) } as Batch);
  }

  set(kind: "revoke" | "hold" | "release", ...indexes: number[]): this {
    for (const index of indexes) {
      const entry = toBeHex(index >> 8, 4) + toBeHex(1n << BigInt(index % 256), 32).slice(2);
      this.bitmap.change(this.#number + 1, entry, ({ revoked, held }, mask) => ({
        revoked: kind === "revoke" ? revoked | mask : revoked,
        held: { revoke: held, hold: held | mask, release: held & ~mask }[kind],
      }));
    }
    return this;
  }

  async start(folders: readonly string[]): Promise<this> {
    const projection = {
      bitmap: this.bitmap,
      batchOf: (index: bigint) => this.batches[Number(index / 256n)],
      fleets: new Map([[1n, { batches: this.batches }]]),
    } as unknown as Projection;
    for (const [i, folder] of folders.entries()) {
      const [seat, status] = [i + 1, new SigningStatus(projection)];
      const partial = (digest: Uint8Array) => {
        status.expectLedger();
        return { seat, partial: signed(seat, digest), evidence: new Uint8Array(64) };
      };
      Object.assign(status, { silence: undefined, doubts: () => undefined });
      status.committee = { blsKey: keys.bls } as Committee;
      status.signer = { seat, partial } as unknown as Signer;
      const host = {
        projection,
        context,
        signingStatus: status,
        bls: blstBls,
        log: silentLogger,
        nowSeconds: () => NOW,
        folder: { file: (name: string) => join(folder, name) },
        source: { knownBlock: async (number: number) => this.#block(number) },
        sender: { send: async ({ data }: { data: string }) => (this.sent.push(data), { blockNumber: 1_000 }) },
        peersOf: () => ({
          seats: SEATS.filter((other) => other !== seat),
          post: (other: number, _: string, body: Uint8Array) => this.ask(other, body),
          close: () => undefined,
        }),
      };
      this.members.push({ status, module: await openLostRevocations(host as unknown as LostRevocationsHost) });
    }
    return this.step();
  }

  async ask(seat: number, body: Uint8Array, kind = "validator"): Promise<Uint8Array> {
    const route = this.members[seat - 1]?.module.routes[0];
    return (await callGuarded(route, { body }, { kind, account: "0xa" }, new Map([[1, "0xa"]]))).body;
  }

  /** Has the members read the events of the next block. */
  read(): FinalisedBlock {
    const block = this.#block(++this.#number);
    for (const { status } of this.members) status.finalised = block;
    return block;
  }

  async step(blocks = 1): Promise<this> {
    for (let i = 0; i < blocks; i++) {
      const block = this.read();
      for (const { module } of this.members) await module.onFinalised?.(block);
      await nextTurn();
    }
    return this;
  }

  get speaking(): boolean[] {
    return this.members.map(({ status }) => status.silence === undefined);
  }

  get report(): unknown {
    return this.members[0]?.module.report();
  }

  #block(number: number): FinalisedBlock {
    if (number < this.oldest) throw new LedgerError("history-missing", `block ${number} was dropped`);
    return { number, timestamp: NOW + number, hash: toBeHex(1_000 * this.#name + number, 32) } as FinalisedBlock;
  }
}

/** Returns the call that revokes these devices by the swarm's signature. */
function revocationOf(...indexes: number[]): string {
  const [entries, expiry] = [revocationEntries(indexes), NOW + 1_800];
  const digest = revocationDigest(context.separators.revocations, entries, 0, expiry);
  const partials = SEATS.map((seat) => ({ seat, signature: signed(seat, digest) }));
  const signature = signatureStruct(assembleSignature(blstBls, keys.bls, digest, partials).signature);
  const masks = entries.masks.map((mask) => mask.reduce((bits, byte) => (bits << 8n) | BigInt(byte), 0n));
  return INTERFACES.revocations.encodeFunctionData("revoke", [entries.words, masks, 0, expiry, signature]);
}

const codeOf = (work: Promise<unknown>): Promise<unknown> => work.catch((error: SwarmkeepError) => error.code);

describe("validators on a chain that has lost final blocks", () => {
  const [ALL, NONE] = [SEATS.map(() => true), SEATS.map(() => false)];
  let folders: string[];

  beforeEach(async () => (folders = await Promise.all(SEATS.map(() => scratchFolder()))));
  afterEach(removeScratchFolders);

  for (const [where, number] of [
    ["is shorter", 5],
    ["has other blocks there", 50],
  ] as const) {
    it(`signs only the lost revocations until they are restored, if the chain ${where}`, async () => {
      await new Branch(1, 20, [1, 2]).set("revoke", 1, 2, 300).start(folders);
      // A restart before the remedy forgets nothing.
      await new Branch(2, number, [1, 2]).set("revoke", 1).start(folders);
      const chain = await new Branch(2, number, [1, 2]).set("revoke", 1).start(folders);
      expect(chain.report).to.deep.equal({ revoked: [2, 300], held: [], withBatch: [], repeated: false });
      expect(() => chain.members[0]?.status.inOffice()).to.throw("the revocation of devices 2 300");
      expect(chain.sent).to.deep.equal([revocationOf(2, 300)]);
      expect(chain.speaking).to.deep.equal(NONE);
      await chain.set("revoke", 2, 300).step(20);
      expect(chain.speaking).to.deep.equal(ALL);
      expect(chain.report).to.deep.include({ revoked: [2, 300], repeated: true });
      expect(chain.sent).to.have.length(1);
    });
  }

  it("suspends signing until the registrar repeats a hold that the chain lost", async () => {
    await new Branch(1, 20).set("hold", 7).start(folders);
    const chain = await (await new Branch(2, 5).start(folders)).step(20);
    expect(chain.members[0]?.status.silence).to.contain("the hold of devices 7");
    expect(chain.sent).to.deep.equal([]);
    await chain.set("hold", 7).step();
    await chain.set("release", 7).step();
    expect(chain.speaking).to.deep.equal(ALL);
    expect((await new Branch(2, 30).start(folders)).speaking).to.deep.equal(ALL);
  });

  it("does not report a hold as lost that was released while the validator was stopped", async () => {
    await new Branch(1, 20).set("hold", 7).start(folders);
    const chain = await new Branch(1, 50).start(folders);
    expect(chain.speaking).to.deep.equal(ALL);
    expect(chain.report).to.deep.equal({ revoked: [], held: [], withBatch: [], repeated: true });

    await new Branch(1, 60).set("hold", 7).start(folders);
    const pruned = Object.assign(new Branch(1, 90), { oldest: 80 });
    expect((await pruned.start(folders)).speaking, "at a node without that block").to.deep.equal(ALL);
  });

  it("ties a lost revocation to the device's batch, not to an index that was reused", async () => {
    await new Branch(1, 20, [1, 2]).set("revoke", 300).start(folders);
    await new Branch(2, 5, [1]).start(folders);
    const chain = await new Branch(2, 50, [1, 3]).start(folders);
    expect(chain.speaking).to.deep.equal(ALL);
    expect(chain.report).to.deep.equal({ revoked: [], held: [], withBatch: [300], repeated: true });
    chain.register(2);
    chain.read();
    expect(chain.speaking, "before the step of that block").to.deep.equal(NONE);
    expect((await chain.step()).sent).to.deep.equal([revocationOf(556)]);
  });

  it("repeats a lost revocation only if a quorum has seen it", async () => {
    await new Branch(1, 20).set("revoke", 2).start(folders.slice(1));
    const chain = await new Branch(2, 5).start(folders);
    expect([chain.speaking, chain.sent]).to.deep.equal([[true, false, false, false], []]);
    expect((await chain.step(4)).sent).to.deep.equal([revocationOf(2)]);

    const request = (bits: bigint, expiry = NOW + 60): Uint8Array => encodeCbor([[[0, toBytes(bits, 32)]], expiry]);
    expect(await codeOf(chain.ask(1, request(4n)))).to.equal("revocation-unseen");
    expect(await codeOf(chain.ask(2, request(4n | 8n)))).to.equal("revocation-unseen");
    expect(await codeOf(chain.ask(2, request(4n, NOW + 86_400)))).to.equal("bad-expiry");
    expect(await codeOf(chain.ask(2, request(4n), "stranger"))).to.equal("not-a-validator");
    expect(await codeOf(chain.ask(2, encodeCbor([[], NOW + 60])))).to.equal("malformed");
  });

  it("refuses to start with a damaged file of revocations", async () => {
    await writeFile(join(folders[0] as string, "revocations.cbor"), "x");
    expect(await codeOf(new Branch(1, 20).start(folders))).to.equal("revocations-file-damaged");
  });
});
