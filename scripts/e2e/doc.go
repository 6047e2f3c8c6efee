// Package e2e holds black-box tests that run the built binaries of both planes over real sockets, and
// the tests of the repository's import layers. E2E_BIN names the directory with the binaries; the tests
// build them if it is unset.
//
// To write a test, start from TestExample in harness_example_test.go.
//
// # Areas
//
// A file's name starts with its area. The areas are not folders, because each would link a binary of its own.
// A test of one feature across an upgrade stays with that feature.
//
//	admin       the Admin API, its clients, rollouts and the web UI
//	ai          LLMs, MCP and A2A
//	auth        clients' credentials, and revoking them
//	extend      Lua, Go and WebAssembly plugins, conditions and vaults
//	fault       kills, pauses, broken links and full disks
//	fleet       the configuration stream, its certificates, joining and failover
//	harness     the shared helpers, listed below
//	kubernetes  the controller and the chart
//	manual      the commands of the README and the manual
//	model       the model test
//	monitoring  logs, metrics, traces, problems and alerts
//	overload    the limits on memory and connections
//	plugins     the bundled plugins of no other area
//	process     commands, settings, starting and stopping
//	proxy       protocols, TLS, routing and load balancing
//	quota       rate limits and usage
//	repository  import layers, unused settings and releases
//	store       PostgreSQL, backups, encryption, lost stores and lost writes
//	upgrade     the binaries and data of earlier releases
//
// # Harness
//
// The harness has every method of cluster, and every helper that more than one area uses;
// TestSharedHelpersAreInTheHarness checks that. Other helpers stay beside their tests. Most tests need only these files:
//
//	harness_example       a test to copy
//	harness_cluster       starting a control plane
//	harness_node          starting data planes, and waiting for their responses
//	harness_gateway       both planes in one process
//	harness_client        sending requests and reading responses
//	harness_config        adding services, plugins and rollouts
//	harness_upstream      HTTP servers that echo or record requests
//	harness_command       running commands
//	harness_check         polling and assertions
//
// The others are for one subject each:
//
//	harness_acme          an ACME server
//	harness_auth          a protected route, and revoking its keys
//	harness_build         building binaries, Wasm filters and npm projects
//	harness_countries     a database of countries
//	harness_deck          decK's sync and dump
//	harness_env           numbers in environment variables
//	harness_fault         relays and small disks
//	harness_files         reading, writing and copying files
//	harness_fleet         the state of nodes, peers and control planes
//	harness_grpc          gRPC servers and clients
//	harness_haproxy       HAProxy as a load balancer
//	harness_kongapi       a fake of Kong's Admin API
//	harness_kongdatabase  PostgreSQL with Kong's tables
//	harness_kubernetes    an API server and its objects
//	harness_listeners     listener entities and their clients
//	harness_main          TestMain
//	harness_manual        running the commands of a page
//	harness_metrics       metrics, request counts and memory use
//	harness_nginx         nginx, for comparisons
//	harness_oidc          an OpenID Connect provider
//	harness_openapi       checking Admin API responses against the OpenAPI document
//	harness_pluginserver  an external plugin server
//	harness_problems      reported problems, reasons and target health
//	harness_program       starting, signaling and stopping any process
//	harness_receiver      a server that records logs and alerts
//	harness_release       the binaries and data of earlier releases
//	harness_store         both stores, losing them and database failover
//	harness_streaming     server-sent events, WebSockets and HTTP/3
//	harness_tcp           addresses and raw connections
//	harness_tls           certificates and CAs
//	harness_traffic       background traffic and bursts
//	harness_vault         secrets in a file vault
package e2e
