import { readFile, readdir, rename } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { FakeClock, seconds } from "../../src/base/runtime/clock.js";
import { LIGHT_KDF, type Sealer, openSealer } from "../../src/base/runtime/sealed-file.js";
import { type Attempt, RequestLog } from "../../src/registrar/idempotency/request-log.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { withFullDisk } from "../device/full-disk.js";
import { codeOf } from "../errors.js";

const HOUR = 3_600_000;
const ID = { caller: "line", key: "k" };

describe("requests with an idempotency key", () => {
  let [folder, acts] = ["", 0];
  let sealer: Sealer;
  let clock: FakeClock;
  /** The ledger's time, if it differs from the clock's. */
  let otherTime: number | undefined;

  /** Stands for another process, or for a restart. */
  const open = (keysPerCaller = 100): RequestLog =>
    new RequestLog({ folder, sealer, clock, keysPerCaller, otherTime: async () => otherTime ?? seconds(clock) });
  const act = async (): Promise<string> => `secret ${++acts}`;
  const files = async (): Promise<string[]> =>
    (await readdir(folder, { recursive: true }))
      .filter((name) => name.endsWith(".sealed"))
      .map((name) => join(folder, name));

  beforeEach(async () => {
    const top = await scratchFolder();
    [folder, acts, clock, otherTime] = [join(top, "requests"), 0, new FakeClock(), undefined];
    sealer = await openSealer(join(top, "seal.json"), "passphrase", LIGHT_KDF);
  });
  after(removeScratchFolders);

  it("act once for each caller and key, in whatever order the fields come", async () => {
    const content = Buffer.from("list");
    expect(await open().once(ID, { a: 1, b: { content, d: 2 } }, act)).to.equal("secret 1");
    const again = { b: { d: 2, content: Uint8Array.from(content) }, a: 1, c: undefined };
    expect(await open().once(ID, again, act)).to.equal("secret 1");
    expect(await open().once({ ...ID, caller: "other" }, again, act)).to.equal("secret 2");
    expect(await open().once({ ...ID, key: "../l" }, again, act)).to.equal("secret 3");
    const changed = { a: 1, b: { content: Buffer.from("lost"), d: 2 } };
    expect(await codeOf(open().once(ID, changed, act))).to.equal("idempotency-key-reused");
  });

  it("only a request that may go unstored acts on a full disk, where stored answers still count", async () => {
    const once = (key: string, unstored?: (answer: string) => string) =>
      open().once({ ...ID, key }, 1, (attempt) => attempt.note(1).then(act), false, unstored);
    const marked = (answer: string): string => `${answer}, unstored`;
    expect(await once("before", marked)).to.equal("secret 1");
    await withFullDisk(folder, async () => {
      expect(await codeOf(once("new"))).to.equal("disk-full");
      expect([await once("before", marked), await once("new", marked)]).to.deep.equal([
        "secret 1",
        "secret 2, unstored",
      ]);
    });
  });

  it("wait for the first call, in its process and in another one", async () => {
    const log = open();
    let finish = (): void => undefined;
    let first: Promise<string> | undefined;
    await new Promise<void>((begun) => {
      first = log.once(ID, 1, () => new Promise<void>((resolve) => ((finish = resolve), begun())).then(act));
    });
    const others = [log.once(ID, 1, act), open().once(ID, 1, act)];
    expect(await codeOf(log.once(ID, 2, act))).to.equal("idempotency-key-reused");
    expect(await log.once({ ...ID, key: "next" }, 1, async () => "not delayed")).to.equal("not delayed");
    finish();
    expect(await Promise.all([first, ...others])).to.deep.equal(["secret 1", "secret 1", "secret 1"]);
  });

  it("continue from their note after an error, and bind their key from that note on", async () => {
    const failing = (isNoted: boolean) => async (attempt: Attempt<number>) => {
      if (isNoted) await attempt.note(7);
      throw new Error("failed");
    };
    expect(await codeOf(open().once(ID, "refused at once", failing(false)))).to.include("failed");
    expect(await codeOf(open().once(ID, "begun", failing(true)))).to.include("failed");
    expect(await codeOf(open().once(ID, "another", act))).to.equal("idempotency-key-reused");
    expect(await open().once(ID, "begun", async ({ earlier }) => earlier)).to.equal(7);
  });

  it("have answers that need the passphrase, and that fit no other key", async () => {
    await open().once(ID, 1, act);
    const [first = ""] = await files();
    const { sealed } = JSON.parse(await readFile(first, "utf8"));
    expect(`${await readFile(first)}${Buffer.from(sealed, "base64")}`).not.to.include("secret");
    const own = sealer;
    sealer = await openSealer(join(folder, "other.json"), "another passphrase", LIGHT_KDF);
    expect(await codeOf(open().once(ID, 1, act))).to.equal("sealed-file-damaged");
    sealer = own;
    await open().once({ ...ID, caller: "other" }, 1, act);
    await rename(first, (await files()).find((path) => path !== first) as string);
    expect(await codeOf(open().once({ ...ID, caller: "other" }, 1, act))).to.equal("sealed-file-damaged");
  });

  it("expire after 24 to 25 hours by both clocks, also those of a caller that has gone", async () => {
    const [log, began] = [open(), clock.now()];
    for (const caller of ["line", "gone"]) await log.once({ ...ID, caller }, 1, act);
    clock.set(began + 25 * HOUR - 1_000);
    expect(await log.once(ID, 1, act)).to.equal("secret 1");
    otherTime = seconds(clock);
    clock.set(began + 1_000 * HOUR);
    expect(await log.once(ID, 1, act)).to.equal("secret 1");
    otherTime = undefined;
    clock.set(began + 25 * HOUR);
    expect(await log.once(ID, 1, act)).to.equal("secret 3");
    expect(await files()).to.have.length(1);
  });

  it("are limited for each caller, who loses none of the last hour", async () => {
    const [log, began] = [open(2), clock.now()];
    const send = (key: string, caller = "line") => log.once({ caller, key }, 1, act);
    await Promise.all([send("a"), send("b")]);
    const first = await send("a");
    clock.set(began + 2 * HOUR - 1_000);
    expect(await codeOf(send("c"))).to.equal("too-many-idempotency-keys");
    expect([await send("a"), await send("c", "other")]).to.deep.equal([first, "secret 3"]);
    clock.set(began + 3 * HOUR);
    expect(await send("c")).to.equal("secret 4");
    expect(await files()).to.have.length(2);
  });

  it("have keys left for a revocation when a caller has reached the limit", async () => {
    await open(1).once(ID, 1, act);
    expect(await open(1).once({ ...ID, key: "stolen" }, 1, act, true)).to.equal("secret 2");
  });

  it("refuse a key or a caller that is empty, too long or not text", async () => {
    const keys = ["", "k".repeat(256), "a\nb", "ä", 1 as never].map((key) => ({ ...ID, key }));
    for (const id of [...keys, { ...ID, caller: "" }, { ...ID, caller: "c".repeat(256) }])
      expect(await codeOf(open().once(id, 1, act))).to.equal("bad-idempotency-key");
    expect(acts).to.equal(0);
  });
});
