/**
 * Removes a deployment's journal after a restart of the development node. The task `ignition deploy` does this itself,
 * but `ignition.deploy` would resume the journal, and return contracts that no longer exist. Both use one record of node
 * instances, so each keeps the other's deployments.
 */
import { existsSync } from "node:fs";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";

import { resolveDeploymentId } from "@nomicfoundation/hardhat-ignition/helpers";
import type { ProjectPathsConfig } from "hardhat/types/config";
import type { NetworkConnection } from "hardhat/types/network";

import * as v from "../../base/encoding/schema.js";
import {
  PUBLIC_FILE,
  PUBLIC_FOLDER,
  makeFolder,
  readIfPresent,
  writeAtomically,
} from "../../base/runtime/atomic-file.js";

/** The only chain whose journals Ignition removes. */
const HARDHAT_CHAIN = 31_337;
/** Ignition's file in Hardhat's cache folder, which maps deployment ids to node instances. */
const INSTANCES = ".hardhat-network-instances.json";

/** A journal begins with its chain's id. One that cannot be read counts as another chain's. */
async function isOfOtherChain(deployment: string): Promise<boolean> {
  const path = join(deployment, "journal.jsonl");
  const [first] = existsSync(path) ? (await readFile(path, "utf8")).trimStart().split("\n", 1) : [];
  return Boolean(first) && v.fieldsOf(v.tryJson(v.unknown(), first))["chainId"] !== HARDHAT_CHAIN;
}

export async function forgetPreviousNode(
  { provider, networkConfig }: Pick<NetworkConnection<string>, "provider" | "networkConfig">,
  paths: ProjectPathsConfig,
  givenId: string | undefined,
): Promise<void> {
  if (networkConfig.type !== "http") return;
  if (Number(await provider.request({ method: "eth_chainId" })) !== HARDHAT_CHAIN) return;
  const { instanceId } = v.fieldsOf(await provider.request({ method: "hardhat_metadata" }).catch(() => undefined));
  if (typeof instanceId !== "string") return;

  const id = resolveDeploymentId(givenId, HARDHAT_CHAIN);
  const path = join(paths.cache, INSTANCES);
  const content = await readIfPresent(path);
  const instances = content === undefined ? {} : v.readJson(v.record(v.string()), content, v.unexpected(path));
  if (instances[id] === instanceId) return;
  const deployment = join(paths.ignition, "deployments", id);
  // The id may be that of a production deployment, which Ignition then refuses to resume here.
  if (await isOfOtherChain(deployment)) return;
  await rm(deployment, { recursive: true, force: true });
  await makeFolder(paths.cache, PUBLIC_FOLDER);
  await writeAtomically(path, JSON.stringify({ ...instances, [id]: instanceId }), PUBLIC_FILE);
}
