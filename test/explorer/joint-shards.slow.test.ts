/** Joint shards in the explorer, with a staged history. */
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { Query } from "../../src/explorer/query.js";
import type { ViewContext, ViewRoute } from "../../src/explorer/view.js";
import { view as contracts } from "../../src/explorer/views/contracts/server.js";
import type { ReadAnswer } from "../../src/explorer/views/contracts/view.js";
import type { Finding } from "../../src/explorer/views/overview/view.js";
import type { Schedule, ShardsOf, VersionDetail } from "../../src/explorer/views/shards/view.js";
import type { TransactionDetail } from "../../src/explorer/views/transactions/view.js";
import { encodeJointSettings, jointRoot } from "../../src/shards/core/joint/settings.js";
import { periodTimes } from "../../src/shards/core/joint/terms.js";
import { masterCode, ownerFingerprint } from "../../src/shards/core/master-approval.js";
import { encodeHolders } from "../../src/shards/core/shard-map.js";
import { IS_LONG_RUN } from "../long-run.js";
import { jointTerms } from "../shards/joint/samples.js";
import {
  DESK,
  PHONE,
  drawn,
  openPage,
  overflow,
  picture,
  settled,
  skipWithoutBrowser,
  startBrowser,
  until,
} from "./browser.js";
import { REGISTRAR, accountOf } from "./large-chain.js";
import { type OpenStage, type StagedEvent, StagedMesh, openStage } from "./staged.js";

const PAGES = fileURLToPath(new URL("../../dist/pages", import.meta.url));
const DAY = 86_400;

