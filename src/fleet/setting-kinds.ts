/** The settings that a registrar derives from the inventory for each device, and checks as validators will. */
import { addressBytes, addressText } from "../base/encoding/ip-address.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { quotedText } from "../base/statements/text.js";
import { commonNameUntil } from "../ca/core/names/common-name.js";
import { imitatesAttribute, labelOfSerial, ownNameUntil } from "../ca/core/names/device-names.js";
import {
  COMMON_NAMES,
  DNS_NAMES,
  IP_ADDRESSES,
  MAXIMUM_LISTED_NAME,
  PROFILE_CELLS,
  type PageKind,
  SERIALS,
} from "../ca/core/names/device-page.js";
import type { RightsBesideHosts } from "../ca/core/names/name-grants.js";
import { badSerials } from "./serial-numbers.js";

/** The settings whose values come from a template: text with headings of the inventory in braces. */
export const TEMPLATED = ["commonNames", "dnsNames", "addresses"] as const;
export type SettingName = "serialNumbers" | "profileCells" | (typeof TEMPLATED)[number];

export interface Setting {
  readonly kind: PageKind;
  /** Whether every device must have a value. Otherwise an empty cell removes the device's value. */
  readonly isRequired: boolean;
  /** Returns the error for a problem with this setting. */
  bad(problem: string): SwarmkeepError;
  /** Returns the value for a device's text. @throws the error of `bad` */
  valueOf(text: string, index: number): string;
  /** Returns the form in which values are compared. */
  keyOf(value: string): string;
  /** Returns when the grant of a value expires. @throws Refusal `name-not-allowed` */
  until?(value: string, rights: RightsBesideHosts): number;
}

function badCommonNames(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the common names cannot be used: ${problem}`, {
    kind: "usage",
    code: "bad-common-name",
    advice:
      "Choose a column or a pattern that gives each device a name of its own, or correct the inventory with `swarmkeep fleet add --update ...` or `swarmkeep fleet inventory`.",
  });
}

function badHosts(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the host names or addresses cannot be used: ${problem}`, {
    kind: "usage",
    code: "bad-host-name",
    advice:
      "Choose another column or pattern with `swarmkeep fleet host-names`, or correct the inventory with `swarmkeep fleet add --update ...` or `swarmkeep fleet inventory`. Every list needs the column, but its cells may be empty.",
  });
}

export function badCells(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the fleet's profile does not fit ${problem}`, {
    kind: "usage",
    code: "bad-profile-cell",
    advice:
      "Correct the cell, or the column's heading in the profile, where serial, mac and name, in lower case, fit any heading of theirs. For registered devices, store cells with `swarmkeep fleet add --update ...` or `swarmkeep fleet inventory`.",
  });
}

/** Returns the text by which a table of cells names its columns; undefined without any. */
export const cellsPattern = (columns: readonly string[]): string | undefined => columns.join("\t") || undefined;
export const columnsIn = (pattern: string | undefined): string[] => pattern?.split("\t") ?? [];

const HOSTS = { isRequired: false, bad: badHosts, until: ownNameUntil } as const;

export const SETTINGS: Readonly<Record<SettingName, Setting>> = {
  serialNumbers: {
    kind: SERIALS,
    isRequired: false,
    bad: badSerials,
    valueOf(text, index) {
      if (!SERIALS.isValue(text))
        throw badSerials(`a certificate cannot contain ${quotedText(text)} of device ${index}`);
      if (imitatesAttribute(text)) throw badSerials(`${quotedText(text)} of device ${index} contains OU= or CN=`);
      return text;
    },
    keyOf: labelOfSerial,
  },
  commonNames: {
    kind: COMMON_NAMES,
    isRequired: true,
    bad: badCommonNames,
    valueOf: (text) => text,
    keyOf: (value) => value.toLowerCase(),
    until: commonNameUntil,
  },
  dnsNames: {
    ...HOSTS,
    kind: DNS_NAMES,
    valueOf(text, index) {
      // Convert only ASCII letters: `toLowerCase` would turn the Kelvin sign (U+212A) into "k".
      const name = text.replace(/[A-Z]/g, (letter) => letter.toLowerCase()).replace(/\.$/, "");
      if (DNS_NAMES.isValue(name)) return name;
      throw badHosts(
        `${quotedText(text)} of device ${index} is not a DNS name of up to ${MAXIMUM_LISTED_NAME} characters in a domain of your own`,
      );
    },
    keyOf: (value) => value,
  },
  addresses: {
    ...HOSTS,
    kind: IP_ADDRESSES,
    valueOf(text, index) {
      const address = addressBytes(text);
      if (address !== undefined) return addressText(address);
      throw badHosts(`${quotedText(text)} of device ${index} is not one IPv4 or IPv6 address`);
    },
    keyOf: (value) => value,
  },
  profileCells: {
    kind: PROFILE_CELLS,
    isRequired: true,
    bad: badCells,
    valueOf: (text) => text,
    keyOf: (value) => value,
  },
};
