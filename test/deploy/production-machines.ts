/** The Debian containers of production.soak.ts, each with a name and an address of its own. */
import { copyFileSync, existsSync, readdirSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";

import { scratchFolder } from "../base/runtime/scratch.js";
import { Container } from "./container.js";
import { copyMachine, debianImage } from "./debian-image.js";
import { type Host, PrivateNetwork } from "./private-network.js";

const PACKAGES = process.env["SWARMKEEP_PACKAGES"] || "packages";

/** Returns the path of a package that `npm run package` has built. */
export function packageFile(name: string): string {
  const files = existsSync(PACKAGES) ? readdirSync(PACKAGES) : [];
  const found = files.filter((file) => file.startsWith(`${name}_`) && file.endsWith("_amd64.deb"));
  if (found.length !== 1) throw new Error(`${PACKAGES} needs one package ${name}: run npm run package`);
  return join(PACKAGES, found[0] as string);
}

export class Machines {
  readonly #network: PrivateNetwork;
  readonly #folder: string;
  readonly #hosts: ReadonlyMap<string, Host>;
  readonly #containers = new Map<string, Container>();

  private constructor(network: PrivateNetwork, folder: string, hosts: ReadonlyMap<string, Host>) {
    this.#network = network;
    this.#folder = folder;
    this.#hosts = hosts;
  }

  /** @param names of all machines that will be on the network; each is `NAME.example` there */
  static async create(names: readonly string[]): Promise<Machines> {
    const [network, hosts] = [await PrivateNetwork.create(), new Map<string, Host>()];
    for (const name of names) hosts.set(name, await network.addHost());
    return new Machines(network, await scratchFolder(), hosts);
  }

  get all(): [string, Container][] {
    return [...this.#containers];
  }

  get(name: string): Container {
    const container = this.#containers.get(name);
    if (container === undefined) throw new Error(`there is no machine ${name}`);
    return container;
  }

  /** Boots a clean Debian with the files of these packages in root's home folder. */
  async addClean(name: string, packages: readonly string[]): Promise<Container> {
    const container = await this.#add(name, await debianImage());
    for (const file of packages.map(packageFile)) copyFileSync(file, join(container.root, "root", basename(file)));
    await container.boot();
    return container;
  }

  /** Copies a stopped machine's disk into a machine without a network, which has yet to boot. */
  addCopy(name: string, original: string): Promise<Container> {
    return this.#add(name, this.get(original).root);
  }

  async close(): Promise<void> {
    await Promise.all(this.all.map(([, container]) => container.stop()));
    this.#network.close();
  }

  async #add(name: string, source: string): Promise<Container> {
    const [root, host] = [join(this.#folder, name), this.#hosts.get(name)];
    await copyMachine(source, root, name);
    const entries = [...this.#hosts].map(([other, { address }]) => `${address} ${other}.example\n`);
    // Debian's installer gives a machine's own name a loopback address.
    writeFileSync(join(root, "etc", "hosts"), ["127.0.0.1 localhost\n", `127.0.1.1 ${name}\n`, ...entries].join(""));
    const network = host === undefined ? "--private-network" : `--network-namespace-path=${host.namespace}`;
    const container = new Container(root, [network, "--resolv-conf=off"]);
    this.#containers.set(name, container);
    return container;
  }
}
