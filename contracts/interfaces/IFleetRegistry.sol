// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../libraries/BLS12381.sol";
import {IAdoption} from "./IAdoption.sol";
import {ITrustAnchor} from "./ITrustAnchor.sol";

/// @title Fleets of devices: grants to registrars, policies, and manifest roots of batches
/// @notice A grant, from the genesis or the swarm, limits what a registrar may register: scopes, number of devices, and
/// time. A fleet has a policy and batches of devices, each with the Merkle root of its manifest. The ledger stores
/// hashes; the events have the values. A fleet is under one grant at a time, whose registrar manages it.
interface IFleetRegistry is IAdoption {
    /// @notice A grant by the swarm.
    /// @param registrar The only account that may use the grant.
    /// @param scopes 1 to 8 scopes. Each scope of a fleet must lie inside one of them.
    /// @param indexes Number of devices that may be registered, at most 2^30, in at most 16,384 batches.
    /// @param candidates Number of devices that may become candidates for the committee.
    /// @param expiry Unix time until which the grant can be used and the statement submitted; below 2^40.
    /// @param salt Distinguishes two grants with equal terms.
    struct Grant {
        address registrar;
        string[] scopes;
        uint64 indexes;
        uint8 candidates;
        uint64 expiry;
        bytes32 salt;
    }

    /// @notice Rules that members apply when a device of the fleet requests a certificate.
    /// @param scopes 1 to 8 scopes. The scope of a certificate must lie inside one of them.
    /// @param maximumLifetime Longest validity of a certificate in seconds, 60 to 31,622,400 (366 days).
    /// @param quota Certificates per device and period, at least 1.
    /// @param joinMethods Bits: 0 identity key, 1 pre-shared key, 2 CSR, 3 attestation. At least one must be set, and
    /// no others.
    /// @param graceSeconds How long after its expiry a certificate can still be renewed, at most 31,622,400.
    struct Policy {
        string[] scopes;
        uint32 maximumLifetime;
        uint16 quota;
        uint8 joinMethods;
        uint32 graceSeconds;
    }

    /// @notice Devices [base, base + count) of a fleet, and the root of their manifest. The ledger keeps
    /// keccak256(abi.encode(fleetId, batch, manifestRoot, base, count)).
    /// @param fleetId From 1.
    /// @param batch Number within the fleet, from 0.
    /// @param manifestRoot As in docs/protocol/ledger.md, section 1.5; never zero.
    /// @param base A multiple of 256.
    /// @param count At least 1.
    struct Batch {
        uint64 fleetId;
        uint32 batch;
        bytes32 manifestRoot;
        uint64 base;
        uint64 count;
    }

    /// @notice A decision of the swarm: fleet `fleetId` was transferred to grant `grantId`. If `fleetId` is zero, the
    /// grant was cancelled.
    struct Decision {
        uint64 fleetId;
        uint64 grantId;
    }

    /// @notice `registrar` may register `indexes` devices inside `scopes` until `expiry`, and `candidates` of them may
    /// become candidates for the committee.
    /// @param grantId From 1. Grants of the genesis come first, in the order of the genesis document.
    event GrantGiven(
        uint64 indexed grantId,
        address indexed registrar,
        string[] scopes,
        uint64 indexes,
        uint8 candidates,
        uint64 expiry
    );
    /// @notice The swarm cancelled the grant of `registrar`. Its fleets have no registrar until they are transferred.
    event GrantCancelled(uint64 indexed grantId, address indexed registrar);
    /// @notice `registrar` may take the fleet. Zero withdraws the previous offer.
    event FleetOffered(uint64 indexed fleetId, address indexed registrar);
    /// @notice The fleet is now under grant `grantId`, and `registrar` manages it.
    event FleetTransferred(uint64 indexed fleetId, uint64 indexed grantId, address indexed registrar);
    /// @notice Device `index` became a candidate for the committee. The grant allows `left` more.
    event CandidateTaken(uint64 indexed grantId, uint64 indexed index, uint8 left);
    /// @notice A fleet was registered. {BatchAppended} follows with its first batch.
    /// @dev The ledger stores the first 24 bytes of keccak256(abi.encode(policy)).
    event FleetRegistered(uint64 indexed fleetId, uint64 indexed grantId, Policy policy);
    /// @notice Devices [base, base + count) joined the fleet.
    event BatchAppended(uint64 indexed fleetId, uint32 batch, bytes32 manifestRoot, uint64 base, uint64 count);

