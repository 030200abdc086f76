/** The steps of "Go to production", in the order of the page. */
import { writeFileSync } from "node:fs";

import { expect } from "chai";

import { COMMANDS, MACHINES, PAGE_TEXT, type PageCommand, SITES, blockIn, commandsIn } from "../production-page.js";
import { PACKAGES } from "./machines.js";
import type { ProductionMesh } from "./mesh.js";
import { taskOf } from "./roles.js";

export const GUESTS: readonly string[] = [...SITES, "registrar"];
export const FOUNDERS_FOLDER = "/var/lib/swarmkeep-operator/operator";
export const FINGERPRINT = /^fingerprint +([0-9a-f]{32})$/m;

/** Installs the packages in a machine's home folder, by the page's command for its task. */
export async function installOn(mesh: ProductionMesh, name: string): Promise<void> {
  const command = COMMANDS.find(({ machines }) => machines.some((one) => taskOf(one) === taskOf(name)));
  expect(command?.text).to.match(/^apt install/);
  await mesh.follow(command as PageCommand, [name]);
}

export class Founding {
  /** The commands that have been run, in order. */
  readonly followed: PageCommand[] = [];
  readonly #mesh: ProductionMesh;
  readonly #page: string;

  /** @param page the text of the page in the packages' version */
  constructor(mesh: ProductionMesh, page = PAGE_TEXT) {
    this.#mesh = mesh;
    this.#page = page;
  }

  /** Follows the whole page, from clean machines on. */
  async followAll(packages = PACKAGES): Promise<void> {
    for (const name of MACHINES) await this.#mesh.machines.addClean(name, packages);
    await this.install();
    await this.found();
    await this.addGatewayAndDevice();
    await this.revokeDevice();
    await this.backUp();
  }

  async install(): Promise<void> {
    for (const name of ["swarmkeep-engines", "nginx", "swarmkeep-agent"]) await this.#follow(name);
  }

  /** @param beforeJoining gets the sites' command once they have their invitations @returns the founder's screen */
  async found(beforeJoining?: (join: string) => Promise<void>): Promise<string> {
    const mesh = this.#mesh;
    const founder = mesh.start("founder", this.#next("mesh create").text);
    await founder.shows(/^waiting/m);
    for (const name of GUESTS)
      mesh.carry(`${FOUNDERS_FOLDER}/invitations/${name}.txt`, "founder", [name], "invitation.txt");
    const joins = [this.#next("validator join"), this.#next("fleet join")] as const;
    await beforeJoining?.(joins[0].text);

    const guests = new Map(
      joins.flatMap(({ text, machines }) => machines.map((name) => [name, mesh.start(name, text)])),
    );
    const all = Promise.all([founder, ...guests.values()].map((session) => session.endsWith(0)));
    await Promise.race([founder.shows(/\[y\/N\]/), all]);
    for (const [name, guest] of guests) {
      const fingerprint = await guest.shows(FINGERPRINT);
      expect(founder.screen).to.match(new RegExp(`${name} +${fingerprint}|${fingerprint} +${name} `));
    }
    founder.type("y\r");
    const roots = (await all).map((screen) => /SHA-256 ([0-9a-f]{64})/.exec(screen)?.[1] ?? screen);
    expect(new Set(roots)).to.have.length(1);
    await this.#follow("mesh status");
    const rosters = (await this.#follow("chain status")).map((screen) => /^roster.*/m.exec(screen)?.[0] ?? screen);
    expect(new Set(rosters)).to.have.length(1);
    for (const text of ["validator doctor", "registrar doctor"]) await this.#follow(text);
    return founder.screen;
  }

  async addGatewayAndDevice(): Promise<void> {
    const [mesh, page] = [this.#mesh, this.#page];
    writeFileSync(mesh.pathOn("registrar", "devices.csv"), blockIn("csv", page));
    await this.#follow("fleet add");
    const tokens = (name: string): string[] =>
      mesh.read("registrar", `/var/lib/swarmkeep-registrar/${name}`).split("\n");
    const rows = tokens("tokens.csv");
    writeFileSync(mesh.pathOn("registrar", "gateways.csv"), blockIn("csv", page).replace("M-001", "GW-1"));
    await this.#follow("fleet add gateways");
    rows.push(...tokens("gateway-tokens.csv"));
    for (const [name, serial] of Object.entries({ gateway: "GW-1", device: "M-001" }))
      writeFileSync(mesh.pathOn(name, "token.txt"), `${rows.find((row) => row.includes(serial))}\n`);
    await this.#follow("device join");
    writeFileSync(mesh.pathOn("gateway", /\/etc\/nginx\/[\w./]+/.exec(page)?.[0] ?? ""), blockIn("nginx", page));
    for (const unit of ["swarmkeep-reload", "swarmkeep-device"]) await this.#follow(unit);
    mesh.variables["NAME"] = /[\w.]+\.swarm\.internal/.exec((await this.#follow("device show")).join())?.[0] ?? "";
    await this.#follow("curl");
  }

  async revokeDevice(): Promise<void> {
    for (const text of ["revoke", "curl"]) await this.#follow(text);
  }

  async backUp(): Promise<void> {
    for (const role of ["operator", "validator", "registrar"]) await this.#follow(`${role} backup`);
  }

  /** Returns the page's next command, which has to contain `text`. */
  #next(text: string): PageCommand {
    const command = commandsIn(this.#page)[this.followed.length];
    if (!command?.text.includes(text)) throw new Error(`the page continues with ${command?.text}, not ${text}`);
    this.followed.push(command);
    return command;
  }

  #follow(text: string): Promise<string[]> {
    const command = this.#next(text);
    return this.#mesh.follow(command, command.machines);
  }
}
