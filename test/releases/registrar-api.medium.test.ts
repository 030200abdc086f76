/** Clients that were generated for the last release keep working. A line leaves the list only with a line in the upgrade checklist. */
import { readFileSync } from "node:fs";

import { expect } from "chai";

import { apiSurface } from "./api-surface.js";

const RELEASED = readFileSync(new URL("registrar-api.txt", import.meta.url), "utf8")
  .trim()
  .split(/\r?\n/);

describe("the registrar's API", () => {
  it("keeps the routes, fields and values of the last release", () => {
    const present = new Set(apiSurface());
    expect(RELEASED).to.have.length.above(300);
    expect(RELEASED.filter((line) => !present.has(line))).to.deep.equal([]);
  });

  it("requires no further field in a released request", () => {
    const placesOf = (lines: string[]): string[] => lines.map((line) => line.split(" ", 2).join(" "));
    const known = new Set([...placesOf(RELEASED), ...RELEASED.map((line) => line.split(" ")[0])]);
    const added = placesOf(apiSurface()).filter((place) => / request.*\w$/.test(place) && !known.has(place));
    expect(added.filter((place) => known.has(place.replace(/ request:.*|\.\w+$/, "")))).to.deep.equal([]);
  });
});