    /// @notice Grant `grantId` was copied with its remaining allowance. Its scopes are in the predecessor's
    /// {GrantGiven} event. `registrar` is zero if the grant was cancelled.
    event GrantAdopted(
        uint64 indexed grantId,
        address indexed registrar,
        uint64 remaining,
        uint8 candidates,
        uint64 expiry
    );
    /// @notice Fleet `fleetId` was copied. The predecessor's {FleetRegistered} event has its policy; its batches follow
    /// as {BatchAppended}.
    event FleetAdopted(uint64 indexed fleetId, uint64 indexed grantId);
    /// @notice The mesh moved here with all batches whose base is below `end`. New batches begin at or after
    /// `nextIndex`, and new fleets have numbers above `fleetCount`. What was registered at the predecessor after
    /// copying began must be registered again.
    event AdoptionClosed(uint64 end, uint64 nextIndex, uint64 fleetCount);

    /// @notice There is no grant with this number.
    error UnknownGrant(uint64 grantId);
    /// @notice Grant `grantId` was cancelled: the validators' operators can give another one, and transfer its fleets.
    error CancelledGrant(uint64 grantId);
    /// @notice Grant `grantId` has its limit of `most` batches: continue the fleet under another grant.
    error TooManyBatches(uint64 grantId, uint256 most);
    /// @notice The registrar of fleet `fleetId` has not offered it to `caller`.
    error NotOffered(uint64 fleetId, address caller);
    /// @notice This is not the policy of fleet `fleetId`: copy it from its {FleetRegistered} event.
    error WrongPolicy(uint64 fleetId);
    /// @notice The transfer was proposed after `decisions` decisions, but decision `last` has transferred the fleet
    /// since: propose it again.
    error TransferOutdated(uint64 decisions, uint64 last);
    /// @notice The mesh is moving to the anchor `successor`: take the fleet there, after the move.
    error MeshMoving(address successor);
    /// @notice There is no fleet with this number.
    error UnknownFleet(uint64 fleetId);
    /// @notice The batch is not registered: copy all five values from its {BatchAppended} event.
    error UnknownBatch(uint64 fleetId, uint32 batch);
    /// @notice Only the registrar, `registrar`, may call this, not `caller`.
    error NotRegistrar(address caller, address registrar);
    /// @notice The grant expired at `expiry`.
    error GrantExpired(uint64 expiry, uint256 time);
    /// @notice The batch at `base` was registered after copying began, at `end`: register it here after the move.
    error BeyondAdoption(uint64 base, uint64 end);
    /// @notice The grant allows `remaining` more devices, and a batch has at least one: `count` devices are not
    /// possible.
    error BudgetExceeded(uint64 count, uint64 remaining);
    /// @notice The grant allows no further candidates for the committee.
    error NoCandidateLeft(uint64 grantId);
    /// @notice Device `index` is not in the batch, which has `count` devices from `base` on.
    error NotInBatch(uint64 index, uint64 base, uint64 count);
    /// @notice These are not the scopes of the grant: copy them from its {GrantGiven} event, in the same order.
    error WrongGrantScopes(uint64 grantId);
    /// @notice A grant or a policy has 1 to 8 scopes, not `count`.
    error InvalidScopeCount(uint256 count);
    /// @notice `scope` lies in none of the grant's scopes.
    error ScopeNotGranted(string scope);
    /// @notice A grant cannot have the value `value` for `field`: the registrar is not zero, indexes are 1 to 2^30, and
    /// the expiry is in the future and below 2^40.
    error InvalidGrant(string field, uint256 value);
    /// @notice A policy cannot have the value `value` for `field`: a lifetime is 60 s to 366 days, a quota at least 1,
    /// join methods are 1 to 15, and a grace period is at most 366 days.
    error InvalidPolicy(string field, uint256 value);
    /// @notice A manifest root is never zero.
    error InvalidManifestRoot();
    /// @notice `next` indexes are allocated, and `count` more would exceed 2^30, the most that a revocation list head
    /// covers.
    error IndexesExhausted(uint64 next, uint64 count);
    /// @notice The manifest was made for indexes from `base` on, but the next batch begins at `next`: another batch was
    /// registered first.
    error BaseMoved(uint64 base, uint64 next);

    /// @notice Gives the first grants, in order. Only the anchor may call it, at genesis.
    function acceptGenesis(ITrustAnchor.Registrar[] calldata registrars) external;

    /// @notice Creates a grant, authorised by the swarm's single-use Grant statement. Anyone may submit it.
    function giveGrant(Grant calldata grant, BLS12381.G2Point calldata signature) external returns (uint64 grantId);

    /// @notice Cancels a grant, even an expired grant, authorised by the swarm's single-use GrantCancellation
    /// statement. Anyone may submit it. The registrar loses all rights to the grant's fleets. Devices are not affected.
    function cancelGrant(uint64 grantId, uint64 expiry, BLS12381.G2Point calldata signature) external;

    /// @notice Puts a fleet under another grant by the swarm's FleetTransfer statement. Anyone may submit it. The grant
    /// must be valid and contain the fleet's scopes. It is charged only for later batches.
    /// @param grantScopes The scopes of that grant.
    /// @param policy The fleet's policy.
    /// @param decisions {decisionCount} when the transfer was proposed. A later transfer of the fleet by the swarm
    /// makes the statement invalid; nothing that a registrar does has that effect.
    function transferFleet(
        uint64 fleetId,
        uint64 grantId,
        string[] calldata grantScopes,
        Policy calldata policy,
        uint64 decisions,
        uint64 expiry,
        BLS12381.G2Point calldata signature
    ) external;

