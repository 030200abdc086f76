// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../libraries/BLS12381.sol";
import {ILateAdoption} from "./IAdoption.sol";
import {IFleetRegistry} from "./IFleetRegistry.sol";

/// @title Shard maps: where the shards of device keys are, and when they are valid
/// @notice A map has one root, whatever the size of the fleet. Its subject is the whole fleet (0) or one device (index
/// + 1), whose own map takes precedence over that of the fleet. Version numbers are consecutive. A version serves from
/// `validFrom` until `validUntil`, and for `graceSeconds` after that or after the next version began, whichever is
/// sooner. Any shortening takes effect in the same block.
interface IShardMap is ILateAdoption {
    /// @notice One version of a map.
    /// @param version From 1; also the number of the period in the generator's ratchet.
    /// @param scheme 1: segments, all of which are needed. 2: Shamir shares, of which `threshold` are needed.
    /// @param threshold How many shards rebuild a key, 1 to `shards`; equal to it for segments, above 1 for Shamir
    ///   shares.
    /// @param shards How many shards a key has, 1 to 32.
    /// @param replicas How many distinct holders keep each shard, 1 to 16.
    /// @param validFrom Unix time, as all times here.
    /// @param validUntil At most 31,622,400 s after `validFrom`.
    /// @param graceSeconds How long devices may still use the version after its end or replacement, at most 31,622,400.
    /// @param rotationSeconds The generator's schedule: the next version is due this long after `validFrom`.
    /// @param root SHA-256 Merkle root over the devices' entries (docs/protocol/shards.md, section 5); never zero.
    struct Map {
        uint32 version;
        uint8 scheme;
        uint8 threshold;
        uint8 shards;
        uint8 replicas;
        uint48 validFrom;
        uint48 validUntil;
        uint32 graceSeconds;
        uint32 rotationSeconds;
        bytes32 root;
    }

    /// @notice State of a version: it does not exist, begins later, serves, serves in its grace period, has ended, or
    /// was invalidated.
    enum Status {
        None,
        Pending,
        Active,
        Grace,
        Ended,
        Invalidated
    }

    /// @notice The end, grace period and invalidation that a version had at the predecessor when the mesh moved.
    struct LateMap {
        uint64 fleetId;
        uint64 subject;
        uint32 version;
        uint48 validUntil;
        uint32 graceSeconds;
        bool invalidated;
    }

    /// @notice A version was posted.
    /// @param terms The version.
    /// @param holders The list of holders, CBOR (docs/protocol/shards.md, section 5). Placement follows from it and
    ///   the shards' ids.
    event MapRotated(uint64 indexed fleetId, uint64 indexed subject, Map terms, bytes holders);
    /// @notice The end or the grace period of a version was shortened.
    event MapShortened(
        uint64 indexed fleetId,
        uint64 indexed subject,
        uint32 version,
        uint48 validUntil,
        uint32 graceSeconds
    );
    /// @notice A version was invalidated, including its grace period.
    event MapInvalidated(uint64 indexed fleetId, uint64 indexed subject, uint32 version);
    /// @notice These holders keep the shards of a version from now on.
    event HoldersReplaced(uint64 indexed fleetId, uint64 indexed subject, uint32 version, bytes holders);
    /// @notice After `until`, devices in `scope` get no shards of versions that began before it.
    event ScopeLimited(uint64 indexed fleetId, string scope, uint48 until);
    /// @notice After `until`, device `index` gets no shards of versions that began before it.
    event DeviceLimited(uint64 indexed fleetId, uint64 indexed index, uint48 until);
    /// @notice A gateway-class device of the fleet offers to keep shards.
    event HolderAdded(uint64 indexed fleetId, uint64 indexed index, bytes32 tlsPin, string endpoint);
    /// @notice The device no longer offers to keep shards.
    event HolderRemoved(uint64 indexed fleetId, uint64 indexed index);

    /// @notice The map of a subject was copied, with version `version` as the newest. The predecessor's events have the
    /// list of holders.
    event MapAdopted(uint64 indexed fleetId, uint64 indexed subject, uint32 version);

    /// @notice There is no fleet with this number.
    error UnknownFleet(uint64 fleetId);
    /// @notice Only the registrar, `registrar`, may call this, not `caller`.
    error NotRegistrar(address caller, address registrar);
    /// @notice The grant expired at `expiry`.
    error GrantExpired(uint64 expiry, uint256 time);
    /// @notice The next version is `expected`, not `version`.
    error WrongVersion(uint32 version, uint32 expected);
    /// @notice A map cannot have the value `value` for `field`: {Map} has the limits.
    error InvalidMap(string field, uint256 value);
    /// @notice A list of holders has 1 to 8192 bytes, not `length`.
    error InvalidHolders(uint256 length);
    /// @notice The version does not exist, or was invalidated.
    error NoSuchVersion(uint64 fleetId, uint64 subject, uint32 version);
    /// @notice The end and the grace period of a version can only be shortened: it ends at `validUntil`, with a grace
    /// period of `graceSeconds` seconds.
    error NotShorter(uint48 validUntil, uint32 graceSeconds);
    /// @notice A limit can only be moved to an earlier time than `until`.
    error NotSooner(uint48 until);
    /// @notice Device `index` is not in the batch, which has `count` devices from `base` on.
    error NotInBatch(uint64 index, uint64 base, uint64 count);

