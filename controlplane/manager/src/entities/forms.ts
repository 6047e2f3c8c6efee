// The layout of each entity kind's form. Fields, defaults and descriptions come from the Admin API's schemas. Inputs
// have the test IDs of Kong Manager.
import { useInfo } from '@/api/info'
import type { Field, Hints, Values } from '@/api/schemas'
import { freeNamesOf, lapseOf } from './certificate'

export interface FormSpec {
  /** The kind's name below /schemas. */
  schema: string
  /** The prefix of the buttons' test IDs. */
  name: string
  testID: (path: string) => string
  hints: (editing: boolean) => Hints
  /** Overrides attributes of fields, or adds fields. */
  fields?: (editing: boolean) => Record<string, Field>
  /** The field that selects the schema of "config", and the layouts of those that have no hints. */
  subschema?: { key: string, hints?: Record<string, Hints> }
  /** The values of a new entity, from the page's query. */
  initial?: (query: Record<string, string>) => Values
  /** Fills a list of a new entity from another field, until the user edits the list. */
  proposal?: { field: string, from: string, of: (value: unknown) => Promise<string[]> }
  /** What the message of success adds about the saved entity. */
  remark?: (entity: Values) => string | undefined
  /** A sentence that turns that message into a warning, or ''. */
  caveat?: (entity: Values) => Promise<string>
}

const list = (paths: string) => paths.split(' ')
const group = (title: string, paths: string) => ({ title, fields: list(paths) })
const onlyIf = (paths: string, path: string, ...is: string[]) => ({ fields: list(paths), if: path, is })
const kebab = (path: string) => path.replace(/[._]/g, '-')
const prefixed = (prefix: string) => (path: string) => `${prefix}-form-${kebab(path)}`
const reference = (id?: string) => id ? { id } : undefined
const tls = ['https', 'grpcs', 'wss', 'tls']

const simple = (schema: string, name: string, prefix: string, first: string, more: Hints = {}): FormSpec =>
  ({ schema, name, testID: prefixed(prefix), hints: () => ({ first: list(first), ...more }) })

const service: FormSpec = {
  schema: 'services', name: 'service', testID: (path) => `gateway-service-${kebab(path)}-input`,
  fields: (editing) => ({
    host: { required: editing },
    url: {
      type: 'string', required: true, hidden: editing, derives: list('protocol host port path'),
      placeholder: 'http://orders.internal:8080/v1', description: 'Sets the protocol, host, port and path.',
    },
  }),
  hints: (editing) => ({
    first: list(editing ? 'name protocol host port path tags enabled' : 'name url tags enabled'),
    groups: [
      group('Parts of the URL, instead of the full URL', 'protocol host port path'),
      group('Timeouts and retries', '*_timeout retries'),
      group('TLS to the upstream', 'tls_* *_certificate*'),
    ],
  }),
}

const route: FormSpec = {
  schema: 'routes', name: 'route', testID: prefixed('route'),
  initial: (query) => ({ service: reference(query.serviceId), hosts: query.host ? [query.host] : undefined }),
  fields: () => ({
    service: { testID: 'route-form-service-id' },
    paths: { testID: 'route-form-paths-input' },
    hosts: { testID: 'route-form-hosts-input' },
    methods: { testID: 'route-form-methods-input' },
  }),
  hints: () => ({
    first: list(`name service ${useInfo().expressions.value ? 'expression priority ' : ''}paths hosts methods strip_path protocols sources destinations tags`),
    groups: [
      group('More match conditions', 'headers snis listeners expression *priority tie_break fallback'),
      group('Forwarding', 'preserve_host path_handling *_buffering https_redirect_status_code'),
      group('Timeouts', '*_timeout'),
      group('Request headers', 'filters.request_headers'),
      group('Response headers', 'filters.response_headers'),
      group('URL rewrite', 'filters.rewrite'),
      group('Redirect', 'filters.redirect'),
    ],
    conditions: [
      onlyIf('sources destinations', 'protocols', 'tcp', 'tls', 'udp'),
      onlyIf('paths hosts headers filters', 'protocols', 'http', 'https', 'grpc', 'grpcs', 'ws', 'wss'),
      onlyIf('methods strip_path', 'protocols', 'http', 'https', 'ws', 'wss'),
      onlyIf('snis', 'protocols', ...tls, 'tls_passthrough'),
    ],
    multiline: ['expression'],
  }),
}

const hashInputs = ['header', 'query_arg', 'uri_capture'].flatMap((input) => ['hash_on', 'hash_fallback'].map((key) => onlyIf(`${key}_${input}`, key, input)))

const upstream = simple('upstreams', 'upstream', 'upstreams', 'name algorithm hash_on hash_on_header hash_on_query_arg hash_on_uri_capture tags', {
  groups: [
    group('Hashing', 'hash_* slots'),
    group('Sticky sessions', 'sticky_*'),
    group('Active health checks', 'healthchecks.active'),
    group('Passive health checks', 'healthchecks.passive'),
    group('Outlier detection', 'outlier_detection'),
    group('Limits', 'limits'),
    group('Other settings', '*'),
  ],
  conditions: [
    ...hashInputs,
    onlyIf('sticky_*', 'algorithm', 'sticky-sessions'),
    onlyIf('healthchecks.active.https_*', 'healthchecks.active.type', 'https', 'grpcs'),
  ],
})

