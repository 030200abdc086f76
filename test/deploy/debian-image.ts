/** The files of a minimal Debian 12 with systemd. They are made once, for all checkouts of a user. */
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";

import { run } from "../tools.js";

const INSTALLED = ["systemd", "systemd-sysv", "dbus", "curl", "procps", "libatomic1"];
/** These wait in apt's cache, so that a container without the internet can install them. */
const DOWNLOADED = ["nginx", "tpm2-tools"];
const BUILD_SECONDS = 1_800;

async function succeed(program: string, ...words: string[]): Promise<void> {
  const { code, stdout, stderr } = await run(program, words, undefined, BUILD_SECONDS);
  if (code !== 0) throw new Error(`${program} ${words.join(" ")} has failed:\n${stdout.slice(-2_000)}${stderr}`);
}

/** Returns the image's folder. The first call needs debootstrap and Debian's archive. */
export async function debianImage(): Promise<string> {
  const cache = process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache");
  const image = join(cache, "swarmkeep-tests", ["debian-12", ...INSTALLED, ...DOWNLOADED].join("-"));
  if (existsSync(image)) return image;
  const draft = `${image}.draft`;
  mkdirSync(dirname(image), { recursive: true });
  rmSync(draft, { recursive: true, force: true });
  // In a mount namespace, so that an interrupted run leaves no mount below the folder.
  await succeed("unshare", "--mount", "debootstrap", "--variant=minbase", `--include=${INSTALLED}`, "bookworm", draft);
  await succeed("cp", "--dereference", "/etc/hosts", join(draft, "etc"));
  for (const words of [["clean"], ["update"], ["install", "--yes", "--download-only", ...DOWNLOADED]])
    await succeed("chroot", draft, "apt-get", ...words);
  renameSync(draft, image);
  return image;
}

/** Copies the files of an image or a stopped machine to the new folder `root`, as a machine with the given name. */
export async function copyMachine(source: string, root: string, name: string): Promise<void> {
  await succeed("cp", "--archive", "--reflink=auto", source, root);
  writeFileSync(join(root, "etc", "machine-id"), `${randomBytes(16).toString("hex")}\n`);
  writeFileSync(join(root, "etc", "hostname"), `${name}\n`);
  writeFileSync(join(root, "etc", "resolv.conf"), "");
}
