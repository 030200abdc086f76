/** Connects the parts of a validator for anonymous credentials to its files and the ledger. */
import { AnonymousCredentials__factory } from "../../../../typechain-types/factories/AnonymousCredentials__factory.js";
import { g1FromEip2537 } from "../../../base/crypto/points.js";
import { fromHex0x } from "../../../base/encoding/hex.js";
import { readNewestKey, setKeyData } from "../../ledger/anonymous-credentials.js";
import { g1Bytes } from "../../../ledger/points.js";
import type { TransactionSender } from "../../../ledger/sender.js";
import type { LedgerSource } from "../../../ledger/source.js";
import type { KeyRound } from "../../core/anonymous/key-dealing.js";
import type { DataFolder } from "../../../base/runtime/data-folder.js";
import { domainSeparator } from "../../../base/statements/eip712.js";
import {
  type CalledRoute,
  type Committee,
  type SigningStatus,
  notInOffice,
} from "../../../committee/node/published.js";
import { DealingFiles } from "./dealing-files.js";
import { CredentialIssuer, type CredentialIssuerOptions } from "./issuing.js";
import { KeyKeeper, type KeyKeeperOptions, type KeyLedger } from "./key-keeper.js";
import { credentialRoutes } from "./routes.js";

export interface OpenCredentialsOptions
  extends Omit<CredentialIssuerOptions, "keeper">, Pick<KeyKeeperOptions, "secret" | "peers" | "bls" | "log"> {
  /** The address of the AnonymousCredentials contract. */
  readonly address: string;
  readonly source: LedgerSource;
  readonly sender: TransactionSender;
  readonly folder: DataFolder;
  /** Registers a step for the validator's shutdown. */
  readonly atEnd: (step: () => Promise<void> | void) => void;
}

/** Time for a member to collect dealings and signatures, and for its transaction. */
const STAGGER_SECONDS = 5;

export async function openCredentials(
  options: OpenCredentialsOptions,
): Promise<{ readonly keeper: KeyKeeper; readonly routes: readonly CalledRoute[] }> {
  const { address, signingStatus, folder, atEnd } = options;
  const keeper = new KeyKeeper({
    ...options,
    ledger: keyLedger(address, options),
    identities: (committee) => identitiesOf(signingStatus, committee),
    files: new DealingFiles(await folder.folder("credential-dealings")),
    staggerSeconds: STAGGER_SECONDS,
  });
  atEnd(() => keeper.close());
  const issuer = new CredentialIssuer({ ...options, keeper });
  return { keeper, routes: credentialRoutes(keeper, issuer, signingStatus) };
}

function keyLedger(address: string, { context, source, sender, log }: OpenCredentialsOptions): KeyLedger {
  const { chainId, meshId } = context;
  const contract = AnonymousCredentials__factory.connect(address, source.endpoint.provider);
  return {
    separator: domainSeparator({ chainId, meshId, verifyingContract: fromHex0x(address) }),
    newest: (finalised) => readNewestKey(source, address, finalised),
    has: async (number) => (await contract.newest()).number >= number,
    async set(key, signal) {
      const action = "set the key for anonymous credentials";
      const { transactionHash, gasUsed } = await sender.send({ to: address, data: setKeyData(key), action, signal });
      log.info({ action, number: key.number, transactionHash, gasUsed: gasUsed.toString() }, "sent");
    },
  };
}

/** Returns the members' identity keys as of the start of the epoch, so that all members use the same keys. */
export function identitiesOf(
  { projection, office }: Pick<SigningStatus, "projection" | "office">,
  { accounts, quorum }: Committee,
): KeyRound["identities"] {
  const block = office && projection.takeoverOf(office)?.blockNumber;
  if (block === undefined) throw notInOffice();
  return Array.from({ length: quorum.n }, (_, i) => {
    const keyAt = (at: number) => projection.memberAt(accounts.get(i + 1) ?? "", at)?.contact?.blsKey;
    // After a move, only t members need to be registered at the new contracts when the epoch starts. The others
    // register later with unchanged keys, so use their keys from the block before.
    const key = keyAt(block) ?? keyAt(block - 1);
    return key && g1FromEip2537(g1Bytes(key));
  });
}
