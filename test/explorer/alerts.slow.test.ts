/** Alerts: the operator's file, the conditions of a staged mesh, and their delivery by the explorer's process. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { type Server, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";

import { expect } from "chai";
import { network } from "hardhat";

import {
  type Alert,
  type Update,
  undelivered,
  unfinished,
  updated,
  withDelivery,
} from "../../src/explorer/alerts/alerts.js";
import { type AlertSettings, readAlerts } from "../../src/explorer/alerts/file.js";
import { type Condition, type RuleName, conditionsOf } from "../../src/explorer/alerts/rules.js";
import { AlertWatch } from "../../src/explorer/alerts/watch.js";
import type { IndexStatus } from "../../src/explorer/status.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { openMesh } from "../contracts/mesh.js";
import { MAIN } from "../cli/command-line.js";
import { guarded } from "../e2e/processes.js";
import { eventually } from "../e2e/waiting.js";
import { Proxy } from "../ledger/support/proxy.js";
import { type Served, serve } from "../ledger/support/serve.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { accountOf } from "./large-chain.js";
import { StagedMesh, openStage } from "./staged.js";

async function fileWith(content: string): Promise<string> {
  const path = join(await scratchFolder(), "alerts.json");
  await writeFile(path, content);
  return path;
}

describe("the file with rules of alerts", () => {
  const read = async (content: string): Promise<AlertSettings> => readAlerts(await fileWith(content));

  it("may have a byte order mark, comments and a trailing comma, as editors leave them", async () => {
    const { rules, ...addresses } = await read(
      '\ufeff{\r\n// the team on duty\r\n"webhook": "http://127.0.0.1:9/x", "head-overdue": true,\r\n"cost-above": {"ether": 0.5, "for": 10},}',
    );
    expect(addresses).to.deep.equal({ webhook: "http://127.0.0.1:9/x" });
    expect([...rules]).to.deep.equal([
      ["head-overdue", { limits: {}, patience: 0 }],
      ["cost-above", { limits: { ether: 5n * 10n ** 17n }, patience: 10 }],
      ["recovery-requested", { limits: {}, patience: 0 }],
    ]);
  });

  it("is refused with the line and the value", async () => {
    const webhook = '"webhook": "http://127.0.0.1:9"';
    for (const [content, problem] of [
      [
        `{${webhook},\n"head-late": true}`,
        /line 2: "head-late" is not known. Known names: alertmanager, webhook, ceremony-stuck/,
      ],
      [
        '{"webhook": "ftp://127.0.0.1", "head-overdue": true}',
        /line 1: webhook must be an address that begins with http/,
      ],
      ['{"alertmanager": "127.0.0.1:9093", "head-overdue": true}', /alertmanager must be an address/],
      ['{"webhook": "http://ops:100%@127.0.0.1:9", "head-overdue": true}', /line 1: webhook has .* write %25 for %/],
      ['{"head-overdue": true}', /neither "alertmanager" nor "webhook"/],
      [`{${webhook}, "head-overdue": false}`, /head-overdue must be true, or an object with for/],
      [`{${webhook}, "cost-above": true}`, /cost-above needs ether or gas/],
      [`{${webhook}, "cost-above": {"ether": "much"}}`, /ether of cost-above must be an amount of ether/],
      [`{${webhook}, "index-behind": {"block": 3}}`, /index-behind has no "block", only for and blocks/],
      [`{${webhook}, "index-behind": {"for": 86401}}`, /at most 86400 seconds/],
      [`{${webhook} "index-behind": true}`, /line 1, column \d+: a comma or } is missing/],
    ] as const) {
      const error = (await read(content).catch((raised: unknown) => raised)) as Error;
      expect(error.message, content).to.match(problem);
      expect(error).to.have.property("code", "alerts-invalid");
    }
  });
});

describe("alerts", () => {
  const rules = new Map([["head-overdue", { limits: {}, patience: 30 }]] as const);
  const late: Condition = { summary: "late", path: "/" };
  const found = (...list: Condition[]): ReadonlyMap<RuleName, readonly Condition[]> =>
    new Map([["head-overdue", list]] as const);

  it("begin when a condition has lasted long enough, and are delivered once in each state", () => {
    let state: Update = { alerts: [], waiting: new Map() };
    const step = (now: number, list: ReadonlyMap<RuleName, readonly Condition[]>): readonly Alert[] =>
      (state = updated(state, list, rules, now)).alerts;
    expect(step(100, found(late))).to.deep.equal([]);
    expect(step(110, found())).to.deep.equal([]);
    expect(step(120, found(late))).to.deep.equal([]);
    // Without the newest blocks the rule cannot be judged.
    expect(step(130, new Map())).to.deep.equal([]);
    const [alert] = step(150, found(late)) as [Alert];
    expect(alert).to.include({ rule: "head-overdue", start: 120 });
    expect(undelivered(alert, "webhook")).to.equal("firing");
    state = { ...state, alerts: [withDelivery(alert, "webhook", "firing")] };
    expect(undelivered(step(160, found(late))[0] as Alert, "webhook")).to.equal(undefined);
    expect(step(170, new Map())[0]).not.to.have.property("end");
    const [ended] = step(180, found()) as [Alert];
    expect(ended).to.have.property("end", 180);
    expect(undelivered(ended, "webhook")).to.equal("resolved");
    expect(unfinished([withDelivery(ended, "webhook", "resolved")], ["webhook"])).to.deep.equal([]);
    expect(unfinished([withDelivery(ended, "webhook", "resolved")], ["webhook", "alertmanager"])).to.have.length(1);
  });

  it("end with their rule", () => {
    const alert: Alert = { ...late, rule: "cost-above", start: 5, delivered: {} };
    expect(updated({ alerts: [alert], waiting: new Map() }, new Map(), rules, 9).alerts[0]).to.have.property("end", 9);
  });

  it("follow from the state of the mesh", async () => {
    const T = 1_700_000_000;
    const mesh = new StagedMesh()
      .found(T)
      .handOver(T + 10)
      .certify(T + 21)
      .heads(T + 30, T + 320, [1, 2, 3, 5, 6, 7])
      .draw(T + 325);
    const slashed = { account: accountOf(2), offence: 1, amount: 6n * 10n ** 17n, stake: 4n * 10n ** 17n };
    mesh.at(T + 326, {
      from: accountOf(1),
      contract: "registry",
      method: "exit",
      events: [["registry", "Slashed", slashed]],
    });
    const { ceremony } = mesh.startCeremony(T + 330, mesh.members);
    for (const seat of [1, 2, 3, 5, 7]) mesh.accept(T + 332, accountOf(seat), ceremony, 1);
    mesh.failAccept(T + 340, ceremony, 1);
    const stage = await openStage(mesh);
    try {
      const limits = { gas: 1_000n };
      const names = ["ceremony-stuck", "signatures-missing", "head-overdue", "validator-silent", "stake-low"] as const;
      const all = new Map<RuleName, Readonly<Record<string, bigint>>>(names.map((name) => [name, {}] as const));
      all.set("cost-above", limits).set("index-behind", {});
      const observe = (now: number, status = {}): Record<string, unknown[]> => {
        stage.set({ now, status });
        const { context } = stage;
        const conditions = conditionsOf({ now, status: context.status(), context }, all);
        return Object.fromEntries(
          [...conditions].map(([name, list]) => [name, list.map((one) => one.validator ?? one.summary)]),
        );
      };
      const early = observe(T + 341);
      expect(early).to.deep.include({ "signatures-missing": [], "head-overdue": [], "index-behind": [] });
      expect(early["stake-low"]).to.deep.equal([accountOf(2)]);
      expect(early["validator-silent"]).to.include.members([accountOf(4), accountOf(6)]);
      expect(String(early["ceremony-stuck"])).to.contain("seats 4 and 6 did not accept in time");
      expect(String(early["cost-above"])).to.match(/have cost 0\.\d+ ETH and \d+00000 gas/);
      all.set("deadline-near", {});
      const grant = "INSERT INTO grants VALUES (99, '0xab', '[\"grp:a\"]', 5, 0, ?, 1, 1, '', 5, NULL, NULL)";
      stage.context.database.run(grant, T + 400 + 60 * 86_400);
      expect(String(observe(T + 341)["deadline-near"])).not.to.contain("Grant 99");
      expect(String(observe(T + 440)["deadline-near"])).to.match(/Grant 99 expires in .* mesh grant --registrar 0xab/);
      all.delete("deadline-near");
      const late = observe(T + 440);
      expect(String(late["head-overdue"])).to.match(/is 2 min old, although one is due every 10 s; it has expired/);
      expect(late["signatures-missing"]).to.have.length(1);
      const problem = { message: "no node answers", advice: "" };
      // All other rules keep their state.
      expect(observe(T + 440, { phase: "rpc-gone", problem })).to.have.all.keys("index-behind");
      mesh.handOverTo(T + 450, [1, 2, 3, 5, 7]);
      await stage.index();
      expect(observe(T + 471)["validator-silent"], "after they lost their seats").to.have.members(
        [4, 6].map(accountOf),
      );
    } finally {
      stage.close();
    }
  });
});

describe("the delivery of alerts", () => {
  it("begins when they are on disk, and is recorded for each destination", async () => {
    const bodies: unknown[] = [];
    const receiver = createServer(async (request, response) => {
      bodies.push(JSON.parse(await text(request)));
      response.end();
    }).listen(0, "127.0.0.1");
    await once(receiver, "listening");
    const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`;
    const folder = join(await scratchFolder(), "missing");
    const path = join(folder, "alerts.json");
    const status = { problem: { message: "no node answers", advice: "" }, head: 0, block: 0 } as unknown as IndexStatus;
    const rules = new Map([["index-behind", { limits: {}, patience: 0 }]] as const);
    let observations = 0;
    const problems: string[] = [];
    const watch = await AlertWatch.open({
      settings: { rules, webhook: url, alertmanager: url },
      origin: { url, mesh: "0x" },
      path,
      everyMs: 5,
      observe() {
        observations++;
        return { now: 100, status, context: undefined };
      },
      onProblem: (message) => problems.push(message),
    });
    const ended = watch.run();
    try {
      await eventually("it has tried several times", async () => (observations > 5 ? true : undefined));
      expect(problems).not.to.deep.equal([]);
      expect(bodies).to.deep.equal([]);
      await mkdir(folder);
      await eventually("both deliveries are recorded", async () => {
        const [alert] = JSON.parse(await readFile(path, "utf8")) as Alert[];
        return alert?.delivered["webhook"] === "firing" && alert.delivered["alertmanager"] === "firing"
          ? true
          : undefined;
      });
    } finally {
      watch.close();
      await ended;
      receiver.closeAllConnections();
      receiver.close();
    }
  });
});

describe("alerts of the explorer's process", () => {
  let served: Served;
  let proxy: Proxy;
  let receiver: Server;
  let isRefusing = false;
  const received: { readonly path: string; readonly body: unknown }[] = [];
  const refused: typeof received = [];
  let anchor: string;

  before(async () => {
    const mesh = await openMesh(await network.create());
    anchor = await mesh.anchor.getAddress();
    served = await serve(mesh.on.provider);
    proxy = await new Proxy(served.url).start();
    receiver = createServer(async (request, response) => {
      const body: unknown = JSON.parse(await text(request));
      (isRefusing ? refused : received).push({ path: request.url ?? "", body });
      response.writeHead(isRefusing ? 503 : 200).end();
    }).listen(0, "127.0.0.1");
    await once(receiver, "listening");
  });
  after(async () => {
    receiver.closeAllConnections();
    receiver.close();
    await proxy.stop();
    await served.close();
  });

  interface Message {
    readonly labels: { readonly alertname: string };
    readonly status?: string;
    readonly endsAt: string;
    readonly startsAt: string;
  }
  const toWebhook = (requests = received): string[] =>
    requests
      .filter(({ path }) => path === "/hook?key=1")
      .flatMap(({ body }) => (body as { alerts: Message[] }).alerts)
      .map(({ labels, status }) => `${labels.alertname} ${status}`);
  const toAlertmanager = (): Message[] =>
    received.filter(({ path }) => path === "/am/api/v2/alerts").flatMap(({ body }) => body as Message[]);

  async function start(folder: string, file: string): Promise<ChildProcess> {
    const [port] = await freePorts(1);
    const words = ["--rpc", proxy.url, "--anchor", anchor, "--listen", `127.0.0.1:${port}`, "--alerts", file];
    const child = spawn(process.execPath, [MAIN, "explorer", "--data", folder, ...words], {
      stdio: ["ignore", "pipe", "ignore"],
    });
    guarded(child);
    const ended = once(child, "exit").then(([code]) => Promise.reject(new Error(`the explorer ended with ${code}`)));
    await Promise.race([once(child.stdout as NodeJS.ReadableStream, "data"), ended]);
    return child;
  }

  it("reach Alertmanager and a webhook once in each state, also after a crash and while these refuse them", async () => {
    const { port } = receiver.address() as AddressInfo;
    const url = `http://127.0.0.1:${port}`;
    const file = await fileWith(
      `{"webhook": "${url}/hook?key=1", "alertmanager": "${url}/am", "index-behind": {"for": 0}, "cost-above": {"gas": 1}}`,
    );
    const folder = join(await scratchFolder(), "explorer");
    // The costs of the mesh are those of the day on which its chain began.
    let child = await start(folder, file);
    const until = (what: string, list: readonly string[]): Promise<void> =>
      eventually(what, async () => (list.every((one) => toWebhook().includes(one)) ? true : undefined)).then(() => {});
    await until("the costs are reported", ["cost-above firing"]);
    isRefusing = true;
    await proxy.stop();
    // Not any request: Alertmanager is still reminded of the costs.
    await eventually(
      "the outage is refused",
      async () => toWebhook(refused).includes("index-behind firing") || undefined,
    );
    child.kill("SIGKILL");
    await once(child, "exit");
    await proxy.start();
    isRefusing = false;
    child = await start(folder, file);
    await until("the outage is reported, and its end", ["index-behind firing", "index-behind resolved"]);
    await eventually("Alertmanager knows the end", async () =>
      toAlertmanager().some((one) => one.labels.alertname === "index-behind" && Date.parse(one.endsAt) <= Date.now())
        ? true
        : undefined,
    );
    child.kill("SIGTERM");
    await once(child, "exit");
    expect(toWebhook()).to.deep.equal(["cost-above firing", "index-behind firing", "index-behind resolved"]);
    // Alertmanager expects active alerts repeatedly, with the same start.
    const starts = toAlertmanager().map(({ labels, startsAt }) => `${labels.alertname} ${startsAt}`);
    expect(new Set(starts).size).to.equal(2);
    expect(received.every(({ path }) => ["/hook?key=1", "/am/api/v2/alerts"].includes(path))).to.equal(true);
  });
});
