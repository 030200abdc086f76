/**
 * Sets up twins in a validator (docs/protocol/issuer.md, section 5): the signing of certificate twins and CRL twins,
 * their routes, and the twin of the validator's own certificate.
 */
import { encodeCbor } from "../../../base/encoding/cbor.js";
import { indexParameter } from "../../../base/net/parameters.js";
import type { FileRoute } from "../../../base/net/plain-server.js";
import type { Route, RunningServer } from "../../../base/net/server.js";
import { type CalledRoute, type DaemonHost, expectValidator } from "../../../committee/node/published.js";
import { NO_CHOICE } from "../../core/fleet-issuer.js";
import { MAXIMUM_TWIN_MESSAGE_LENGTH, TWIN_PATH, decodeTwinRequest, encodeTwinAnswer } from "../../core/twin-api.js";
import type { IssuingHost } from "../../../ca/node/issuing/issuing.js";
import type { MemberCertificates } from "../../../ca/node/issuing/member-certificates.js";
import type { ListsToFollow } from "../../../ca/node/revocation/followed-lists.js";
import type { X509Files } from "../../../ca/node/revocation/x509-files.js";
import type { ChainStore } from "../chain-store.js";
import type { FleetIssuers } from "../fleet-issuers.js";
import type { IssuerSigning } from "../signing.js";
import { followedTwins } from "./followed-twins.js";
import { LeafTwins } from "./leaf-twins.js";
import { ListFiles } from "./list-files.js";
import { ListTwins, type ListTwinsOptions } from "./list-twins.js";
import { OwnTwins } from "./own-twins.js";
import type { TwinSource } from "./twin-source.js";
import { waitingRoutes } from "./twin-waits.js";
import type { Roots } from "../../../ca/node/root-news.js";

type OpenRoute = Omit<Route, "admit">;

export interface TwinsOptions extends Pick<ListTwinsOptions, "takeOriginal"> {
  readonly signing: IssuerSigning;
  readonly chain: ChainStore;
  readonly fleets: FleetIssuers;
  readonly originals: X509Files;
  readonly roots?: Roots;
  readonly own: MemberCertificates;
  /** Provides the address of the ACME directory that issues twins. */
  readonly acme: { placeOf(issuer: "p256"): string };
}

export interface TwinsPart {
  readonly source: TwinSource;
  readonly followed: ListsToFollow;
  /** Routes for the validator's main port, including `files` and `open`. */
  readonly routes: readonly CalledRoute[];
  /** Unauthenticated routes that are also served on the EST port, the only port that CoAP gateways know. */
  readonly open: readonly Route[];
  /** Routes for the plain HTTP port. */
  readonly files: readonly FileRoute[];
  /** Makes a server present the twin of this validator's certificate as soon as that twin is available. */
  presentOn(server: Pick<RunningServer, "renew">): void;
  /** Starts the signatures that are due. Returns immediately. */
  advance(): void;
  /** Returns a sentence if an issuer's CRL is overdue. */
  crlWarning(): string | null;
  /** Returns the end of an issuer's newest CRL, in seconds since 1970. */
  crlEnd(issuer: number): number | undefined;
}

export async function openTwins(host: DaemonHost, member: IssuingHost, parts: TwinsOptions): Promise<TwinsPart> {
  const { folder, clock, log } = host;
  const stop = new AbortController();
  host.atEnd(() => stop.abort(new Error("the validator stops")));
  const common = { ...member.issuing, ...parts, clock, log, signal: stop.signal };
  const leaves = new LeafTwins(common);
  const twins = await ListFiles.open(folder.file("crl-twins"), parts.chain, clock);
  const lists = new ListTwins({ ...common, twins, peers: () => member.term().expectOffice().peers });
  parts.originals.onChange(() => lists.advance());
  let own: OwnTwins | undefined;

  const twinRoute: OpenRoute = {
    method: "POST",
    path: TWIN_PATH.twin,
    bodyBytes: MAXIMUM_TWIN_MESSAGE_LENGTH,
    handle: async ({ body, query }) => {
      const { certificate } = decodeTwinRequest(body);
      const { twin, issuer } = await leaves.twinOf(certificate, false, query.has("short"));
      return { body: encodeTwinAnswer({ twin, issuer: issuer.number }) };
    },
  };
  const choiceRoute: OpenRoute = {
    method: "GET",
    path: `${TWIN_PATH.choice}/:index`,
    handle: ({ parameters }) => {
      const { issuer } = parts.fleets.ofDevice(indexParameter(parameters["index"])) ?? NO_CHOICE;
      return { body: encodeCbor(issuer), maximumAge: 1 };
    },
  };
  const files = waitingRoutes(twins, { ...parts, clock });
  const open = [twinRoute, choiceRoute, ...files.map((file): OpenRoute => ({ ...file, method: "GET" }))];
  return {
    source: leaves,
    followed: followedTwins(twins, parts.chain),
    open,
    files,
    routes: [
      ...open,
      { method: "GET", path: TWIN_PATH.acmePlace, handle: () => ({ body: encodeCbor(parts.acme.placeOf("p256")) }) },
      {
        method: "POST",
        path: TWIN_PATH.listResult,
        handle: async ({ body }, caller) => {
          await lists.take(body, expectValidator(caller).account);
          return { body: encodeCbor(null) };
        },
      },
    ],
    presentOn(server) {
      own = new OwnTwins({ ...common, leaves, folder, onShown: (credentials) => server.renew(credentials) });
    },
    crlWarning: () => lists.warning(),
    crlEnd: (issuer) => twins.get({ issuer, isDelta: false })?.until,
    advance() {
      lists.advance();
      void own?.advance();
    },
  };
}
