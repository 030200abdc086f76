/** The archives of stored meshes reveal nothing of the file system or the users of the machine that wrote them. */
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { basename } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";

import { expect } from "chai";
import { packTar, unpackTar } from "modern-tar";

import { STORED_AT, VERSIONS, archiveOf } from "./archives.js";

/** Paths below the usual top folders of Linux, macOS and Windows. Any slash would also match routes and base64. */
const MACHINE_PATH =
  /\/(?:tmp|home|root|work|workspaces?|var|usr|opt|mnt|srv|etc|run|Users|private)\/[\w./-]+|[A-Z]:\\+Users\\/g;

/** Returns the paths, links and owners in a tar archive and its backups. Databases are searched with their free pages. */
async function tracesIn(tar: Uint8Array): Promise<string[]> {
  const found: string[] = [];
  for (const { header, data } of await unpackTar(tar)) {
    const { name, uid, gid, uname, gname, linkname } = header;
    const content = Buffer.from(data ?? []);
    const traces = [
      ...[uid, gid, uname, gname, linkname].filter((value) => value && value !== "root"),
      ...(`${name} ${content.toString("latin1")}`.match(MACHINE_PATH) ?? []),
      ...(name.endsWith(".backup") ? await tracesIn(gunzipSync(content)) : []),
    ];
    found.push(...traces.map((trace) => `${name}: ${trace}`));
  }
  return found;
}

describe("the archives of stored meshes", () => {
  it("belong to the released versions", () => {
    const files = readdirSync(new URL(".", import.meta.url)).filter((name) => name.endsWith(".xz"));
    expect(files).to.have.members(VERSIONS.map((version) => basename(archiveOf(version))));
  });

  it("are searched by a check that finds an owner, and a path inside a backup", async () => {
    const tarOf = (name: string, body: Uint8Array, uname = "root"): Promise<Uint8Array> =>
      packTar([{ header: { name, size: body.length, uname }, body }]);
    const backup = gzipSync(await tarOf("index.sqlite", Buffer.from("\0text/home/ada/mesh\0")));
    expect(await tracesIn(await tarOf("a.backup", backup, "ada"))).to.deep.equal([
      "a.backup: ada",
      "a.backup: index.sqlite: /home/ada/mesh",
    ]);
  });

  for (const version of VERSIONS) {
    const tar = (): Buffer => execFileSync("xz", ["-dc", archiveOf(version)], { maxBuffer: 64 << 20 });

    it(`contain no path or user of a machine in ${version}`, async () => {
      expect(await tracesIn(tar())).to.deep.equal([]);
    });

    it(`end at the recorded time in ${version}`, async () => {
      const last = Math.max(...(await unpackTar(tar())).map(({ header }) => Number(header.mtime)));
      expect(Date.parse(STORED_AT[version]) - last).to.be.within(0, 60_000);
    });
  }
});
