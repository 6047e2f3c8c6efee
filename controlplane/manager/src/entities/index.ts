// The entity kinds that share the same five pages: list, create, edit, detail and child tabs. forms.ts lays out their
// forms, and lists/ their lists. Plugins, partials and credentials have their own pages.
import * as facts from './facts'
import type { Kind } from './kind'

export const kinds: Kind[] = [
  {
    key: 'service', path: 'services', collection: 'services', title: 'Gateway Service', titles: 'Gateway Services',
    about: 'Services are the upstream APIs that the gateway proxies to.',
    facts: facts.service,
    nameOf: (e) => e.name,
    hasTraffic: true,
  },
  {
    key: 'route', path: 'routes', collection: 'routes', title: 'Route', titles: 'Routes',
    about: 'Routes match requests and send them to a service.',
    facts: facts.route,
    nameOf: (e) => e.name,
    hasTraffic: true,
    parents: { service: 'serviceId' },
  },
  {
    key: 'consumer', path: 'consumers', collection: 'consumers', title: 'Consumer', titles: 'Consumers',
    about: 'Consumers are the users and applications that call your services.',
    facts: facts.consumer,
    nameOf: (e) => e.username ?? e.custom_id,
  },
  {
    key: 'consumer-group', path: 'consumer-groups', collection: 'consumer_groups', title: 'Consumer Group', titles: 'Consumer Groups',
    about: 'Consumer groups apply plugins, such as rate limits, to several consumers.',
    facts: facts.consumerGroup,
    nameOf: (e) => e.name ?? (e.consumer_group as { name?: string } | undefined)?.name,
  },
  {
    key: 'upstream', path: 'upstreams', collection: 'upstreams', title: 'Upstream', titles: 'Upstreams',
    about: 'Upstreams load-balance requests across targets and run health checks.',
    facts: facts.upstream,
    nameOf: (e) => e.name,
  },
  {
    key: 'certificate', path: 'certificates', collection: 'certificates', title: 'Certificate', titles: 'Certificates',
    about: 'TLS certificates that the gateway presents to clients and upstreams.',
    facts: facts.certificate,
    nameOf: (e) => e.id,
  },
  {
    key: 'ca-certificate', path: 'ca-certificates', collection: 'ca_certificates', title: 'CA Certificate', titles: 'CA Certificates',
    about: 'Trusted CAs for verifying client and upstream certificates.',
    facts: facts.certificate,
    writeArea: 'configuration',
    nameOf: (e) => e.id,
  },
  {
    key: 'sni', path: 'snis', collection: 'snis', title: 'SNI', titles: 'SNIs',
    about: 'SNIs map hostnames to certificates.',
    nameOf: (e) => e.name,
  },
  {
    key: 'vault', path: 'vaults', collection: 'vaults', title: 'Vault', titles: 'Vaults',
    about: 'Vaults let the configuration reference secrets that are stored elsewhere.',
    facts: facts.vault,
    writeArea: 'configuration',
    nameOf: (e) => e.prefix ?? e.name,
  },
  {
    key: 'key', path: 'keys', collection: 'keys', title: 'Key', titles: 'Keys',
    about: 'Signing and verification keys in JWK or PEM format.',
    facts: facts.key,
    nameOf: (e) => e.name,
    parents: { 'key-set': 'keySetId' },
  },
  {
    key: 'key-set', path: 'key-sets', collection: 'key-sets', title: 'Key Set', titles: 'Key Sets',
    about: 'Key sets are named groups of keys.',
    facts: facts.keySet,
    nameOf: (e) => e.name,
  },
  {
    key: 'custom-plugin', path: 'custom-plugins', collection: 'custom-plugins', title: 'Custom Plugin', titles: 'Custom Plugins',
    about: 'Lua plugins whose code is a part of the configuration. Every workspace can configure them under Plugins.',
    facts: facts.customPlugin,
    writeArea: 'configuration',
    nameOf: (e) => e.name,
  },
  {
    key: 'cloned-plugin', path: 'cloned-plugins', collection: 'cloned-plugins', title: 'Cloned Plugin', titles: 'Cloned Plugins',
    about: 'A clone is a second name for a bundled plugin, so that two of its configs can run for one request. Every workspace can configure it under Plugins.',
    facts: facts.clonedPlugin,
    writeArea: 'configuration',
    nameOf: (e) => e.name,
  },
]

/** Returns the kind with the given key, or throws if there is none. */
export function kindOf(key: string): Kind {
  const kind = kinds.find((k) => k.key === key)
  if (!kind) {
    throw new Error(`unknown entity kind ${key}`)
  }
  return kind
}