    /// @notice Posts the next version of a fleet's map. Only the fleet's registrar may call it, before its grant
    /// expires. The version must be {latestVersion} + 1; a subject's first version at this contract may also be lower.
    function rotate(uint64 fleetId, Map calldata map, bytes calldata holders) external;

    /// @notice Posts the next version of one device's own map, under the conditions of {rotate}.
    function rotateDevice(
        IFleetRegistry.Batch calldata batch,
        uint64 index,
        Map calldata map,
        bytes calldata holders
    ) external;

    /// @notice Posts the next version of any subject's map, authorised by the swarm's single-use ShardMapRoot
    /// statement. Anyone may submit it.
    function rotateBySwarm(
        uint64 fleetId,
        uint64 subject,
        Map calldata map,
        bytes calldata holders,
        uint64 expiry,
        BLS12381.G2Point calldata signature
    ) external;

    /// @notice Ends a version earlier, at once if `validUntil` has passed. Only the fleet's registrar may call it, even
    /// after its grant has expired.
    function shorten(uint64 fleetId, uint64 subject, uint32 version, uint48 validUntil, uint32 graceSeconds) external;

    /// @notice Invalidates a version permanently, including its grace period. Only the fleet's registrar may call it,
    /// even after its grant has expired.
    function invalidate(uint64 fleetId, uint64 subject, uint32 version) external;

    /// @notice Replaces the holders of a version, because one failed or joined. Only the fleet's registrar may call it,
    /// even after its grant has expired.
    function replaceHolders(uint64 fleetId, uint64 subject, uint32 version, bytes calldata holders) external;

    /// @notice Cuts off devices in a scope after `until`. Versions that begin later are not affected. Only the fleet's
    /// registrar may call it.
    function limitScope(uint64 fleetId, string calldata scope, uint48 until) external;

    /// @notice Stops serving shards to one device after `until`, under the conditions of {limitScope}.
    function limitDevice(IFleetRegistry.Batch calldata batch, uint64 index, uint48 until) external;

    /// @notice Offers a gateway-class device as a holder for its fleet. Only the fleet's registrar may call it, before
    /// its grant expires.
    /// @param tlsPin SHA-256 of the SubjectPublicKeyInfo of its TLS key.
    /// @param endpoint host:port, 1 to 255 visible ASCII characters.
    function addHolder(
        IFleetRegistry.Batch calldata batch,
        uint64 index,
        bytes32 tlsPin,
        string calldata endpoint
    ) external;

    /// @notice Withdraws the offer. Only the fleet's registrar may call it.
    function removeHolder(IFleetRegistry.Batch calldata batch, uint64 index) external;

    /// @notice Copies the newest two versions of these subjects' maps from the predecessor. It can be repeated after
    /// changes there until the move, and then invalidates older versions that it copied before.
    function adopt(uint64 fleetId, uint64[] calldata subjects) external;

    /// @notice Copies the limits of these scopes and devices from the predecessor, before the move.
    function adoptLimits(uint64 fleetId, bytes32[] calldata scopeHashes, uint64[] calldata indexes) external;

    /// @notice Confirms, after the move, shortenings and invalidations of copied versions that the last {adopt} missed
    /// ({ILateAdoption}). Only members in office may call it.
    function adoptLate(LateMap[] calldata changes) external;

    /// @notice The registry of fleets and their registrars, which created this contract.
    function fleets() external view returns (IFleetRegistry);
    /// @notice The newest version number of a subject's map; 0 if there is none. The first version of a map that a
    /// move did not copy may have any number up to 2^31.
    function latestVersion(uint64 fleetId, uint64 subject) external view returns (uint32);
    /// @notice The newest version of a subject's map that was copied from the predecessor; 0 if none was.
    function adoptedVersion(uint64 fleetId, uint64 subject) external view returns (uint32);
    /// @notice A version with its current end and grace period; all zero if there is none.
    /// @return terms The version.
    /// @return holdersHash keccak256 of the list of holders.
    /// @return invalidated Whether it was invalidated.
    function mapOf(
        uint64 fleetId,
        uint64 subject,
        uint32 version
    ) external view returns (Map memory terms, bytes32 holdersHash, bool invalidated);
    /// @notice State of a version at `time`.
    function statusAt(uint64 fleetId, uint64 subject, uint32 version, uint256 time) external view returns (Status);
    /// @notice Unix time after which devices in the scope get no shards of versions that began earlier; 0 for no limit.
    /// Holders enforce limits from the events, also those that a move did not copy.
    function scopeLimit(uint64 fleetId, bytes32 scopeHash) external view returns (uint48);
    /// @notice The limit of device `index`, with the same meaning as {scopeLimit}.
    function deviceLimit(uint64 fleetId, uint64 index) external view returns (uint48);
}
