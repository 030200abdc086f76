/** Serves the public data of the swarm's picture. The view Inventory adds the registrar's (`known.ts`). */
import { deviceOfOperator } from "../../../base/statements/device-operator.js";
import type { Database } from "../../database.js";
import { listOf, newest } from "../../records.js";
import type { ViewServer } from "../../view.js";
import { batchOfDevice } from "../fleets/table.js";
import { listedCounter } from "../revocation/table.js";
import { type ValidatorRow, isEligible, minimumStake, validatorNow } from "../validators/table.js";
import { type FoldedCluster, PART_PARAMETERS, clusterFinder, foldedClusters, piecesOf } from "./folding.js";
import { type Cluster, type Swarm, type SwarmValidator, manifest } from "./view.js";

/** Number of candidates that the picture has room for. */
const CANDIDATES = 7;

function validatorsOf(database: Database): Omit<Swarm, "clusters"> {
  const committee = listOf(newest(database, "OfficeTaken")?.args ?? {}, "committee");
  const members = committee.flatMap((account) => validatorNow(database, account.toLowerCase()) ?? []);
  const active = "FROM validators WHERE until IS NULL AND state = 'active'";
  const candidates = database
    .all<ValidatorRow>(`SELECT * ${active} ORDER BY position LIMIT ?`, members.length + CANDIDATES)
    .filter(({ account }) => !members.some((member) => member.account === account))
    .slice(0, CANDIDATES);
  const shown = [...members, ...candidates];
  const all = database.get<{ count: number }>(`SELECT count(*) AS count ${active}`)?.count ?? 0;
  const [minimum, clusterOf] = [minimumStake(database), clusterFinder(database)];
  const validators = shown.map((row): SwarmValidator => {
    const index = deviceOfOperator(row.operator);
    const fleetId = index === undefined ? undefined : batchOfDevice(database, index)?.fleetId;
    return {
      account: row.account,
      isEligible: isEligible(database, row, minimum),
      ...(index === undefined || fleetId === undefined ? {} : { device: { index, cluster: clusterOf(fleetId) } }),
    };
  });
  return { validators, moreCandidates: all - shown.filter(({ state }) => state === "active").length };
}

function withCells(database: Database, folded: FoldedCluster): Cluster {
  const { runs, ...cluster } = folded;
  const [first, last] = [runs[0], runs.at(-1)];
  const countListed = listedCounter(database, first?.index ?? 0, last === undefined ? 0 : last.index + last.count);
  const sums: { index: number; last: number; revoked: number; held: number }[] = [];
  for (const { cell, index, count } of piecesOf(folded)) {
    const sum = (sums[cell] ??= { index, last: index, revoked: 0, held: 0 });
    const { revoked, held } = countListed(index, count);
    sum.last = index + count - 1;
    sum.revoked += revoked;
    sum.held += held;
  }
  const cells = sums.map(({ index, last: end, revoked, held }) => ({
    index,
    ...(cluster.unit > 1 && { last: end }),
    ...(revoked > 0 && { revoked }),
    ...(held > 0 && { held }),
  }));
  return { ...cluster, cells };
}

export const view: ViewServer = {
  manifest,
  routes: [
    {
      path: "/swarm",
      about: "The picture of the swarm: validators, and each fleet's devices as cells. Large fleets fold into blocks",
      missing: "`fleet` has no device at the position `from`",
      parameters: PART_PARAMETERS,
      answer: ({ database }, query): Swarm => ({
        ...validatorsOf(database),
        clusters: foldedClusters(database, query).map((cluster) => withCells(database, cluster)),
      }),
    },
  ],
};
