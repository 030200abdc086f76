// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {P256} from "@openzeppelin/contracts/utils/cryptography/P256.sol";
import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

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
import {Successors} from "./libraries/Successors.sol";

/// @title Implements {ITrustAnchor}
contract TrustAnchor is ITrustAnchor, SwarmStatements {
    /// @dev Limits within which these contracts can take over. Predecessors before release 4 record neither the
    /// generation nor the time of a naming, so the successor enforces both.
    struct Window {
        uint64 generation;
        uint64 until;
        /// @dev Whether {renewNaming} has replaced the expiry that the predecessor has.
        bool isRenewed;
    }

    /// @dev Longest time from a naming to the move. Registrars wait meanwhile.
    uint256 private constant NAMING_LIFETIME = 7 days;
    /// @dev Longest time from the deployment to the move.
    uint256 private constant DEPLOYMENT_LIFETIME = 30 days;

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
    /// @dev Programs recognise a later release by these slots and those of `_contracts`: they must not move.
    SignedGenesis private _signedGenesis;
    Window private _window;
    /// @dev Generation of the keys that named `_successor`.
    uint64 private _namingGeneration;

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
        // A naming of this address before the deployment may be that of any earlier generation.
        if (address(predecessor_) == address(0) || predecessor_.successor().anchor == address(this)) return;
        _window.generation = IGroupKeys(predecessor_.groupKeys()).generation();
        _window.until = uint64(block.timestamp + DEPLOYMENT_LIFETIME);
    }

    /// @inheritdoc ITrustAnchor
    function submitGenesis(Genesis calldata genesis, bytes32 r, bytes32 s) external {
        if (start != 0) revert GenesisAlreadyAccepted(start);
        if (genesis.meshId != _meshId) revert WrongMesh(genesis.meshId, _meshId);
        GenesisRules.check(genesis, ITrustAnchor(_predecessor));
        Parameters memory parameters_ = genesis.parameters;
        SignedGenesis memory signed = SignedGenesis({
            contractsHash: keccak256(abi.encode(genesis.contracts)),
            parametersHash: keccak256(abi.encode(parameters_)),
            r: r,
            s: s
        });
        _requireRoot(
            Statements.genesis(
                genesis.meshId,
                signed.contractsHash,
                signed.parametersHash,
                keccak256(abi.encode(genesis.members)),
                keccak256(abi.encode(genesis.registrars))
            ),
            r,
            s
        );

        if (_predecessor != address(0)) _signedGenesis = signed;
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
        // This contract cannot see whether a successor on another chain has taken over.
        bool isFinal = hasMovedOn() || (successor().anchor != address(0) && !_isOnThisChain(_successor));
        if (isFinal) revert SuccessorAlreadyNamed(_successor.anchor);
        bool isHere = next.chainId == block.chainid && next.anchor == address(this);
        if (isHere || next.anchor == address(0)) revert InvalidSuccessor(next.chainId, next.anchor);
        _consumeStatement(
            Statements.successor(next.chainId, next.anchor, next.meshId, next.expiry),
            next.expiry,
            signature
        );

        _successor = next;
        _namingGeneration = _groupKeys().generation();
        if (_isMove(next)) _successor.expiry = _endOfNaming(next.expiry);
        emit SuccessorNamed(next.chainId, next.anchor, next.meshId);
    }

    /// @inheritdoc ITrustAnchor
    function renewNaming(uint64 expiry, BLS12381.G2Point calldata signature) external {
        if (_predecessor == address(0) || Successors.word(_predecessor, ITrustAnchor.release.selector) != 0) {
            revert NamingNotRenewable();
        }
        if (block.timestamp > expiry) revert StatementExpired(expiry, block.timestamp);
        // An anchor of release 1 is the first of its mesh, so its domain is the lasting one.
        bytes32 digest = _digest(Statements.successor(block.chainid, address(this), _meshId, expiry));
        IGroupKeys keys = _formerKeys();
        if (!keys.verify(digest, signature)) revert InvalidSwarmSignature(digest);
        if (statementUsed[digest]) revert StatementUsed(digest);

        statementUsed[digest] = true;
        _window = Window({generation: keys.generation(), until: _endOfNaming(expiry), isRenewed: true});
    }

    /// @inheritdoc ITrustAnchor
    function release() external pure returns (uint256) {
        return 4;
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
    function successor() public view returns (Successor memory none) {
        if (_successor.anchor == address(0)) return none;
        Successor memory next = _successor;
        if (_isMove(next)) {
            if (!Successors.isSignedByRoot(next, this)) return none;
            if (Successors.claimsOffice(next.anchor)) return next;
            if (block.timestamp > next.expiry) return none;
        }
        if (_namingGeneration == _groupKeys().generation()) return next;
    }

    /// @inheritdoc ITrustAnchor
    function signedGenesis() external view returns (SignedGenesis memory) {
        return _signedGenesis;
    }

    /// @inheritdoc ITrustAnchor
    function predecessor() external view returns (ITrustAnchor) {
        return ITrustAnchor(_predecessor);
    }

    /// @inheritdoc ITrustAnchor
    function isSuccessor() external view returns (bool) {
        if (_predecessor == address(0)) return false;
        Successor memory next = ITrustAnchor(_predecessor).successor();
        if (!_isMove(next) || next.anchor != address(this)) return false;
        if (start != 0 && _groupKeys().epoch() != 0) return true;
        Window memory window = _window;
        bool isInTime = block.timestamp <= window.until && (window.isRenewed || block.timestamp <= next.expiry);
        return isInTime && window.generation == _formerKeys().generation();
    }

    /// @inheritdoc ITrustAnchor
    function hasMovedOn() public view returns (bool) {
        if (_successor.anchor == address(0)) return false;
        Successor memory next = _successor;
        return _isMove(next) && Successors.isSignedByRoot(next, this) && Successors.claimsOffice(next.anchor);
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

    /// @dev Whether `next` continues this mesh on this chain. Any other successor is only an announcement.
    function _isMove(Successor memory next) private view returns (bool) {
        return _isOnThisChain(next) && next.meshId == _meshId;
    }

    function _endOfNaming(uint64 expiry) private view returns (uint64) {
        return uint64(Math.min(expiry, block.timestamp + NAMING_LIFETIME));
    }

    function _formerKeys() private view returns (IGroupKeys) {
        return IGroupKeys(ITrustAnchor(_predecessor).groupKeys());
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
