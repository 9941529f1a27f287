package textfile

import "bytes"

// kinds are the files that people pass in place of text, with the bytes that they have at a position.
var kinds = []struct {
	at          int
	magic, text string
}{
	{0, "\x1f\x8b", "compressed with gzip; unpack it with gunzip"},
	{0, "\x28\xb5\x2f\xfd", "compressed with zstd; unpack it with unzstd"},
	{0, "\xfd7zXZ\x00", "compressed with xz; unpack it with unxz"},
	{0, "\x04\x22\x4d\x18", "compressed with lz4; unpack it with unlz4"},
	{4, "1AY&SY", "compressed with bzip2; unpack it with bunzip2"},
	{0, "PK\x03\x04", "a zip archive or an office document; unpack it with unzip, or save it as plain text"},
	{0, "7z\xbc\xaf\x27\x1c", "a 7z archive; unpack it with 7z x"},
	{257, "ustar\x00", "a tar archive; unpack it with tar -xf"},
	{257, "ustar  \x00", "a tar archive; unpack it with tar -xf"},
	{0, "PAR1\x15", "a Parquet file, and not text"},
	{0, "Obj\x01", "an Avro file, and not text"},
}

// CheckKind returns an error that says what a file is, if it begins like an archive or another known binary file.
func CheckKind(name string, start []byte) error {
	for _, k := range kinds {
		if len(start) > k.at && bytes.HasPrefix(start[k.at:], []byte(k.magic)) {
			return Errorf(name, 0, "it is %s", k.text)
		}
	}
	return nil
}
