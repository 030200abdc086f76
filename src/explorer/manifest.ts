/** Menu headings, grouped by the reader's task. */
export const GROUPS = ["Health", "Devices", "Secrets", "Committees", "Ledger", "Developers"] as const;

/** Description of a view for server and pages. */
export interface Manifest {
  readonly name: string;
  readonly title: string;
  /** Heading in the menu; undefined for a view that is reached only by links. */
  readonly group?: (typeof GROUPS)[number];
  /** Position in the menu, from 0. */
  readonly order?: number;
  /** Set if the view needs a registrar's folder and requires the explorer's access key. */
  readonly isPrivate?: true;
  /** The view's page paths, in matching order. `:name` matches one path segment. */
  readonly paths: readonly string[];
}
