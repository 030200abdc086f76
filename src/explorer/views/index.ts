/** Loads all views: each subfolder is one, so a new view only needs its folder. */
import { readdirSync } from "node:fs";

import type { ViewServer } from "../view.js";

/** Loads all views, in the order in which searches query them. */
export async function loadViews(): Promise<readonly ViewServer[]> {
  const folders = readdirSync(new URL(".", import.meta.url), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name)
    .toSorted();
  return Promise.all(folders.map(async (name) => ((await import(`./${name}/server.js`)) as { view: ViewServer }).view));
}
