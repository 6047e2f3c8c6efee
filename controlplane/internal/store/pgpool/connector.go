package pgpool

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// DefaultTimeout bounds an ordinary round trip.
const DefaultTimeout = 4 * time.Second

// SessionSQL configures a new connection:
//   - Cached query plans use indexes, even if they were made while the tables were small.
//   - The server's timeouts are off. They would end long transfers, and idle sessions that hold locks.
//   - Commits are durable.
//   - The server detects a lost client quickly, because the client may hold locks.
const SessionSQL = `SET enable_seqscan = off; SET enable_bitmapscan = off; SET enable_sort = off; SET jit = off;
	SET plan_cache_mode = force_generic_plan; SET default_transaction_isolation = 'read committed';
	SET statement_timeout = 0; SET lock_timeout = 0; SET idle_in_transaction_session_timeout = 0;
	SET tcp_keepalives_idle = 5; SET tcp_keepalives_interval = 2; SET tcp_keepalives_count = 3;
	SELECT set_config(name, '0', false) FROM pg_settings WHERE name IN ('idle_session_timeout', 'transaction_timeout'); -- since PostgreSQL 14 and 17
	SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off';`

// Connector opens connections to the first host of a URL that accepts writes. For each one it reads the
// password, certificate and service files again.
type Connector struct {
	url     string
	timeout time.Duration
	// config is the URL as first parsed, with the pool's sizes and times.
	config *pgxpool.Config
	// ignored describes the options that have no effect.
	ignored []string
	// roots replaces the URL's CAs unless it is nil.
	roots *x509.CertPool
	login login
}

// NewConnector checks a URL. It does not connect. A timeout of 0 means DefaultTimeout.
func NewConnector(url string, timeout time.Duration) (*Connector, error) {
	config, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	c := &Connector{url: url, timeout: cmp.Or(timeout, DefaultTimeout), config: config}
	if path := ignoredSearchPath(&config.ConnConfig.Config); path != "" {
		c.ignored = append(c.ignored,
			fmt.Sprintf("search_path=%s is ignored: the store is always in the schema sluice, so a separate store needs its own database", path))
	}
	return c, c.sizePool()
}

// Trust makes the connector verify servers against roots, if the URL verifies them. Call it before the first
// connection.
func (c *Connector) Trust(roots *x509.CertPool) { c.roots = roots }

// FollowLogin makes each new connection use the current credentials. Call it before the first connection.
func (c *Connector) FollowLogin(o LoginOptions) { c.login = login{o: o, url: c.url} }

// String names the hosts and the database, without credentials.
func (c *Connector) String() string { return describeDatabase(&c.config.ConnConfig.Config) }

// Ignored describes each option of the URL that has no effect. Earlier releases accepted them, so they are
// not refused.
func (c *Connector) Ignored() []string { return c.ignored }

// Connect opens a connection outside any pool, for the start of a process or a command. It briefly opens a
// second one to check a pooler's mode.
func (c *Connector) Connect(ctx context.Context) (*pgx.Conn, error) {
	config, err := c.writableConfig()
	if err != nil {
		return nil, err
	}
	return c.connectChecked(ctx, config)
}

// ConnectToRead is like Connect, but settles for a read-only host if none accepts writes.
func (c *Connector) ConnectToRead(ctx context.Context) (*pgx.Conn, error) {
	conn, err := c.Connect(ctx)
	if !errors.Is(err, errReadOnly) {
		return conn, err
	}
	config, err := c.freshConfig()
	if err != nil {
		return nil, err
	}
	return c.connectChecked(ctx, config)
}

// ConnectForeign opens a connection to read another program's tables in one transaction. It accepts servers that
// cannot hold a store: old ones, standbys, and those behind a pooler in transaction mode.
func (c *Connector) ConnectForeign(ctx context.Context) (*pgx.Conn, error) {
	config, err := c.freshConfig()
	if err != nil {
		return nil, err
	}
	config.DefaultQueryExecMode = pgx.QueryExecModeExec
	return c.connect(ctx, config)
}

// connect adds the remedies to the error for a refused login, or a refused certificate.
func (c *Connector) connect(ctx context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
	conn, err := pgx.ConnectConfig(ctx, config)
	if _, isMismatch := errors.AsType[x509.HostnameError](err); isMismatch {
		return nil, fmt.Errorf("%w; connect by a name in the certificate, or check only the CA: set pg_ssl_verify = off, pg_ssl_required = on "+
			"and the environment variable PGSSLROOTCERT to the CA's file (in a URL: sslmode=verify-ca&sslrootcert=FILE)", err)
	}
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		return nil, fmt.Errorf("%w; add its CA to lua_ssl_trusted_certificate, or set pg_ssl_verify = off (in a URL: sslrootcert=FILE)", err)
	}
	return conn, c.login.explain(err)
}

// freshConfig returns the configuration for one new connection.
func (c *Connector) freshConfig() (*pgx.ConnConfig, error) {
	parsed, err := parseURL(c.url)
	if err != nil {
		return nil, err
	}
	config := parsed.ConnConfig
	if err := c.login.apply(&config.Config); err != nil {
		return nil, err
	}
	if c.roots != nil && config.TLSConfig != nil {
		config.TLSConfig.RootCAs = c.roots
	}
	return config, nil
}

// writableConfig is freshConfig for a server that accepts writes.
func (c *Connector) writableConfig() (*pgx.ConnConfig, error) {
	config, err := c.freshConfig()
	if err != nil {
		return nil, err
	}
	config.ValidateConnect = checkWritable
	return config, nil
}

func (c *Connector) connectChecked(ctx context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
	conn, err := c.connect(ctx, config)
	if err != nil {
		return nil, err
	}
	err = checkVersion(conn.PgConn().ParameterStatus("server_version"))
	if err == nil {
		err = c.checkSessionPooling(ctx, conn.PgConn(), &config.Config) // so that SessionSQL does not reach a pooler's other clients
	}
	if err == nil {
		err = c.exec(ctx, conn, SessionSQL)
	}
	if err != nil {
		_ = conn.Close(ctx)
		return nil, err
	}
	return conn, nil
}

// oldestVersion is the first version of PostgreSQL that has every setting, table option and kind of trigger that
// the store uses.
const oldestVersion = 12

// checkVersion refuses a server that says it is too old.
func checkVersion(version string) error {
	var major int
	if _, err := fmt.Sscanf(version, "%d", &major); err == nil && major < oldestVersion {
		return fmt.Errorf("the server's version is %s, but the store needs %d or later; use a newer server, and copy Kong's "+
			"configuration from this one with: PGPASSWORD=... sluice migrate --from postgres://USER@HOST/DATABASE", version, oldestVersion)
	}
	return nil
}

func (c *Connector) exec(ctx context.Context, conn *pgx.Conn, sql string) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	_, err := conn.Exec(ctx, sql)
	return err
}
