package settings

// pluginKeys are the settings of plugins and plugin servers.
var pluginKeys = []Key{
	{
		Name:        "plugins",
		Kind:        List,
		Default:     "bundled",
		Planes:      BothPlanes,
		Description: "Enabled plugins: bundled for all built-in plugins, off for none, or names, including Lua plugins and those from plugin servers. Must be the same on both planes.",
	},
	{
		Name:        "pluginserver_names",
		Kind:        List,
		Planes:      BothPlanes,
		Description: "Names of plugin servers, which run Kong plugins written in Go, JavaScript or Python. Each has three settings: replace xxx with its name, using _ for -.",
	},
	{
		Name:   "pluginserver_xxx_socket",
		Kind:   String,
		Planes: BothPlanes,
		Description: "Unix socket of the plugin server. Defaults to xxx.socket in the prefix or, if nothing listens there, " +
			"to the socket that query_cmd prints, in the directory of any -kong-prefix in start_cmd.",
	},
	{
		Name:        "pluginserver_xxx_start_cmd",
		Kind:        String,
		Planes:      BothPlanes,
		Description: "Command that a data plane uses to run the plugin server while the configuration needs it. Defaults to /usr/local/bin/xxx if that exists; otherwise the server must be managed externally.",
	},
	{
		Name:        "pluginserver_xxx_query_cmd",
		Kind:        String,
		Planes:      BothPlanes,
		Description: "Command that prints the server's plugin information as JSON, or a .json file with that output. Defaults to /usr/local/bin/xxx -dump.",
	},
	{
		Name:   "geoip_database",
		Kind:   Path,
		Planes: BothPlanes,
		Own:    true,
		Description: "MaxMind-format file with the countries of addresses, such as GeoLite2-Country.mmdb, for geo-restriction, conditions and logs. " +
			"A data plane follows changes within a minute. A control plane does not read the file: there, the setting lets Ingresses use " +
			"$geoip2_country_code.",
	},
	{
		Name:        "firewall_concurrency",
		Kind:        Int,
		Default:     "0",
		Planes:      DataPlane,
		Min:         0,
		Max:         1 << 16,
		Own:         true,
		Description: "Requests that the firewall plugin inspects at a time. Each keeps a CPU busy. 0 means three quarters of the CPUs, and at least 1.",
	},
}

// luaKeys are the settings of Lua.
var luaKeys = []Key{
	{
		Name:        "lua_package_path",
		Kind:        String,
		Default:     "./?.lua;./?/init.lua;",
		Planes:      BothPlanes,
		Description: "Templates for the files of Lua plugins and modules, separated by semicolons, such as /opt/?.lua. The directories of LuaRocks and Kong's images are searched afterwards.",
	},
	{
		Name:        "lua_package_cpath",
		Kind:        String,
		Planes:      BothPlanes,
		Description: "Templates for C modules. They cannot run; this path only lets error messages name them.",
	},
	{
		Name:        "nginx_http_lua_shared_dict",
		Kind:        String,
		Planes:      BothPlanes,
		Description: "Dictionaries of ngx.shared as names and sizes, separated by semicolons, such as tokens 10m; locks 1m.",
	},
	{
		Name:        "hash_api_keys",
		Kind:        Bool,
		Default:     "off",
		Planes:      ControlPlane,
		Own:         true,
		Description: "Store new key-auth keys as hashes, and show each only once. The hash-keys command converts existing keys.",
	},
	{
		Name:        "basic_auth_password_hash",
		Kind:        String,
		Default:     "argon2id",
		Planes:      ControlPlane,
		Own:         true,
		OneOf:       []string{"argon2id", "sha1"},
		Description: "How basic-auth passwords are stored. sha1 keeps Kong's weaker salted hash, for Lua plugins that verify these credentials themselves. Existing Argon2id hashes remain until the password is set again.",
	},
	{
		Name:        "custom_plugin_streaming_enabled",
		Kind:        Bool,
		Default:     "on",
		Planes:      BothPlanes,
		Description: "Whether the configuration can bring Lua plugins, as custom_plugins. Kong's default is off.",
	},
	{
		Name:        "untrusted_lua",
		Kind:        String,
		Default:     "sandbox",
		Planes:      BothPlanes,
		OneOf:       []string{"sandbox", "on", "off"},
		Description: "Whether user-supplied Lua runs in a sandbox, with full access to the VM, or not at all. Must be the same on both planes.",
	},
	{Name: "untrusted_lua_sandbox_requires", Kind: List, Planes: BothPlanes, Description: "Modules that sandboxed functions may require, such as cjson.safe."},
	{
		Name:        "untrusted_lua_sandbox_environment",
		Kind:        List,
		Planes:      BothPlanes,
		Description: "Additional globals available to sandboxed functions, such as setmetatable.",
	},
	{
		Name:        "untrusted_lua_max_instructions",
		Kind:        Int,
		Default:     "20000000",
		Planes:      DataPlane,
		Max:         1 << 40,
		Own:         true,
		Description: "Maximum number of instructions per Lua function run. A function that exceeds it is aborted.",
	},
	{
		Name:        "untrusted_lua_max_memory",
		Kind:        Size,
		Default:     "64m",
		Planes:      DataPlane,
		Own:         true,
		Description: "Memory limit of each Lua VM (one per CPU). A function that exceeds it is aborted.",
	},
}

