/** The data and the geometry of the swarm's picture, without a browser. */
import { expect } from "chai";
import * as fc from "fast-check";

import { RegistrarAccess } from "../../src/explorer/registrar-access.js";
import { type Box, combOf, layoutOf } from "../../src/explorer/views/swarm/layout.js";
import { type Cluster, type KnownSwarm, OTHER_FLEETS, type Swarm } from "../../src/explorer/views/swarm/view.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { answersOf, issued, makeRegistrar } from "../fleet/answers/registrar.js";
import { accountOf } from "./large-chain.js";
import { type OpenStage, openStage } from "./staged.js";
import { Scene } from "./swarm-scene.js";

const T = 1_800_000_000;

describe("the data of the swarm's picture", () => {
  const closers: (() => unknown)[] = [];
  afterEach(async () => {
    for (const close of closers.splice(0).reverse()) await close();
  });
  after(removeScratchFolders);

  async function staged(scene: Scene): Promise<OpenStage> {
    const stage = await openStage(scene);
    closers.push(() => stage.close());
    return stage;
  }

  /** Returns a function that requests a path, with the access key unless it gets another. */
  async function served(scene: Scene, registrar = scene.registrar()) {
    const server = await (await staged(scene)).serve("", { registrar });
    closers.push(() => server.close());
    return (path: string, key = server.key) =>
      fetch(`${server.url}/api${path}`, { headers: { authorization: `Bearer ${key}` } });
  }

  it("gives each device of a small fleet a cell with its state on the ledger", async () => {
    const scene = new Scene(T).fleets(3, 2).grow([[1, 1]]);
    scene.list("Held", [0, 1, 257]).list("Revoked", [1, 512]).list("Released", [0]);
    const { clusters } = await (await staged(scene)).answer<Swarm>("/swarm");
    expect(clusters.map(({ fleetId, place, unit, cells }) => [fleetId, place, unit, cells])).to.deep.equal([
      [1, "harbour", 1, [{ index: 0 }, { index: 1, revoked: 1 }, { index: 2 }, { index: 512, revoked: 1 }]],
      [2, "old-town", 1, [{ index: 256 }, { index: 257, held: 1 }]],
    ]);
  });

  it("leads through the blocks to each device once, and counts each block's revoked and held devices", async () => {
    const batches = fc.array(fc.tuple(fc.integer({ min: 1, max: 12 }), fc.integer({ min: 1, max: 900 })), {
      maxLength: 14,
    });
    const step = fc.integer({ min: 2, max: 400 });
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 90_000 }), batches, step, step, async (first, more, a, b) => {
        const scene = new Scene(T).fleets(first, ...Array<number>(11).fill(2)).grow(more);
        const all = scene.indexes();
        const revoked = new Set(all.filter((index) => index % a === 0));
        const held = new Set(all.filter((index) => index % b === 1));
        const stage = await staged(scene.list("Held", held).list("Revoked", revoked));
        const visit = async ({ fleetId, from, count, unit, cells }: Cluster, indexes: number[]): Promise<void> => {
          expect([count, cells.length]).to.deep.equal([indexes.length, Math.ceil(count / unit)]);
          for (const [i, cell] of cells.entries()) {
            const inside = indexes.slice(i * unit, (i + 1) * unit);
            expect({ revoked: 0, held: 0, last: cell.index, ...cell }).to.deep.equal({
              index: inside[0],
              last: inside.at(-1),
              revoked: inside.filter((index) => revoked.has(index)).length,
              held: inside.filter((index) => held.has(index) && !revoked.has(index)).length,
            });
            if (unit === 1 || (i !== a % cells.length && i !== cells.length - 1)) continue;
            const query = { fleet: `${fleetId}`, from: `${from + i * unit}`, count: `${inside.length}` };
            const [opened] = (await stage.answer<Swarm>("/swarm", query)).clusters as [Cluster];
            await visit(opened, inside);
          }
        };
        const { clusters } = await stage.answer<Swarm>("/swarm");
        const own = new Set(clusters.flatMap(({ fleetId }) => scene.indexes(fleetId)));
        expect(clusters.at(-1)).to.include({ fleetId: OTHER_FLEETS, fleets: 4 });
        for (const cluster of clusters) {
          const isShared = cluster.fleetId === OTHER_FLEETS;
          await visit(cluster, isShared ? all.filter((index) => !own.has(index)) : scene.indexes(cluster.fleetId));
        }
      }),
      { numRuns: 6 },
    );
  });

  for (const [shape, sizes] of Object.entries({
    "one fleet": [1_000_000],
    "a thousand fleets": Array<number>(1_000).fill(1_000),
    "a huge fleet and small ones": [999_390, 300, 250, 10, 10, 10, 10, 10, 10],
  })) {
    it(`stays under 100 kB for a million devices in ${shape}, with the registrar's data`, async () => {
      const scene = new Scene(T).fleets(...sizes);
      const all = scene.indexes();
      scene.list(
        "Revoked",
        all.filter((index) => index % 5 === 0),
      );
      scene.list(
        "Held",
        all.filter((index) => index % 5 === 1),
      );
      for (let number = 8; number <= 60; number++) scene.candidate(number, all.at(-number));
      scene.seat(
        2,
        Array.from({ length: 32 }, (_, i) => 8 + i),
      );
      scene.stateOf = (index) => (["active", "overdue", "never-enrolled"] as const)[index % 3] ?? "active";
      [scene.nameOf, scene.issued] = [() => '"港'.repeat(300), T];
      const get = await served(scene);
      const [open, own] = [await (await get("/swarm")).text(), await (await get("/inventory/swarm")).text()];
      const [{ clusters }, known] = [JSON.parse(open) as Swarm, JSON.parse(own) as KnownSwarm];
      expect(clusters.reduce((sum, { count }) => sum + count, 0)).to.equal(1_000_000);
      expect(known.clusters.map(({ cells }) => cells.length)).to.deep.equal(clusters.map(({ cells }) => cells.length));
      expect(Buffer.byteLength(open + own)).to.be.below(100_000);
    });
  }

  it("lists the members, the first candidates, and the devices among them", async () => {
    const scene = new Scene(T).fleets(3, 5).candidate(8, 258).candidate(9, 1).list("Held", [1]);
    for (let number = 10; number <= 20; number++) scene.candidate(number);
    const { validators, moreCandidates } = await (await staged(scene.seat(2, [8, 2, 3, 20]))).answer<Swarm>("/swarm");
    expect(validators.map(({ account }) => account)).to.deep.equal([8, 2, 3, 20, 1, 4, 5, 6, 7, 9, 10].map(accountOf));
    expect(moreCandidates).to.equal(9);
    expect(validators.filter(({ device }) => device !== undefined)).to.deep.equal([
      { account: accountOf(8), isEligible: true, device: { index: 258, cluster: 2 } },
      { account: accountOf(9), isEligible: false, device: { index: 1, cluster: 1 } },
    ]);
  });

  it("gives names and certificates only with the access key, and only for the registrar's own fleets", async () => {
    const answers = await answersOf(await makeRegistrar(), { certificates: [issued(0, 60), issued(1, 3_500)] });
    const scene = new Scene(T).fleets(6, 3).grow([[1, 2]]);
    const get = await served(scene, new RegistrarAccess((work) => work(answers)));
    const { clusters } = (await (await get("/inventory/swarm")).json()) as KnownSwarm;
    expect(clusters[0]).to.include({ fleetId: 1, name: "lamps" });
    expect(clusters[0]?.cells.filter(({ index }) => [0, 1, 4, 513].includes(index))).to.deep.equal([
      { index: 0, state: "active", name: "Pumpe Süd", issued: T - 60 },
      { index: 1, state: "overdue", name: "twin", issued: T - 3_500 },
      { index: 4, state: "never-enrolled", name: "\ufffd[2Jevil\ufffd" },
      { index: 513, state: "never-enrolled" },
    ]);
    expect(clusters[1]).to.deep.equal({ fleetId: 2, unit: 1, cells: [] });
    expect(await answers.countStates(1, { from: 1, to: 4 })).to.include({ active: 0, overdue: 1, "never-enrolled": 2 });
    expect((await get("/inventory/swarm", "wrong")).status).to.equal(403);
    expect(await (await get("/swarm")).text()).not.to.match(/lamps|Pumpe|active|overdue/);
  });

  it("reads the batches once, and again when one is added", async () => {
    const scene = new Scene(T).fleets(1).grow(Array.from({ length: 200 }, () => [1, 1]));
    const stage = await staged(scene);
    const { database } = stage;
    const all = database.all.bind(database);
    let rows = 0;
    database.all = <R>(...query: Parameters<typeof all>) => {
      const found = all<R>(...query);
      rows += found.length;
      return found;
    };
    const lastFrom = async (from: string) =>
      (await stage.answer<Swarm>("/swarm", { fleet: "1", from })).clusters[0]?.cells.at(-1)?.index;
    for (const from of ["0", "1", "2"]) expect(await lastFrom(from)).to.equal(200 * 256);
    expect(rows).to.be.within(201, 300);
    scene.grow([[1, 1]]);
    await stage.index();
    expect(await lastFrom("0")).to.equal(201 * 256);
  });

  it("refuses a block that does not exist", async () => {
    const get = await served(new Scene(T).fleets(500));
    for (const query of ["fleet=2", "fleet=0", "fleet=1&from=500"]) {
      const response = await get(`/swarm?${query}`);
      expect(response.status, query).to.equal(404);
      expect(await response.json()).to.have.nested.property("error.code", "not-found");
    }
    const { clusters } = (await (await get("/swarm?fleet=1&from=499&count=999999999999999")).json()) as Swarm;
    expect(clusters[0]?.cells).to.deep.equal([{ index: 499 }]);
  });
});

describe("the layout of the swarm's picture", () => {
  const areApart = (a: Box, b: Box): boolean =>
    a.x + a.width <= b.x || b.x + b.width <= a.x || a.y + a.height <= b.y || b.y + b.height <= a.y;

  it("keeps all parts apart and within the width, on any screen", async () => {
    const sizes = fc.array(fc.integer({ min: 1, max: 300 }), { maxLength: 9 });
    await fc.assert(
      fc.property(fc.integer({ min: 300, max: 1_250 }), sizes, (width, cells) => {
        const { committee, combs, height } = layoutOf(width, { width: 300, height: 370 }, cells.map(combOf));
        const boxes = [committee, ...combs];
        expect(combs).to.have.length(cells.length);
        for (const [i, box] of boxes.entries()) {
          expect(Math.min(box.x, box.y, width - box.x - box.width, height - box.y - box.height)).to.be.above(-0.01);
          expect(boxes.slice(0, i).every((other) => areApart(box, other))).to.equal(true);
        }
      }),
      { numRuns: 60 },
    );
  });
});
