/** The overview's findings about the P-256 issuer, from validators' side ports. */
import { expect } from "chai";

import { startSideServer } from "../../src/base/net/side-server.js";
import { createMetrics } from "../../src/base/runtime/metrics.js";
import { HealthReader } from "../../src/explorer/health-reader.js";
import { issuerFindings } from "../../src/explorer/views/overview/issuer.js";

const DAY = 86_400;
const now = 1_800_000_000;
const ending = (subject: string, days: number) => {
  const ends = now + days * DAY;
  return { subject, ends, warnsFrom: ends - 30 * DAY, warning: days > 30 ? undefined : `${subject} ends` };
};

/** Returns the findings for validators with these fields `issuer`. */
async function findingsFor(...fields: readonly unknown[]): Promise<string[]> {
  const metrics = createMetrics(false);
  const servers = await Promise.all(
    fields.map((issuer) => startSideServer({ port: 0, metrics, health: () => ({ ok: true, issuer }) })),
  );
  const reader = new HealthReader(servers.map(({ port }) => `http://127.0.0.1:${port}/metrics`));
  await reader.read();
  await Promise.all(servers.map((server) => server.close()));
  return issuerFindings({ issuer: reader.issuer(), now }).map(({ level, detail }) => `${level}: ${detail}`);
}

describe("the explorer's findings about the P-256 issuer", () => {
  it("are absent in a mesh without it, and for invalid fields", async () => {
    const invalid = { deadlines: [null, ending("toString", 1), { subject: "root-crl", ends: "soon" }], warnings: [7] };
    expect(await findingsFor(undefined, 7, invalid)).to.deep.equal([]);
  });

  it("follow the newest document that a validator has", async () => {
    const behind = { deadlines: [ending("p256-issuer", 20)], warnings: ["p256-issuer ends"] };
    expect((await findingsFor(behind)).join()).to.match(/^warning: The P-256 issuer's certificate expires in 20 d/);
    const renewed = { deadlines: [ending("p256-issuer", 80)] };
    expect((await findingsFor(renewed, behind)).join()).to.match(/^good: Experimental; certified for another 80 d/);
  });

  it("are a note while it is being added, and bad if that does not end", async () => {
    const adding = (warnsFrom: number) => ({ deadlines: [{ subject: "p256-issuer", ends: 0, warnsFrom }] });
    expect(await findingsFor(adding(now + 1))).to.deep.equal(["note: Experimental; it is being added."]);
    expect((await findingsFor(adding(now))).join()).to.match(/^bad: No P-256 issuer is certified/);
  });

  it("report a failed handover once, and an expired CRL", async () => {
    const failed = {
      deadlines: [ending("p256-issuer", 80), ending("root-crl", -2)],
      warnings: ["the handover failed"],
    };
    expect((await findingsFor(failed, failed)).join("\n")).to.match(
      /^bad: The root's CRL expired 2 d.* ago.*\nwarning: The handover failed\.$/,
    );
  });
});
