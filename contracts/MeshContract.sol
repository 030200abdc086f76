// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {MessageHashUtils} from "@openzeppelin/contracts/utils/cryptography/MessageHashUtils.sol";

import {IMeshContract} from "./interfaces/IMeshContract.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {Statements} from "./libraries/Statements.sol";

/// @title Base of every contract of a mesh: its anchor, its EIP-712 domain and its predecessor
/// @dev OpenZeppelin's EIP712 does not support a salt.
abstract contract MeshContract is IMeshContract {
    /// @dev ERC-5267: name, version, chainId, verifyingContract and salt are present.
    bytes1 private constant DOMAIN_FIELDS = 0x1f;

    /// @inheritdoc IMeshContract
    ITrustAnchor public immutable anchor;

    /// @dev The corresponding contract of the deployment that the mesh moved from; zero if there is none or
    /// {_counterpart} returns zero. There is no getter, because the address can be found through the anchor and
    /// {KeyCeremony} is near the code size limit.
    address internal immutable _predecessor;
    bytes32 internal immutable _meshId;
    uint256 internal immutable _deploymentChainId;
    bytes32 private immutable _ownDeploymentSeparator;
    /// @dev Verifying contract and separator of {eip712Domain}.
    address private immutable _verifyingContract;
    bytes32 private immutable _deploymentSeparator;

    /// @param predecessorAnchor The anchor that the mesh moves from; zero for none.
    constructor(ITrustAnchor anchor_, bytes32 meshId_, ITrustAnchor predecessorAnchor) {
        anchor = anchor_;
        _meshId = meshId_;
        _deploymentChainId = block.chainid;
        _ownDeploymentSeparator = _computeSeparator(address(this), meshId_);
        _predecessor = address(predecessorAnchor) == address(0) ? address(0) : _counterpart(predecessorAnchor);
        address first = address(this);
        if (_hasLastingDomain() && _predecessor != address(0)) {
            (, , , , first, , ) = IMeshContract(_predecessor).eip712Domain();
        }
        _verifyingContract = first;
        _deploymentSeparator = _computeSeparator(first, meshId_);
    }

    modifier onlyAnchor() {
        _requireCaller(address(anchor));
        _;
    }

    modifier onlyCeremony() {
        _requireCaller(anchor.ceremony());
        _;
    }

    /// @inheritdoc IMeshContract
    function domainSeparator() public view returns (bytes32) {
        if (!_hasLastingDomain()) return _ownSeparator();
        return
            block.chainid == _deploymentChainId ? _deploymentSeparator : _computeSeparator(_verifyingContract, _meshId);
    }

    function eip712Domain()
        external
        view
        returns (
            bytes1 fields,
            string memory name,
            string memory version,
            uint256 chainId,
            address verifyingContract,
            bytes32 salt,
            uint256[] memory extensions
        )
    {
        return (
            DOMAIN_FIELDS,
            Statements.DOMAIN_NAME,
            Statements.DOMAIN_VERSION,
            block.chainid,
            _hasLastingDomain() ? _verifyingContract : address(this),
            _meshId,
            new uint256[](0)
        );
    }

    /// @dev Returns the corresponding contract under another anchor of the mesh; zero if this contract needs no
    /// predecessor. Called by the constructor.
    function _counterpart(ITrustAnchor) internal view virtual returns (address) {
        return address(0);
    }

    /// @dev Whether this contract keeps its predecessor's EIP-712 domain after a move, because devices and members have
    /// stored that domain.
    function _hasLastingDomain() internal pure virtual returns (bool) {
        return false;
    }

    /// @dev The EIP-712 digest of a statement in the domain of {domainSeparator}.
    function _digest(bytes32 structHash) internal view returns (bytes32) {
        return MessageHashUtils.toTypedDataHash(domainSeparator(), structHash);
    }

    /// @dev The EIP-712 digest of a statement for this contract only.
    function _ownDigest(bytes32 structHash) internal view returns (bytes32) {
        return MessageHashUtils.toTypedDataHash(_ownSeparator(), structHash);
    }

    function _ownSeparator() internal view returns (bytes32) {
        // After a fork the two chains have different ids, and must not share signatures.
        return
            block.chainid == _deploymentChainId ? _ownDeploymentSeparator : _computeSeparator(address(this), _meshId);
    }

    function _computeSeparator(address verifyingContract, bytes32 meshId_) private view returns (bytes32) {
        return
            MessageHashUtils.toDomainSeparator(
                DOMAIN_FIELDS,
                Statements.DOMAIN_NAME,
                Statements.DOMAIN_VERSION,
                block.chainid,
                verifyingContract,
                meshId_
            );
    }

    function _requireCaller(address expected) internal view {
        if (msg.sender != expected) revert WrongCaller(msg.sender, expected);
    }
}
