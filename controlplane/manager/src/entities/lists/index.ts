// The list of each kind in ../index.ts.
import type { Layout, List } from '@/components/list/list'
import type { Kind } from '../kind'
import { consumerGroups, consumers } from './consumers'
import { routes, services, upstreams } from './gateway'
import { clonedPlugins, customPlugins } from './plugins'
import { caCertificates, certificates, keys, keySets, snis, vaults } from './secrets'

const layouts: Record<string, Layout> = {
  service: services,
  route: routes,
  upstream: upstreams,
  consumer: consumers,
  'consumer-group': consumerGroups,
  certificate: certificates,
  'ca-certificate': caCertificates,
  sni: snis,
  vault: vaults,
  key: keys,
  'key-set': keySets,
  'custom-plugin': customPlugins,
  'cloned-plugin': clonedPlugins,
}

export const listOf = ({ key, nameOf, writeArea }: Kind): List => ({ nameOf, writeArea, ...layouts[key]! })
