/** The JSON API: all routes with their parameters, errors and examples, from the definitions that the server uses. */
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = { name: "api", title: "API", group: "Developers", order: 110, paths: ["/api"] };

export interface ApiParameter {
  readonly name: string;
  readonly isInPath: boolean;
  readonly about: string;
  /** Valid values. */
  readonly wanted: string;
  readonly otherwise?: string;
}

export interface ApiRoute {
  readonly method: "GET" | "POST";
  /** The path, relative to `/api`. */
  readonly path: string;
  readonly about: string;
  /** The route's own parameters, excluding those common to all lists. */
  readonly parameters: readonly ApiParameter[];
  readonly isList: boolean;
  readonly errors: readonly ApiErrorLine[];
  readonly body?: { readonly about: string; readonly example: unknown };
  /** An example path, filled with values from this mesh; undefined if it has none yet. */
  readonly example?: string;
}

export interface ApiErrorLine {
  readonly status: number;
  readonly code: string;
  readonly when: string;
}

export interface ApiDescription {
  readonly groups: readonly { readonly title: string; readonly routes: readonly ApiRoute[] }[];
  /** Parameters of all lists. */
  readonly lists: readonly ApiParameter[];
  /** Errors of all routes. */
  readonly errors: readonly ApiErrorLine[];
  /** An example request with an invalid value, which demonstrates the error format. */
  readonly refused: string;
  readonly limits: { readonly requests: number; readonly seconds: number; readonly bodyBytes: number };
}
