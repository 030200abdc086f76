/** Lists ceremonies, newest first, and shows a single one. */
import type { Database } from "../../database.js";
import type { Labels } from "../../labels.js";
import type { EventLine, Page } from "../../lines.js";
import { isMentioned, readPage } from "../../lists.js";
import { CEREMONY } from "../../parameters.js";
import { notFound, numberIn } from "../../query.js";
import { type EventRow, eventsAbout, senderOf } from "../../records.js";
import type { ViewServer } from "../../view.js";
import { eventLine } from "../events/line.js";
import { ceremonyOf, eventsOfCeremony } from "./story.js";
import { type CeremonyRow, TABLES, applyToCeremonies, forgetCeremoniesAbove } from "./table.js";
import { headlineOf } from "./timeline.js";
import { type CeremonyDetail, type CeremonyLine, type CeremonyStory, manifest } from "./view.js";

/** Ceremonies on a page; each is reconstructed from its events. */
const MOST_LINES = 25;
/** Maximum number of ceremonies that a request searches. */
const SEARCHED = 100;

/** Summary for lists. */
export function ceremonyLine(detail: CeremonyStory): CeremonyLine {
  const { ceremony, kind, seats, threshold, attempts, phase, deadline, failures, words, started, ended } = detail;
  const line = { ceremony, kind, seats, threshold, attempts, phase, deadline, failures, words, started };
  return ended === undefined ? line : { ...line, ended };
}

/** Adds the operator's labels to a ceremony's headlines. */
function labelledStory(story: CeremonyStory, labels: Labels): CeremonyStory {
  const list = story.list.map((one) => ({
    ...one,
    timeline: { ...one.timeline, words: headlineOf(one.timeline, one.cause, labels) },
  }));
  return { ...story, list, words: list[0]?.timeline.words ?? story.words };
}

/** Whether a validator accepted a seat, or failed, in any attempt. */
function tookPart(database: Database, ceremony: string, account: string): boolean {
  const { list = [] } = ceremonyOf(database, ceremony) ?? {};
  return list.some(({ participants, dealers, failures }) =>
    [...participants, ...dealers, ...failures].some((one) => one.account === account),
  );
}

export const view: ViewServer = {
  manifest,
  tables: TABLES,
  apply: applyToCeremonies,
  forgetAbove: forgetCeremoniesAbove,
  routes: [
    {
      path: "/ceremonies",
      about: "Key ceremonies: phase, attempts, failures, and how long the last attempt took",
      list: {
        sorts: { seats: "seats", attempts: "attempts", failures: "failures", duration: "seconds" },
        filters: ["account"],
        most: MOST_LINES,
      },
      answer: ({ database, labels }, query): Page<CeremonyLine> =>
        readPage<CeremonyRow, CeremonyLine>(database, query, {
          sql: "SELECT * FROM ceremonies",
          key: "id",
          counts: "rows",
          item: ({ ceremony }) => ceremonyLine(labelledStory(ceremonyOf(database, ceremony) as CeremonyStory, labels)),
          searched: SEARCHED,
          isOfAccount: ({ ceremony }, _, account) => tookPart(database, ceremony, account),
        }),
    },
    {
      path: "/ceremonies/:ceremony",
      about: "A ceremony: a timeline of each attempt, failures, slashed stake, and all events",
      missing: "the ceremony does not exist",
      parameters: { ceremony: CEREMONY },
      answer({ database, labels }, query): CeremonyDetail {
        const ceremony = String(query.number("ceremony"));
        const found = ceremonyOf(database, ceremony);
        if (found === undefined) throw notFound(`ceremony ${ceremony}`);
        return {
          ...labelledStory(found, labels),
          events: eventsOfCeremony(database, ceremony).map((row) => eventLine(database, row)),
        };
      },
    },
    {
      path: "/ceremonies/:ceremony/events",
      about: "Events of a ceremony, oldest first",
      parameters: { ceremony: CEREMONY },
      list: { filters: ["account"], isOldestFirst: true },
      answer: ({ database }, query): Page<EventLine> =>
        readPage<EventRow, EventLine>(database, query, {
          sql: "SELECT e.* FROM mentions m JOIN events e ON e.id = m.id WHERE m.kind = 'ceremony' AND m.key = ? AND m.source = 'event'",
          values: [String(query.number("ceremony"))],
          key: "m.id",
          counts: "rows",
          item: (row) => eventLine(database, row),
          isOfAccount: (row, _, account) =>
            senderOf(database, row).by === account ||
            isMentioned(database, { id: row.id, source: "event" }, "address", account),
        }),
    },
  ],
  search({ database }, text) {
    const number = numberIn(text, "ceremony");
    const row = number === undefined ? undefined : eventsAbout(database, "ceremony", String(number), 1)[0];
    return row === undefined ? [] : [{ kind: "Ceremony", title: `Ceremony ${number}`, path: `/ceremonies/${number}` }];
  },
};
