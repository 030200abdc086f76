/** Headings of the menu, by what people come for. */
export const GROUPS = ["Health", "Devices", "Secrets", "Committees", "Ledger", "Developers"] as const;

/** Description of a view for server and pages. */
export interface Manifest {
  readonly name: string;
  readonly title: string;
  /** Heading in the menu; undefined for a view that is reached only by links. */
  readonly group?: (typeof GROUPS)[number];
  /** Position in the menu, from 0. */
  readonly order?: number;
  /** Set if it exists only with a registrar's folder, and answers only requests with the explorer's key. */
  readonly isPrivate?: true;
  /** Paths of its pages, in the order of matching; `:name` stands for one segment. */
  readonly paths: readonly string[];
}
