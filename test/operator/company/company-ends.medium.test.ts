/** The end of a device's files after changes of the company chain. OpenSSL is the judge. */
import { spawnSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { decodeX509Certificate } from "../../../src/base/encoding/x509/x509.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { rootsPem } from "../../../src/ca/client/roots/device-roots.js";
import { COMPANY_PATH, companyChainKind } from "../../../src/ca/core/company/company-chain.js";
import {
  KEPT_VERSIONS,
  companyHistory,
  earliestEnd,
  encodeReplacedChain,
  verifyReplacedChains,
} from "../../../src/ca/core/company/company-history.js";
import { openReplacedChains } from "../../../src/ca/node/roots/replaced-chains.js";
import { openRootDocuments } from "../../../src/ca/node/roots/root-documents.js";
import { fetchCompanyHistory, previousEnd } from "../../../src/operator/company/company-ends.js";
import type { DocumentHolder } from "../../../src/operator/issuer/document-holders.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { companyHolder, madeCompanyChain } from "../../ca/core/company/made-company.js";
import { NOW, meshId, rootHolder } from "../../ca/core/fixtures.js";
import { createRootCertificate } from "../../../src/base/encoding/x509/x509-root.js";
import { codeOf } from "../../errors.js";
import { mutate, numbers } from "../../fuzz-inputs.js";

const DAY = 86_400;
const at = (day: number): number => NOW + day * DAY;

describe("replaced versions of the company chain", () => {
  let trust: { meshId: Uint8Array; rootCertificate: Uint8Array };
  let folder: string;
  let today: number;
  before(async () => {
    const times = { notBefore: NOW, notAfter: at(7_000) };
    trust = {
      meshId,
      rootCertificate: await createRootCertificate({
        ...rootHolder,
        ...times,
        commonName: "Root",
        serial: new Uint8Array(16).fill(1),
      }),
    };
  });
  beforeEach(async () => void (folder = await scratchFolder()));
  after(removeScratchFolders);

  /** A validator that restarts before each request. */
  const holder: DocumentHolder = {
    account: "",
    endpoint: "",
    isInOffice: true,
    async request(path, body) {
      const host = { folder: { file: (name: string) => join(folder, name) }, mesh: trust };
      const member = { replication: { add: () => undefined }, nowSeconds: () => at(today) };
      const { routes } = await openRootDocuments(host as never, member as never);
      const { pathname, searchParams: query } = new URL(path, "https://localhost");
      const route = routes.find((one) => one.path === pathname && one.method === (body ? "POST" : "GET"));
      return (await route?.handle({ body, query } as never))?.body as Uint8Array;
    },
  };
  const version = (sequence: number, day: number, lastDay?: number) =>
    madeCompanyChain({
      sequence,
      now: at(day),
      lifetime: ((lastDay ?? 0) - day) * DAY,
      roots: lastDay === undefined ? [] : [decodeX509Certificate(trust.rootCertificate, "root")],
    });
  async function publish(sequence: number, day: number, lastDay?: number, delay = 0) {
    const chain = await version(sequence, day, lastDay);
    today = day + delay;
    await holder.request(COMPANY_PATH.chain, chain.encoded);
    return chain;
  }
  async function endsFor(...days: number[]): Promise<number[]> {
    const { served } = await fetchCompanyHistory(trust, [holder]);
    return days.map((day) => (earliestEnd(served, at(day)) - NOW) / DAY);
  }

  it("keeps the end of a device's chain through renewals, a shorter chain and a removal", async () => {
    const { links, path } = await publish(1, 0, 30);
    await publish(2, 2, 700);
    await publish(3, 4, 900);
    expect(await endsFor(-1, 1, 2, 3, 5)).to.deep.equal([30, 30, 30, 700, 900]);
    await publish(4, 6, 100);
    await publish(5, 8);
    expect(await endsFor(1, 3, 7, 9)).to.deep.equal([30, 100, 100, Infinity]);
    const history = await fetchCompanyHistory(trust, [holder]);
    expect([9, 31].map((day) => previousEnd(history, undefined, at(day)))).to.deep.equal([at(30), at(100)]);

    const file = join(folder, "chain.pem");
    await writeFile(file, rootsPem([...links, ...path].map(({ encoded }) => encoded)));
    const isValid = (time: number) =>
      spawnSync("openssl", ["verify", "-attime", `${time}`, "-trusted", file, file]).status === 0;
    expect([at(30) - 1, at(30) + 1].map(isValid)).to.deep.equal([true, false]);
  });

  it("counts a version until its successor is published, within limits that a validator cannot move", async () => {
    const [chain, next] = [await publish(1, 0, 90), await publish(2, 2, 700, 3)];
    expect(await endsFor(4, 6)).to.deep.equal([90, 700]);
    const until = (...days: number[]) =>
      companyHistory(
        next,
        days.map((day) => ({ chain, until: at(day) })),
      ).served[1]?.until;
    expect([until(0), until(80), until(80, 5)]).to.deep.equal([2, 32, 5].map(at));
  });

  it("ignores the date of a replaced version that is dated ahead", async () => {
    await publish(1, 0, 90);
    await publish(7, 500, 600, -499);
    await publish(8, 2, 700);
    expect(await endsFor(1, 3)).to.deep.equal([90, 700]);
    expect((await fetchCompanyHistory(trust, [holder])).unknownUntil).to.equal(at(2));
  });

  it("reports the time up to which a version is missing", async () => {
    const unknown: number[] = [];
    for (const sequence of [2, 3, 5]) {
      await publish(sequence, sequence, 700);
      unknown.push((await fetchCompanyHistory(trust, [holder])).unknownUntil);
    }
    expect(unknown).to.deep.equal([2, 2, 5].map(at));
  });

  it("stores only the newest versions, and refuses forged and damaged ones", async () => {
    const kind = companyChainKind(trust, nativeSignatures);
    const { store } = await openReplacedChains(kind, join(folder, "history"), () => NOW);
    const chains = await Promise.all(Array.from({ length: KEPT_VERSIONS + 1 }, (_, i) => version(i + 1, 0)));
    const records = chains.map((chain) => encodeReplacedChain({ chain, until: NOW }));
    await store.merge(records, NOW);
    expect([store.size, store.find("1")]).to.deep.equal([KEPT_VERSIONS, undefined]);
    expect(await codeOf(() => verifyReplacedChains(encodeCbor(records), kind))).to.equal("malformed");
    const chain = await madeCompanyChain({ now: NOW, roots: [], holder: companyHolder });
    expect(await codeOf(store.put([encodeReplacedChain({ chain, until: NOW })]))).to.equal("bad-signature");
    const below = numbers(1);
    for (let round = 0; round < 200; round++) {
      try {
        verifyReplacedChains(mutate(encodeCbor(records.slice(0, 1)), below), kind);
      } catch (error) {
        expect(error).to.be.instanceOf(SwarmkeepError);
      }
    }
  });
});
