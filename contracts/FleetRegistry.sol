// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

import {Adoption} from "./Adoption.sol";
import {ShardMap} from "./ShardMap.sol";
import {SwarmGoverned} from "./SwarmStatements.sol";
import {IAdopter, IAdoption} from "./interfaces/IAdoption.sol";
import {IFleetRegistry} from "./interfaces/IFleetRegistry.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {IRevocationList} from "./interfaces/IRevocationList.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {IValidatorRegistry} from "./interfaces/IValidatorRegistry.sol";
import {BLS12381} from "./libraries/BLS12381.sol";
import {Scope} from "./libraries/Scope.sol";
import {Statements} from "./libraries/Statements.sol";
import {Successors} from "./libraries/Successors.sol";

/// @title Implements {IFleetRegistry}
contract FleetRegistry is IFleetRegistry, Adoption {
    /// @dev Occupies two storage slots. A registration updates the first slot and only reads the second.
    struct GrantRecord {
        address registrar;
        uint32 remaining;
        uint16 batches;
        uint8 candidates;
        uint40 expiry;
        bytes32 scopesHash;
    }

    /// @dev The policy hash is truncated to 24 bytes to fit one storage slot. A collision takes 2^96 hashes, and would
    /// only let a registrar deceive a validator whose ledger node already forges events.
    struct FleetRecord {
        bytes24 policyHash;
        uint32 grantId;
        uint32 batches;
    }

    /// @dev The transfer state of a fleet, in one storage slot.
    struct Handover {
        address offeredTo;
        /// @dev Position in `_decisions`, counted from 1, of the swarm's last transfer of this fleet.
        uint64 lastDecision;
    }

    uint256 private constant MAXIMUM_SCOPES = 8;
    /// @dev Maximum batches per grant. Alignment wastes up to 255 indexes per batch, so one grant can waste at most
    /// 1/256 of all indexes.
    uint256 private constant MAXIMUM_BATCHES = 16_384;
    uint256 private constant MINIMUM_LIFETIME = 60;
    uint256 private constant MAXIMUM_LIFETIME = 366 days;
    uint256 private constant JOIN_METHODS = 15;
    /// @dev Devices in one word of the revocation list. No two batches share a word.
    uint256 private constant BATCH_ALIGNMENT = 256;
    /// @dev Device indexes are limited to 2^22 words, the largest revocation list that members sign (MAXIMUM_WORDS in
    /// `src/ca/core/drl-tree.ts`).
    uint256 private constant INDEX_LIMIT = BATCH_ALIGNMENT << 22;

    /// @inheritdoc IFleetRegistry
    address public immutable shards;
    /// @inheritdoc IFleetRegistry
    uint64 public nextIndex;
    /// @inheritdoc IFleetRegistry
    uint32 public grantCount;
    /// @inheritdoc IFleetRegistry
    uint64 public fleetCount;
    /// @dev {nextIndex} of the predecessor when the first grant was copied.
    uint64 private _adoptionEnd;
    /// @inheritdoc IFleetRegistry
    mapping(uint64 fleetId => mapping(uint32 batch => bytes32 hash)) public batchHash;

    mapping(uint64 grantId => GrantRecord grant) private _grants;
    mapping(uint64 fleetId => FleetRecord fleet) private _fleets;
    /// @inheritdoc IFleetRegistry
    uint64 public adoptedFleets;
    /// @dev {decisionCount} of the predecessor when copying began.
    uint64 private _decisionsBeforeCopy;
    mapping(uint64 fleetId => Handover handover) private _handovers;
    Decision[] private _decisions;

    /// @dev Deploys {ShardMap} first, so its address can be derived from this contract's address and the genesis need
    /// not list it.
    constructor(ITrustAnchor anchor_, IGroupKeys groupKeys_) SwarmGoverned(anchor_, groupKeys_) {
        shards = address(new ShardMap(anchor_, groupKeys_, this));
    }

    /// @inheritdoc IFleetRegistry
    function acceptGenesis(ITrustAnchor.Registrar[] calldata registrars) external onlyAnchor {
        for (uint256 i = 0; i < registrars.length; i++) {
            ITrustAnchor.Registrar calldata first = registrars[i];
            _addGrant(first.account, first.scopes, first.indexes, first.candidates, first.expiry);
        }
    }

    /// @inheritdoc IFleetRegistry
    function giveGrant(Grant calldata grant, BLS12381.G2Point calldata signature) external returns (uint64 grantId) {
        bytes32 structHash = Statements.grant(
            grant.registrar,
            keccak256(abi.encode(grant.scopes)),
            grant.indexes,
            grant.candidates,
            grant.expiry,
            grant.salt
        );
        _consumeStatement(structHash, grant.expiry, signature);

        return _addGrant(grant.registrar, grant.scopes, grant.indexes, grant.candidates, grant.expiry);
    }

    /// @inheritdoc IFleetRegistry
    function cancelGrant(uint64 grantId, uint64 expiry, BLS12381.G2Point calldata signature) external {
        _consumeStatement(Statements.grantCancellation(grantId, expiry), expiry, signature);
        _requireGrant(grantId);

        _decisions.push(Decision({fleetId: 0, grantId: grantId}));
        _cancel(grantId);
    }

    /// @inheritdoc IFleetRegistry
    function transferFleet(
        uint64 fleetId,
        uint64 grantId,
        string[] calldata grantScopes,
        Policy calldata policy,
        uint64 decisions,
        uint64 expiry,
        BLS12381.G2Point calldata signature
    ) external {
        _consumeStatement(Statements.fleetTransfer(fleetId, grantId, decisions, expiry), expiry, signature);
        Handover storage handover = _handovers[fleetId];
        // Reject a transfer proposed before the fleet's last transfer, which it would otherwise undo.
        if (handover.lastDecision > decisions) revert TransferOutdated(decisions, handover.lastDecision);
        _checkTransfer(fleetId, grantId, grantScopes, policy);

        _decisions.push(Decision({fleetId: fleetId, grantId: grantId}));
        handover.lastDecision = uint64(_decisions.length);
        _transfer(fleetId, grantId);
    }

    /// @inheritdoc IFleetRegistry
    function offerFleet(uint64 fleetId, address registrar) external {
        _requireMoved();
        _requireRegistrar(_requireFleet(fleetId).grantId);

        _handovers[fleetId].offeredTo = registrar;
        emit FleetOffered(fleetId, registrar);
    }

    /// @inheritdoc IFleetRegistry
    function takeFleet(uint64 fleetId, uint64 grantId, string[] calldata grantScopes, Policy calldata policy) external {
        _requireMoved();
        // Reject handovers during a move: the successor's copy of the fleet would still belong to the former registrar.
        ITrustAnchor.Successor memory next = anchor.successor();
        if (next.chainId == block.chainid && next.meshId == _meshId) revert MeshMoving(next.anchor);
        // Reverts if the fleet's grant was cancelled, because the offer may have been made with a stolen key.
        address registrar = _requireGrant(_requireFleet(fleetId).grantId).registrar;
        if (msg.sender != registrar && msg.sender != offerOf(fleetId)) revert NotOffered(fleetId, msg.sender);
        _requireRegistrar(grantId);
        _checkTransfer(fleetId, grantId, grantScopes, policy);

        _transfer(fleetId, grantId);
    }

    /// @inheritdoc IFleetRegistry
    function adoptGrants(uint256 count) external {
        _requireAdopting();
        IFleetRegistry predecessor = IFleetRegistry(_predecessor);
        if (grantCount == 0) {
            // Fix which batches and candidates are copied before the first budget is, so that it has paid for them.
            (_adoptionEnd, _decisionsBeforeCopy) = (predecessor.nextIndex(), _formerDecisions());
            IValidatorRegistry(anchor.registry()).adopt(0);
        }
        uint256 last = grantCount + Math.min(count, predecessor.grantCount() - grantCount);

        for (uint64 grantId = grantCount + 1; grantId <= last; grantId++) {
            (address registrar, bytes32 scopesHash, uint64 remaining, uint8 candidates, uint64 expiry) = predecessor
                .grantOf(grantId);
            _grants[grantId] = GrantRecord({
                registrar: registrar,
                remaining: uint32(remaining),
                batches: 0,
                candidates: candidates,
                expiry: uint40(expiry),
                scopesHash: scopesHash
            });
            emit GrantAdopted(grantId, registrar, remaining, candidates, expiry);
        }
        grantCount = uint32(last);
    }

    /// @inheritdoc IFleetRegistry
    function adoptBatches(Batch[] calldata batches) external {
        _requireAdopting();
        IFleetRegistry predecessor = IFleetRegistry(_predecessor);
        for (uint256 i = 0; i < batches.length; i++) {
            Batch calldata batch = batches[i];
            // Another account may have copied these batches meanwhile.
            if (batch.base < nextIndex) continue;
            if (batch.base >= _adoptionEnd) revert BeyondAdoption(batch.base, _adoptionEnd);
            // Each batch begins where the previous one ends, so that none can be left out.
            if (batch.base != _aligned(nextIndex)) _skipUncopied();
            uint256 next = _aligned(nextIndex);
            if (batch.base != next) revert BaseMoved(batch.base, uint64(next));
            bytes32 hash = keccak256(abi.encode(batch));
            if (hash != predecessor.batchHash(batch.fleetId, batch.batch))
                revert UnknownBatch(batch.fleetId, batch.batch);

            if (batch.batch == 0) _adoptFleet(predecessor, batch.fleetId);
            _fleets[batch.fleetId].batches = batch.batch + 1;
            nextIndex = batch.base + batch.count;
            batchHash[batch.fleetId][batch.batch] = hash;
            emit BatchAppended(batch.fleetId, batch.batch, batch.manifestRoot, batch.base, batch.count);
        }
        if (nextIndex < _adoptionEnd) _skipUncopied();
    }

    /// @inheritdoc IAdopter
    function closeAdoption() external {
        _requireCaller(address(groupKeys));
        IFleetRegistry predecessor = IFleetRegistry(_predecessor);
        uint64 next = predecessor.nextIndex();
        uint64 end = _adoptionEnd;
        if (grantCount != predecessor.grantCount()) {
            revert AdoptionIncomplete(address(this), grantCount, predecessor.grantCount());
        }
        if (nextIndex < end) revert AdoptionIncomplete(address(this), nextIndex, next);

        _adoptDecisions(predecessor);
        // Skip the indexes of batches that the predecessor registered after copying began. Those batches are not
        // copied, but their devices may already have certificates.
        (adoptedFleets, nextIndex, fleetCount) = (fleetCount, next, predecessor.fleetCount());
        emit AdoptionClosed(end, next, fleetCount);
    }

    /// @inheritdoc IFleetRegistry
    function registerFleet(
        uint64 grantId,
        string[] calldata grantScopes,
        Policy calldata policy,
        bytes32 manifestRoot,
        uint64 base,
        uint64 count
    ) external returns (uint64 fleetId) {
        _checkGranted(grantId, grantScopes, policy);
        _spendBudget(grantId, count);

        fleetId = ++fleetCount;
        _fleets[fleetId] = FleetRecord({
            policyHash: bytes24(keccak256(abi.encode(policy))),
            grantId: uint32(grantId),
            batches: 1
        });
        emit FleetRegistered(fleetId, grantId, policy);

        _addBatch(fleetId, 0, manifestRoot, base, count);
    }

    /// @inheritdoc IFleetRegistry
    function appendBatch(
        uint64 fleetId,
        bytes32 manifestRoot,
        uint64 base,
        uint64 count
    ) external returns (uint32 batch) {
        FleetRecord storage fleet = _requireFleet(fleetId);
        _spendBudget(fleet.grantId, count);

        batch = fleet.batches++;
        _addBatch(fleetId, batch, manifestRoot, base, count);
    }

    /// @inheritdoc IFleetRegistry
    function takeCandidate(Batch calldata batch, uint64 index) external {
        address registry = anchor.registry();
        if (msg.sender != registry) revert WrongCaller(msg.sender, registry);
        uint64 grantId = _grantIdOf(batch);
        if (index < batch.base || index - batch.base >= batch.count) revert NotInBatch(index, batch.base, batch.count);
        GrantRecord storage grant = _grants[grantId];
        if (block.timestamp > grant.expiry) revert GrantExpired(grant.expiry, block.timestamp);
        if (grant.candidates == 0) revert NoCandidateLeft(grantId);

        uint8 left = --grant.candidates;
        emit CandidateTaken(grantId, index, left);
    }

    /// @inheritdoc IAdoption
    function adoption() external view returns (uint64 next, uint64 end) {
        end = _adoptionEnd;
        next = nextIndex < end ? nextIndex : end;
    }

    /// @inheritdoc IFleetRegistry
    function grantOf(
        uint64 grantId
    ) external view returns (address registrar, bytes32 scopesHash, uint64 remaining, uint8 candidates, uint64 expiry) {
        GrantRecord storage grant = _grants[grantId];
        return (grant.registrar, grant.scopesHash, grant.remaining, grant.candidates, grant.expiry);
    }

    /// @inheritdoc IFleetRegistry
    function fleetOf(uint64 fleetId) external view returns (uint64 grantId, bytes24 policyHash, uint32 batches) {
        FleetRecord storage fleet = _fleets[fleetId];
        return (fleet.grantId, fleet.policyHash, fleet.batches);
    }

    /// @inheritdoc IFleetRegistry
    function offerOf(uint64 fleetId) public view returns (address) {
        return _handovers[fleetId].offeredTo;
    }

    /// @inheritdoc IFleetRegistry
    function decisionCount() external view returns (uint64) {
        return uint64(_decisions.length);
    }

    /// @inheritdoc IFleetRegistry
    function trustsFormerRegistrars() external view returns (bool) {
        return !_hasOffice();
    }

    /// @inheritdoc IFleetRegistry
    function decisionAt(uint64 position) external view returns (Decision memory) {
        return _decisions[position];
    }

    /// @inheritdoc IFleetRegistry
    function registrarOf(Batch calldata batch) external view returns (address) {
        return _grants[_grantIdOf(batch)].registrar;
    }

    function _addGrant(
        address registrar,
        string[] calldata scopes,
        uint64 indexes,
        uint8 candidates,
        uint64 expiry
    ) private returns (uint64 grantId) {
        if (registrar == address(0)) revert InvalidGrant("registrar", 0);
        if (indexes == 0 || indexes > INDEX_LIMIT) revert InvalidGrant("indexes", indexes);
        if (expiry <= block.timestamp || expiry > type(uint40).max) revert InvalidGrant("expiry", expiry);
        _checkScopeCount(scopes.length);
        for (uint256 i = 0; i < scopes.length; i++) Scope.requireValid(scopes[i]);

        // Checked arithmetic: the 2^32nd grant reverts.
        grantId = ++grantCount;
        _grants[grantId] = GrantRecord({
            registrar: registrar,
            remaining: uint32(indexes),
            batches: 0,
            candidates: candidates,
            expiry: uint40(expiry),
            scopesHash: keccak256(abi.encode(scopes))
        });
        emit GrantGiven(grantId, registrar, scopes, indexes, candidates, expiry);
    }

    /// @dev Clears the grant's registrar. This removes the registrar's rights in all contracts, because they look up a
    /// fleet's registrar through its grant.
    function _cancel(uint64 grantId) private {
        GrantRecord storage grant = _grants[grantId];
        emit GrantCancelled(grantId, grant.registrar);
        (grant.registrar, grant.remaining, grant.candidates) = (address(0), 0, 0);
    }

    function _transfer(uint64 fleetId, uint64 grantId) private {
        _fleets[fleetId].grantId = uint32(grantId);
        _handovers[fleetId].offeredTo = address(0);
        emit FleetTransferred(fleetId, grantId, _grants[grantId].registrar);
    }

    function _checkTransfer(
        uint64 fleetId,
        uint64 grantId,
        string[] calldata grantScopes,
        Policy calldata policy
    ) private view {
        if (_requireFleet(fleetId).policyHash != bytes24(keccak256(abi.encode(policy)))) revert WrongPolicy(fleetId);
        _checkGranted(grantId, grantScopes, policy);
        uint64 expiry = _grants[grantId].expiry;
        if (block.timestamp > expiry) revert GrantExpired(expiry, block.timestamp);
    }

    function _checkGranted(uint64 grantId, string[] calldata grantScopes, Policy calldata policy) private view {
        if (_requireGrant(grantId).scopesHash != keccak256(abi.encode(grantScopes))) revert WrongGrantScopes(grantId);
        _checkPolicy(policy, grantScopes);
    }

    /// @dev Reverts unless the grant exists and was not cancelled.
    function _requireGrant(uint64 grantId) private view returns (GrantRecord storage grant) {
        grant = _grants[grantId];
        if (grant.registrar != address(0)) return grant;
        if (grant.expiry == 0) revert UnknownGrant(grantId);
        revert CancelledGrant(grantId);
    }

    function _requireRegistrar(uint64 grantId) private view returns (GrantRecord storage grant) {
        grant = _requireGrant(grantId);
        if (msg.sender != grant.registrar) revert NotRegistrar(msg.sender, grant.registrar);
    }

    function _requireFleet(uint64 fleetId) private view returns (FleetRecord storage fleet) {
        fleet = _fleets[fleetId];
        if (fleet.grantId == 0) revert UnknownFleet(fleetId);
    }

    /// @dev The grant of a batch. Reverts unless the batch is registered.
    function _grantIdOf(Batch calldata batch) private view returns (uint64) {
        bytes32 hash = batchHash[batch.fleetId][batch.batch];
        if (hash == 0 || hash != keccak256(abi.encode(batch))) revert UnknownBatch(batch.fleetId, batch.batch);
        return _fleets[batch.fleetId].grantId;
    }

    function _counterpart(ITrustAnchor otherAnchor) internal view override returns (address) {
        return otherAnchor.fleets();
    }

    /// @dev Advances {nextIndex} over indexes that belong to no batch, because an earlier move left their devices
    /// behind ({IRevocationList-uncopied}). One late batch of any registrar would otherwise prevent all further moves.
    /// Contracts before release 3 do not store these indexes.
    function _skipUncopied() private {
        ITrustAnchor place = anchor.predecessor();
        while (Successors.releaseOf(place) >= 3 && address(place.predecessor()) != address(0)) {
            (, uint64 first) = IAdoption(place.fleets()).adoption();
            (, uint64 end) = IRevocationList(place.revocations()).uncopied();
            bool isSkipped = nextIndex == first && end > first;
            if (isSkipped) nextIndex = end;
            // The indexes that a later move left behind may follow directly.
            place = isSkipped ? anchor.predecessor() : place.predecessor();
        }
    }

    /// @dev Fleets are copied in the order of their numbers, each with its batch 0.
    function _adoptFleet(IFleetRegistry predecessor, uint64 fleetId) private {
        (uint64 grantId, bytes24 policyHash, ) = predecessor.fleetOf(fleetId);
        if (grantId > grantCount) revert UnknownGrant(grantId);

        fleetCount = fleetId;
        _fleets[fleetId] = FleetRecord({policyHash: policyHash, grantId: uint32(grantId), batches: 0});
        emit FleetAdopted(fleetId, grantId);
    }

    /// @dev Applies the grant cancellations and fleet transfers made at the predecessor since copying began. Only the
    /// swarm can lengthen this loop.
    function _adoptDecisions(IFleetRegistry predecessor) private {
        uint64 end = _formerDecisions();
        for (uint64 position = _decisionsBeforeCopy; position < end; position++) {
            Decision memory decision = predecessor.decisionAt(position);
            if (decision.fleetId == 0) {
                if (_grants[decision.grantId].registrar != address(0)) _cancel(decision.grantId);
            } else if (decision.fleetId <= fleetCount && _fleets[decision.fleetId].grantId != decision.grantId) {
                _transfer(decision.fleetId, decision.grantId);
            }
        }
    }

    /// @dev Returns the predecessor's {decisionCount}, or 0 if the call fails, as it does before contract release 3. A
    /// sender cannot force that failure with too little gas: the remaining 1/64 (EIP-150) would not complete the
    /// transaction.
    function _formerDecisions() private view returns (uint64) {
        (bool success, bytes memory answer) = _predecessor.staticcall(abi.encodeCall(IFleetRegistry.decisionCount, ()));
        return success ? abi.decode(answer, (uint64)) : 0;
    }

    /// @dev Checks that the caller may use the grant, and takes a batch of `count` devices from its budget.
    function _spendBudget(uint64 grantId, uint64 count) private {
        _requireMoved();
        GrantRecord storage grant = _requireRegistrar(grantId);
        if (block.timestamp > grant.expiry) revert GrantExpired(grant.expiry, block.timestamp);
        if (count == 0 || count > grant.remaining) revert BudgetExceeded(count, grant.remaining);
        if (grant.batches == MAXIMUM_BATCHES) revert TooManyBatches(grantId, MAXIMUM_BATCHES);

        (grant.remaining, grant.batches) = (grant.remaining - uint32(count), grant.batches + 1);
    }

    function _addBatch(uint64 fleetId, uint32 batch, bytes32 manifestRoot, uint64 base, uint64 count) private {
        if (manifestRoot == 0) revert InvalidManifestRoot();
        uint256 aligned = _aligned(nextIndex);
        if (aligned + count > INDEX_LIMIT) revert IndexesExhausted(nextIndex, count);
        if (base != aligned) revert BaseMoved(base, uint64(aligned));

        nextIndex = base + count;
        batchHash[fleetId][batch] = keccak256(abi.encode(fleetId, batch, manifestRoot, base, count));
        emit BatchAppended(fleetId, batch, manifestRoot, base, count);
    }

    /// @dev Rounds up to a multiple of {BATCH_ALIGNMENT}.
    function _aligned(uint256 index) private pure returns (uint256) {
        return (index + BATCH_ALIGNMENT - 1) & ~(BATCH_ALIGNMENT - 1);
    }

    function _checkPolicy(Policy calldata policy, string[] calldata grantScopes) private pure {
        if (policy.maximumLifetime < MINIMUM_LIFETIME || policy.maximumLifetime > MAXIMUM_LIFETIME) {
            revert InvalidPolicy("maximumLifetime", policy.maximumLifetime);
        }
        if (policy.quota == 0) revert InvalidPolicy("quota", policy.quota);
        if (policy.joinMethods == 0 || policy.joinMethods > JOIN_METHODS) {
            revert InvalidPolicy("joinMethods", policy.joinMethods);
        }
        if (policy.graceSeconds > MAXIMUM_LIFETIME) revert InvalidPolicy("graceSeconds", policy.graceSeconds);
        _checkScopeCount(policy.scopes.length);
        for (uint256 i = 0; i < policy.scopes.length; i++) {
            Scope.requireValid(policy.scopes[i]);
            if (!_isGranted(policy.scopes[i], grantScopes)) revert ScopeNotGranted(policy.scopes[i]);
        }
    }

    function _isGranted(string calldata scope, string[] calldata grantScopes) private pure returns (bool) {
        for (uint256 i = 0; i < grantScopes.length; i++) if (Scope.contains(grantScopes[i], scope)) return true;
        return false;
    }

    function _checkScopeCount(uint256 count) private pure {
        if (count == 0 || count > MAXIMUM_SCOPES) revert InvalidScopeCount(count);
    }
}
