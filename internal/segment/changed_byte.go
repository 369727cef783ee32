package segment

// checksumPolynomial is the polynomial of CRC64-NVME, with its bits reversed.
const checksumPolynomial = 0x9a6c9329ac4bc9b5

// ChangedByte locates a single changed byte among size bytes, whose Checksum is got instead of want. It returns the
// byte's offset and the bits that have flipped. flipped is 0 if no single byte explains the difference.
//
// Other damage looks like a single byte with a chance of size / 2^56. So the caller must check the result with a hash.
func ChangedByte(size int64, got, want uint64) (off int64, flipped byte) {
	// A CRC is linear: got^want is the CRC of the flipped bits alone, followed by zeros up to the end.
	// Running the CRC backwards over those zeros leaves only the flipped bits in the register.
	var undo [256]uint64 // one byte backwards, by the highest byte of the register
	for i := range undo {
		register := uint64(i) << 56
		for range 8 {
			out := register >> 63
			register = (register^out*checksumPolynomial)<<1 | out
		}
		undo[i] = register
	}
	register := got ^ want
	for off = size - 1; off >= 0; off-- {
		if register = register<<8 ^ undo[register>>56]; register>>8 == 0 {
			return off, byte(register)
		}
	}
	return 0, 0
}
