/** The ledger node of a founder or a registrar, which only reads. */
import { formatEndpoint, parseEndpoint } from "../base/net/endpoint.js";
import {
  type NodeFolder,
  type NodeOptions,
  type NodeSettings,
  hasNode,
  initialiseNode,
  nodeSettingsOf,
  openNodeFolder,
} from "../chain/node-folder.js";
import { DEFAULT_PORTS, listeningFor } from "./own-address.js";

/**
 * Creates the node, or applies the options to it. Unless they have a host, an existing node keeps its own,
 * which its fingerprint covers.
 * @param ownHost returns the machine's public host
 * @throws SwarmkeepError `bad-endpoint`, `bad-chain-data`
 */
export async function initialiseReader(
  data: string,
  options: NodeOptions & { readonly host?: string | undefined },
  ownHost: () => Promise<string>,
): Promise<NodeFolder> {
  const before = hasNode(data) ? (await openNodeFolder(data)).settings : undefined;
  const known = options.chainEndpoint ?? (options.host === undefined ? before?.endpoint : undefined);
  const host = known === undefined ? (options.host ?? (await ownHost())) : parseEndpoint(known).host;
  const chainListen = options.chainListen ?? before?.listen ?? listeningFor(host, DEFAULT_PORTS.node);
  const kept = chainListen === before?.listen ? known : options.chainEndpoint;
  const chainEndpoint = kept ?? formatEndpoint({ host, port: parseEndpoint(chainListen).port });
  const settings = await nodeSettingsOf(data, { ...options, chainListen, chainEndpoint }, chainEndpoint);
  return initialiseNode(data, settings as NodeSettings);
}
