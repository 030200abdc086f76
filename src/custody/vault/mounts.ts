/**
 * Paths of the transit engine. The operator's paths serve the keys of the folder under their own names. A mount that is enabled through
 * the API has separate keys, as in Vault: `k` at `team/sops` is `team@sops@@k` in the folder, which no version of a key can be named.
 */
import type { KeyFolder } from "../client/key-folder.js";
import { readTransitFile, writeTransitFile } from "./settings.js";
import { TransitError, quoted } from "./values.js";

export const DEFAULT_MOUNT = "transit";
const FILE = "mounts.json";
const MAXIMUM_MOUNTS = 256;
const MAXIMUM_DESCRIPTION = 256;

export interface Mount {
  /** Without a slash at either end. */
  readonly path: string;
  readonly description: string;
  /** Precedes the names of its keys in the folder; empty for the operator's paths. */
  readonly prefix: string;
  /** Precedes them in the file of tokens. */
  readonly scope: string;
  /** Whether `encrypt` creates a missing key. */
  readonly upserts: boolean;
}

interface Stored {
  readonly enabled: readonly { readonly path: string; readonly description: string }[];
  /** Scopes of mounts. */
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

export class Mounts {
  readonly #folder: KeyFolder;
  readonly #own: readonly string[];

  /** @param own the operator's paths, which hide enabled mounts that they overlap */
  constructor(folder: KeyFolder, own: readonly string[]) {
    this.#folder = folder;
    this.#own = own;
  }

  /** @throws SwarmkeepError `transit-settings` */
  async all(): Promise<Mount[]> {
    const { enabled, withoutUpsert } = await this.#read();
    const own = this.#own.map((path) => ({ path, description: "", prefix: "", scope: "" }));
    const others = enabled
      .filter(({ path }) => mountProblem(path, this.#own) === undefined)
      .map((one) => ({ ...one, prefix: `${one.path.replaceAll("/", "@")}@@`, scope: `${one.path}/` }));
    return [...own, ...others].map((one) => ({ ...one, upserts: !withoutUpsert.includes(one.scope) }));
  }

  /** The mount that has a path at or below it. */
  async of(path: string): Promise<Mount | undefined> {
    return (await this.all()).find((mount) => `${path}/`.startsWith(`${mount.path}/`));
  }

  /** @throws TransitError */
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

  /** @throws TransitError for a mount of the operator, or one with keys: Vault would destroy them */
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
    const fields = await readTransitFile(this.#folder, FILE);
    const enabled = (fields?.objects("enabled", MAXIMUM_MOUNTS) ?? []).map((one) => ({
      path: one.text("path", "a path", (path) => mountProblem(path, []) === undefined),
      description: one.text("description", "a text", () => true),
    }));
    return { enabled, withoutUpsert: fields?.texts("withoutUpsert", MAXIMUM_MOUNTS + 1) ?? [] };
  }
}
