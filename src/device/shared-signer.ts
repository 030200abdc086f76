/** Signs messages while another process has the device's folder: without its lock, and without writing to it. */
import { equalBytes } from "../base/crypto/bytes.js";
import { openSealedKeystore } from "../ca/client/provisioning/keystore.js";
import { openDeviceStore } from "./store.js";
import { type Agent, type AgentOptions, createAgent } from "./agent.js";
import { type OpenOptions, loadChecks, openNearby, tlsTransport, withStoredEvidence } from "./open.js";

/**
 * Returns `Agent.signMessage` for a folder that is in use. A renewal can erase the key of the certificate that was just
 * read, or bring group keys that the bundle did not have. A failure is therefore repeated, with all files read again,
 * if the certificate has changed meanwhile.
 * @param replaced for tests
 */
export function sharedSigner(
  path: string,
  passphrase: string,
  { discover }: Pick<OpenOptions, "discover"> = {},
  replaced: Partial<Pick<AgentOptions, "transport" | "clock">> = {},
): Agent["signMessage"] {
  return async (content, options) => {
    const store = await openDeviceStore(path, { isShared: true });
    const checks = await loadChecks();
    for (;;) {
      const before = await store.certificate();
      const machine = withStoredEvidence(store, await openSealedKeystore(store.folder, passphrase));
      let agent: Agent | undefined;
      try {
        const nearby = discover && (await openNearby(store.provisioning, discover));
        const transport = nearby?.transport ?? tlsTransport;
        agent = await createAgent({ store, ...machine, transport, nearby, checks, ...replaced });
        return await agent.signMessage(content, options);
      } catch (error) {
        const after = await store.certificate();
        if (after === undefined || (before !== undefined && equalBytes(before, after))) throw error;
      } finally {
        if (agent === undefined) machine.keystore.close();
        else await agent.close();
      }
    }
  };
}
