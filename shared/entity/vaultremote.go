package entity

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// hcvVault reads secrets from the KV engine of HashiCorp Vault.
var hcvVault = &schema.Schema{
	Name:  "hcv",
	Rules: hcvRules,
	Fields: []schema.Field{remoteVaultConfig([]schema.Field{
		schema.OneOf("http", "https").Named("protocol").Defaults("http").Described("Protocol of the Vault server."),
		schema.Host().Named("host").Defaults("127.0.0.1").Described("Host of the Vault server."),
		schema.Port().Named("port").Defaults(8200).Described("Port of the Vault server."),
		{
			Name:        "ssl_verify",
			Type:        schema.Boolean,
			Default:     true,
			Description: "Whether the server's certificate is verified against lua_ssl_trusted_certificate.",
		},
		vaultStringField("namespace", "Vault Enterprise namespace."),
		vaultStringField("mount", "Mount path of the KV engine.").Defaults("secret"),
		schema.OneOf("v1", "v2").Named("kv").Defaults("v1").Described("Version of the KV engine."),
		schema.OneOf("token", "kubernetes", "approle", "cert", "jwt", "oauth2").Except("aws_iam", "aws_ec2", "azure", "gcp_iam", "gcp_gce").
			Named("auth_method").Defaults("token").Described("How the data plane authenticates to Vault. oauth2 is Kong 3.13's name for jwt."),
		vaultSecretField("token", "Vault token, for auth_method token."),
		vaultStringField("kube_role", "Role for auth_method kubernetes.").Reaching(schema.ReachFiles),
		vaultStringField("kube_auth_path", "Mount path of the Kubernetes auth method.").Defaults("kubernetes"),
		vaultStringField("kube_api_token_file", "File with the service account token. Defaults to the pod's own.").Reaching(schema.ReachFiles),
		vaultStringField("approle_auth_path", "Mount path of the AppRole auth method.").Defaults("approle"),
		vaultStringField("approle_role_id", "Role ID for auth_method approle."),
		vaultSecretField("approle_secret_id", "Secret ID for auth_method approle."),
		vaultStringField("approle_secret_id_file", "File with the secret ID.").Reaching(schema.ReachFiles),
		{Name: "approle_response_wrapping", Type: schema.Boolean, Default: false, Description: "Whether the secret ID is a response-wrapping token."},
		vaultStringField("cert_auth_role_name", "Role for auth_method cert."),
		vaultStringField("cert_auth_cert", "Client certificate in PEM, for auth_method cert.").AsReferenceable(),
		vaultSecretField("cert_auth_cert_key", "Private key of cert_auth_cert in PEM."),
		vaultStringField("jwt_role", "Role for auth_method jwt."),
		vaultStringField("oauth2_role_name", "Role for auth_method oauth2.").AsExtra(),
		schema.URL().Named("oauth2_token_endpoint").Described("Token endpoint that issues the JWT by the client credentials grant."),
		vaultStringField("oauth2_client_id", "Client ID at the token endpoint."),
		vaultSecretField("oauth2_client_secret", "Client secret at the token endpoint."),
		vaultStringField("oauth2_audiences", "Comma-separated audiences to request."),
		cloudLoginPath("aws"),
		cloudLoginPath("azure"),
		cloudLoginPath("gcp"),
	}, "aws_access_key_id", "aws_assume_role_arn", "aws_auth_nonce", "aws_auth_region", "aws_auth_role", "aws_role_session_name",
		"aws_secret_access_key", "aws_sts_endpoint_url", "azure_auth_role", "gcp_auth_role", "gcp_jwt_exp", "gcp_service_account").
		With(schema.Public, `namespace mount kube_role kube_auth_path kube_api_token_file approle_auth_path approle_secret_id_file
			cert_auth_role_name cert_auth_cert jwt_role oauth2_role_name oauth2_client_id oauth2_audiences aws_login_path azure_login_path gcp_login_path`)},
	Checks: slices.Concat(
		authMethodRequires("token", "token"),
		authMethodRequires("kubernetes", "kube_role"),
		authMethodRequires("approle", "approle_role_id"),
		authMethodRequires("cert", "cert_auth_cert", "cert_auth_cert_key"),
		authMethodRequires("oauth2", "oauth2_role_name", "oauth2_token_endpoint", "oauth2_client_id", "oauth2_client_secret"),
		authMethodRequires("jwt", "jwt_role", "oauth2_token_endpoint", "oauth2_client_id", "oauth2_client_secret"),
	),
}

// awsVault reads secrets from AWS Secrets Manager, with the node's own credentials.
var awsVault = &schema.Schema{
	Name:  "aws",
	Rules: awsRules,
	Fields: []schema.Field{remoteVaultConfig([]schema.Field{
		vaultStringField("region", "AWS region. Defaults to AWS_REGION of the data plane."),
		schema.URL().Named("endpoint_url").Described("Secrets Manager endpoint. Defaults to the region's."),
		vaultStringField("assume_role_arn", "IAM role to assume before reading secrets."),
		vaultStringField("role_session_name", "Session name for the assumed role.").Defaults("KongVault"),
		schema.URL().Named("sts_endpoint_url").Described("STS endpoint. Defaults to the region's."),
		{Name: "ssl_verify", Type: schema.Boolean, Default: true, Description: "Whether the certificates of endpoint_url and sts_endpoint_url are verified."},
	}).With(schema.Public, "region assume_role_arn role_session_name").Reaching(schema.ReachEnvironment)},
}

