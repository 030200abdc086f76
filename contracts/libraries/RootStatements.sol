// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {IRootSuccession} from "../interfaces/IRootSuccession.sol";

/// @title EIP-712 struct hashes of the statements that renew and replace the root
library RootStatements {
    bytes32 internal constant ROOT_RENEWAL = keccak256("RootRenewal(bytes32 certificateHash)");
    bytes32 internal constant ROOT_SUCCESSION = keccak256(
        "RootSuccession(uint64 number,bytes32 x,bytes32 y,bytes32 certificateHash,uint8 isSpare)"
    );
    bytes32 internal constant ROOT_REPLACEMENT = keccak256(
        "RootReplacement(uint64 number,bytes32 x,bytes32 y,bytes32 certificateHash,uint8 isSpare,uint64 overlapUntil,uint64 expiry)"
    );
    bytes32 internal constant ROOT_CANCELLATION = keccak256("RootCancellation(bytes32 request,uint64 expiry)");

    function renewal(bytes32 certificateHash) internal pure returns (bytes32) {
        return keccak256(abi.encode(ROOT_RENEWAL, certificateHash));
    }

    function succession(uint64 number, IRootSuccession.RootLink memory link) internal pure returns (bytes32) {
        return keccak256(abi.encode(ROOT_SUCCESSION, number, link.x, link.y, link.certificateHash, link.isSpare));
    }

    function replacement(
        uint64 number,
        IRootSuccession.RootLink memory link,
        uint64 overlapUntil,
        uint64 expiry
    ) internal pure returns (bytes32) {
        return
            keccak256(
                abi.encode(
                    ROOT_REPLACEMENT,
                    number,
                    link.x,
                    link.y,
                    link.certificateHash,
                    link.isSpare,
                    overlapUntil,
                    expiry
                )
            );
    }

    function cancellation(bytes32 request, uint64 expiry) internal pure returns (bytes32) {
        return keccak256(abi.encode(ROOT_CANCELLATION, request, expiry));
    }
}
