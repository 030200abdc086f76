/** Parameters of a list in the address bar, so that every view of a list can be linked to, reloaded and downloaded. */
import { go, usePageLocation } from "./navigation.js";

/** Parameters of all lists, as in the API. */
const NAMES = ["q", "from", "to", "account", "fleet", "sort", "order"] as const;

export interface ListParameters {
  /** Query for the API, without "?"; empty if there are no parameters. */
  readonly query: string;
  get(name: string): string;
  /** Empty values remove a parameter. */
  set(changes: Readonly<Record<string, string>>): void;
}

export interface ListNames {
  /** Prefix for the parameter names in the URL, which keeps several lists on one page apart. */
  readonly prefix?: string;
  /** Parameters of this list only. */
  readonly names?: readonly string[];
}

export function useListParameters({ prefix = "", names = [] }: ListNames = {}): ListParameters {
  const { pathname, search } = usePageLocation();
  const inAddress = (name: string): string => `${prefix}${prefix === "" ? "" : "."}${name}`;
  const get = (name: string): string => search.get(inAddress(name)) ?? "";
  const given = new URLSearchParams();
  for (const name of [...NAMES, ...names]) if (get(name) !== "") given.set(name, get(name));
  return {
    query: given.toString(),
    get,
    set(changes) {
      // Read the URL now, since another field may have changed it.
      const next = new URLSearchParams(location.search);
      for (const [name, value] of Object.entries(changes)) {
        if (value === "") next.delete(inAddress(name));
        else next.set(inAddress(name), value);
      }
      const text = next.toString();
      go(`${pathname}${text === "" ? "" : `?${text}`}`, true);
    },
  };
}