// gcpVault reads secrets from Google Cloud Secret Manager, with the node's own credentials.
var gcpVault = &schema.Schema{
	Name: "gcp",
	Fields: []schema.Field{remoteVaultConfig([]schema.Field{
		vaultStringField("project_id", "ID or number of the Google Cloud project.").AsRequired(),
		schema.URL().Named("endpoint_url").AsExtra().
			Described("Secret Manager endpoint, such as a private one. Defaults to https://secretmanager.googleapis.com."),
		{Name: "ssl_verify", Type: schema.Boolean, Default: true, Extra: true, Description: "Whether the certificate of Secret Manager is verified."},
	}).With(schema.Public, "project_id").Reaching(schema.ReachEnvironment)},
}

// azureVault reads secrets from Azure Key Vault, with the node's own credentials.
var azureVault = &schema.Schema{
	Name: "azure",
	Fields: []schema.Field{remoteVaultConfig([]schema.Field{
		schema.URL().Named("vault_uri").AsRequired().Described("HTTPS URI of the key vault, such as https://example.vault.azure.net."),
		vaultStringField("location", "Azure region of the key vault. It has no effect, because vault_uri identifies the vault."),
		schema.OneOf("secrets").Named("type").Defaults("secrets").Described("Type of the objects that are read."),
		vaultStringField("client_id", "Client ID of the application or managed identity. Defaults to AZURE_CLIENT_ID of the data plane."),
		vaultStringField("tenant_id", "Microsoft Entra tenant. Defaults to AZURE_TENANT_ID of the data plane."),
		vaultStringField("credentials_prefix", "Replaces AZURE in the names of the variables with the credentials, such as AZURE_CLIENT_SECRET.").
			Defaults("AZURE"),
		{Name: "ssl_verify", Type: schema.Boolean, Default: true, Extra: true, Description: "Whether the certificate of vault_uri is verified."},
	}).With(schema.Public, "location client_id tenant_id credentials_prefix").Reaching(schema.ReachEnvironment)},
}

// conjurVault reads secrets from CyberArk Secrets Manager (Conjur).
var conjurVault = &schema.Schema{
	Name: "conjur",
	Fields: []schema.Field{remoteVaultConfig([]schema.Field{
		schema.URL().Named("endpoint_url").AsRequired().Described("URL of the Conjur API."),
		vaultStringField("account", "Organization account.").AsRequired(),
		schema.OneOf("api_key").Named("auth_method").Defaults("api_key").Described("How the data plane authenticates to Conjur."),
		vaultStringField("login", "ID of a user, or host/ID for a workload.").AsRequired(),
		vaultSecretField("api_key", "API key of the login.").AsRequired(),
		{Name: "ssl_verify", Type: schema.Boolean, Default: true, Extra: true, Description: "Whether the certificate of endpoint_url is verified."},
	}).With(schema.Public, "account login")},
}

// cloudLoginPath returns a field that Kong's dumps have with every auth_method.
func cloudLoginPath(cloud string) schema.Field {
	f := vaultStringField(cloud+"_login_path", "It has no effect, because the "+cloud+" auth methods are not supported.")
	return f.Defaults("/v1/auth/" + cloud + "/login").AsExtra()
}

func vaultSecondsField(name, description string) schema.Field {
	return schema.Field{Name: name, Type: schema.Number, Between: []float64{0, 1e8}, Description: description}
}

func remoteVaultConfig(fields []schema.Field, unsupported ...string) schema.Field {
	for _, name := range unsupported {
		fields = append(fields, vaultStringField(name, "").AsUnsupported().AsExtra())
	}
	return schema.PluginConfig(append(fields,
		vaultSecondsField("ttl", "Seconds after which a secret is read again. Unset or 0 means 60, or longer in a vault with many secrets."),
		vaultSecondsField("neg_ttl", "Seconds after which a failed read is tried again. Defaults to 5."),
		vaultSecondsField("resurrect_ttl", "Seconds for which an expired secret stays in use while it cannot be read. Unset means no limit."),
		schema.Field{Name: "base64_decode", Type: schema.Boolean, Description: "Whether secrets are decoded from Base64."},
	)...)
}

func vaultStringField(name, description string) schema.Field {
	return schema.Field{Name: name, Type: schema.String, Description: description}
}

func vaultSecretField(name, description string) schema.Field {
	return vaultStringField(name, description).AsEncrypted().AsReferenceable()
}

func authMethodRequires(method string, fields ...string) (checks []schema.EntityCheck) {
	for _, name := range fields {
		checks = append(checks, schema.EntityCheck{Conditional: &schema.Conditional{
			If:        "config.auth_method",
			IfMatch:   schema.Field{Eq: schema.Must(method)},
			Then:      "config." + name,
			ThenMatch: schema.Field{Required: true},
		}})
	}
	return checks
}
