/** Compares and describes distinguished names that other software has written (RFC 5280, section 7.1). */
import { quotedText } from "../../statements/text.js";
import { DER, DerReader, dottedOid, readSequence } from "../der.js";

const SHORT_NAMES: Readonly<Record<string, string>> = {
  "2.5.4.3": "CN",
  "2.5.4.6": "C",
  "2.5.4.7": "L",
  "2.5.4.8": "ST",
  "2.5.4.10": "O",
  "2.5.4.11": "OU",
  "0.9.2342.19200300.100.1.25": "DC",
};

/** Returns the relative names as texts such as `O=Example`. @throws Refusal `malformed` */
function partsOf(name: Uint8Array): string[] {
  const [sets, parts] = [readSequence(name, "name", "parts"), new Array<string>()];
  while (!sets.done) {
    const [set, attributes] = [sets.enter(DER.set, "part"), new Array<string>()];
    while (!set.done) {
      const attribute = set.enter(DER.sequence, "attribute");
      const [type, value] = [dottedOid(attribute.whole(DER.oid)), attribute.any()];
      const content = new DerReader(value, "name").content(value[0] as number);
      // Dropping zeros converts ASCII in BMPString and UniversalString, and the mesh's own names are ASCII.
      attributes.push(`${SHORT_NAMES[type] ?? type}=${new TextDecoder().decode(content.filter(Boolean))}`);
    }
    parts.push(attributes.join("+"));
  }
  return parts;
}

/** Returns a name as a text such as `O=Example, CN=Root`. @throws Refusal `malformed` */
export function nameText(name: Uint8Array): string {
  return partsOf(name).join(", ");
}

/** Returns a name in quotes, for a message. @throws Refusal `malformed` */
export function describeName(name: Uint8Array): string {
  return quotedText(nameText(name));
}

/** Returns whether `name` begins with `base`, regardless of string types, case and spacing. @throws Refusal `malformed` */
export function isWithinName(name: Uint8Array, base: Uint8Array): boolean {
  const [own, outer] = [name, base].map((one) =>
    partsOf(one).map((part) => part.toLowerCase().replaceAll(/\s+/g, " ").replace("= ", "=").trim()),
  ) as [string[], string[]];
  return outer.every((part, position) => part === own[position]);
}
