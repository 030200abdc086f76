// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {P256} from "@openzeppelin/contracts/utils/cryptography/P256.sol";
import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

import {MeshContract} from "./MeshContract.sol";
import {SwarmStatements} from "./SwarmStatements.sol";
import {IAdopter, IAdoption} from "./interfaces/IAdoption.sol";
import {IFleetRegistry} from "./interfaces/IFleetRegistry.sol";
import {IGenerations} from "./interfaces/IGenerations.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {IKeyCeremony} from "./interfaces/IKeyCeremony.sol";
import {IRootSuccession} from "./interfaces/IRootSuccession.sol";
import {IRotation} from "./interfaces/IRotation.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {IValidatorRegistry} from "./interfaces/IValidatorRegistry.sol";
import {BLS12381} from "./libraries/BLS12381.sol";
import {GenesisRules} from "./libraries/GenesisRules.sol";
import {P256Signature} from "./libraries/P256Signature.sol";
import {RootStatements} from "./libraries/RootStatements.sol";
import {Statements} from "./libraries/Statements.sol";
import {Successors} from "./libraries/Successors.sol";

/// @title Implements {ITrustAnchor}
contract TrustAnchor is ITrustAnchor, SwarmStatements {
    /// @dev The key generation and the deadline within which the mesh can move here. The successor enforces both,
    /// because predecessors before release 4 do not record when or by which generation a successor was named.
    struct Window {
        uint64 generation;
        uint64 until;
        /// @dev Whether {renewNaming} has overridden the expiry stored at the predecessor.
        bool isRenewed;
        /// @dev Expiry of the naming under which copying began, which identifies it; 0 until then.
        uint64 copiedUnder;
    }

    /// @dev Maximum time between naming a successor and completing the move. Registrars have to wait during this time.
    uint256 private constant NAMING_LIFETIME = 7 days;
    /// @dev Longest time from the deployment to the move.
    uint256 private constant DEPLOYMENT_LIFETIME = 30 days;
    /// @dev Time in which a spare root key has to be put in force, from the end of its wait.
    uint256 private constant REQUEST_LIFETIME = 30 days;
    uint256 private constant MAXIMUM_CERTIFICATE_LENGTH = 4096;
    /// @dev A move copies the certificate hashes of this many generations, so that it fits into a transaction.
    uint256 private constant GENERATIONS_COPIED = 16;

    bytes32 private immutable _rootX;
    bytes32 private immutable _rootY;
    /// @dev The root key in force at the deployment. If the predecessor replaces it later, the mesh cannot move here.
    bytes32 private immutable _inheritedX;
    bytes32 private immutable _inheritedY;
    uint64 private immutable _inheritedNumber;

    /// @inheritdoc ITrustAnchor
    bytes32 public immutable nonce;
    /// @inheritdoc ITrustAnchor
    uint64 public start;
    mapping(uint64 generation => bytes32 hash) private _certificateHash;

    Contracts private _contracts;
    Parameters private _parameters;
    Successor private _successor;
    /// @dev Clients read these storage slots and those of `_contracts` to recognise newer contract releases, so the
    /// layout must not change.
    SignedGenesis private _signedGenesis;
    Window private _window;
    /// @dev Generation of the keys that named `_successor`.
    uint64 private _namingGeneration;
    /// @dev Root keys that were installed at this anchor, oldest first.
    RootLink[] private _rootLinks;
    WaitingRoot private _waitingRoot;
    /// @inheritdoc ITrustAnchor
    address public beneficiary;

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
        (_inheritedX, _inheritedY, _inheritedNumber) = address(predecessor_) == address(0)
            ? (rootX, rootY, 0)
            : Successors.rootOf(predecessor_);
        // Leave the window closed if this address was named as successor before its deployment: any earlier key
        // generation may have named it.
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
        // The root cannot be replaced here before the genesis.
        _requireSignature(
            _ownDigest(
                Statements.genesis(
                    genesis.meshId,
                    signed.contractsHash,
                    signed.parametersHash,
                    keccak256(abi.encode(genesis.members)),
                    keccak256(abi.encode(genesis.registrars))
                )
            ),
            r,
            s,
            _inheritedX,
            _inheritedY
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
        _consumeRootStatement(Statements.keyCertification(generation, hash), r, s);

        _certificateHash[generation] = hash;
        emit KeysCertified(generation, hash, certificate);
    }

    /// @inheritdoc IRootSuccession
    function renewRoot(bytes calldata certificate, bytes32 r, bytes32 s) external {
        _requireOffice();
        uint64 number = _consumeRootStatement(RootStatements.renewal(_hashOf(certificate)), r, s);

        emit RootRenewed(number, certificate);
    }

    /// @inheritdoc IRootSuccession
    function replaceRoot(
        RootLink memory link,
        bytes calldata certificate,
        uint64 overlapUntil,
        uint64 expiry,
        bytes32 r,
        bytes32 s,
        BLS12381.G2Point calldata signature
    ) external {
        _requireReplaceable(link, certificate);
        uint64 number = _requireNamed(link);
        bytes32 request = _consumeStatement(
            RootStatements.replacement(number, link, overlapUntil, expiry),
            expiry,
            signature
        );
        // Require the new key's signature too. The link of a cancelled request is public, so a thief of the group keys
        // could otherwise reuse it to install a root key that has been lost.
        _requireSignature(request, r, s, link.x, link.y);

        if (!link.isSpare) return _putInForce(link, certificate, overlapUntil);
        uint64 until = uint64(block.timestamp) + _parameters.recoverySeconds;
        _waitingRoot = WaitingRoot(request, _groupKeys().generation(), until, overlapUntil, link);
        emit RootReplacementRequested(number, request, link.certificateHash, until);
    }

    /// @inheritdoc IRootSuccession
    function completeRootReplacement(bytes calldata certificate) external {
        WaitingRoot memory waiting = waitingRoot();
        if (waiting.request == 0) revert NoWaitingRoot();
        if (block.timestamp <= waiting.until) revert RootStillWaiting(waiting.until, block.timestamp);
        _requireReplaceable(waiting.link, certificate);

        _putInForce(waiting.link, certificate, waiting.overlapUntil);
    }

    /// @inheritdoc IRootSuccession
    function cancelRootReplacement(uint64 expiry, BLS12381.G2Point calldata signature) external {
        bytes32 request = waitingRoot().request;
        if (request == 0) revert NoWaitingRoot();
        _consumeStatement(RootStatements.cancellation(request, expiry), expiry, signature);

        _waitingRoot.request = 0;
        emit RootReplacementCancelled(request);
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
        if (_isMove(next)) {
            uint64 end = _endOfNaming(next.expiry);
            _successor.expiry = end;
            // The successor identifies a naming by its end, so no later statement may have that expiry.
            statementUsed[_ownDigest(Statements.successor(next.chainId, next.anchor, next.meshId, end))] = true;
        }
        emit SuccessorNamed(next.chainId, next.anchor, next.meshId);
    }

    /// @inheritdoc ITrustAnchor
    function renewNaming(uint64 expiry, BLS12381.G2Point calldata signature) external {
        if (_predecessor == address(0) || Successors.releaseOf(ITrustAnchor(_predecessor)) != 0) {
            revert NamingNotRenewable();
        }
        if (block.timestamp > expiry) revert StatementExpired(expiry, block.timestamp);
        // A release 1 anchor is always the mesh's first anchor, so it has the domain that {_digest} uses.
        bytes32 digest = _digest(Statements.successor(block.chainid, address(this), _meshId, expiry));
        IGroupKeys keys = _formerKeys();
        if (!keys.verify(digest, signature)) revert InvalidSwarmSignature(digest);
        // The first naming is public, and any account could otherwise submit it again as a renewal.
        if (statementUsed[digest] || SwarmStatements(_predecessor).statementUsed(digest)) revert StatementUsed(digest);

        statementUsed[digest] = true;
        (_window.generation, _window.until, _window.isRenewed) = (keys.generation(), _endOfNaming(expiry), true);
    }

    /// @inheritdoc ITrustAnchor
    function permitCopy() external {
        if (!isSuccessor()) revert IAdoption.NotSuccessor();
        if (_hasOffice()) revert IAdoption.MoveOver();

        if (_window.copiedUnder == 0) _window.copiedUnder = ITrustAnchor(_predecessor).successor().expiry;
    }

    /// @inheritdoc IAdopter
    function closeAdoption() external {
        _requireCaller(_contracts.groupKeys);

        uint64 newest = _groupKeys().generation();
        for (uint64 generation = newest; generation != 0 && newest - generation < GENERATIONS_COPIED; generation--) {
            if (_certificateHash[generation] != 0) continue;
            _certificateHash[generation] = ITrustAnchor(_predecessor).certificateHash(generation);
        }
    }

    /// @inheritdoc ITrustAnchor
    function cancelPendingChanges() external {
        _requireCaller(_contracts.groupKeys);

        // Companions find the mesh's current contracts through the entry of a completed move.
        if (!hasMovedOn()) _cancelPendingChanges();
    }

    /// @inheritdoc ITrustAnchor
    function dissolve(
        address beneficiary_,
        uint64 expiry,
        bytes32 r,
        bytes32 s,
        BLS12381.G2Point calldata signature
    ) external {
        _requireOffice();
        if (beneficiary_ == address(0)) revert InvalidBeneficiary();
        // Both sign, because a dissolution is final: neither a stolen root key nor stolen group keys may end a mesh.
        bytes32 digest = _consumeStatement(Statements.dissolution(beneficiary_, expiry), expiry, signature);
        (bytes32 x, bytes32 y, ) = currentRoot();
        _requireSignature(digest, r, s, x, y);

        beneficiary = beneficiary_;
        emit Dissolved(beneficiary_);
        _groupKeys().disableKeys();
        IRotation(_contracts.rotation).rewards().close();
    }

    /// @inheritdoc ITrustAnchor
    function release() external pure returns (uint256) {
        return 5;
    }

    /// @inheritdoc ITrustAnchor
    function meshId() external view returns (bytes32) {
        return _meshId;
    }

    /// @inheritdoc ITrustAnchor
    function rootKey() external view returns (bytes32 x, bytes32 y) {
        return (_rootX, _rootY);
    }

    /// @inheritdoc IRootSuccession
    function currentRoot() public view returns (bytes32 x, bytes32 y, uint64 number) {
        uint256 count = _rootLinks.length;
        if (count == 0) return (_inheritedX, _inheritedY, _inheritedNumber);
        RootLink storage link = _rootLinks[count - 1];
        return (link.x, link.y, _inheritedNumber + uint64(count));
    }

    /// @inheritdoc IRootSuccession
    function rootLink(uint64 number) public view returns (RootLink memory none) {
        if (number == 0 || number > _inheritedNumber + _rootLinks.length) return none;
        if (number <= _inheritedNumber) return ITrustAnchor(_predecessor).rootLink(number);
        return _rootLinks[number - _inheritedNumber - 1];
    }

    /// @inheritdoc IRootSuccession
    function waitingRoot() public view returns (WaitingRoot memory none) {
        if (_waitingRoot.request == 0 || block.timestamp > _waitingRoot.until + REQUEST_LIFETIME) return none;
        if (_waitingRoot.generation == _groupKeys().generation()) return _waitingRoot;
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
    function isSuccessor() public view returns (bool) {
        if (_predecessor == address(0)) return false;
        if (_hasOffice()) return true;
        Successor memory next = ITrustAnchor(_predecessor).successor();
        if (!_isMove(next) || next.anchor != address(this)) return false;
        Window memory window = _window;
        // Copies of an abandoned move are stale. A thief of the group keys must not complete it by naming this anchor
        // again.
        if (window.copiedUnder != 0 && window.copiedUnder != next.expiry) return false;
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
    function isClosed() public view returns (bool) {
        return beneficiary != address(0) || hasMovedOn();
    }

    /// @inheritdoc ITrustAnchor
    function certificateHash(uint64 generation) external view returns (bytes32 hash) {
        hash = _certificateHash[generation];
        if (hash != 0 || _predecessor == address(0) || _hasOffice()) return hash;
        return ITrustAnchor(_predecessor).certificateHash(generation);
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

    function _hasOffice() private view returns (bool) {
        return start != 0 && _groupKeys().epoch() != 0;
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

    /// @dev Verifies the root CA's signature and marks the statement as used. It is signed in this contract's own
    /// domain: in the domain that all anchors of the mesh share, it could be replayed at another anchor.
    /// @return The number of the root key.
    function _consumeRootStatement(bytes32 structHash, bytes32 r, bytes32 s) private returns (uint64) {
        bytes32 digest = _ownDigest(structHash);
        (bytes32 x, bytes32 y, uint64 number) = currentRoot();
        _requireSignature(digest, r, s, x, y);
        if (statementUsed[digest]) revert StatementUsed(digest);

        statementUsed[digest] = true;
        return number;
    }

    function _requireSignature(bytes32 digest, bytes32 r, bytes32 s, bytes32 x, bytes32 y) private view {
        if (!P256Signature.verify(digest, r, s, x, y)) revert InvalidRootSignature(digest);
    }

    /// @dev Returns the sequence number of the new root key. Reverts if the key was used before, or the current root
    /// key has not signed `link`.
    function _requireNamed(RootLink memory link) private view returns (uint64) {
        (bytes32 x, bytes32 y, uint64 last) = currentRoot();
        // Comparing x is enough: the private keys of two points with the same x are equal or negations of each other.
        for (uint64 i = 0; i <= last; i++) {
            if (link.x == (i == 0 ? _rootX : rootLink(i).x)) revert RootKeyUsed(link.x);
        }
        _requireSignature(_digest(RootStatements.succession(last + 1, link)), link.r, link.s, x, y);
        return last + 1;
    }

    /// @dev Reverts unless this is the mesh's current anchor. Changing the root key after a move would make
    /// {hasMovedOn} false again.
    function _requireOffice() private view {
        if (_groupKeys().epoch() == 0 || isClosed()) revert AnchorNotInOffice();
    }

    /// @dev The root cannot be replaced during a recovery, because the group keys that approve the replacement may be
    /// stolen.
    function _requireReplaceable(RootLink memory link, bytes calldata certificate) private view {
        _requireOffice();
        IGenerations generations = IGenerations(IKeyCeremony(_contracts.ceremony).generations());
        if (generations.recovery().isUnderWay()) revert RootNeededForRecovery();
        bytes32 hash = _hashOf(certificate);
        if (hash != link.certificateHash) revert WrongRootCertificate(hash);
    }

    function _putInForce(RootLink memory link, bytes calldata certificate, uint64 overlapUntil) private {
        _rootLinks.push(link);
        // The old root key has signed the genesis of a pending move.
        _cancelPendingChanges();
        uint64 number = _inheritedNumber + uint64(_rootLinks.length);
        emit RootReplaced(number, certificate, link.isSpare, link.r, link.s, overlapUntil);
    }

    /// @dev Cancels a waiting root key and a pending move. The move's entry must be deleted, because members read it
    /// directly from storage.
    function _cancelPendingChanges() private {
        _waitingRoot.request = 0;
        if (_isMove(_successor)) delete _successor;
    }

    function _hashOf(bytes calldata certificate) private pure returns (bytes32 hash) {
        hash = keccak256(certificate);
        if (certificate.length > MAXIMUM_CERTIFICATE_LENGTH) revert WrongRootCertificate(hash);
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
