/** Labels by which people know a device, and the forms in which they are compared. */

export const LABELS = ["serial", "mac", "name"] as const;
export type Label = (typeof LABELS)[number];
export const LABEL_NAMES = { serial: "serial number", mac: "MAC address", name: "name" } as const;

/** The headings that a list had for its labels, in the order of `LABELS`; empty for a label that it lacked. */
export type LabelHeadings = readonly string[];

/** Fills in the headings that a batch lacks from those of a list that updates it. */
export const mergedHeadings = (own: LabelHeadings, listed: LabelHeadings): LabelHeadings =>
  LABELS.map((_, at) => own[at] || (listed[at] ?? ""));

/** Heading of the column with the common names of a former CA. Only a batch that has moved in has it. */
export const FORMER_NAME = "former common name";

const PAIRS = /^[0-9a-f]{1,2}(?:([:\-. ])[0-9a-f]{1,2})(?:\1[0-9a-f]{1,2}){4}(?:(?:\1[0-9a-f]{1,2}){2})?$/;
const GROUPS = /^(?:0x)?(?:[0-9a-f]{4}[:\-. ]?){2,3}[0-9a-f]{4}$|^[0-9a-f]{6}[:-][0-9a-f]{6}$/;

/**
 * Returns an EUI-48 or EUI-64 in the form `02:00:5e:00:00:01`; undefined for any other text. Accepts bytes with colons,
 * hyphens, dots or spaces, also without leading zeros; groups of four or six digits; and plain digits.
 */
export function macAddressOf(text: string): string | undefined {
  const lower = text.trim().toLowerCase();
  const separator = PAIRS.exec(lower)?.[1];
  if (separator !== undefined) {
    return lower
      .split(separator)
      .map((pair) => pair.padStart(2, "0"))
      .join(":");
  }
  return GROUPS.test(lower)
    ? lower
        .replace(/^0x/, "")
        .match(/[0-9a-f]{2}/g)
        ?.join(":")
    : undefined;
}

/**
 * Normalises a label for comparison; undefined if the text is not a valid label. Case, repeated spaces and Unicode
 * composition are ignored. Leading zeros are significant: `002` is not `2`.
 */
export function comparable(label: Label, text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  if (label === "mac") return macAddressOf(text);
  return text.normalize("NFC").trim().replace(/\s+/g, " ").toLowerCase() || undefined;
}

export function isSameLabel(label: Label, one: string | undefined, other: string | undefined): boolean {
  return comparable(label, one) === comparable(label, other);
}
