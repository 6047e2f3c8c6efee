// What an entity is, in the few facts that its page starts with.
import { adminAPI, type Page } from '@/api/client'
import type { Hints } from '@/api/schemas'
import { scopes } from '@/entities/plugins/scope'
import { endpoints, serviceURL } from './address'
import { parseCertificate } from './certificate'
import type { Entity } from './kind'
import { nameOf, referenceTo, type Reference } from './references'

/** Values by label. Each is a text, a Reference, a list of them, or a promise of those. Empty ones are not shown. */
export type Facts = Record<string, unknown>

const mostChildren = 5

const linkTo = (kind: string) => (e: Entity): Reference => ({ kind, id: e.id!, name: nameOf(e) })

/** Links to the entity in a foreign field, if that is set. */
const parent = (schema: string, key: unknown) => key && referenceTo(schema, (key as Entity).id!)

/** The first few entities of a collection. */
async function children(path: string, show: (child: Entity) => unknown): Promise<unknown[]> {
  const { data, offset } = await adminAPI.get<Page<Entity>>(path, { params: { size: mostChildren } })
  if (!data.length) {
    return ['None']
  }
  return [...data.map(show), offset && 'and more']
}

export const service = (e: Entity): Facts => ({
  URL: serviceURL(e),
  Status: e.enabled === false && 'Disabled',
  Routes: children(`services/${e.id}/routes`, linkTo('route')),
})

export const route = (e: Entity): Facts => ({
  Expression: e.expression,
  Paths: e.paths,
  Hosts: e.hosts,
  Methods: e.methods,
  Headers: Object.entries(e.headers as Record<string, string[]> | null ?? {}).map(([name, values]) => `${name}: ${values.join(' or ')}`),
  SNIs: e.snis,
  Sources: endpoints(e.sources),
  Destinations: endpoints(e.destinations),
  Protocols: e.protocols,
  Service: parent('services', e.service),
})

export const upstream = (e: Entity): Facts => ({
  Targets: children(`upstreams/${e.id}/targets`, ({ target, weight }) => `${target} (weight ${weight})`),
  Services: children(`services?upstream=${e.id}`, linkTo('service')),
  Algorithm: e.algorithm,
  'Hash on': e.hash_on !== 'none' && e.hash_on,
})

export const consumer = (e: Entity): Facts => ({
  Username: e.username,
  'Custom ID': e.custom_id,
  Groups: children(`consumers/${e.id}/consumer_groups`, linkTo('consumer-group')),
})

export const consumerGroup = (e: Entity): Facts => ({
  Members: children(`consumer_groups/${e.id}/consumers`, linkTo('consumer')),
  Plugins: children(`consumer_groups/${e.id}/plugins`, linkTo('plugin')),
})

export function certificate(e: Entity): Facts {
  const pem = String(e.cert)
  if (pem.startsWith('{vault://')) {
    return { Reference: pem, SNIs: e.snis }
  }
  const parsed = parseCertificate(pem)
  return {
    Subject: parsed.then((details) => details?.subject),
    SNIs: e.snis,
    Issuer: parsed.then((details) => details?.issuer),
    Status: parsed.then((details) => details?.lapse),
    Expiry: parsed.then((details) => details?.expiry),
  }
}

export const vault = (e: Entity): Facts => ({ Type: e.name, References: `{vault://${e.prefix}/…}`, Description: e.description })

export const key = (e: Entity): Facts => ({ 'Key ID': e.kid, Format: e.jwk ? 'JWK' : 'PEM', 'Key set': parent('key_sets', e.set) })

export const keySet = (e: Entity): Facts => ({ Keys: children(`key-sets/${e.id}/keys`, linkTo('key')) })

export const customPlugin = (e: Entity): Facts => ({ Role: e.role ?? 'policy' })

export const clonedPlugin = (e: Entity): Facts => ({ 'Clone of': e.ref, Priority: String(e.priority ?? 'That of the original') })

export function plugin(e: Entity): Facts {
  const catalog = adminAPI.get<{ hints: Record<string, Hints> }>('plugins/enabled', { params: { extra: true } })
  const own = scopes.filter(({ field }) => e[field])
  return {
    Purpose: catalog.then(({ hints }) => hints[String(e.name)]?.summary),
    'Applied to': !own.length && 'Global',
    ...Object.fromEntries(own.map(({ collection, field }) => [`Applied to ${field.replace('_', ' ')}`, parent(collection, e[field])])),
    Condition: e.condition,
    Status: e.enabled === false && 'Disabled',
  }
}