describe("the explorer's joint shards", () => {
  /** Times on pages are relative to the reader's clock. */
  const T = Math.floor(Date.now() / 1_000) - 3 * DAY;
  const END = T + 365 * DAY;
  const { settings } = jointTerms;
  const ownerCode = masterCode(ownerFingerprint(settings.owner));
  const whose = { fleet: "1", subject: "0" };
  let mesh: StagedMesh;
  let stage: OpenStage;

  async function emit(time: number, ...events: StagedEvent[]): Promise<void> {
    mesh.at(time, { from: REGISTRAR, contract: "shards", method: "rotate", events });
    await stage.index();
    stage.set({ now: T + 3 * DAY });
  }
  const ofMap = (name: string, values: object): StagedEvent => ["shards", name, { fleetId: 1, subject: 0, ...values }];
  function post(version: number, validFrom: number): Promise<void> {
    const times = { validFrom, validUntil: END, graceSeconds: 3_600, rotationSeconds: DAY };
    const terms = { version, scheme: 2, threshold: 2, shards: 2, replicas: 1, root: jointRoot(settings), ...times };
    return emit(validFrom, ofMap("MapRotated", { terms, holders: encodeJointSettings(settings) }));
  }
  const detail = (version: string) =>
    stage.answer<VersionDetail>("/shards/:fleet/:subject/:version", { ...whose, version });
  const schedule = () => stage.answer<Schedule>("/shards/:fleet/:subject", whose);
  const STORED = {
    scheme: 2,
    threshold: 2,
    shards: 3,
    replicas: 2,
    validFrom: T,
    validUntil: END,
    graceSeconds: 3_600,
  };
  const HOLDERS = [1, 2, 3].map((i) => ({ tlsPin: new Uint8Array(32).fill(i), endpoint: `h${i}.example:8443` }));
  /** Reads `mapOf` from a node that answers with zeros. */
  async function mapOf(version: string): Promise<ReadAnswer> {
    const route = contracts.routes.find(({ method }) => method === "POST") as ViewRoute;
    const endpoint = { send: async () => `0x${"00".repeat(12 * 32)}` } as unknown as ViewContext["endpoint"];
    const body = { signature: "mapOf(uint64,uint64,uint32)", args: ["1", "0", version] };
    return (await route.answer(
      { ...stage.context, endpoint },
      new Query(route, { name: "ShardMap" }, { body }),
    )) as ReadAnswer;
  }
  async function warnings(): Promise<string> {
    const { findings } = await stage.answer<{ findings: Finding[] }>("/overview");
    return findings.flatMap((one) => (one.title.startsWith("Shards") && one.level !== "good" ? one.detail : [])).join();
  }

  beforeEach(async () => {
    mesh = new StagedMesh()
      .found(T - 100)
      .handOver(T - 90)
      .certify(T - 70);
    stage = await openStage(mesh);
    await emit(
      T - 1,
      ["fleets", "GrantGiven", { grantId: 1, registrar: REGISTRAR, expiry: 2 * END }],
      ["fleets", "FleetRegistered", { fleetId: 1, grantId: 1 }],
      ["fleets", "BatchAppended", { fleetId: 1, batch: 0, base: 0, count: 10 }],
    );
    await post(1, T);
  });
  afterEach(() => stage.close());

  it("shows a joint version's settings, and its newest committee as its signers", async () => {
    await post(2, T + DAY);
    const four = mesh.members.slice(3);
    mesh.handOver(T + 2 * DAY, four);
    await stage.index();
    expect(await detail("1")).to.include({ scheme: "joint", threshold: 5, shards: 7 });
    expect(await detail("2")).to.deep.nested.include({
      threshold: 3,
      "joint.signers": four,
      "joint.settings.ownerCode": ownerCode,
    });
  });

  it("shows the current period of a device", async () => {
    const { period } = await stage.answer<ShardsOf>("/shards-of/device/:index", { index: "7" });
    expect(period).to.deep.equal({
      number: 3,
      ...periodTimes({ validFrom: T, validUntil: END, periodSeconds: DAY }, 7, 3),
    });
  });

  it("warns before the end of a joint version, and not after each period", async () => {
    expect((await schedule()).turn?.at).to.equal(END);
    expect(await warnings()).to.equal("");
    stage.set({ now: END - 30 * DAY });
    expect(await warnings()).to.contain("joint shards of fleet 1 expires in 30 d");
    (stage.context.labels as Map<string, string>).set("fleet 1", "$& lamps");
    expect(await warnings()).to.contain("joint shards of fleet 1 ($& lamps) expires");
  });

  it("shows no older version as in force after an invalidation", async () => {
    await post(2, T + 3 * DAY - 10);
    await emit(T + 3 * DAY - 5, ofMap("MapInvalidated", { version: 2 }));
    expect((await detail("1")).status).to.equal("grace");
    expect((await schedule()).current).to.equal(undefined);
  });

  it("ends an invalidated version at its invalidation, without grace", async () => {
    await emit(T + DAY, ofMap("MapInvalidated", { version: 1 }));
    expect(await detail("1")).to.include({ status: "invalidated", validUntil: T + DAY, graceSeconds: 0 });
  });

  it("marks the fields that a joint or an invalidated version does not use, wherever they are decoded", async () => {
    const sharing = ["scheme", "threshold", "shards", "replicas"];
    const { hash } = (await detail("1")).source;
    const { events } = await stage.answer<TransactionDetail>("/transactions/:hash", { hash });
    expect(events[0]?.remarks).to.have.keys([...sharing, "holders"]);
    const { remarks } = await mapOf("0x1");
    expect(remarks).to.have.keys([...sharing, "holdersHash"]);
    expect(remarks?.["threshold"]).to.match(/^not used .* any 5 of the 7 members/);

    await emit(T + 1, ofMap("MapRotated", { terms: { ...STORED, version: 2 }, holders: encodeHolders(HOLDERS) }));
    const stored = await stage.answer<TransactionDetail>("/transactions/:hash", {
      hash: (await detail("2")).source.hash,
    });
    expect([stored.events[0]?.remarks, (await mapOf("2")).remarks]).to.deep.equal([undefined, undefined]);
    await emit(T + 2, ofMap("MapInvalidated", { version: 2 }));
    expect((await mapOf("2")).remarks).to.have.keys(["validUntil", "graceSeconds"]);
  });

  it("shows no version as in force that was shortened to before its start", async () => {
    await emit(T + 1, ofMap("MapShortened", { version: 1, validUntil: T - 1, graceSeconds: 3_600 }));
    stage.set({ now: T + 2 });
    expect([(await detail("1")).status, (await schedule()).current]).to.deep.equal(["grace", undefined]);
  });

  it("shows no owner from settings that do not match the root", async () => {
    const holders = encodeJointSettings({ ...settings, owner: new Uint8Array(32).fill(9) });
    await emit(T + 1, ofMap("HoldersReplaced", { version: 1, holders }));
    expect((await detail("1")).joint).to.include({ settings: undefined });
    expect(await warnings()).to.contain("invalid settings");
  });

  it("names the signers on its pages, and never the unused numbers of shards", async function () {
    skipWithoutBrowser(this);
    const server = await stage.serve(PAGES, { labels: new Map([[accountOf(3), "Harbour gateway"]]) });
    const browser = await startBrowser();
    try {
      const { page, complaints } = await openPage(await browser.newContext(), server.url);
      for (const path of ["/shards/1/0", ...(IS_LONG_RUN ? ["/shards", "/shards/1/0/1", "/devices/7"] : [])]) {
        await page.setViewportSize(DESK);
        await page.goto(server.url + path);
        await settled(page);
        await until(page, `/${path === "/shards" ? "5 of 7" : "Harbour gateway"}/.test(document.body.innerText)`);
        expect(await page.innerText("main"), path)
          .to.contain("every 1 d")
          .and.not.match(/2 of 2|overdue|invalid/);
        await picture(page, `joint${path.replaceAll("/", "-")}`);
        await page.setViewportSize(PHONE);
        await drawn(page);
        expect(await overflow(page), path).to.be.at.most(0);
      }
      await page.goto(`${server.url}/transactions/${(await detail("1")).source.hash}`);
      await page.locator("details.event summary").click();
      await page.getByText("not used by joint shards: a key needs a quorum").waitFor();

      await emit(T + 1, ofMap("MapRotated", { terms: { ...STORED, version: 2 }, holders: encodeHolders(HOLDERS) }));
      await emit(T + DAY, ofMap("MapInvalidated", { version: 2 }));
      for (const path of ["/shards/1/0", "/shards/1/0/2"]) {
        await page.goto(server.url + path);
        await page.getByText("so its holders delete its shards").waitFor();
        expect(await page.innerText("main"), path)
          .to.contain("without grace")
          .and.not.match(/1 h of grace|is kept|are kept/);
      }
      expect(complaints).to.deep.equal([]);
    } finally {
      await browser.close();
      await server.close();
    }
  });
});
