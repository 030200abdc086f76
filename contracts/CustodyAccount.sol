// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {Account} from "@openzeppelin/contracts/account/Account.sol";
import {ERC7821} from "@openzeppelin/contracts/account/extensions/draft-ERC7821.sol";
import {IEntryPoint} from "@openzeppelin/contracts/interfaces/IERC4337.sol";
import {ERC1155Holder} from "@openzeppelin/contracts/token/ERC1155/utils/ERC1155Holder.sol";
import {ERC721Holder} from "@openzeppelin/contracts/token/ERC721/utils/ERC721Holder.sol";
import {EIP712} from "@openzeppelin/contracts/utils/cryptography/EIP712.sol";
import {AbstractSigner} from "@openzeppelin/contracts/utils/cryptography/signers/AbstractSigner.sol";
import {ERC7739} from "@openzeppelin/contracts/utils/cryptography/signers/draft-ERC7739.sol";

import {ICustodyAccount} from "./interfaces/ICustodyAccount.sol";
import {BLS12381} from "./libraries/BLS12381.sol";

/// @title Implements {ICustodyAccount}
contract CustodyAccount is ICustodyAccount, Account, ERC7739, ERC7821, ERC721Holder, ERC1155Holder {
    bytes32 private constant SIGNED_CALLS = keccak256(
        "SignedCalls(address payer,bytes32 mode,bytes executionData,uint256 nonce,uint256 deadline)"
    );
    /// @dev Bytes of a point of G2.
    uint256 private constant SIGNATURE_LENGTH = 256;

    /// @dev The owner's public key. Immutables are cheap to read and are not subject to the storage access rules of
    /// ERC-4337.
    uint256 private immutable _xHi;
    uint256 private immutable _xLo;
    uint256 private immutable _yHi;
    uint256 private immutable _yLo;
    IEntryPoint private immutable _entryPoint;

    /// @inheritdoc ICustodyAccount
    uint256 public signedCalls;

    /// @param entryPoint_ The only entry point of ERC-4337 that may send user operations; zero for none.
    constructor(BLS12381.G1Point memory owner_, IEntryPoint entryPoint_) EIP712("SwarmkeepAccount", "1") {
        if (!BLS12381.isValidPublicKey(owner_)) revert InvalidOwner();
        (_xHi, _xLo, _yHi, _yLo) = (owner_.xHi, owner_.xLo, owner_.yHi, owner_.yLo);
        _entryPoint = entryPoint_;
    }

    /// @inheritdoc ICustodyAccount
    function executeSigned(
        bytes32 mode,
        bytes calldata executionData,
        uint256 deadline,
        bytes calldata signature
    ) external {
        if (block.timestamp > deadline) revert SignedCallsExpired(deadline);
        uint256 nonce = signedCalls++;
        bytes32 digest = _hashTypedDataV4(
            keccak256(abi.encode(SIGNED_CALLS, msg.sender, mode, keccak256(executionData), nonce, deadline))
        );
        if (!_rawSignatureValidation(digest, signature)) revert WrongOwnerSignature(nonce);
        // The account may call itself: see {ERC7821-execute}.
        this.execute(mode, executionData);
    }

    /// @inheritdoc ICustodyAccount
    function owner() public view returns (BLS12381.G1Point memory) {
        return BLS12381.G1Point({xHi: _xHi, xLo: _xLo, yHi: _yHi, yLo: _yLo});
    }

    /// @inheritdoc Account
    function entryPoint() public view override returns (IEntryPoint) {
        return _entryPoint;
    }

    /// @inheritdoc AbstractSigner
    function _rawSignatureValidation(bytes32 hash, bytes calldata signature) internal view override returns (bool) {
        if (signature.length != SIGNATURE_LENGTH) return false;
        BLS12381.G2Point memory point = abi.decode(signature, (BLS12381.G2Point));
        // Wallets estimate gas with a dummy signature of arbitrary bytes. Rejecting it must not revert and must cost as
        // much gas as a real signature, so the generator is verified in its place.
        bool isPoint = !BLS12381.isInfinity(point) && BLS12381.isOnCurve(point);
        if (!isPoint) point = BLS12381.generatorOfG2();
        return BLS12381.verify(owner(), hash, "BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_", point) && isPoint;
    }

    /// @inheritdoc ERC7821
    function _erc7821AuthorizedExecutor(
        address caller,
        bytes32 mode,
        bytes calldata executionData
    ) internal view override returns (bool) {
        return caller == address(_entryPoint) || super._erc7821AuthorizedExecutor(caller, mode, executionData);
    }
}
