/** Causes each kind of fault. Ending a fault removes its cause, and repairs nothing that the mesh should repair itself. */
import { copyFile, rm, statfs, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { openNodeFolder } from "../../../src/chain/node-folder.js";
import { chainStatus } from "../../../src/chain/operation.js";
import { command, succeed } from "../processes.js";
import { eventually } from "../waiting.js";
import { approveUntilSigning } from "./approving.js";
import { type Consortium, publishAddresses } from "./consortium.js";
import type { Behaviour } from "./endpoint-proxy.js";
import type { Fault, Kind, Variant } from "./plan.js";
import { type Service, signalAll } from "./service.js";
import type { Site } from "./site.js";

type Heal = () => unknown;
type Causes = { [K in Kind]: (site: Site, variant: Variant<K>, consortium: Consortium) => Promise<Heal> };

/** A disk cannot shrink below its content, which grows meanwhile. A file takes up this margin. */
const MARGIN_BYTES = 16 << 20;

async function kill(...services: Service[]): Promise<Heal> {
  await Promise.all(services.map((service) => service.kill()));
  return () => services.forEach((service) => service.start());
}

async function falsify(site: Site, behaviour: Behaviour): Promise<Heal> {
  site.setEndpoint(behaviour);
  return () => site.setEndpoint("honest");
}

function pidsOf({ node, validator }: Site, target: Variant<"pause">): number[] {
  if (target === "site") return [...node.pids(), ...validator.pids()];
  return target === "validator" ? validator.pids() : node.pids(target);
}

const CAUSES: Causes = {
  async kill(site, target) {
    const { node, validator } = site;
    if (target === "site") return kill(node, validator);
    if (target === "validator") return kill(validator);
    if (target === "bridge") {
      await node.kill(node.pids().slice(0, 1));
      return () => node.start();
    }
    // The node restarts its engines by itself.
    signalAll(pidsOf(site, target), "SIGKILL");
    return () => undefined;
  },

  async pause(site, target) {
    const pids = pidsOf(site, target);
    signalAll(pids, "SIGSTOP");
    return () => signalAll(pids, "SIGCONT");
  },

  async partition(site, extent, { network, sites }) {
    const others = [...sites.slice(site.number), ...sites.slice(0, site.number - 1)].map(({ host }) => host);
    const cut = { "from all": [network.host(1), ...others], "from sites": others, "from one site": others.slice(0, 1) };
    await network.partition([site.host], cut[extent]);
    return () => network.heal();
  },

  async delay({ host }, milliseconds, { network }) {
    network.delay(host, milliseconds);
    return () => network.delay(host, 0);
  },

  async "full disk"(site) {
    const { blocks, bfree, bsize } = await statfs(site.disk);
    const filler = join(site.disk, "filler");
    await site.resizeDisk((blocks - bfree) * bsize + MARGIN_BYTES);
    await writeFile(filler, Buffer.alloc(4 * MARGIN_BYTES)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOSPC") throw error;
    });
    return () => site.resizeDisk().then(() => rm(filler));
  },

  async "wrong clock"(site, seconds) {
    await site.setClock(seconds);
    return () => site.setClock(0);
  },

  async "lost folder"(site, folder, { sites }) {
    const { node, validator, data, backup } = site;
    const start = await kill(...{ site: [node, validator], "chain/data": [node], issued: [validator] }[folder]);
    await rm(folder === "site" ? data : join(data, folder), { recursive: true, maxRetries: 5 });
    if (folder !== "site") return start;
    return async () => {
      // Only the backup, which is as old as the mesh, still has the site's keys.
      await succeed(["restore", backup, "--data", data]);
      start();
      // Not awaited, so that the wait counts towards the site's recovery, whose failure the checker reports.
      approveUntilSigning(site, sites).catch(console.log);
    };
  },

  async pruning(site) {
    await site.node.stop();
    await site.prune();
    site.node.start();
    return () => undefined;
  },

  async restart({ node }) {
    await node.stop();
    return () => node.start();
  },

  async repair(site, repair, { sites }) {
    const { node, data } = site;
    await node.stop();
    await rm(join(data, repair === "geth" ? "chain/data/geth" : "chain/data"), { recursive: true });
    if (repair === "geth") return () => node.start();
    return async () => {
      const other = sites.find((one) => one !== site && one.node.pids().length > 0) as Site;
      const { nodes } = await chainStatus(await openNodeFolder(other.data));
      node.start([`--vote-from=${Math.max(...nodes.map(({ height = 0 }) => height)) + 1}`]);
    };
  },

  async replacement(site, _, { sites, chainFile }) {
    const { node, validator, data, backup } = site;
    const others = sites.filter((one) => one !== site);
    await node.kill();
    await rm(join(data, "chain"), { recursive: true, maxRetries: 5 });
    return async () => {
      await validator.stop();
      await site.initialise();
      validator.start();
      node.start();
      const words = ["chain", "replace", `site-${site.number}`, "--member", join(data, "member.json"), "--yes"];
      for (const other of others) {
        await eventually("an approval", async () => {
          const { code, stderr } = await command([...words, "--data", other.data], {}, other.host).ended;
          if (code !== 0) throw new Error(stderr);
          return true;
        });
      }
      await eventually("the new node votes", async () => (await site.votedHeight()) > 0 || undefined, 300);
      // A later restoration needs the new roster and the new keys.
      await copyFile(join(data, "chain/chain.json"), chainFile);
      await rm(backup);
      await succeed(["backup", "--data", data, "--out", backup]);
    };
  },

  async "new address"({ host }, _, { sites }) {
    await host.move();
    await publishAddresses(sites);
    return () => undefined;
  },

  "lagging endpoint": falsify,
  "lying endpoint": falsify,
};

/** Returns the function that ends the fault. */
export function inject<K extends Kind>(consortium: Consortium, { kind, variant, site }: Fault<K>): Promise<Heal> {
  return CAUSES[kind](consortium.sites[site - 1] as Site, variant, consortium);
}
