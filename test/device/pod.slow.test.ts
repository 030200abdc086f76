/** The agent as a user without privileges, with a Secret and volumes as Kubernetes mounts them for an `fsGroup`. */
import { chmodSync, chownSync, mkdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { isReadOnlyIn } from "../../src/base/runtime/volumes.js";
import { encodeJoinToken } from "../../src/ca/client/provisioning/join-token.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { MAIN } from "../cli/command-line.js";
import { type Ran, run } from "../tools.js";
import { PASSPHRASE } from "./device-fixture.js";
import { tokenWithCode } from "./joining/tokens.js";
import { type TlsMesh, startTlsMesh } from "./tls-mesh.js";

const [USER, GROUP] = [1000, 2000];
/** Runs the remaining arguments as the pod's user, in the folder $0, with the mount options $1 for the Secret. */
const POD = `cd "$0" && mount --bind -o "$1" secret secret && shift && HOME=/ exec setpriv --reuid ${USER} --regid ${USER} --groups ${GROUP} "$@"`;

describe("a table of mounts", () => {
  it("gives a file the options of its innermost and latest mount", () => {
    const mounts = ["/my\\040secret ro,nosuid", "/ rw", "/a ro", "/a/b ro", "/a/b rw,errors=remount-ro", "/c/key ro"];
    const table = mounts.map((mount) => `36 35 98:0 / ${mount} - tmpfs tmpfs ro\n`).join("");
    const paths = ["/my secret/key", "/a/key", "/c/key", "/ab/key", "/a/b/key", "/key"];
    expect(paths.filter((path) => isReadOnlyIn(table, path))).to.deep.equal(paths.slice(0, 3));
  });
});

const asUser = ["--mount", "setpriv", "--reuid", `${USER}`, process.execPath, MAIN, "--version"];
const canRunPod = (await run("unshare", asUser)).code === 0;

describe("a pod that is not root", () => {
  if (!canRunPod) return console.warn("The tests of a pod need mount namespaces, and a checkout that others can read.");
  let tls: TlsMesh | undefined;
  let top: string;

  const inPod = (mount: string, ...words: string[]): Promise<Ran> =>
    run("unshare", ["--mount", "sh", "-c", POD, top, mount, process.execPath, MAIN, ...words]);
  const command = (line: string, mount = "ro"): Promise<Ran> =>
    inPod(mount, ...`${line} --data volume --passphrase-file secret/passphrase`.split(" "));
  const joinPod = (mount?: string): Promise<Ran> =>
    command(`device join --token-file secret/token --validator ${tls?.mesh.validator(1).endpoint}`, mount);

  function give(path: string, mode: number, gid = GROUP): void {
    chownSync(join(top, path), 0, gid);
    chmodSync(join(top, path), mode);
  }

  beforeEach(async () => {
    top = await scratchFolder();
    chmodSync(top, 0o755);
    for (const name of ["secret/..1", "volume", "tls"]) mkdirSync(join(top, name), { recursive: true, mode: 0o755 });
    tls ??= await startTlsMesh(4);
    symlinkSync("..1", join(top, "secret/..data"));
    for (const [name, text] of Object.entries({
      passphrase: PASSPHRASE,
      token: encodeJoinToken(tokenWithCode(tls.mesh)),
    })) {
      writeFileSync(join(top, "secret/..1", name), text);
      symlinkSync(`..data/${name}`, join(top, "secret", name));
      give(`secret/${name}`, 0o440);
    }
    mkdirSync(join(top, "volume/lost+found"), { mode: 0o700 });
    give("volume", 0o2775);
    give("tls", 0o2777);
  });
  after(() => tls?.close());
  after(removeScratchFolders);

  it("reads its passphrase from a Secret, and keeps its data and files in volumes of its group", async () => {
    expect(await joinPod()).to.include({ code: 0, stderr: "" });
    expect(await command("device run --once --out tls")).to.include({ code: 0, stderr: "" });
    expect((await command("doctor")).stdout).to.include("all users of this volume have access");
    const key = statSync(join(top, "tls/tls.key"));
    expect([key.uid, key.mode & 0o777]).to.deep.equal([USER, 0o600]);
  });

  it("refuses a passphrase that others can read, or that is not on a read-only mount", async () => {
    expect((await joinPod("rw")).stderr).to.match(/\(passphrase-exposed\)\n {2}Run: chmod 600/);
    give("secret/passphrase", 0o644);
    expect((await joinPod()).stderr).to.match(/\(passphrase-exposed\)\n.*defaultMode.*SWARMKEEP_PASSPHRASE/);
  });

  it("refuses a shared folder that was not given to its group, and names the remedy", async () => {
    give("volume", 0o3777, 0);
    expect((await joinPod()).stderr).to.match(/\(file-forbidden\)\n.*inside it/);
  });
});
