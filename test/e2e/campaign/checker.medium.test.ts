import { expect } from "chai";

import { violationsOf } from "./checker.js";
import type { Event } from "./history.js";
import { SITES, VARIANTS, planOf } from "./plan.js";

const END = 700;
const fault = (site: number, from: number, to: number): Event[] => [
  { type: "fault", at: from, kind: "kill", variant: "site", site },
  { type: "healed", at: to, site },
  { type: "recovered", at: to + 5, site },
];
const TIMES = Array.from({ length: END / 10 }, (_, i) => 10 * i);
/** Site 1 is faulty from 100 s to 205 s, and device 7 is revoked at 50 s. */
const SOUND: Event[] = [
  ...TIMES.flatMap((at): Event[] => [
    { type: "list", at, form: "head", issued: at, expires: at + 40, from: 0, to: 256, revoked: at >= 50 ? [7] : [] },
    { type: "request", at, began: at - 1, operation: "renew", device: 1, serial: `s${at}` },
    { type: "status", at, ok: true },
    ...SITES.flatMap((site): Event[] => [
      { type: "health", at, site, ok: true },
      { type: "probe", at, site, ok: true },
      { type: "block", at, site, number: at, hash: `h${at}` },
    ]),
  ]),
  ...fault(1, 100, 200),
  { type: "request", at: 50, began: 48, operation: "revoke", device: 7 },
  { type: "revoked", at: 60, time: 50, device: 7 },
  { type: "rotated", at: 300, time: 300, epoch: 2 },
  { type: "slashed", at: 300, time: 150, account: "0x1", offence: "MissingDealing" },
  { type: "audit", at: END, began: END, serials: TIMES.map((at) => `s${at}`), revoked: [7] },
  { type: "end", at: END },
];

type Change = (history: Event[]) => Event[];

/** Changes the fields of the events of a type within a time, or removes these events. */
function edit(type: Event["type"], from: number, to: number, fields?: object, sites?: number[]): Change {
  const isAtSite = (event: Event) => sites === undefined || ("site" in event && sites.includes(event.site));
  const isMeant = (event: Event) => event.type === type && from <= event.at && event.at <= to && isAtSite(event);
  return (history) => history.flatMap((event) => (isMeant(event) ? (fields ? { ...event, ...fields } : []) : event));
}

const secondFault: Change = (history) => [...history, ...fault(2, 110, 200)];
const FAILED = { error: "refused" };
const DOWN = { ok: false };

function findings(changes: readonly Change[]): string[] {
  const history = changes.reduce((events, change) => change(events), SOUND).toSorted((a, b) => a.at - b.at);
  return violationsOf(history).map(({ check, problem }) => `${check}: ${problem}`);
}

const ACCEPTED: Record<string, Change[]> = {
  "a sound history": [],
  "a request of 30 s": [edit("request", 150, 150, { began: 120 })],
  "failures and expired heads while two sites are faulty": [
    secondFault,
    edit("request", 120, 190, FAILED),
    edit("list", 120, 190),
  ],
  "health that follows after 30 s": [edit("probe", 100, 200, DOWN, [1]), edit("health", 130, 220, DOWN, [1])],
};

