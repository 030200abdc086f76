// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {MessageHashUtils} from "@openzeppelin/contracts/utils/cryptography/MessageHashUtils.sol";

import {IGroupKeys} from "../interfaces/IGroupKeys.sol";
import {ITrustAnchor} from "../interfaces/ITrustAnchor.sol";
import {P256Signature} from "./P256Signature.sol";
import {Statements} from "./Statements.sol";

/// @title Defensive calls to a named successor, which may be any account
/// @dev A successor cannot make these functions revert. A sender cannot force a call to fail with too little gas: the
/// remaining 1/64 (EIP-150) would not complete the transaction.
library Successors {
    /// @dev Several times the gas that the getters of a mesh use.
    uint256 private constant GETTER_GAS = 100_000;
    /// @dev ERC-5267: name, version, chainId, verifyingContract and salt are present.
    bytes1 private constant DOMAIN_FIELDS = 0x1f;

    /// @notice Whether the root CA of `former` has signed a genesis for the address of `next`, and `next` was deployed
    /// to follow `former`. False for anchors before release 4, which do not keep the signature.
    function isSignedByRoot(ITrustAnchor.Successor memory next, ITrustAnchor former) internal view returns (bool) {
        if (word(next.anchor, ITrustAnchor.predecessor.selector) != uint160(address(former))) return false;
        bytes32[4] memory signed = _ask(next.anchor, ITrustAnchor.signedGenesis.selector, 4);
        bytes32 emptyList = keccak256(abi.encode(new bytes32[](0)));
        bytes32 digest = MessageHashUtils.toTypedDataHash(
            MessageHashUtils.toDomainSeparator(
                DOMAIN_FIELDS,
                Statements.DOMAIN_NAME,
                Statements.DOMAIN_VERSION,
                next.chainId,
                next.anchor,
                next.meshId
            ),
            Statements.genesis(next.meshId, signed[0], signed[1], emptyList, emptyList)
        );
        (bytes32 x, bytes32 y, ) = rootOf(former);
        return P256Signature.verify(digest, signed[2], signed[3], x, y);
    }

    /// @notice The root key in force at an anchor of the mesh, and its number. Before release 4 it is the first key.
    function rootOf(ITrustAnchor anchor) internal view returns (bytes32 x, bytes32 y, uint64 number) {
        if (releaseOf(anchor) >= 4) return anchor.currentRoot();
        (x, y) = anchor.rootKey();
    }

    /// @notice The release of an anchor's contracts; 0 for release 1, which does not report it.
    function releaseOf(ITrustAnchor anchor) internal view returns (uint256) {
        return word(address(anchor), ITrustAnchor.release.selector);
    }

    /// @notice Whether the contracts of `anchor` report a committee in office.
    function claimsOffice(address anchor) internal view returns (bool) {
        address keys = address(uint160(word(anchor, ITrustAnchor.groupKeys.selector)));
        return word(keys, IGroupKeys.epoch.selector) != 0;
    }

    /// @notice The word that `getter` returns; 0 if the call fails.
    function word(address account, bytes4 getter) internal view returns (uint256) {
        return uint256(_ask(account, getter, 1)[0]);
    }

    /// @dev Returns zeros unless `getter` returns exactly `words` words, which are at most four.
    function _ask(address account, bytes4 getter, uint256 words) private view returns (bytes32[4] memory answer) {
        // Use assembly, because a Solidity call would copy return data of any length.
        assembly ("memory-safe") {
            mstore(0, getter)
            let success := staticcall(GETTER_GAS, account, 0, 4, 0, 0)
            if and(success, eq(returndatasize(), mul(words, 32))) {
                returndatacopy(answer, 0, returndatasize())
            }
        }
    }
}
