/** `swarmkeep device show`: describes a device from its public files. */
import { join } from "node:path";

import { readIfPresent } from "../../base/runtime/atomic-file.js";
import { when } from "../../base/statements/time.js";
import { keyTypeName } from "../../ca/client/provisioning/provisioning.js";
import { currentRoot } from "../../ca/client/roots/device-roots.js";
import { decodeBundle } from "../../ca/core/bundle.js";
import { decodeCertificate } from "../../ca/core/certificate.js";
import { decodeCommitteeList } from "../../ca/core/committee-list.js";
import { decodeDrlProof } from "../../ca/core/drl.js";
import { derOfPem, earlierChainEnd } from "../../device/certificates/x509-files.js";
import { placeOfKey } from "../../device/machine/key-place.js";
import { jointFiles, readCopy, summaryOf } from "../../device/shards/joint/files.js";
import { EXCLUSION_FILE, recordedExclusion } from "../../device/shards/shard-exclusion.js";
import { readDeviceFiles } from "../../device/store.js";
import { type CommandContext, describe } from "../../terminal/command.js";
import { jointFields } from "../shards/device.js";
import { describeCertificate, describeHead, describeX509 } from "../shared/describe-objects.js";
import { nowSeconds } from "../shared/trust.js";
import { listingReason } from "./listing-reason.js";
import { standingOf } from "./standing.js";

export interface ShowOptions {
  readonly offline?: boolean;
}

export async function show(context: CommandContext, { offline }: ShowOptions): Promise<void> {
  const folder = context.dataFolder("device");
  const { provisioning, bundle, certificate, x509, proof, pendingRequest } = await readDeviceFiles(folder);
  const standard = x509 === undefined ? undefined : derOfPem(x509);
  const chain = await readIfPresent(join(folder, "chain.pem"));
  const chainEnd = chain && earlierChainEnd(chain);
  const { index, meshId, scope, joinMethod, rootFingerprint, enrolment } = provisioning;
  const current = certificate === undefined ? undefined : decodeCertificate(certificate);
  const list = bundle === undefined ? undefined : decodeBundle(bundle).committeeList;
  const committee = list === undefined ? undefined : decodeCommitteeList(list);
  const exclusion = await recordedExclusion(join(folder, EXCLUSION_FILE));
  const joint = await readCopy(jointFiles({ file: (...names) => join(folder, ...names) }));
  const state = current === undefined ? "not enrolled" : current.expires > nowSeconds() ? "certified" : "expired";
  const { listed, checked } = await standingOf(context, index, offline !== true && bundle !== undefined);
  const endpoints = checked === undefined ? [] : (committee?.members.map(({ endpoint }) => endpoint) ?? []);
  const isExplained = listed === "revoked or held" && exclusion !== "revoked";
  const fields = {
    folder,
    index,
    state: exclusion === "revoked" ? exclusion : (listed ?? state),
    listing: isExplained ? await listingReason(folder, index, endpoints) : undefined,
    chainNotAfter: chainEnd === undefined ? undefined : when(chainEnd),
    revocationChecked: checked === undefined ? "not now" : when(checked),
    exclusion,
    jointShards: joint && { version: joint.claims.version, ...jointFields(summaryOf(joint)) },
    meshId,
    rootFingerprint,
    currentRoot: bundle && currentRoot(bundle),
    scope,
    joinMethod,
    identityKey: { type: keyTypeName(enrolment.key), publicKey: enrolment.key.bytes },
    key: current && (await placeOfKey(folder, current.key)),
    certificate: current === undefined ? undefined : describeCertificate(current),
    x509: standard && { file: join(folder, "certificate.pem"), ...describeX509(standard) },
    stapledHead: proof === undefined ? undefined : describeHead(decodeDrlProof(proof).head),
    committee:
      committee === undefined
        ? undefined
        : { generation: committee.generation, epoch: committee.epoch, validators: committee.members.length },
    unfinished:
      pendingRequest && `${pendingRequest.kind}, certificate ${pendingRequest.k} of period ${pendingRequest.period}`,
  };
  context.print(fields, describe(fields));
}
