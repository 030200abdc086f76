// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

/// @title A contract whose answers and storage a test sets
contract Impostor {
    mapping(bytes4 selector => bytes data) private _answers;

    // solhint-disable-next-line no-complex-fallback
    fallback(bytes calldata) external payable returns (bytes memory) {
        return _answers[msg.sig];
    }

    receive() external payable {}

    function answer(bytes4 selector, bytes calldata data) external {
        _answers[selector] = data;
    }

    function store(uint256 slot, uint256 value) external {
        assembly {
            sstore(slot, value)
        }
    }
}
