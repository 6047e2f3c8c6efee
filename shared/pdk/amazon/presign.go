package amazon

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// UnsharedMachine is Machine for callers that have no plugin environment to share it through.
func UnsharedMachine(region string) aws.CredentialsProvider { return newMachine(region, false) }

// Presign returns the URL of a GET request with its signature in the query.
func (a *Account) Presign(ctx context.Context, url, service, region string) (string, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", fmt.Errorf("presign request: %w", err)
	}
	found, err := a.from.Retrieve(ctx)
	if err != nil {
		return "", fmt.Errorf("get AWS credentials: %w", Plain(err))
	}
	signed, _, err := a.signer.PresignHTTP(ctx, found, r, fmt.Sprintf("%x", sha256.Sum256(nil)), service, region, time.Now())
	return signed, err
}
