// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

import {Adoption} from "./Adoption.sol";
import {SwarmGoverned} from "./SwarmStatements.sol";
import {ILateAdoption} from "./interfaces/IAdoption.sol";
import {IFleetRegistry} from "./interfaces/IFleetRegistry.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {IShardMap} from "./interfaces/IShardMap.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {BLS12381} from "./libraries/BLS12381.sol";
import {Confirmations} from "./libraries/Confirmations.sol";
import {Endpoint} from "./libraries/Endpoint.sol";
import {Scope} from "./libraries/Scope.sol";
import {Statements} from "./libraries/Statements.sol";

/// @title Implements {IShardMap}
contract ShardMap is IShardMap, Adoption {
    using Confirmations for Confirmations.Tally;

    /// @dev Occupies three storage slots: one for each hash, and one for all other fields.
    struct Record {
        Map map;
        bytes32 holdersHash;
    }

    uint8 private constant SEGMENTS = 1;
    uint8 private constant SHAMIR = 2;
    uint256 private constant MAXIMUM_SHARDS = 32;
    uint256 private constant MAXIMUM_REPLICAS = 16;
    uint256 private constant MAXIMUM_SECONDS = 366 days;
    uint256 private constant MAXIMUM_HOLDERS_LENGTH = 8192;
    /// @dev Highest first version of a map that a move did not copy. It leaves numbers for the fleet's next registrar.
    uint256 private constant MAXIMUM_FIRST_VERSION = 2 ** 31;

    /// @inheritdoc IShardMap
    IFleetRegistry public immutable fleets;
    /// @inheritdoc IShardMap
    mapping(uint64 fleetId => mapping(uint64 subject => uint32 version)) public latestVersion;
    /// @inheritdoc IShardMap
    mapping(uint64 fleetId => mapping(bytes32 scopeHash => uint48 until)) public scopeLimit;
    /// @inheritdoc IShardMap
    mapping(uint64 fleetId => mapping(uint64 index => uint48 until)) public deviceLimit;

    mapping(uint64 fleetId => mapping(uint64 subject => mapping(uint32 version => Record record))) private _records;
    /// @dev Separate from the record, so that a rotation need not write it.
    mapping(uint64 fleetId => mapping(uint64 subject => mapping(uint32 version => bool invalidated)))
        private _invalidated;
    /// @inheritdoc IShardMap
    mapping(uint64 fleetId => mapping(uint64 subject => uint32 version)) public adoptedVersion;
    Confirmations.Tally private _tally;

    constructor(
        ITrustAnchor anchor_,
        IGroupKeys groupKeys_,
        IFleetRegistry fleets_
    ) SwarmGoverned(anchor_, groupKeys_) {
        fleets = fleets_;
    }

    /// @inheritdoc IShardMap
    function rotate(uint64 fleetId, Map calldata map, bytes calldata holders) external {
        _requireRegistrar(fleetId, true);

        _postVersion(fleetId, 0, map, holders);
    }

    /// @inheritdoc IShardMap
    function rotateDevice(
        IFleetRegistry.Batch calldata batch,
        uint64 index,
        Map calldata map,
        bytes calldata holders
    ) external {
        _requireRegistrar(batch.fleetId, true);
        _requireInBatch(batch, index);

        _postVersion(batch.fleetId, index + 1, map, holders);
    }

    /// @inheritdoc IShardMap
    function rotateBySwarm(
        uint64 fleetId,
        uint64 subject,
        Map calldata map,
        bytes calldata holders,
        uint64 expiry,
        BLS12381.G2Point calldata signature
    ) external {
        _registrarOf(fleetId);
        bytes32 mapHash = keccak256(abi.encode(map, keccak256(holders)));
        _consumeStatement(Statements.shardMapRoot(fleetId, subject, mapHash, expiry), expiry, signature);

        _postVersion(fleetId, subject, map, holders);
    }

    /// @inheritdoc IShardMap
    function shorten(uint64 fleetId, uint64 subject, uint32 version, uint48 validUntil, uint32 graceSeconds) external {
        _requireRegistrar(fleetId, false);
        Map storage map = _requireVersion(fleetId, subject, version).map;
        if (validUntil > map.validUntil || graceSeconds > map.graceSeconds) {
            revert NotShorter(map.validUntil, map.graceSeconds);
        }

        map.validUntil = validUntil;
        map.graceSeconds = graceSeconds;
        emit MapShortened(fleetId, subject, version, validUntil, graceSeconds);
    }

    /// @inheritdoc IShardMap
    function invalidate(uint64 fleetId, uint64 subject, uint32 version) external {
        _requireRegistrar(fleetId, false);
        _requireVersion(fleetId, subject, version);

        _invalidate(fleetId, subject, version);
    }

    /// @inheritdoc IShardMap
    function replaceHolders(uint64 fleetId, uint64 subject, uint32 version, bytes calldata holders) external {
        _requireRegistrar(fleetId, false);
        Record storage record = _requireVersion(fleetId, subject, version);
        _checkHolders(holders);

        record.holdersHash = keccak256(holders);
        emit HoldersReplaced(fleetId, subject, version, holders);
    }

    /// @inheritdoc IShardMap
    function limitScope(uint64 fleetId, string calldata scope, uint48 until) external {
        _requireRegistrar(fleetId, false);
        Scope.requireValid(scope);
        bytes32 scopeHash = keccak256(bytes(scope));
        _requireSooner(until, scopeLimit[fleetId][scopeHash]);

        scopeLimit[fleetId][scopeHash] = until;
        emit ScopeLimited(fleetId, scope, until);
    }

    /// @inheritdoc IShardMap
    function limitDevice(IFleetRegistry.Batch calldata batch, uint64 index, uint48 until) external {
        _requireRegistrar(batch.fleetId, false);
        _requireInBatch(batch, index);
        _requireSooner(until, deviceLimit[batch.fleetId][index]);

        deviceLimit[batch.fleetId][index] = until;
        emit DeviceLimited(batch.fleetId, index, until);
    }

    /// @inheritdoc IShardMap
    function addHolder(
        IFleetRegistry.Batch calldata batch,
        uint64 index,
        bytes32 tlsPin,
        string calldata endpoint
    ) external {
        _requireRegistrar(batch.fleetId, true);
        _requireInBatch(batch, index);
        Endpoint.requireValid(endpoint);

        emit HolderAdded(batch.fleetId, index, tlsPin, endpoint);
    }

    /// @inheritdoc IShardMap
    function removeHolder(IFleetRegistry.Batch calldata batch, uint64 index) external {
        _requireRegistrar(batch.fleetId, false);
        _requireInBatch(batch, index);

        emit HolderRemoved(batch.fleetId, index);
    }

    /// @inheritdoc IShardMap
    function adopt(uint64 fleetId, uint64[] calldata subjects) external {
        _requireAdopting();
        _registrarOf(fleetId);

        for (uint256 i = 0; i < subjects.length; i++) _adoptVersions(fleetId, subjects[i]);
    }

    /// @inheritdoc IShardMap
    function adoptLimits(uint64 fleetId, bytes32[] calldata scopeHashes, uint64[] calldata indexes) external {
        _requireAdopting();
        _registrarOf(fleetId);

        IShardMap predecessor = IShardMap(_predecessor);
        for (uint256 i = 0; i < scopeHashes.length; i++) {
            scopeLimit[fleetId][scopeHashes[i]] = predecessor.scopeLimit(fleetId, scopeHashes[i]);
        }
        for (uint256 i = 0; i < indexes.length; i++) {
            deviceLimit[fleetId][indexes[i]] = predecessor.deviceLimit(fleetId, indexes[i]);
        }
    }

    /// @inheritdoc IShardMap
    function adoptLate(LateMap[] calldata changes) external {
        _requireSuccessor();
        Confirmations.Voter memory voter = Confirmations.voterOf(anchor, groupKeys);

        for (uint256 i = 0; i < changes.length; i++) {
            if (_tally.confirm(voter, keccak256(abi.encode(changes[i])))) _adoptRestriction(changes[i]);
        }
        Confirmations.requireVoted(voter);
    }

    /// @inheritdoc ILateAdoption
    function confirmations(bytes32 item) external view returns (uint40) {
        return _tally.seats[groupKeys.epoch()][item];
    }

    /// @inheritdoc IShardMap
    function mapOf(
        uint64 fleetId,
        uint64 subject,
        uint32 version
    ) external view returns (Map memory terms, bytes32 holdersHash, bool invalidated) {
        Record storage record = _records[fleetId][subject][version];
        return (record.map, record.holdersHash, _invalidated[fleetId][subject][version]);
    }

    /// @inheritdoc IShardMap
    function statusAt(uint64 fleetId, uint64 subject, uint32 version, uint256 time) external view returns (Status) {
        Map storage map = _records[fleetId][subject][version].map;
        if (map.version == 0) return Status.None;
        if (_invalidated[fleetId][subject][version]) return Status.Invalidated;
        if (time < map.validFrom) return Status.Pending;
        uint256 end = map.validUntil;
        uint256 next = _records[fleetId][subject][version + 1].map.validFrom;
        if (next != 0 && next < end) end = next;
        if (time < end) return Status.Active;
        return time < end + map.graceSeconds ? Status.Grace : Status.Ended;
    }

    function _counterpart(ITrustAnchor otherAnchor) internal view override returns (address) {
        return IFleetRegistry(otherAnchor.fleets()).shards();
    }

    /// @dev Whether the fleet was copied from the predecessor, where another tenant's fleet may have the same number.
    function _isAdopted(uint64 fleetId) private view returns (bool) {
        return _predecessor != address(0) && fleetId <= fleets.adoptedFleets();
    }

    function _adoptVersions(uint64 fleetId, uint64 subject) private {
        uint32 latest = IShardMap(_predecessor).latestVersion(fleetId, subject);
        if (latest == 0) revert NoSuchVersion(fleetId, subject, latest);
        // A number without a map comes from an even earlier deployment, where a former registrar may have raised it.
        (Map memory newest, , ) = _formerMap(fleetId, subject, latest);
        if (newest.version == 0) return;
        uint32 copied = adoptedVersion[fleetId][subject];
        uint32 oldest = _oldestCopied(latest);

        // Invalidate previously copied versions that are no longer among the newest two, because later restrictions of
        // them would not be copied.
        for (uint32 version = _oldestCopied(copied); version <= copied && version < oldest; version++) {
            _invalidate(fleetId, subject, version);
        }
        for (uint32 version = oldest; version <= latest; version++) {
            (Map memory map, bytes32 holdersHash, bool invalidated) = _formerMap(fleetId, subject, version);
            _records[fleetId][subject][version] = Record({map: map, holdersHash: holdersHash});
            if (invalidated) _invalidated[fleetId][subject][version] = true;
        }
        latestVersion[fleetId][subject] = latest;
        adoptedVersion[fleetId][subject] = latest;
        emit MapAdopted(fleetId, subject, latest);
    }

    /// @dev Copies a shortening or invalidation as far as the predecessor has it, but only of a copied version: higher
    /// numbers denote unrelated versions in the two contracts. Emits events again, because readers ignore the
    /// predecessor's events after the move.
    function _adoptRestriction(LateMap calldata change) private {
        (uint64 fleetId, uint64 subject, uint32 version) = (change.fleetId, change.subject, change.version);
        uint32 copied = adoptedVersion[fleetId][subject];
        if (version < _oldestCopied(copied) || version > copied) return;
        (Map memory former, , bool invalidated) = _formerMap(fleetId, subject, version);
        Map storage map = _records[fleetId][subject][version].map;

        uint48 validUntil = uint48(Math.min(map.validUntil, Math.max(change.validUntil, former.validUntil)));
        uint32 grace = uint32(Math.min(map.graceSeconds, Math.max(change.graceSeconds, former.graceSeconds)));
        if (validUntil != map.validUntil || grace != map.graceSeconds) {
            (map.validUntil, map.graceSeconds) = (validUntil, grace);
            emit MapShortened(fleetId, subject, version, validUntil, grace);
        }
        if (change.invalidated && invalidated && !_invalidated[fleetId][subject][version]) {
            _invalidate(fleetId, subject, version);
        }
    }

    /// @dev The version before the newest is copied too: it may be in its grace period, or active until the newest
    /// begins.
    function _oldestCopied(uint32 newest) private pure returns (uint32) {
        return newest > 1 ? newest - 1 : 1;
    }

    function _formerMap(
        uint64 fleetId,
        uint64 subject,
        uint32 version
    ) private view returns (Map memory, bytes32, bool) {
        return IShardMap(_predecessor).mapOf(fleetId, subject, version);
    }

    function _invalidate(uint64 fleetId, uint64 subject, uint32 version) private {
        _invalidated[fleetId][subject][version] = true;
        emit MapInvalidated(fleetId, subject, version);
    }

    function _postVersion(uint64 fleetId, uint64 subject, Map calldata map, bytes calldata holders) private {
        uint32 expected = latestVersion[fleetId][subject] + 1;
        if (map.version != expected) {
            // Devices reject older versions, so a map that was not copied continues the predecessor's numbering.
            bool isContinued = expected == 1 && _isAdopted(fleetId);
            if (!isContinued || map.version == 0 || map.version > MAXIMUM_FIRST_VERSION) {
                revert WrongVersion(map.version, expected);
            }
        }
        _checkMap(map);
        _checkHolders(holders);

        latestVersion[fleetId][subject] = map.version;
        _records[fleetId][subject][map.version] = Record({map: map, holdersHash: keccak256(holders)});
        emit MapRotated(fleetId, subject, map, holders);
    }

    function _checkMap(Map calldata map) private view {
        if (map.scheme != SEGMENTS && map.scheme != SHAMIR) revert InvalidMap("scheme", map.scheme);
        if (map.shards == 0 || map.shards > MAXIMUM_SHARDS) revert InvalidMap("shards", map.shards);
        bool isPossible =
            map.scheme == SEGMENTS ? map.threshold == map.shards : map.threshold > 1 && map.threshold <= map.shards;
        if (!isPossible) revert InvalidMap("threshold", map.threshold);
        if (map.replicas == 0 || map.replicas > MAXIMUM_REPLICAS) revert InvalidMap("replicas", map.replicas);
        if (map.validFrom == 0 || map.validFrom > block.timestamp + MAXIMUM_SECONDS) {
            revert InvalidMap("validFrom", map.validFrom);
        }
        bool isRunning = map.validUntil > map.validFrom && map.validUntil > block.timestamp;
        if (!isRunning || map.validUntil - map.validFrom > MAXIMUM_SECONDS) {
            revert InvalidMap("validUntil", map.validUntil);
        }
        if (map.graceSeconds > MAXIMUM_SECONDS) revert InvalidMap("graceSeconds", map.graceSeconds);
        if (map.rotationSeconds == 0) revert InvalidMap("rotationSeconds", map.rotationSeconds);
        if (map.root == 0) revert InvalidMap("root", 0);
    }

    function _checkHolders(bytes calldata holders) private pure {
        if (holders.length == 0 || holders.length > MAXIMUM_HOLDERS_LENGTH) revert InvalidHolders(holders.length);
    }

    /// @dev Returns a version. Reverts if it does not exist or was invalidated.
    function _requireVersion(
        uint64 fleetId,
        uint64 subject,
        uint32 version
    ) private view returns (Record storage record) {
        record = _records[fleetId][subject][version];
        if (record.map.version == 0 || _invalidated[fleetId][subject][version]) {
            revert NoSuchVersion(fleetId, subject, version);
        }
    }

    function _registrarOf(uint64 fleetId) private view returns (address registrar, uint64 expiry) {
        (uint64 grantId, , ) = fleets.fleetOf(fleetId);
        if (grantId == 0) revert UnknownFleet(fleetId);
        (registrar, , , , expiry) = fleets.grantOf(grantId);
    }

    function _requireRegistrar(uint64 fleetId, bool isWithinGrant) private view {
        _requireMoved();
        (address registrar, uint64 expiry) = _registrarOf(fleetId);
        if (msg.sender != registrar) revert NotRegistrar(msg.sender, registrar);
        if (isWithinGrant && block.timestamp > expiry) revert GrantExpired(expiry, block.timestamp);
    }

    /// @dev Reverts unless the batch is registered, which {IFleetRegistry-registrarOf} checks, and contains the device.
    function _requireInBatch(IFleetRegistry.Batch calldata batch, uint64 index) private view {
        fleets.registrarOf(batch);
        if (index < batch.base || index - batch.base >= batch.count) {
            revert NotInBatch(index, batch.base, batch.count);
        }
    }

    function _requireSooner(uint48 until, uint48 limit) private view {
        // A limit that has passed does not affect versions that began after it, so a later limit may then be set.
        if (until == 0 || (limit > block.timestamp && until >= limit)) revert NotSooner(limit);
    }
}