const VIOLATIONS: Record<string, [RegExp, ...Change[]]> = {
  "a failed request with one faulty site": [/^1: .*refused/, edit("request", 150, 150, FAILED)],
  "a request of 31 s": [/^1: .*too late/, edit("request", 150, 150, { began: 119 })],
  "a failed request after an outage": [/^1: .*refused/, secondFault, edit("request", 210, 210, FAILED)],
  "a request that was late before an outage": [/^1: .*too late/, secondFault, edit("request", 120, 120, { began: 70 })],
  "an expired head": [/^1: .*expired/, edit("list", 120, 150)],
  "a head that stays expired after an outage": [/^1: .*expired/, secondFault, edit("list", 120, 220)],
  "a first head that has already expired": [/^1: .*expired/, edit("list", 0, 0, { expires: 0 })],
  "a last head that expires": [/^1: .*expired/, edit("list", 650, END)],
  "a revocation that reaches no head in time": [/^1: no head listed/, edit("request", 50, 50, { began: 9, at: 10 })],
  "a first head without the revocation": [/^2: the head of 50 omits/, edit("list", 50, 50, { revoked: [] })],
  "a CRL without it during an outage": [
    /^2: the CRL/,
    secondFault,
    edit("list", 150, 150, { form: "CRL", revoked: [] }),
  ],
  "a lost revocation": [/^2: the ledger lacks/, edit("audit", END, END, { revoked: [] })],
  "a lost certificate": [/^2: the record lacks/, edit("request", 20, 20, { serial: "other" })],
  "a serial that is issued twice": [/^2: .*twice/, edit("request", 20, 20, { serial: "s10" })],
  "a missing audit": [/^2: .*could not be read/, edit("audit", END, END)],
  "a fork": [/^2: site 3 has another block/, edit("block", 20, 20, { hash: "other" }, [3])],
  "service that returns late": [/^3: service/, edit("request", 200, 290)],
  "a site that recovers late": [/^3: site 1/, edit("recovered", 0, END, { at: 501 })],
  "a site that has not recovered at the end": [
    /^3: site 1/,
    edit("recovered", 0, END),
    edit("healed", 0, END, { at: 680 }),
  ],
  "a committee that stops rotating": [/^3: .*rotating/, edit("rotated", 0, END)],
  "a member that contradicts itself": [/^3: .*Equivocation/, edit("slashed", 0, END, { offence: "Equivocation" })],
  "health that hides a fault": [/^4: \/health of site 1 reported no fault/, edit("probe", 100, 200, DOWN, [1])],
  "health that invents a fault": [/^4: \/health of site 2 reported a fault/, edit("health", 100, 140, DOWN, [2])],
  "a status that hides an outage": [
    /^4: mesh status reported no fault/,
    edit("probe", 100, 200, DOWN, [1, 2]),
    edit("health", 100, 200, DOWN, [1, 2]),
  ],
  "a status that invents an outage": [/^4: mesh status reported a fault/, edit("status", 100, 140, DOWN)],
};

describe("the checker of a fault campaign", () => {
  for (const [title, changes] of Object.entries(ACCEPTED)) {
    it(`accepts ${title}`, () => void expect(findings(changes)).to.deep.equal([]));
  }
  for (const [title, [expected, ...changes]] of Object.entries(VIOLATIONS)) {
    it(`finds ${title}`, () => {
      const found = findings(changes);
      expect(found).to.have.length(1);
      expect(found[0]).to.match(expected);
    });
  }
});

describe("the plan of a fault campaign", () => {
  it("follows from the seed", () => {
    expect(planOf(7, 100)).to.deep.equal(planOf(7, 100)).and.not.deep.equal(planOf(8, 100));
  });

  it("has each repair on a pruned chain, also while another node is down, a replacement and a new address", () => {
    const titles = planOf(7, 100).map(({ faults: [fault], down }) =>
      [fault?.kind, fault?.variant, down !== undefined && down !== fault?.site].join(),
    );
    expect(titles.slice(titles.indexOf("pruning,node,false"))).to.include.members([
      "repair,geth,false",
      "repair,geth,true",
      "repair,--vote-from,true",
      "restart,node,true",
      "replacement,dead node,false",
      "new address,site,false",
    ]);
  });

  it("has each kind of fault on one site for longer than a head lasts, and faults on two and all sites", () => {
    const rounds = planOf(7, 100);
    const long = rounds.filter(({ faults, seconds }) => faults.length === 1 && seconds > 40);
    expect(rounds.flatMap(({ faults }) => faults)).to.have.length(100);
    expect(long.map(({ faults }) => faults[0]?.kind)).to.include.members(Object.keys(VARIANTS));
    expect(rounds.map(({ faults }) => new Set(faults.map(({ site }) => site)).size)).to.include.members([2, 4]);
  });
});
