/**
 * Mount points of the transit engine. Mounts from `--vault-mount` serve the folder's keys under their own names. A
 * mount enabled through the API has separate keys, as in Vault: key `k` at `team/sops` is stored as `team@sops@@k`,
 * which cannot collide with a version's name.
 */
import * as v from "../../base/encoding/schema.js";
import type { KeyFolder } from "../client/key-folder.js";
import { readTransitFile, writeTransitFile } from "./settings.js";
import { TransitError, quoted } from "./values.js";

export const DEFAULT_MOUNT = "transit";
const FILE = "mounts.json";
const MAXIMUM_MOUNTS = 256;
const MAXIMUM_DESCRIPTION = 256;

export interface Mount {
  /** The mount path, without leading or trailing slash. */
  readonly path: string;
  readonly description: string;
  /** Prefix of this mount's key names in the folder. Empty for mounts from `--vault-mount`. */
  readonly prefix: string;
  /** Prefix of this mount's key names in the token file. */
  readonly scope: string;
  /** Whether `encrypt` creates a missing key. */
  readonly upserts: boolean;
}

interface Stored {
  readonly enabled: readonly { readonly path: string; readonly description: string }[];
  /** The `scope` of each mount in which `encrypt` must not create missing keys. */
  readonly withoutUpsert: readonly string[];
}

/** Returns why a mount cannot have this path beside the others. */
export function mountProblem(path: string, others: readonly string[]): string | undefined {
  if (path.length > 32 || !/^[A-Za-z0-9][\w.-]*(\/\w[\w.-]*)*$/.test(path)) {
    return `invalid path ${quoted(path)}: use up to 32 letters, digits, dots, hyphens, underscores and slashes`;
  }
  if (/^(sys|auth|audit|cubbyhole|identity)(\/|$)/.test(path)) return `cannot mount "${path}/"`;
  const taken = others.find((other) => `${other}/`.startsWith(`${path}/`) || path.startsWith(`${other}/`));
  return taken && `path is already in use at ${taken}/`;
}

const MOUNT = v.looseObject({
  path: v.text("a path", (path) => mountProblem(path, []) === undefined),
  description: v.string(),
});
const STORED = v.looseObject({
  enabled: v.list(MOUNT, MAXIMUM_MOUNTS),
  withoutUpsert: v.list(v.string(), MAXIMUM_MOUNTS + 1),
});

export class Mounts {
  readonly #folder: KeyFolder;
  readonly #own: readonly string[];

  /** @param own the operator's paths, which hide enabled mounts that they overlap */
  constructor(folder: KeyFolder, own: readonly string[]) {
    this.#folder = folder;
    this.#own = own;
  }

  /**
   * Returns all mounts: those from `--vault-mount`, and those enabled through the API.
   * @throws SwarmkeepError `transit-settings`
   */
  async all(): Promise<Mount[]> {
    const { enabled, withoutUpsert } = await this.#read();
    const own = this.#own.map((path) => ({ path, description: "", prefix: "", scope: "" }));
    const others = enabled
      .filter(({ path }) => mountProblem(path, this.#own) === undefined)
      .map((one) => ({ ...one, prefix: `${one.path.replaceAll("/", "@")}@@`, scope: `${one.path}/` }));
    return [...own, ...others].map((one) => ({ ...one, upserts: !withoutUpsert.includes(one.scope) }));
  }

  /** Returns the mount that contains a request path. */
  async of(path: string): Promise<Mount | undefined> {
    return (await this.all()).find((mount) => `${path}/`.startsWith(`${mount.path}/`));
  }

  /**
   * Adds a mount at `path`.
   * @throws TransitError
   */
  enable(path: string, description: string): Promise<void> {
    return this.#change((stored) => {
      const problem = mountProblem(path, [...this.#own, ...stored.enabled.map((one) => one.path)]);
      if (problem !== undefined) throw new TransitError(problem);
      if (description.length > MAXIMUM_DESCRIPTION)
        throw new TransitError(`description has more than ${MAXIMUM_DESCRIPTION} characters`);
      if (stored.enabled.length >= MAXIMUM_MOUNTS)
        throw new TransitError(`there are ${MAXIMUM_MOUNTS} mounts: disable one`);
      return { ...stored, enabled: [...stored.enabled, { path, description }] };
    });
  }

  /**
   * Disables a mount. @throws TransitError if it comes from `--vault-mount`, or still has keys, which Vault would
   * destroy
   */
  disable({ path, prefix, scope }: Mount): Promise<void> {
    return this.#change(async ({ enabled, withoutUpsert }) => {
      if (prefix === "") throw new TransitError(`${path}/ is set by the agent's option --vault-mount`);
      if ((await this.#folder.names()).some((name) => name.startsWith(prefix))) {
        throw new TransitError(`${path}/ has keys: delete them first with \`swarmkeep keys delete\``);
      }
      return {
        enabled: enabled.filter((one) => one.path !== path),
        withoutUpsert: withoutUpsert.filter((one) => one !== scope),
      };
    });
  }

  setUpserts({ scope }: Mount, upserts: boolean): Promise<void> {
    return this.#change((stored) => {
      const others = stored.withoutUpsert.filter((one) => one !== scope);
      return { ...stored, withoutUpsert: upserts ? others : [...others, scope] };
    });
  }

  #change(next: (stored: Stored) => Stored | Promise<Stored>): Promise<void> {
    return this.#folder.alone(async () => writeTransitFile(this.#folder, FILE, await next(await this.#read())));
  }

  async #read(): Promise<Stored> {
    return (await readTransitFile(STORED, this.#folder, FILE)) ?? { enabled: [], withoutUpsert: [] };
  }
}
