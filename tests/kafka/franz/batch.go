// Writes and reads record batches.

package main

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Positions in a batch's header, and bits of its attributes.
const (
	lengthAt, lengthEnd = 8, 12
	crcAt, crcEnd       = 17, 21
	producerAt          = 43
	headerSize          = 61

	zstd          = 4
	transactional = 0x10
	control       = 0x20

	hourMs = 3_600_000
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	// The records' timestamps start here, so they differ from any that a broker assigns.
	yesterday   = started - 24*hourMs
	compressors = []kgo.Compressor{nil,
		must(kgo.DefaultCompressor(kgo.GzipCompression())),
		must(kgo.DefaultCompressor(kgo.SnappyCompression())),
		must(kgo.DefaultCompressor(kgo.Lz4Compression())),
		must(kgo.DefaultCompressor(kgo.ZstdCompression()))}
)

type batch struct {
	kmsg.RecordBatch
	records []kmsg.Record
}

func (s *scene) text(size int) []byte {
	text := make([]byte, size)
	for i := range text {
		text[i] = byte('a' + s.IntN(26))
	}
	return text
}

// newBatch returns a few records with keys, unordered timestamps and any compression but zstd.
func (s *scene) newBatch() *batch {
	b := &batch{RecordBatch: kmsg.RecordBatch{Magic: 2, PartitionLeaderEpoch: -1, ProducerID: -1,
		ProducerEpoch: -1, FirstSequence: -1, Attributes: int16(s.IntN(zstd)),
		FirstTimestamp: yesterday + s.Int64N(1000)}}
	for i := range 1 + s.Int32N(5) {
		record := kmsg.Record{OffsetDelta: i, TimestampDelta64: int64(i) * s.Int64N(50),
			Key: s.text(s.IntN(8)), Value: pick(s, nil, s.text(s.IntN(200)), s.text(20))}
		if s.coin() {
			record.Headers = []kmsg.Header{{Key: "h", Value: pick(s, nil, s.text(4))}}
		}
		b.records = append(b.records, record)
	}
	return b
}

// bytes completes the header and encodes the batch. The edits come before the checksum.
func (b *batch) bytes(edits ...func(*kmsg.RecordBatch)) []byte {
	header := b.RecordBatch
	header.NumRecords, header.LastOffsetDelta = int32(len(b.records)), int32(len(b.records)-1)
	header.MaxTimestamp = header.FirstTimestamp
	for _, record := range b.records {
		record.Length = int32(len(record.AppendTo(nil)) - 1)
		header.Records = record.AppendTo(header.Records)
		header.MaxTimestamp = max(header.MaxTimestamp, b.FirstTimestamp+record.TimestampDelta64)
	}
	if compressor := compressors[b.Attributes&7]; compressor != nil {
		header.Records, _ = compressor.Compress(new(bytes.Buffer), header.Records)
	}
	for _, edit := range edits {
		edit(&header)
	}
	header.Length = int32(headerSize - lengthEnd + len(header.Records))
	data := header.AppendTo(nil)
	binary.BigEndian.PutUint32(data[crcAt:], crc32.Checksum(data[crcEnd:], castagnoli))
	return data
}

// split returns the whole batches. Kafka may end a response with part of one.
func split(data []byte) (batches [][]byte) {
	for len(data) >= headerSize {
		size := lengthEnd + int(binary.BigEndian.Uint32(data[lengthAt:]))
		if size > len(data) {
			break
		}
		batches, data = append(batches, data[:size]), data[size:]
	}
	return batches
}

// translateBatches replaces producer ids in place. A wrong checksum stays wrong.
func translateBatches(data []byte, table map[any]any) {
	for _, b := range split(data) {
		if id, found := table[int64(binary.BigEndian.Uint64(b[producerAt:]))]; found {
			fault := binary.BigEndian.Uint32(b[crcAt:]) ^ crc32.Checksum(b[crcEnd:], castagnoli)
			binary.BigEndian.PutUint64(b[producerAt:], uint64(id.(int64)))
			binary.BigEndian.PutUint32(b[crcAt:], fault^crc32.Checksum(b[crcEnd:], castagnoli))
		}
	}
}

// readBatches verifies each checksum and clears it, because it covers the broker's timestamps.
func readBatches(data []byte) []kmsg.RecordBatch {
	batches := make([]kmsg.RecordBatch, len(split(data)))
	for i, b := range split(data) {
		check(batches[i].ReadFrom(b))
		expect(uint32(batches[i].CRC) == crc32.Checksum(b[crcEnd:], castagnoli), "a wrong CRC")
		batches[i].CRC = 0
	}
	return batches
}
