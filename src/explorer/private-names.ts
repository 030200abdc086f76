/** A registrar's names of fleets and devices, as labels for requests that have the access key. */
import { BoundedMap } from "../base/collections/bounded-map.js";
import type { FleetAnswers, KnownDevice } from "../fleet/answers/answers.js";
import { macAddressOf } from "../fleet/inventory/labels.js";
import { type Labels, asLabel } from "./labels.js";
import { fleetLabelsOf } from "./registrar-access.js";
import type { ViewContext } from "./view.js";

/** Number of devices that one text of a search finds. */
const FOUND_DEVICES = 50;
/** Number of a search's words that are also looked up singly. */
const WORDS = 4;
const KEPT_SEARCHES = 16;

/** Caches searches for each view of the registrar's data, since a list repeats its search for every page and block. */
const searches = new WeakMap<FleetAnswers, BoundedMap<string, Promise<readonly KnownDevice[]>>>();

function keptSearch(answers: FleetAnswers, texts: readonly string[]): Promise<readonly KnownDevice[]> {
  const kept = searches.get(answers) ?? new BoundedMap(KEPT_SEARCHES);
  searches.set(answers, kept);
  return kept.remember(JSON.stringify(texts), () => answers.search(texts, FOUND_DEVICES));
}

/** Adds names to the operator's labels, which take precedence. */
export function withNames(labels: Labels, names: Labels): Labels {
  return names.size === 0 ? labels : new Map([...labels, ...[...names].filter(([subject]) => !labels.has(subject))]);
}

/** Returns the labels of all fleets, and of the devices that have a name or a serial number. */
export async function namesOf(answers: FleetAnswers, indexes: readonly number[]): Promise<Labels> {
  const devices = (await answers.known(indexes)).flatMap(({ index, name, serialNumber }) => {
    const label = name ?? serialNumber;
    return label === null ? [] : [[`device ${index}`, asLabel(label)] as const];
  });
  return new Map([...fleetLabelsOf(answers), ...devices]);
}

/** Labels a device with its name, and with its other labels if the search has found one of these. */
function foundLabel({ name, serialNumber, mac }: KnownDevice, texts: readonly string[]): string {
  const isFound = (label: string): boolean => texts.some((text) => label.toLowerCase().includes(text.toLowerCase()));
  const asTyped = texts.find((text) => macAddressOf(text) === mac) ?? mac;
  const labels = [...new Set([name, serialNumber, asTyped])].filter((label) => label !== null);
  return labels
    .filter((label, i) => i === 0 || isFound(label))
    .map(asLabel)
    .join(", ");
}

/**
 * Returns the labels with which a text is searched: those of the context, and with the access key the fleets and the
 * matching devices of the registrar.
 * @param words parts of the text that may each be a name
 */
export async function labelsFor(
  { labels, registrar }: ViewContext,
  given: string = "",
  words: readonly string[] = given.split(/\s+/).slice(0, WORDS),
): Promise<Labels> {
  const text = given.trim();
  if (registrar === undefined || text === "") return labels;
  const texts = [...new Set([text, ...words])].filter((one) => one !== "");
  try {
    return await registrar.use(async (answers) => {
      const found = await keptSearch(answers, texts);
      const devices = found.map((one) => [`device ${one.index}`, foundLabel(one, texts)] as const);
      return withNames(labels, new Map([...fleetLabelsOf(answers), ...devices]));
    });
  } catch {
    // The index can be searched while the node or the folder is unavailable. The page Inventory reports the reason.
    return labels;
  }
}
