/**
 * Timelines of ceremonies: duration of each member's duties, members that an attempt waits for, and counted dealings.
 */
import { expect } from "chai";

import { ceremonyOf } from "../../src/explorer/views/ceremonies/story.js";
import type { CeremonyStory, Timeline } from "../../src/explorer/views/ceremonies/view.js";
import { accountOf } from "./large-chain.js";
import { type OpenStage, type StagedEvent, StagedMesh, openStage } from "./staged.js";

const T = 1_700_000_000;

describe("the timeline of a ceremony", () => {
  let opened: OpenStage | undefined;
  afterEach(() => {
    opened?.close();
    opened = undefined;
  });

  async function told(mesh: StagedMesh, ceremony: number): Promise<CeremonyStory & { newest: Timeline }> {
    opened ??= await openStage(mesh);
    await opened.index();
    const detail = ceremonyOf(opened.database, String(ceremony)) as CeremonyStory;
    return { ...detail, newest: detail.list[0]?.timeline as Timeline };
  }

  /** Returns the bars of a row, without transactions. */
  const bars = ({ rows }: Timeline, account: string) =>
    rows
      .find((row) => row.account === account)
      ?.bars.map(({ duty, start, end, state }) => `${duty} ${state} ${start - T}-${end === undefined ? "" : end - T}`);

  it("measures each duty from the start of its phase, and names the slowest members", async () => {
    const { words, newest } = await told(new StagedMesh().found(T).handOver(T + 10), 1);
    expect(words).to.equal("took 10 s; slowest: seats 5, 6 and 7");
    expect(
      newest.phases.map(({ phase, start, end, deadline }) => [phase, start - T, Number(end) - T, deadline - T]),
    ).to.deep.equal([
      ["accept", 10, 13, 18],
      ["deal", 13, 16, 21],
      ["complain", 16, 19, 24],
      ["acknowledge", 19, 20, 27],
    ]);
    expect(bars(newest, accountOf(6))).to.deep.equal([
      "accept done 10-12",
      "deal done 13-15",
      "acknowledge done 16-18",
    ]);
  });

  it("names the members that an attempt waits for, and shows those that missed the last one", async () => {
    const mesh = new StagedMesh().found(T).handOver(T + 10);
    const { ceremony } = mesh.startCeremony(T + 100, mesh.members);
    for (const seat of [1, 2, 3, 5]) mesh.accept(T + 102, accountOf(seat), ceremony, 1);
    expect((await told(mesh, ceremony)).words).to.equal("waits for seats 4, 6 and 7 to accept");
    mesh.failAccept(T + 108, ceremony, 1);
    const { list, words } = await told(mesh, ceremony);
    expect(words).to.equal("waits for seats 1, 2, 3, 4, 5, 6 and 7 to accept");
    const first = list[1]?.timeline as Timeline;
    expect(first.words).to.equal("failed after 8 s: too few validators accepted; missing: seats 4, 6 and 7");
    expect(bars(first, accountOf(4))).to.deep.equal(["accept missed 100-108"]);
  });

  it("calls members missing, not slow, if an attempt succeeds without them", async () => {
    const mesh = new StagedMesh().found(T);
    mesh.handOverTo(T + 10, [1, 2, 4, 5, 7]);
    const { newest } = await told(mesh, 1);
    expect(newest.words).to.match(/^took 20 s; missing: .*0x000000…0003 and 0x000000…0006$/);
  });

  it("shows the invitations of a candidate in their order", async () => {
    const mesh = new StagedMesh().found(T);
    const invite = (seats: readonly number[]): StagedEvent => [
      "ceremony",
      "Invited",
      { ceremony: 1, attempt: 1, accounts: seats.map(accountOf) },
    ];
    mesh.startCeremony(T + 10, [1, 2, 3, 4].map(accountOf));
    mesh.advance(T + 18, invite([1, 2, 3, 5])).advance(T + 26, invite([1, 2, 3, 4]));
    expect(bars((await told(mesh, 1)).newest, accountOf(4))).to.deep.equal([
      "accept missed 10-18",
      "accept awaited 26-",
    ]);
  });

  it("shows the reason why a dealing is not counted", async () => {
    const mesh = new StagedMesh().found(T);
    const attempt = mesh.startCeremony(T + 10, mesh.members);
    const { members: accounts } = mesh;
    mesh.advance(T + 13, ["ceremony", "Seated", { ...attempt, accounts, deadline: T + 21 }]);
    const deals = accounts.map((_, i): StagedEvent => ["ceremony", "Dealt", { ...attempt, dealer: i + 1 }]);
    mesh.advance(T + 15, ...deals, ["ceremony", "Dealings", { ...attempt, dealt: 0xfe, deadline: T + 23 }]);
    mesh.advance(T + 17, ["ceremony", "ComplaintUpheld", { ...attempt, dealer: 2, receiver: 3 }]);
    mesh.advance(T + 18, ["ceremony", "Closed", { ...attempt, counted: 0b111010, deadline: T + 26 }]);
    const { newest } = await told(mesh, 1);
    const reasons = newest.rows.map(({ bars: all }) => all.find(({ duty }) => duty === "deal")?.uncounted);
    const spare = "not needed: the valid dealings of the lowest seats are enough";
    expect(reasons).to.deep.equal([
      undefined,
      "dealt an invalid share to seat 3",
      undefined,
      undefined,
      undefined,
      spare,
      spare,
    ]);
  });
});