// wasmKeys are the settings of WebAssembly filters.
var wasmKeys = []Key{
	{Name: "wasm", Kind: Bool, Default: "off", Planes: BothPlanes, Description: "Enable WebAssembly filters. Must be the same on both planes."},
	{
		Name:        "wasm_filters_path",
		Kind:        Path,
		Planes:      BothPlanes,
		Description: "Directory of filters: NAME.wasm, and NAME.meta.json with the JSON Schema of its configuration. Also required on the control plane.",
	},
	{
		Name:        "wasm_filters",
		Kind:        List,
		Default:     "bundled,user",
		Planes:      BothPlanes,
		Description: "Filters allowed in filter chains: names, user for all in wasm_filters_path, or off. There are no bundled filters.",
	},
	{
		Name:        "wasm_max_memory",
		Kind:        Size,
		Default:     "128m",
		Planes:      BothPlanes,
		Own:         true,
		Description: "Memory limit per filter instance. A filter has at most one instance per CPU.",
	},
	{
		Name:        "wasm_max_time",
		Kind:        Duration,
		Default:     "5",
		Planes:      BothPlanes,
		Own:         true,
		Description: "Time limit per filter invocation. A filter that exceeds it is aborted.",
	},
	{Name: "nginx_wasm_shm_kv", Kind: Size, Default: "8m", Planes: DataPlane, Description: "Memory limit for data and queues shared between filters."},
	{
		Name:        "nginx_wasm_socket_connect_timeout",
		Kind:        Duration,
		Default:     "60",
		Planes:      DataPlane,
		Description: "Connect timeout for outbound calls from filters.",
	},
	{Name: "nginx_wasm_socket_read_timeout", Kind: Duration, Default: "60", Planes: DataPlane, Description: "Default timeout for outbound calls from filters."},
	{
		Name:        "nginx_wasm_tls_verify_cert",
		Kind:        Bool,
		Default:     "on",
		Planes:      DataPlane,
		Description: "Verify the certificates of servers that filters call against lua_ssl_trusted_certificate.",
	},
}

// secretKeys are the settings of secrets, apart from those of vaultKeys.
var secretKeys = []Key{
	{Name: "vault_env_prefix", Kind: String, Planes: BothPlanes, Description: "Prefix added to environment variable names in {vault://env/...}."},
	{
		Name:        "vault_file_path",
		Kind:        Path,
		Default:     "/run/secrets",
		Planes:      BothPlanes,
		Own:         true,
		Description: "Directory of the secrets in {vault://file/...}.",
	},
	{
		Name:   "control_plane_secrets",
		Kind:   List,
		Planes: ControlPlane,
		Own:    true,
		Description: "With enforce_rbac, what the configuration may make the control plane read: " +
			"environment variables, absolute directories, and its own logins, such as login:aws.",
	},
}
