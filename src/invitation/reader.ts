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
 * Creates the node, or applies the options to it.
 * @param ownHost returns the machine's public host, unless the options have it
 * @throws SwarmkeepError `bad-endpoint`, `bad-chain-data`
 */
export async function initialiseReader(
  data: string,
  options: NodeOptions,
  ownHost: () => Promise<string>,
): Promise<NodeFolder> {
  const before = hasNode(data) ? (await openNodeFolder(data)).settings.listen : undefined;
  const host = options.chainEndpoint === undefined ? await ownHost() : parseEndpoint(options.chainEndpoint).host;
  const chainListen = options.chainListen ?? before ?? listeningFor(host, DEFAULT_PORTS.node);
  const chainEndpoint = options.chainEndpoint ?? formatEndpoint({ host, port: parseEndpoint(chainListen).port });
  const settings = await nodeSettingsOf(data, { ...options, chainListen, chainEndpoint }, chainEndpoint);
  return initialiseNode(data, settings as NodeSettings);
}
