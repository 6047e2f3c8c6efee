package dns01

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	r53 "github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/libdns/route53"

	"github.com/sluice-gateway/sluice/shared/pdk/amazon"
)

// Route53Config is the field dns.route53.
type Route53Config struct {
	AccessKeyID     string `json:"access_key_id"`
	SecretAccessKey string `json:"secret_access_key"`
	HostedZoneID    string `json:"hosted_zone_id"`
}

type route53Provider struct{ Route53Config }

func (p route53Provider) Add(ctx context.Context, r Record) error {
	api, err := p.open(ctx, r.Zone)
	if err == nil {
		_, err = api.AppendRecords(ctx, r.Zone, r.libdns())
	}
	return sanitizeAWS(err)
}

func (p route53Provider) Remove(ctx context.Context, r Record) error {
	api, err := p.open(ctx, r.Zone)
	if err == nil {
		_, err = api.DeleteRecords(ctx, r.Zone, r.libdns())
	}
	return sanitizeAWS(err)
}

// open returns a client with current credentials. libdns takes no HTTP client, so the connections to Route 53
// are the SDK's own.
func (p route53Provider) open(ctx context.Context, zone string) (*route53.Provider, error) {
	region := cmp.Or(amazon.Region(), "us-east-1") // it only selects the partition
	var source aws.CredentialsProvider = credentials.NewStaticCredentialsProvider(strings.TrimSpace(p.AccessKeyID), strings.TrimSpace(p.SecretAccessKey), "")
	if p.AccessKeyID == "" {
		source = amazon.NodeCredentials(region)
	}
	keys, err := source.Retrieve(ctx)
	if err != nil {
		return nil, fmt.Errorf("get AWS credentials: %w", err)
	}

	// libdns makes the same call, and exits the process if it fails, as for an AWS_PROFILE that does not exist.
	//nolint:forbidigo // it must match the call in libdns
	sdk, err := config.LoadDefaultConfig(ctx, config.WithRegion(region), config.WithCredentialsProvider(credentials.StaticCredentialsProvider{Value: keys}))
	if err != nil {
		return nil, fmt.Errorf("load the AWS configuration: %w", err)
	}

	id := p.HostedZoneID
	if id == "" {
		if id, err = findPublicZone(ctx, r53.NewFromConfig(sdk), zone); err != nil {
			return nil, err
		}
	}
	return &route53.Provider{
		Region:          region,
		AccessKeyId:     keys.AccessKeyID,
		SecretAccessKey: keys.SecretAccessKey,
		SessionToken:    keys.SessionToken,
		HostedZoneID:    strings.TrimPrefix(id, "/hostedzone/"),
	}, nil
}

// findPublicZone returns the ID of the public hosted zone with a name. libdns would take the first, even if it is private.
func findPublicZone(ctx context.Context, client *r53.Client, zone string) (string, error) {
	var ids []string
	page := &r53.ListHostedZonesByNameInput{DNSName: &zone}
	for aws.ToString(page.DNSName) == zone {
		list, err := client.ListHostedZonesByName(ctx, page)
		if err != nil {
			return "", err
		}
		for _, z := range list.HostedZones {
			private := z.Config != nil && z.Config.PrivateZone
			if aws.ToString(z.Name) == zone && !private {
				ids = append(ids, aws.ToString(z.Id))
			}
		}
		page = &r53.ListHostedZonesByNameInput{DNSName: list.NextDNSName, HostedZoneId: list.NextHostedZoneId}
	}

	if len(ids) != 1 {
		return "", fmt.Errorf("found %d public hosted zones of that name, expected 1; dns.route53.hosted_zone_id selects one", len(ids))
	}
	return ids[0], nil
}

func sanitizeAWS(err error) error {
	if err == nil {
		return nil
	}
	return amazon.SanitizeError(err)
}
