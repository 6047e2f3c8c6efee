// The vault backends and their form fields, which come from the schemas.
import { configOf, formSchema, membersOf, type Values } from '@/api/schemas'
import type { FormField } from '@/components/records/records'

export const providers = [
  { name: 'env', title: 'Environment variables', about: 'Reads secrets from the environment of each data plane.' },
  { name: 'file', title: 'Files', about: 'Reads secrets from files on each data plane, such as Docker or Kubernetes secret mounts.' },
  { name: 'hcv', title: 'HashiCorp Vault', about: 'Reads secrets from a KV engine.' },
  { name: 'aws', title: 'AWS Secrets Manager', about: 'Reads secrets with the AWS credentials of each data plane.' },
]

const overrides: Record<string, Partial<FormField>> = {
  prefix: { label: 'Variable prefix', description: 'Prefix of the variable names, such as MY_SECRET_.', testID: 'vault-form-config-kong-prefix' },
  path: { label: 'Directory', description: 'Defaults to the data plane setting vault_file_path.' },
  neg_ttl: { label: 'Negative TTL' },
  cert_auth_cert: { type: 'text' },
  cert_auth_cert_key: { type: 'text' },
}

const labelOf = (name: string) => name.replaceAll('_', ' ').replace(/\b(api|arn|id|jwt|kv|ssl|sts|ttl|url)\b|^./g, (text) => text.toUpperCase())

export async function providerFields(provider: string): Promise<FormField[]> {
  return membersOf(configOf(await formSchema('vaults', provider))).map(([name, field]) => ({
    ...field, name, label: labelOf(name), testID: `vault-form-config-${name.replaceAll('_', '-')}`, ...overrides[name],
  }))
}

const authFields = { token: /^token$/, kubernetes: /^kube_/, approle: /^approle_/, cert: /^cert_auth_/, jwt: /^(jwt_|oauth2_(?!role))/, oauth2: /^oauth2_/ }

/** False for the fields of HashiCorp Vault auth methods other than the selected one. */
export const applies = (field: FormField, config: Values): boolean => {
  const methods = Object.entries(authFields).filter(([, names]) => names.test(field.name))
  return !methods.length || methods.some(([method]) => method === config.auth_method)
}
