/** The operator's names for validators, tenants and fleets. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { type Labels, readLabels } from "../../src/explorer/labels.js";
import type { RunningExplorerServer } from "../../src/explorer/server.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { REGISTRAR, accountOf } from "./large-chain.js";
import { type OpenStage, StagedMesh, openStage } from "./staged.js";

describe("the explorer's labels", () => {
  async function read(text: string): Promise<Labels> {
    const path = join(await scratchFolder(), "labels.json");
    await writeFile(path, text);
    return readLabels(path);
  }

  it("reads a file of labels, explaining any invalid entry", async () => {
    const account = accountOf(3);
    const labels = await read(`{"${account.toUpperCase().replace("0X", "0x")}": " Harbour ", "Fleet 2": "Lamps"}`);
    expect([...labels]).to.deep.equal([
      [account, "Harbour"],
      ["fleet 2", "Lamps"],
    ]);
    for (const [text, problem] of [
      ['{\n"0x12": "short"}', /line 2: "0x12" is neither an address/],
      [`{"${account}": 7}`, /line 1: the label of .* must be a text/],
      [`{"${account}": "a\u202eb"}`, /visible characters/],
      [`{"${account}": "${"x".repeat(61)}"}`, /1 to 60/],
      ["[]", /not a valid file of labels/],
    ] as const) {
      const error = (await read(text).catch((raised: unknown) => raised)) as Error;
      expect(error.message, text).to.match(problem);
      expect(error).to.have.property("code", "labels-invalid");
    }
  });

  describe("in the API", () => {
    let stage: OpenStage;
    let server: RunningExplorerServer;
    before(async () => {
      const T = 1_700_000_000;
      stage = await openStage(
        new StagedMesh()
          .found(T)
          .handOver(T + 10)
          .registerFleets(T + 30, 3, 10),
      );
      const labels = new Map([
        [accountOf(3), "Harbour gateway"],
        [REGISTRAR, "City works"],
        ["fleet 2", "Street lamps"],
      ]);
      server = await stage.serve("", { labels });
    });
    after(async () => {
      await server?.close();
      stage?.close();
    });
    const get = async (path: string): Promise<{ items: Record<string, unknown>[] }> =>
      (await (await fetch(`${server.url}/api${path}`)).json()) as { items: Record<string, unknown>[] };

    it("finds labels in the global search", async () => {
      const found = async (text: string): Promise<unknown> => (await get(`/search?q=${text}`)).items[0];
      expect(await found("harbour")).to.deep.equal({
        kind: "Validator",
        title: "Harbour gateway (0x000000…0003)",
        path: `/validators/${accountOf(3)}`,
      });
      expect(await found("city")).to.include({ kind: "Tenant", path: `/tenants/${REGISTRAR}` });
      expect(await found("lamps")).to.include({ title: "Street lamps (fleet 2)", path: "/fleets/2" });
    });

    it("finds labels in the search within a list", async () => {
      expect((await get("/validators?q=Harbour")).items.map(({ account }) => account)).to.deep.equal([accountOf(3)]);
      expect((await get("/fleets?q=street")).items.map(({ fleetId }) => fleetId)).to.deep.equal([2]);
      expect((await get("/fleets?q=city+works")).items).to.have.length(3);
      expect((await get("/events?q=harbour+accepted")).items.map(({ name }) => name)).to.deep.equal(["Accepted"]);
    });
  });
});
