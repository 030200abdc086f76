// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {P256} from "@openzeppelin/contracts/utils/cryptography/P256.sol";

import {MeshContract} from "./MeshContract.sol";
import {SwarmStatements} from "./SwarmStatements.sol";
import {IFleetRegistry} from "./interfaces/IFleetRegistry.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {IValidatorRegistry} from "./interfaces/IValidatorRegistry.sol";
import {BLS12381} from "./libraries/BLS12381.sol";
import {GenesisRules} from "./libraries/GenesisRules.sol";
import {P256Signature} from "./libraries/P256Signature.sol";
import {Statements} from "./libraries/Statements.sol";

/// @title Implements {ITrustAnchor}
contract TrustAnchor is ITrustAnchor, SwarmStatements {
    bytes32 private immutable _rootX;
    bytes32 private immutable _rootY;

    /// @inheritdoc ITrustAnchor
    bytes32 public immutable nonce;
    /// @inheritdoc ITrustAnchor
    uint64 public start;
    mapping(uint64 generation => bytes32 hash) private _certificateHash;

    Contracts private _contracts;
    Parameters private _parameters;
    Successor private _successor;

    constructor(
        bytes32 rootX,
        bytes32 rootY,
        bytes32 nonce_,
        ITrustAnchor predecessor_
    )
        MeshContract(
            ITrustAnchor(address(this)),
            keccak256(abi.encode(rootX, rootY, nonce_)),
            _requireStarted(predecessor_, keccak256(abi.encode(rootX, rootY, nonce_)))
        )
    {
        if (!P256.isValidPublicKey(rootX, rootY)) revert InvalidRootKey(rootX, rootY);

        _rootX = rootX;
        _rootY = rootY;
        nonce = nonce_;
    }

    /// @inheritdoc ITrustAnchor
    function submitGenesis(Genesis calldata genesis, bytes32 r, bytes32 s) external {
        if (start != 0) revert GenesisAlreadyAccepted(start);
        if (genesis.meshId != _meshId) revert WrongMesh(genesis.meshId, _meshId);
        GenesisRules.check(genesis, ITrustAnchor(_predecessor));
        Parameters memory parameters_ = genesis.parameters;
        _requireRoot(
            Statements.genesis(
                genesis.meshId,
                keccak256(abi.encode(genesis.contracts)),
                keccak256(abi.encode(parameters_)),
                keccak256(abi.encode(genesis.members)),
                keccak256(abi.encode(genesis.registrars))
            ),
            r,
            s
        );

        // Ticks continue from the predecessor.
        start = _predecessor == address(0) ? uint64(block.timestamp) : ITrustAnchor(_predecessor).start();
        _contracts = genesis.contracts;
        _parameters = parameters_;
        emit GenesisAccepted(_meshId, genesis.contracts, parameters_);

        IValidatorRegistry(genesis.contracts.registry).acceptGenesis(genesis.members);
        IFleetRegistry(genesis.contracts.fleets).acceptGenesis(genesis.registrars);
    }

    /// @inheritdoc ITrustAnchor
    function certifyKeys(uint64 generation, bytes calldata certificate, bytes32 r, bytes32 s) external {
        uint64 last = _groupKeys().generation();
        if (generation == 0 || generation > last) revert UnknownGeneration(generation, last);
        bytes32 hash = keccak256(certificate);
        bytes32 digest = _requireRoot(Statements.keyCertification(generation, hash), r, s);
        if (statementUsed[digest]) revert StatementUsed(digest);

        statementUsed[digest] = true;
        _certificateHash[generation] = hash;
        emit KeysCertified(generation, hash, certificate);
    }

    /// @inheritdoc ITrustAnchor
    function nameSuccessor(Successor calldata next, BLS12381.G2Point calldata signature) external {
        // Until the first successor has taken over, the swarm may name another. On another chain this contract cannot
        // see it.
        bool isFinal = _successor.anchor != address(0) && (!_isOnThisChain(_successor) || hasMovedOn());
        if (isFinal) revert SuccessorAlreadyNamed(_successor.anchor);
        bool isHere = next.chainId == block.chainid && next.anchor == address(this);
        if (isHere || next.anchor == address(0)) revert InvalidSuccessor(next.chainId, next.anchor);
        _consumeStatement(
            Statements.successor(next.chainId, next.anchor, next.meshId, next.expiry),
            next.expiry,
            signature
        );

        _successor = next;
        emit SuccessorNamed(next.chainId, next.anchor, next.meshId);
    }

    /// @inheritdoc ITrustAnchor
    function release() external pure returns (uint256) {
        return 3;
    }

    /// @inheritdoc ITrustAnchor
    function meshId() external view returns (bytes32) {
        return _meshId;
    }

    /// @inheritdoc ITrustAnchor
    function rootKey() external view returns (bytes32 x, bytes32 y) {
        return (_rootX, _rootY);
    }

    /// @inheritdoc ITrustAnchor
    function parameters() external view returns (Parameters memory) {
        return _parameters;
    }

    /// @inheritdoc ITrustAnchor
    function minimumStake() external view returns (uint96) {
        return _parameters.minimumStake;
    }

    /// @inheritdoc ITrustAnchor
    function tickTime(uint64 number) external view returns (uint256) {
        return start + uint256(number) * _parameters.tickSeconds;
    }

    /// @inheritdoc ITrustAnchor
    function contracts() external view returns (Contracts memory) {
        return _contracts;
    }

    /// @inheritdoc ITrustAnchor
    function registry() external view returns (address) {
        return _contracts.registry;
    }

    /// @inheritdoc ITrustAnchor
    function ceremony() external view returns (address) {
        return _contracts.ceremony;
    }

    /// @inheritdoc ITrustAnchor
    function groupKeys() external view returns (address) {
        return _contracts.groupKeys;
    }

    /// @inheritdoc ITrustAnchor
    function fleets() external view returns (address) {
        return _contracts.fleets;
    }

    /// @inheritdoc ITrustAnchor
    function revocations() external view returns (address) {
        return _contracts.revocations;
    }

    /// @inheritdoc ITrustAnchor
    function rotation() external view returns (address) {
        return _contracts.rotation;
    }

    /// @inheritdoc ITrustAnchor
    function successor() external view returns (Successor memory) {
        return _successor;
    }

    /// @inheritdoc ITrustAnchor
    function predecessor() external view returns (ITrustAnchor) {
        return ITrustAnchor(_predecessor);
    }

    /// @inheritdoc ITrustAnchor
    function isSuccessor() external view returns (bool) {
        if (_predecessor == address(0)) return false;
        Successor memory next = ITrustAnchor(_predecessor).successor();
        return _isOnThisChain(next) && next.anchor == address(this) && next.meshId == _meshId;
    }

    /// @inheritdoc ITrustAnchor
    function hasMovedOn() public view returns (bool) {
        if (_successor.anchor == address(0) || !_isOnThisChain(_successor)) return false;
        address keys = address(uint160(_ask(_successor.anchor, ITrustAnchor.groupKeys.selector)));
        return _ask(keys, IGroupKeys.epoch.selector) != 0;
    }

    /// @inheritdoc ITrustAnchor
    function certificateHash(uint64 generation) external view returns (bytes32 hash) {
        hash = _certificateHash[generation];
        if (hash == 0 && _predecessor != address(0)) return ITrustAnchor(_predecessor).certificateHash(generation);
    }

    function _groupKeys() internal view override returns (IGroupKeys) {
        if (start == 0) revert GenesisMissing();
        return IGroupKeys(_contracts.groupKeys);
    }

    function _hasLastingDomain() internal pure override returns (bool) {
        return true;
    }

    function _counterpart(ITrustAnchor otherAnchor) internal pure override returns (address) {
        return address(otherAnchor);
    }

    /// @dev After a fork of the chain, both deployments exist under a new chain id: the move continues there.
    function _isOnThisChain(Successor memory next) private view returns (bool) {
        return next.chainId == block.chainid || next.chainId == _deploymentChainId;
    }

    /// @dev The word that `getter` returns; 0 if the call fails. An invalid successor must not lock stakes by
    /// reverting.
    function _ask(address account, bytes4 getter) private view returns (uint256) {
        (bool success, bytes memory answer) = account.staticcall(abi.encodeWithSelector(getter));
        return success && answer.length == 32 ? uint256(bytes32(answer)) : 0;
    }

    /// @dev Verifies the root CA's signature in this contract's own domain: in the lasting domain, a statement for
    /// another anchor of the mesh would be valid here too.
    function _requireRoot(bytes32 structHash, bytes32 r, bytes32 s) private view returns (bytes32 digest) {
        digest = _ownDigest(structHash);
        if (!P256Signature.verify(digest, r, s, _rootX, _rootY)) revert InvalidRootSignature(digest);
    }

    /// @dev Returns `predecessorAnchor`. Reverts unless it is zero or an anchor of this mesh with an accepted genesis.
    function _requireStarted(ITrustAnchor predecessorAnchor, bytes32 meshId_) private view returns (ITrustAnchor) {
        if (address(predecessorAnchor) != address(0) && !_isStarted(predecessorAnchor, meshId_)) {
            revert InvalidPredecessor(address(predecessorAnchor));
        }
        return predecessorAnchor;
    }

    function _isStarted(ITrustAnchor predecessorAnchor, bytes32 meshId_) private view returns (bool) {
        if (address(predecessorAnchor).code.length == 0) return false;
        try predecessorAnchor.meshId() returns (bytes32 found) {
            return found == meshId_ && predecessorAnchor.start() != 0;
        } catch {
            return false;
        }
    }
}
