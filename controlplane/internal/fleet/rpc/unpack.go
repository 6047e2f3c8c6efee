package rpc

import (
	"errors"
	"fmt"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/proto"

	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
)

// decodeRequest decodes a node's message, and unpacks it if it is compressed. All limits apply to the unpacked
// message, whose size it returns.
func decodeRequest(message []byte, isFirst bool) (m *configv1.SyncRequest, size int, err error) {
	m, err = unmarshalRequest(message, isFirst)
	if err != nil || isFirst || m.GetCompressed() == nil {
		return m, len(message), err
	}

	if unpacked, _ := s2.DecodedLen(m.GetCompressed()); unpacked > maxReceive { // Decode reports the same errors
		return nil, 0, fmt.Errorf("a compressed message has %d bytes; the limit is %d", unpacked, maxReceive)
	}
	plain, err := s2.Decode(nil, m.GetCompressed())
	if err != nil {
		return nil, 0, fmt.Errorf("cannot decompress message: %w", err)
	}
	m, err = unmarshalRequest(plain, false)
	return m, max(len(plain), len(message)), err
}

func unmarshalRequest(message []byte, isFirst bool) (*configv1.SyncRequest, error) {
	m := &configv1.SyncRequest{}
	if hasTooManyParts(message, m, isFirst) {
		return nil, errors.New("a message has too many parts")
	}
	if err := proto.Unmarshal(message, m); err != nil {
		return nil, fmt.Errorf("cannot decode message: %w", err)
	}
	return m, nil
}
