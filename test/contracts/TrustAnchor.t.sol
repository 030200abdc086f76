// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {TrustAnchor} from "../../contracts/TrustAnchor.sol";
import {ITrustAnchor} from "../../contracts/interfaces/ITrustAnchor.sol";
import {CHEATS} from "./Cheats.sol";

/// @dev The base point of P-256.
bytes32 constant X = 0x6b17d1f2e12c4247f8bce6e563a440f277037d812deb33a0f4a13945d898c296;
bytes32 constant Y = 0x4fe342e2fe1a7f9b8ee7eb4a7c0f9e162bce33576b315ececbb6406837bf51f5;

/// @notice An anchor with an accepted genesis that names any successor.
contract FormerAnchor {
    bytes32 public immutable meshId;
    uint64 public constant start = 1;
    uint64 public constant generation = 1;
    address public immutable groupKeys = address(this);
    ITrustAnchor.Successor private _next;

    constructor(bytes32 meshId_) {
        meshId = meshId_;
    }

    function name(address anchor) external {
        _next = ITrustAnchor.Successor(block.chainid, anchor, meshId, type(uint64).max);
    }

    function rootKey() external pure returns (bytes32, bytes32) {
        return (X, Y);
    }

    function successor() external view returns (ITrustAnchor.Successor memory) {
        return _next;
    }

    function eip712Domain()
        external
        view
        returns (bytes1, string memory, string memory, uint256, address, bytes32, uint256[] memory)
    {
        return (0x1f, "", "", block.chainid, address(this), meshId, new uint256[](0));
    }
}

/// @notice A fork of the chain during a move: both deployments exist under another chain id.
contract MovesTest {
    function test_aForkTakesTheMoveAlongAndSharesNoSignatures() public {
        FormerAnchor former = new FormerAnchor(keccak256(abi.encode(X, Y, bytes32(0))));
        TrustAnchor anchor = new TrustAnchor(X, Y, 0, ITrustAnchor(address(former)));
        assert(!anchor.isSuccessor());
        former.name(address(anchor));
        assert(anchor.isSuccessor());
        bytes32 separator = anchor.domainSeparator();

        // Read by a call, because the compiler assumes that the opcode always returns the same value.
        (, , , uint256 id, , , ) = anchor.eip712Domain();
        CHEATS.chainId(id + 1);
        assert(anchor.isSuccessor());
        assert(anchor.domainSeparator() != separator);
        (, , , uint256 told, address first, , ) = anchor.eip712Domain();
        assert(told == id + 1 && first == address(former));
        CHEATS.chainId(id);
        assert(anchor.domainSeparator() == separator);
    }
}
