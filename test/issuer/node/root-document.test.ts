/** The issuer chain in validators: storage and warnings. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { createMetrics } from "../../../src/base/runtime/metrics.js";
import type { IssuerChain } from "../../../src/issuer/core/chain.js";
import { chainKind } from "../../../src/issuer/core/chain-kind.js";
import { rootDeadlines } from "../../../src/issuer/core/root-deadlines.js";
import { rootHealth } from "../../../src/daemon/root-health.js";
import { RootDocument } from "../../../src/ca/node/roots/root-document.js";
import { carryRecords, mergeCarried } from "../../../src/ca/node/replication/carrying.js";
import type { RecordStore } from "../../../src/ca/node/replication/record-store.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { codeOf } from "../../errors.js";
import { madeChain, plainKey } from "../core/made-chain.js";

const now = 1_800_000_000;
const meshId = new Uint8Array(32).fill(7);

describe("a document of a root in validators", () => {
  let [older, newer, forged] = [] as unknown as [IssuerChain, IssuerChain, IssuerChain];
  let kind: ReturnType<typeof chainKind>;
  let folder: string;
  before(async () => {
    const made = await madeChain({ meshId, now });
    [older, kind] = [made.chain, chainKind(made.trust, nativeSignatures)];
    newer = (await madeChain({ meshId, now, sequence: 2 })).chain;
    forged = (await madeChain({ meshId, now, sequence: 3, sign: plainKey(9).sign })).chain;
  });
  beforeEach(async () => void (folder = await scratchFolder()));
  afterEach(removeScratchFolders);

  const open = (name: string) => RootDocument.open(kind, join(folder, name));

  it("keeps the newest valid issuer chain across a restart, in any order of arrival", async () => {
    const store = await open("a");
    const changes: number[] = [];
    store.onChange(({ sequence }) => changes.push(sequence));
    expect(await codeOf(() => store.expect())).to.equal("no-root-document");
    await Promise.all([newer, older, newer].map(({ encoded }) => store.take(encoded)));
    expect(await codeOf(store.take(forged.encoded))).to.equal("bad-signature");
    expect([changes, (await open("a")).current()?.sequence]).to.deep.equal([[2], 2]);
    await writeFile(join(folder, "a"), forged.encoded);
    expect(await codeOf(open("a"))).to.equal("root-document-damaged");
  });

  it("keeps the issuer chain through a restore, unless it is dated in the future", async () => {
    const earlier = await scratchFolder();
    await writeFile(join(earlier, kind.file), newer.encoded);
    const document = await open(kind.file);
    for (const [time, sequence] of [
      [now - 365 * 86_400, undefined],
      [now, 2],
    ] as const) {
      await carryRecords(earlier, folder);
      await mergeCarried(folder, [document.store as RecordStore<unknown>], time);
      expect(document.current()?.sequence).to.equal(sequence);
    }
  });

  it("reports the P-256 issuer's expiry and warnings in health and metrics, if there is one", async () => {
    const metrics = createMetrics(false);
    const state = { chain: undefined as IssuerChain | undefined, now, warnings: [] as string[] };
    const health = rootHealth(metrics, {
      deadlines: () => rootDeadlines({ chain: state.chain, firstRootCrl: undefined }, 1, state.now),
      status: () => ({ keys: [], oldShares: 0, warnings: state.warnings }),
    });
    expect(health.fields()).to.deep.equal({});
    Object.assign(state, { chain: older, now: now + 61 * 86_400, warnings: ["the handover is late"] });
    const { warnings } = health.fields()["issuer"] as { warnings: string[] };
    expect(warnings.join("\n")).to.match(/^the P-256 issuer's certificate expires .*\nthe handover is late$/);
    health.measure();
    const ends = older.issuers[0]?.certificate.notAfter ?? 0;
    expect(await metrics.text())
      .to.include(`swarmkeep_root_deadline_timestamp_seconds{subject="p256-issuer"} ${ends}`)
      .and.include(`swarmkeep_root_warning_timestamp_seconds{subject="p256-issuer"} ${ends - 30 * 86_400}`)
      .and.include("swarmkeep_issuer_warnings_count 1");
  });
});
