/**
 * Serves the same device data as the registrar's commands print. It is private, so nothing is stored in the explorer's
 * database, and the list cannot be downloaded.
 */
import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { HttpError } from "../../../base/net/error-body.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import {
  type DeviceFilter,
  type DeviceReport,
  type DeviceState,
  type FleetAnswers,
  type KnownDevice,
  STOPPED,
} from "../../../fleet/answers/answers.js";
import { stateOf } from "../../../fleet/answers/device-state.js";
import { shownText } from "../../decoding.js";
import type { Found } from "../../found.js";
import type { Page } from "../../lines.js";
import { DEVICE, MAXIMUM_LIMIT, anyText, matching, oneOf, wholeNumber } from "../../parameters.js";
import { namesOf } from "../../private-names.js";
import { type Query, notFound } from "../../query.js";
import type { ViewContext, ViewServer } from "../../view.js";
import { type FoldedCluster, PART_PARAMETERS, foldedClusters } from "../swarm/folding.js";
import { knownSwarm } from "../swarm/known.js";
import type { KnownSwarm } from "../swarm/view.js";
import {
  type Basis,
  type Inventory,
  type InventoryDetail,
  type InventoryLine,
  NAMES_AT_ONCE,
  type Names,
  SELECTIONS,
  type Selection,
  manifest,
} from "./view.js";

const FILTERS: Readonly<Record<Selection, DeviceFilter>> = {
  active: { states: ["active"] },
  overdue: { states: STOPPED },
  "never-enrolled": { states: ["never-enrolled"] },
  refused: { refused: true },
  cloned: { cloned: true },
  held: { states: ["held"] },
  revoked: { states: ["revoked"] },
};
const ON_LEDGER: ReadonlySet<string> = new Set<Selection>(["held", "revoked"]);
/** Maximum number of characters of a device's names in a result of the search. */
const TITLE_LENGTH = 60;

/** Makes all texts of an answer safe to display, also the headings of columns. */
function shown<T>(value: T): T {
  if (typeof value === "string") return shownText(value) as T;
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(shown) as T;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [shownText(name), shown(field)])) as T;
}

/**
 * Runs `work` on the registrar's data if the request had the access key, and makes the result safe to display.
 * @throws HttpError `explorer-key-missing`
 */
async function answered<T>({ registrar }: ViewContext, work: (answers: FleetAnswers) => Promise<T>): Promise<T> {
  if (registrar !== undefined) return shown(await registrar.use(work));
  throw new HttpError("the registrar's data needs the key of this explorer", {
    status: 403,
    kind: "refused",
    code: "explorer-key-missing",
    advice:
      "Open a link with #key= that the explorer, `swarmkeep up` or a Hardhat script has printed since the last start.",
  });
}

const basisOf = (answers: FleetAnswers): Basis => ({ asOf: answers.now, warnings: answers.warnings() });

/** Caches the device counts for each view of the registrar's data, because counting passes over every device. */
const inventories = new WeakMap<FleetAnswers, Promise<Inventory>>();

/** Caches the last requested parts of the picture, for the same reason. */
const swarms = new WeakMap<FleetAnswers, BoundedMap<string, Promise<KnownSwarm>>>();
const KEPT_PARTS = 8;

function keptInventory(answers: FleetAnswers): Promise<Inventory> {
  const inventory = inventories.get(answers) ?? inventoryOf(answers);
  inventories.set(answers, inventory);
  return inventory;
}

function keptSwarm(answers: FleetAnswers, clusters: readonly FoldedCluster[]): Promise<KnownSwarm> {
  const parts = swarms.get(answers) ?? new BoundedMap(KEPT_PARTS);
  swarms.set(answers, parts);
  const key = clusters.map(({ fleetId, from, count, unit }) => [fleetId, from, count, unit]).join(" ");
  return parts.remember(key, async () => knownSwarm(answers, (await keptInventory(answers)).fleets, clusters));
}

async function inventoryOf(answers: FleetAnswers): Promise<Inventory> {
  const fleets = await answers.fleets();
  const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0);
  const isKnown = fleets.every(({ states }) => states.unknown === 0);
  const countOf = async (name: string, filter: DeviceFilter): Promise<number | null> => {
    const { states } = filter;
    if (!isKnown && !ON_LEDGER.has(name)) return null;
    if (states !== undefined) return sum(fleets.flatMap((fleet) => states.map((state) => fleet.states[state])));
    if (filter.cloned === true) return sum(fleets.map(({ cloned }) => cloned));
    return sum(await Promise.all(fleets.map(async ({ fleet }) => (await answers.countRefused(fleet)) ?? 0)));
  };
  const counts = await Promise.all(
    Object.entries(FILTERS).map(async ([name, filter]) => [name, await countOf(name, filter)]),
  );
  const devices = sum(fleets.map((fleet) => fleet.devices));
  return { devices, counts: Object.fromEntries(counts) as Inventory["counts"], fleets, ...basisOf(answers) };
}

