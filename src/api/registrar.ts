/**
 * The registrar's operations for backends: the package export `swarmkeep/registrar`. The `fleet` commands and `revoke`
 * call the same functions, and can run at the same time.
 *
 * In the examples, `data` is the folder of a registrar with its `passphrase` and a grant for `grp:city`, and `session` is
 * a result of `openRegistrar`. Its fleet number `fleet` has the devices with the serial numbers `SN-1` to `SN-4`.
 */
export { type RegistrarOptions, type RegistrarSession, openRegistrar } from "../registrar/session.js";
export { once } from "../registrar/idempotency/once.js";
export { add } from "../registrar/operations/add.js";
export { type CodeRequest, type CodeResult, code } from "../registrar/operations/code.js";
export { type HoldResult, hold } from "../registrar/operations/hold.js";
export { type ListRequest, type ListResult, list } from "../registrar/operations/list.js";
export { onboard } from "../registrar/operations/onboard.js";
export { setProfile, showProfile } from "../registrar/operations/profile.js";
export { provision } from "../registrar/operations/provision.js";
export { register } from "../registrar/operations/register.js";
export { type ReleaseResult, release } from "../registrar/operations/release.js";
export { replace } from "../registrar/operations/replace.js";
export { type RevokeRequest, type RevokeResult, revoke } from "../registrar/operations/revoke.js";
export {
  type RotateShardsRequest,
  type RotateShardsResult,
  rotateShards,
} from "../registrar/operations/rotate-shards.js";
export { type ShowRequest, type ShowResult, show } from "../registrar/operations/show.js";
export { type TightenRequest, type TightenResult, tighten } from "../registrar/operations/tighten.js";
export { SwarmkeepError } from "../base/statements/errors.js";

// Types and constants that the exports above refer to. test/api.medium.test.ts finds missing ones.
export type { CertifiedKey, DeviceKey, TlsOnlyKey } from "../base/encoding/certified-key.js";
export { KEY_TYPE, type KeyType } from "../base/statements/cose.js";
export type { ErrorKind, ErrorOptions } from "../base/statements/errors.js";
export { JOIN_METHOD_BITS, type JoinMethod } from "../ca/client/provisioning/provisioning.js";
export { FIRST_BOOT_CLIENTS, type FirstBootClient } from "../ca/core/first-boot.js";
export type {
  CertificateProfile,
  ColumnText,
  ConstantText,
  ProfileName,
  ProfileText,
} from "../ca/core/profiles/profile.js";
export type { SubjectAttribute } from "../ca/core/profiles/subject-attributes.js";
export { KEY_USAGES, type KeyUsage, type NamedUsages } from "../ca/core/profiles/usages.js";
export {
  type AttestationStanding,
  type CertificateEntry,
  type CloneWarning,
  DEVICE_STATES,
  type DeviceFilter,
  type DeviceReport,
  type DeviceState,
  type DeviceStatus,
  type KnownDevice,
  type ReenrolmentWarning,
  type RefusalEntry,
  type RelatedDevice,
  type Revocation,
  type ShardStanding,
} from "../fleet/answers/answers.js";
export type { ColumnChoices } from "../fleet/inventory/columns.js";
export type { DeviceRow } from "../fleet/inventory/given-rows.js";
export type { Role } from "../fleet/inventory/headings.js";
export { LABELS, type Label } from "../fleet/inventory/labels.js";
export type { ListSource } from "../fleet/inventory/list-source.js";
export type { ProfileChoice } from "../fleet/profiles/choice.js";
export type { ProfileReview, SampleCertificate } from "../fleet/profiles/review-types.js";
export type { IdempotencyKey, WritingOperations } from "../registrar/idempotency/once-types.js";
export type {
  AddRequest,
  AddResult,
  AddedDevice,
  NewDevice,
  RefusedDevice,
} from "../registrar/operations/add-types.js";
export type { ChangeResult, DevicesRequest, PartRunner, SentTransaction } from "../registrar/operations/changes.js";
export type { CellChange } from "../fleet/inventory/stored-rows.js";
export type { DeviceToken, OnboardRequest, OnboardResult } from "../registrar/operations/onboard-types.js";
export type { FormerCaFile } from "../fleet/former-ca/authorities.js";
export type { LeftOut, LeftOutCertificate, LeftOutReason } from "../fleet/former-ca/report.js";
export type {
  ProfileRequest,
  ProfileResult,
  SetProfileRequest,
  SetProfileResult,
} from "../registrar/operations/profile-types.js";
export type { ProvisionRequest, ProvisionResult } from "../registrar/operations/provision-types.js";
export type { FleetTerms, KeyUpload, RegisterRequest, RegisterResult } from "../registrar/operations/register-types.js";
export type { ReplaceRequest, ReplaceResult } from "../registrar/operations/replace-types.js";
export type { Confined, DeviceName } from "../registrar/requests.js";
