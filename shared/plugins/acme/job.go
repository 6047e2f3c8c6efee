package acme

import (
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pemdata"
)

const (
	// orderTimeout bounds how long the authority has for a certificate.
	orderTimeout = 3 * time.Minute
	// lockRest is how long a name is not tried again after a success: others may have asked, too.
	lockRest = 30 * time.Second
	// tidyTimeout bounds what has to be written after a failure.
	tidyTimeout = 10 * time.Second
	// managed marks certificates that Kong without data planes has made.
	managed = "managed-by-acme"
	// commandConfig asks a node for the config with secrets in place of references.
	commandConfig = "config"
)

// job is work at the control plane by one config.
type job struct {
	*config
	fleet   pdk.Records
	storage storage
	log     hclog.Logger
}

// errPaused means that a host is left alone for a while.
var errPaused = errors.New("because of previous failure")

// errNone means that the plugin is not configured.
var errNone = errors.New("the acme plugin is not configured")

// open finds the plugin's config and its storage. The job must be closed.
func open(ctx context.Context, fleet pdk.Fleet, disabledToo bool) (*job, error) {
	c, err := configOf(ctx, fleet, disabledToo)
	if err != nil {
		return nil, err
	}
	s, err := openStorage(ctx, fleet, c)
	if err != nil {
		return nil, fmt.Errorf("can't create storage adapter: %w", err)
	}
	return &job{config: c, fleet: fleet, storage: s, log: fleet.Logger()}, nil
}

func (j *job) close() { j.storage.close() }

func configOf(ctx context.Context, fleet pdk.Fleet, disabledToo bool) (*config, error) {
	all, err := fleet.List(ctx, "plugins")
	if err != nil {
		return nil, err
	}
	for _, body := range all {
		var p struct {
			Name    string
			Enabled bool
			Config  json.RawMessage
		}
		if err := json.Unmarshal(body, &p); err != nil {
			return nil, fmt.Errorf("decode a plugin: %w", err)
		}
		if p.Name != pluginName || !p.Enabled && !disabledToo {
			continue
		}
		raw := p.Config
		if strings.Contains(string(raw), "{vault://") {
			if raw, err = unsealed(ctx, fleet); err != nil {
				return nil, err
			}
		}
		c := new(config)
		if err := json.Unmarshal(raw, c); err != nil {
			return nil, errors.New("decode acme config: invalid format")
		}
		return c, nil
	}
	return nil, errNone
}

// unsealed is the config as a node has it, with secrets: only nodes can read vaults.
func unsealed(ctx context.Context, fleet pdk.Fleet) (json.RawMessage, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, reply := range fleet.Broadcast(ctx, pluginName, commandConfig, nil) {
		if reply.Err == nil && len(reply.Result) > 0 {
			return reply.Result, nil
		}
	}
	return nil, errors.New("the config refers to secrets that only data planes can read, and no data plane responded")
}

// update has a certificate made for a host, with a new key if there is none. It does nothing
// while somebody else does so.
func (j *job) update(ctx context.Context, host string, key crypto.Signer) error {
	switch until, err := j.storage.get(ctx, backoffPrefix+host); {
	case err != nil:
		return err
	case until != "":
		at, err := strconv.ParseInt(until, 10, 64)
		if wait := at - time.Now().Unix(); err == nil && wait > 0 {
			return fmt.Errorf("please try again in %d seconds for host %s %w; this is configurable with config.fail_backoff_minutes", wait, host, errPaused)
		}
	}
	err := j.storage.add(ctx, lockPrefix+host, "placeholder", orderTimeout)
	if errors.Is(err, errExists) {
		j.log.Info("the certificate is already being issued", "host", host)
		return nil
	}
	if err != nil {
		return err
	}
	within, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	if err = j.make(within, host, key); err == nil {
		j.log.Info("certificate issued", "host", host)
		if err := j.storage.set(ctx, lockPrefix+host, "placeholder", lockRest); err != nil {
			j.log.Warn("failed to release the host's lock; it will expire", "host", host, "error", err)
		}
		return nil
	}
	tidy, cancel := context.WithTimeout(context.WithoutCancel(ctx), tidyTimeout)
	defer cancel()
	if pause := time.Duration(j.FailBackoffMinutes * float64(time.Minute)); pause > 0 && ctx.Err() == nil {
		until := strconv.FormatInt(time.Now().Add(pause).Unix(), 10)
		if err := j.storage.set(tidy, backoffPrefix+host, until, pause); err != nil {
			j.log.Warn("failed to store the backoff; the host may be retried immediately", "host", host, "error", err)
		}
	}
	if err := j.storage.remove(tidy, lockPrefix+host); err != nil {
		j.log.Warn("failed to release the host's lock; it will expire", "host", host, "error", err)
	}
	return err
}