async function pageOf(answers: FleetAnswers, query: Query): Promise<Page<InventoryLine>> {
  const [state, limit] = [query.text("state"), query.number("limit")];
  const filter = {
    ...(state === undefined ? {} : FILTERS[state as Selection]),
    fleet: query.optionalNumber("fleet"),
    search: query.text("q"),
    from: query.cursor,
  };
  // Without the counts, the search for a rare state would read the record of every device.
  if (state !== undefined) await keptInventory(answers);
  const items: InventoryLine[] = [];
  for await (const device of answers.firstDevices(filter, limit + 1)) {
    if (items.length === limit) return { items, next: device.index };
    items.push(device);
  }
  return { items };
}

function stateIfUnlisted({ state, certificate }: DeviceReport, answers: FleetAnswers): DeviceState {
  if (!ON_LEDGER.has(state)) return state;
  // After a warning, the validators may not have reported the certificate.
  return stateOf(undefined, certificate ?? (answers.warnings().length > 0 ? undefined : null), answers.now);
}

const isCode = (error: unknown, code: string): boolean => error instanceof SwarmkeepError && error.code === code;

function foundOf({ index, serialNumber, name }: KnownDevice): Found {
  const names = [...new Set([serialNumber, name])].filter((text) => text !== null).join(", ");
  const cut = names.length > TITLE_LENGTH ? `${names.slice(0, TITLE_LENGTH)}…` : names;
  return { kind: "Device", title: `Device ${index}${cut === "" ? "" : `: ${cut}`}`, path: `/devices/${index}` };
}

export const view: ViewServer = {
  manifest,
  routes: [
    {
      path: "/inventory",
      about:
        "Numbers of the registrar's devices by state and fleet. Private: needs the explorer's key as a bearer token",
      answer: (context) => answered(context, keptInventory),
    },
    {
      path: "/inventory/names",
      about: "The names of the registrar's fleets, and of some of its devices. Private",
      parameters: {
        devices: matching("indexes of the devices", {
          wanted: `at most ${NAMES_AT_ONCE} whole numbers, separated by commas`,
          pattern: new RegExp(`^\\d{1,13}(,\\d{1,13}){0,${NAMES_AT_ONCE - 1}}$`),
        }),
      },
      answer: (context, query) =>
        answered(context, async (answers): Promise<Names> => {
          const indexes = query.text("devices")?.split(",").map(Number) ?? [];
          return { labels: Object.fromEntries(await namesOf(answers, indexes)) };
        }),
    },
    {
      path: "/inventory/swarm",
      about: "The registrar's names and states for the cells of `/swarm`. Private",
      missing: "`fleet` has no device at the position `from`",
      parameters: PART_PARAMETERS,
      answer: (context, query) =>
        answered(context, (answers) => keptSwarm(answers, foldedClusters(context.database, query))),
    },
    {
      path: "/inventory/devices",
      about:
        "The registrar's devices with their names, certificates and refusals. Private, and not available as a file",
      parameters: {
        q: anyText("part of any cell of the inventory, or a MAC address in any spelling"),
        state: oneOf("devices to select", Object.keys(SELECTIONS)),
        fleet: wholeNumber("number of their fleet"),
        limit: wholeNumber("number of items on a page", { least: 1, most: MAXIMUM_LIMIT, otherwise: "50" }),
        cursor: wholeNumber("`next` of the previous page"),
      },
      answer: (context, query) => answered(context, (answers) => pageOf(answers, query)),
    },
    {
      path: "/inventory/devices/:index",
      about: "Everything that the registrar knows of a device, as `fleet show` has it. Private",
      missing: "the registrar has no such device",
      parameters: { index: DEVICE },
      answer: (context, query) =>
        answered(context, async (answers): Promise<InventoryDetail> => {
          const index = query.number("index");
          const device = await answers.report(index).catch((error: unknown) => {
            throw isCode(error, "no-such-device") ? notFound(`device ${index} of this registrar`) : error;
          });
          return { device, stateIfUnlisted: stateIfUnlisted(device, answers), ...basisOf(answers) };
        }),
    },
  ],
  async searchPrivately(context, text, hasOthers) {
    const list = (title: string): Found => ({
      kind: "Inventory",
      title,
      path: `/inventory?q=${encodeURIComponent(text)}`,
    });
    try {
      return [await answered(context, async (answers) => foundOf(await answers.find(text)))];
    } catch (error) {
      if (isCode(error, "ambiguous-device")) return [list("Inventory: this text has more than one meaning")];
      // Fall back to a link to the list, which matches partial names and reports other errors itself.
      return hasOthers ? [] : [list("Inventory: search all columns")];
    }
  },
};