    /// @notice Allows `registrar` to take a fleet, until the fleet changes its grant or the mesh moves. Only the
    /// fleet's registrar may call it, even after its grant has expired.
    /// @param registrar Zero withdraws the offer.
    function offerFleet(uint64 fleetId, address registrar) external;

    /// @notice Transfers a fleet to a grant of the caller, under the conditions of {transferFleet}. The caller must be
    /// the fleet's registrar or the recipient of its offer. An offer alone transfers nothing, because the devices gain
    /// access to the new registrar's names and committee candidacies.
    function takeFleet(uint64 fleetId, uint64 grantId, string[] calldata grantScopes, Policy calldata policy) external;

    /// @notice Copies the next `count` grants of the predecessor. Grants come before the batches of their fleets. The
    /// move itself repeats the cancellations and transfers that the swarm has decided there since the first call.
    /// That call also fixes which batches and, at the latest, which candidates are copied.
    function adoptGrants(uint256 count) external;

    /// @notice Copies batches of the predecessor, and the fleets that begin with them.
    /// @param batches As in the {BatchAppended} events of the predecessor, in the order of `base` and without gaps.
    /// Batches that are already copied are skipped.
    function adoptBatches(Batch[] calldata batches) external;

    /// @notice Registers a fleet with its first batch. Only the registrar of the grant may call it.
    /// @param grantScopes The scopes of the grant, of which the ledger stores the hash.
    /// @param base Index of the first device, for which the manifest was made: the next multiple of 256.
    /// @param count Number of devices in the manifest.
    /// @return fleetId Number of the new fleet.
    function registerFleet(
        uint64 grantId,
        string[] calldata grantScopes,
        Policy calldata policy,
        bytes32 manifestRoot,
        uint64 base,
        uint64 count
    ) external returns (uint64 fleetId);

    /// @notice Adds devices to a fleet, under its grant and policy. Only the registrar of the grant may call it.
    /// @param base As for {registerFleet}.
    /// @return batch Number of the batch in the fleet.
    function appendBatch(
        uint64 fleetId,
        bytes32 manifestRoot,
        uint64 base,
        uint64 count
    ) external returns (uint32 batch);

    /// @notice Deducts one committee candidacy from the device's grant, which must not have expired. Only the
    /// {IValidatorRegistry} may call it. The candidacy is not refunded when the candidate leaves.
    function takeCandidate(Batch calldata batch, uint64 index) external;

    /// @notice Terms of a grant and what remains of it; all zero if there is none. `registrar`, `remaining` and
    /// `candidates` are zero if it was cancelled.
    function grantOf(
        uint64 grantId
    ) external view returns (address registrar, bytes32 scopesHash, uint64 remaining, uint8 candidates, uint64 expiry);
    /// @notice A fleet: its grant, the first 24 bytes of keccak256(abi.encode(policy)), and its number of batches; all
    /// zero if there is none.
    function fleetOf(uint64 fleetId) external view returns (uint64 grantId, bytes24 policyHash, uint32 batches);
    /// @notice The hash of a batch; zero if there is none.
    function batchHash(uint64 fleetId, uint32 batch) external view returns (bytes32);
    /// @notice The account to which the fleet is offered; zero if there is none.
    function offerOf(uint64 fleetId) external view returns (address);
    /// @notice Number of cancellations and transfers by the swarm at this contract.
    function decisionCount() external view returns (uint64);

    /// @notice Whether any account can copy holds and shard map changes from the predecessor. That ends with the move,
    /// because a registrar that loses a fleet here keeps its rights there.
    function trustsFormerRegistrars() external view returns (bool);
    /// @notice The decision at `position`, from 0.
    function decisionAt(uint64 position) external view returns (Decision memory);
    /// @notice The registrar of the batch's fleet; zero if its grant was cancelled. Reverts with {UnknownBatch} unless
    /// the batch is registered.
    function registrarOf(Batch calldata batch) external view returns (address);
    /// @notice One more than the highest index allocated; 0 before the first batch.
    function nextIndex() external view returns (uint64);
    /// @notice Number of grants, which is also the number of the last one.
    function grantCount() external view returns (uint32);
    /// @notice Number of fleets, which is also the number of the last one.
    function fleetCount() external view returns (uint64);
    /// @notice Fleets up to this number were copied from the predecessor, which may have given higher numbers to other
    /// fleets.
    function adoptedFleets() external view returns (uint64);
    /// @notice The {IShardMap} of these fleets: the first contract that this one created (nonce 1).
    function shards() external view returns (address);
}
