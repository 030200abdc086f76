/** Which requests for a share the helpers serve. They ask for confirmations over TLS, at servers on loopback. */
import { EventEmitter, once } from "node:events";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import type { SharePair } from "../../../../src/base/crypto/sealing.js";
import { encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { toHex0x } from "../../../../src/base/encoding/hex.js";
import { type Route, startServer } from "../../../../src/base/net/server.js";
import { seconds } from "../../../../src/base/runtime/clock.js";
import { type Logger, silentLogger } from "../../../../src/base/runtime/log.js";
import { createMetrics } from "../../../../src/base/runtime/metrics.js";
import { PATH, encodeStatus } from "../../../../src/committee/core/api.js";
import { type RepairApproval, encodeRepairRequest } from "../../../../src/committee/core/repair.js";
import { approveRepair } from "../../../../src/committee/node/office/repair-approvals.js";
import { askForConfirmation } from "../../../../src/committee/node/office/repair-confirmation.js";
import { RepairGuard, USED_APPROVAL_SECONDS } from "../../../../src/committee/node/office/repair-guard.js";
import { OwnRepair } from "../../../../src/committee/node/office/repair.js";
import type { Office, Projection } from "../../../../src/ledger/projection.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { ledgerEvent } from "../../../ledger/support/events.js";
import { CEREMONY, LATE, clock, identity, world } from "./repair-world.js";

const SEATS = [1, 2, 3, 4];
const channel = {
  credentials: () => ({ key: identity.key, chain: [identity.certificate] }),
  servers: { judgeOf: () => () => undefined },
};
const CONFIRMS_ALL: Route = { method: "POST", path: PATH.repairConfirm, handle: () => ({ body: encodeCbor(null) }) };

describe("the helpers of a share repair", () => {
  const closing: (() => unknown)[] = [];
  afterEach(() => Promise.all(closing.splice(0).map((close) => close())));
  after(removeScratchFolders);

  /**
   * Four running members. They share one folder of approvals, one log and the TLS key. By default the late one has
   * missed the ceremony, so that only its confirmation protects its share.
   */
  async function mesh({ hasAcknowledged = false } = {}) {
    const folder = await scratchFolder();
    await mkdir(join(folder, "approvals"));
    const [lines, metrics] = [[] as string[], createMetrics(false)];
    const events = new EventEmitter();
    const logTo = (warn: (facts: object, line: string) => unknown): Logger =>
      Object.assign(Object.create(silentLogger), { warn });
    const guard = new RepairGuard({
      folder,
      metrics,
      clock,
      log: logTo((_, line) => lines.push(line)),
      hasAcknowledged: async () => hasAcknowledged,
      // This process makes both ends of up to 15 handshakes, which can outlast the default timeout on a busy machine.
      confirm: (...question) => askForConfirmation(channel, ...question, new AbortController().signal),
    });
    const { committee, helpers, peersOf, repair, isShare } = world(4, undefined, () => guard);
    const projections = [...helpers.values()].map(({ signingStatus }) => signingStatus.projection);
    const [projection, account] = [projections[0] as Projection, committee.accounts.get(LATE) as string];
    let [blockNumber, nonce] = [0, 0];

    /** Starts a process of a seat's validator, and registers its address. */
    async function serve(seat: number, routes: readonly Route[]) {
      // A validator serves members even while its event loop lags, but this server takes them for strangers.
      const limits = { eventLoopDelayMilliseconds: Infinity };
      const server = await startServer({ port: 0, identity, routes, limits, log: silentLogger });
      closing.push(() => server.close());
      const entry = { endpoint: `127.0.0.1:${server.port}`, tlsPin: toHex0x(identity.pin) };
      const event = ledgerEvent("registry", "ValidatorRegistered", { ...entry, account: committee.accounts.get(seat) });
      blockNumber++;
      for (const one of projections) one.apply({ ...event, blockNumber });
      return server;
    }

    const log = logTo(() => events.emit("advised"));
    const attempts = new Set<number>();
    const own = new OwnRepair({
      channel,
      projection,
      clock,
      log,
      onAttempt: (epoch) => attempts.add(epoch),
      onRepaired: (_, shares) => events.emit("repaired", shares),
    });
    closing.push(() => own.close());
    const handle: Route["handle"] = ({ body }) => {
      own.confirm(body);
      return { body: encodeCbor(null) };
    };
    const helping = (seat: number): Route[] =>
      [PATH.repairCommit, PATH.repairSum].map((path) => ({
        method: "POST",
        path,
        handle: async ({ body }) => ({ body: await peersOf(LATE).post(seat, path, body) }),
      }));
    const servers = await Promise.all(
      SEATS.map((seat) => serve(seat, [{ ...CONFIRMS_ALL, handle }, ...helping(seat)])),
    );

    /** Returns the helpers' distinct answers to an order that is sent with only the seat's TLS key. */
    async function ask(late = LATE): Promise<string> {
      const others = SEATS.filter((seat) => seat !== late);
      const order = { ceremony: CEREMONY, late, helpers: others, nonce: new Uint8Array(16).fill(++nonce) };
      const codes = others.map((seat) =>
        codeOf(peersOf(late).post(seat, PATH.repairCommit, encodeRepairRequest(order))),
      );
      return [...new Set(await Promise.all(codes))].join();
    }

    return {
      attempts,
      epoch: committee.epoch,
      account,
      lines,
      metrics,
      own,
      serve,
      ask,
      repair,
      isShare,
      advised: once(events, "advised"),
      repaired: once(events, "repaired").then(([shares]) => shares as SharePair),
      stopOriginal: () => servers[LATE - 1]?.close(),
      loseShare: () => own.begin({ ceremony: BigInt(CEREMONY) } as Office, committee, LATE),
      approve(change: Partial<RepairApproval> = {}) {
        const endpoint = projection.member(account)?.contact?.endpoint ?? "";
        return approveRepair(folder, {
          account,
          endpoint,
          epoch: committee.epoch,
          expiry: seconds(clock) + 86_400,
          ...change,
        });
      },
    };
  }

  it("give no share to a holder of t members' TLS keys, and report each attempt", async () => {
    const { ask, lines, metrics, account } = await mesh();
    for (const seat of [1, 2, 3]) expect(await ask(seat)).to.equal("repair-unconfirmed");
    expect(lines).to.deep.equal(Array(3).fill("refused to repair another member's share"));
    expect(await metrics.text()).to.contain(
      `swarmkeep_share_repairs_total{account="${account}",result="unconfirmed"} 3`,
    );
  });

  it("give no share to a copy while the member is stopped or unreachable", async () => {
    const { ask, stopOriginal } = await mesh();
    await stopOriginal();
    expect(await ask()).to.equal("repair-unconfirmed");
  });

  it("repair the share of the process at the registered address, and report it", async () => {
    const { loseShare, repaired, isShare, lines, metrics, account } = await mesh();
    loseShare();
    expect(isShare(await repaired)).to.equal(true);
    expect(lines).to.deep.equal(Array(3).fill("helped to repair another member's share"));
    expect(await metrics.text()).to.contain(
      `timestamp_seconds{account="${account}",result="helped"} ${seconds(clock)}`,
    );
  });

  it("give no share to a copy that registers its own addresses while the member runs", async () => {
    const { ask, serve, stopOriginal } = await mesh();
    for (let i = 0; i < 10; i++) await serve(LATE, [CONFIRMS_ALL]);
    expect(await ask()).to.equal("repair-unconfirmed");
    await stopOriginal();
    expect(await ask(), "as after a restore on another machine").to.equal("done");
  });

  it("ignore the process at a former address once their operators have approved the new one", async () => {
    const { ask, serve, approve } = await mesh();
    await serve(LATE, [CONFIRMS_ALL]);
    await approve();
    expect(await ask()).to.equal("done");
  });

  it("give no share if the registered address answers 404, whatever its status reports", async () => {
    const { ask, serve, stopOriginal } = await mesh();
    await stopOriginal();
    const times = { time: 1, finalisedBlock: 1, blockTime: 1, certificatePeriodSeconds: 1, headNumber: 1 };
    const withoutShare = encodeStatus({ ...times, generation: 1, epoch: 2, seat: 0 });
    await serve(LATE, [{ method: "GET", path: PATH.status, handle: () => ({ body: withoutShare }) }]);
    expect(await ask()).to.equal("repair-unconfirmed");
  });

  it("release an acknowledged share only after an approval, and not to a copy", async () => {
    const { account, own, ask, approve, loseShare, advised, repaired, isShare } = await mesh({ hasAcknowledged: true });
    loseShare();
    await advised;
    expect(own.advice).to.contain(`swarmkeep mesh handover --restored ${account}`);
    await approve();
    expect(await ask()).to.equal("repair-unconfirmed");
    loseShare();
    expect(isShare(await repaired)).to.equal(true);
  });

  it("accept no approval of another member, address or epoch, and no expired or used one", async () => {
    const { ask, serve, approve, repair, stopOriginal } = await mesh({ hasAcknowledged: true });
    await Promise.all([stopOriginal(), serve(LATE, [CONFIRMS_ALL])]);
    const changes = [
      { account: "0x11" },
      { endpoint: "other.example:1" },
      { epoch: 1 },
      { expiry: seconds(clock) - 1 },
    ];
    for (const change of changes) {
      await approve(change);
      expect(await ask(), JSON.stringify(change)).to.equal("repair-not-approved");
    }
    await approve();
    await repair();
    await clock.advance(1_000 * (USED_APPROVAL_SECONDS + 1));
    expect(await ask()).to.equal("repair-not-approved");
  });

  it("need no approval for a member that missed the ceremony", async () => {
    const { loseShare, repaired, isShare } = await mesh({ hasAcknowledged: false });
    loseShare();
    expect(isShare(await repaired)).to.equal(true);
  });

  it("leave a copy's order unreported: a member tells `up` only of its own attempts", async () => {
    const { ask, attempts, epoch, loseShare, repaired } = await mesh();
    await ask();
    expect([...attempts]).to.deep.equal([]);
    loseShare();
    await repaired;
    expect([...attempts]).to.deep.equal([epoch]);
  });
});