const cache = group('Cache', '*ttl')
const vault: FormSpec = {
  ...simple('vaults', 'vault', 'vault', 'name prefix config description tags'),
  initial: () => ({ name: 'env' }),
  fields: () => ({
    name: { label: 'Backend', one_of: ['env', 'file', 'fs', 'hcv', 'aws', 'gcp', 'azure', 'conjur'], immutable: true, testID: 'provider-select' },
    prefix: { placeholder: 'my-vault' },
  }),
  subschema: {
    key: 'name',
    hints: {
      env: { first: ['prefix'], groups: [cache] },
      file: { first: ['path'], groups: [cache] },
      aws: { first: ['region'], groups: [cache] },
      gcp: { first: ['project_id'], groups: [cache] },
      azure: { first: list('vault_uri client_id tenant_id credentials_prefix'), groups: [cache] },
      conjur: { first: list('endpoint_url account login api_key'), groups: [cache] },
      hcv: {
        first: list('protocol host port mount kv auth_method token kube_* approle_* cert_auth_* jwt_* oauth2_*'),
        groups: [cache],
        conditions: [
          onlyIf('token', 'auth_method', 'token'), onlyIf('kube_*', 'auth_method', 'kubernetes'), onlyIf('approle_*', 'auth_method', 'approle'),
          onlyIf('cert_auth_*', 'auth_method', 'cert'), onlyIf('jwt_*', 'auth_method', 'jwt'), onlyIf('oauth2_*', 'auth_method', 'jwt', 'oauth2'),
          onlyIf('oauth2_role_name', 'auth_method', 'oauth2'), onlyIf('*_login_path', 'auth_method', 'aws_iam', 'aws_ec2', 'azure', 'gcp_iam', 'gcp_gce'),
        ],
        multiline: ['cert_auth_cert*'],
      },
    },
  },
}

/** The forms, by Kind.key. */
export const forms: Record<string, FormSpec> = {
  service, route, upstream, vault,
  consumer: simple('consumers', 'consumer', 'consumer', '*'),
  'consumer-group': simple('consumer_groups', 'consumer_group', 'consumer-group', '*'),
  certificate: {
    ...simple('certificates', 'certificate', 'certificate', 'cert snis key tags', {
      groups: [group('Second certificate', '*_alt')],
      multiline: list('cert* key*'),
    }),
    fields: (editing) => ({
      cert: { label: 'Certificate' },
      key: { label: 'Private key' },
      snis: {
        testID: 'sni-field-input',
        ...!editing && {
          description: 'The names to serve it for. Its DNS names are proposed, except those that another certificate has. A client certificate needs none.',
        },
      },
    }),
    caveat: lapseOf,
    proposal: { field: 'snis', from: 'cert', of: freeNamesOf },
    remark: ({ snis }) => (snis as string[] | null)?.length ? undefined : 'It has no SNIs, so no name is served with it. A client certificate needs none.',
  },
  'ca-certificate': {
    ...simple('ca_certificates', 'ca_certificate', 'ca-certificate', '*', { multiline: ['cert'] }),
    fields: () => ({ cert: { label: 'Certificate', derives: ['cert_digest'] }, cert_digest: { hidden: true } }),
    caveat: lapseOf,
  },
  sni: { ...simple('snis', 'sni', 'sni', 'name certificate tags'), fields: () => ({ certificate: { testID: 'sni-form-certificate-id' } }) },
  key: {
    ...simple('keys', 'key', 'key', 'kid name set tags jwk', { groups: [group('PEM, instead of a JWK', 'pem')], multiline: list('jwk pem') }),
    initial: (query) => ({ set: reference(query.keySetId) }),
    fields: () => ({ kid: { label: 'Key ID', testID: 'key-form-id' }, set: { label: 'Key set' } }),
  },
  'key-set': simple('key_sets', 'set', 'key-set', '*'),
  'custom-plugin': {
    ...simple('custom_plugins', 'custom_plugin', 'custom-plugin', 'name schema handler tags', { multiline: list('schema handler') }),
    fields: () => ({ role: { hidden: true } }),
  },
  'cloned-plugin': {
    ...simple('cloned_plugins', 'cloned_plugin', 'cloned-plugin', '*'),
    fields: () => ({ ref: { label: 'Clone of', placeholder: 'ip-restriction' } }),
  },
}

export const partialForm: FormSpec = { ...simple('partials', 'partial', 'partial', 'name type config tags'), subschema: { key: 'type' } }

export const credentialForm = (schema: string): FormSpec => ({
  schema, name: 'plugin', testID: (path) => `ff-${path}`,
  hints: () => ({ first: ['*'], multiline: ['rsa_public_key'] }),
  fields: () => ({
    consumer: { hidden: true },
    ...schema === 'keyauth_credentials' && {
      ttl: { type: 'integer', description: 'Seconds until the key expires. By default it never does.' },
      key: { derives: ['key_hash', 'key_hint'] },
      key_hash: { hidden: true }, key_hint: { hidden: true }, session_fingerprint: { hidden: true },
    },
  }),
})