// make has a certificate made and served.
func (j *job) make(ctx context.Context, host string, key crypto.Signer) error {
	if key == nil {
		var err error
		if key, err = j.newKey(); err != nil {
			return fmt.Errorf("create a key: %w", err)
		}
	}
	p, err := j.order(ctx, host, key)
	if err != nil {
		return fmt.Errorf("could not create certificate for host: %s err: %w", host, err)
	}
	leaf, err := p.leaf()
	if err != nil {
		return err
	}
	if err := j.keep(ctx, host, p); err != nil {
		return err
	}
	renewal, err := json.Marshal(map[string]any{"host": host, "expire_at": leaf.NotAfter.Unix()})
	if err != nil {
		return err
	}
	if err := j.storage.set(ctx, renewPrefix+host, string(renewal), 0); err != nil {
		return fmt.Errorf("failed to store renew config: %w", err)
	}
	return j.retire(ctx, host)
}

// keep stores a certificate and gives it to the nodes.
func (j *job) keep(ctx context.Context, host string, p *pair) error {
	body, err := json.Marshal(p)
	if err != nil {
		return err
	}
	if j.Storage != storageKong {
		if err := j.storage.set(ctx, pairPrefix+host, string(body), 0); err != nil {
			return err
		}
	}
	return j.serve(ctx, host, string(body))
}

// serve gives a stored certificate to the nodes, if they do not have it.
func (j *job) serve(ctx context.Context, host, text string) error {
	nodes := records{j.fleet}
	if has, err := nodes.get(ctx, pairPrefix+host); err != nil || has == text {
		return err
	}
	return nodes.publish(ctx, pairPrefix+host, text, 0, spread)
}

// load returns the certificate of a host and how it is stored, nil for none. Kong without data
// planes keeps them among the certificates of the configuration: these are found, too.
func (j *job) load(ctx context.Context, host string) (*pair, string, error) {
	text, err := j.storage.get(ctx, pairPrefix+host)
	if err != nil {
		return nil, "", err
	}
	if text != "" {
		p, err := readPair(text)
		return p, text, err
	}
	_, c, err := j.older(ctx, host)
	if c == nil || err != nil {
		return nil, "", err
	}
	return &pair{Cert: c.Cert, Key: c.Key}, "", nil
}

// certificate is one of the configuration, with its server names.
type certificate struct {
	entity.Certificate
	SNIs []string `json:"snis"`
}

// older returns the server name and certificate that Kong without data planes has made.
func (j *job) older(ctx context.Context, host string) (*entity.SNI, *certificate, error) {
	sni, c := new(entity.SNI), new(certificate)
	if found, err := j.read(ctx, entity.SNIs.Kind(), "name", host, sni); !found || err != nil || !slices.Contains(sni.Tags, managed) {
		return nil, nil, err
	}
	if found, err := j.read(ctx, entity.Certificates.Kind(), "id", entity.RefID(sni.Certificate), c); !found || err != nil {
		return nil, nil, err
	}
	return sni, c, nil
}

func (j *job) read(ctx context.Context, kind, field, value string, into any) (found bool, err error) {
	body, err := j.fleet.Find(ctx, kind, field, value)
	if body == nil || err != nil {
		return false, err
	}
	if json.Unmarshal(body, into) != nil {
		return false, fmt.Errorf("decode an entry of %s: invalid format", kind)
	}
	return true, nil
}

// retire removes the older certificate of a host, which nodes would serve before the new one.
func (j *job) retire(ctx context.Context, host string) error {
	sni, c, err := j.older(ctx, host)
	if sni == nil || err != nil {
		return err
	}
	writes := []pdk.EntityWrite{{Op: pdk.WriteDelete, Kind: entity.SNIs.Kind(), ID: sni.ID}}
	if slices.Contains(c.Tags, managed) && len(c.SNIs) <= 1 {
		writes = append(writes, pdk.EntityWrite{Op: pdk.WriteDelete, Kind: entity.Certificates.Kind(), ID: c.ID})
	}
	return j.fleet.Write(ctx, 0, writes...)
}

// due tells whether a certificate is to be renewed.
func (j *job) due(p *pair) bool {
	leaf, err := p.leaf()
	return err != nil || time.Until(leaf.NotAfter) < time.Duration(j.RenewThresholdDays*float64(24*time.Hour))
}

// again has a certificate made with the key of the one before.
func (j *job) again(ctx context.Context, host string, before *pair) error {
	key, err := pemdata.ParseKey(before.Key)
	if err != nil {
		key = nil
	}
	return j.update(ctx, host, key)
}
