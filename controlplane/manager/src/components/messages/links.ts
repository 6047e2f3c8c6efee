// Finds the entities that a refusal is about, such as the route that has a name, or those that keep a service from being deleted.
import type { AxiosError } from 'axios'
import type { RouteLocationRaw } from 'vue-router'
import { adminAPI, adminURL, client, workspace, type Page } from '@/api/client'
import { named, nounOf } from '@/api/names'
import { bodyOf, codes, collectionOf, isPluginClash, missingOf, takenOf, userOf, type ErrorBody } from '@/api/refusals'
import { kinds } from '@/entities'
import type { Entity } from '@/entities/kind'
import { kindOfSchema, nameOf, readEntity } from '@/entities/references'

export interface Link { label: string, to: RouteLocationRaw }

const mostLinks = 5
const scopes = ['route', 'service', 'consumer', 'consumer_group']
const idOf = (reference: unknown) => (reference as Entity | null | undefined)?.id

function linkTo(collection: string, entity: Entity): Link[] {
  const key = kindOfSchema(collection)
  const kind = kinds.find((candidate) => candidate.key === key)
  const label = `Open ${nounOf(collection.replace('-', '_'))} "${nameOf(entity) ?? entity.id!.slice(0, 8)}"`
  if (key === 'plugin') {
    return [{ label, to: { name: 'plugin-detail', params: { id: entity.id, pluginType: String(entity.name) } } }]
  }
  return kind ? [{ label, to: { name: `${key}-${kind.facts ? 'detail' : 'edit'}`, params: { id: entity.id } } }] : []
}

/** The entities that have the values of a unique violation. */
async function holdersOf(body: ErrorBody, collection: string): Promise<Entity[]> {
  const fields = body.fields ?? {}
  if (isPluginClash(body)) {
    const scope = scopes.find((field) => fields[field])
    const path = scope ? `${scope}s/${idOf(fields[scope])}/plugins` : 'plugins'
    const { data } = await adminAPI.get<Page<Entity>>(path, { params: { search: fields.name, size: 1000 } })
    return data.filter((plugin) => plugin.name === fields.name && scopes.every((field) => idOf(plugin[field]) === idOf(fields[field])))
  }

  // The value of another kind may be a secret, which must stay out of URLs.
  const [taken] = takenOf(body)
  const kind = kinds.find(({ key }) => key === kindOfSchema(collection))
  if (!taken || !kind) {
    return []
  }
  const [field, value] = taken
  const { data } = await adminAPI.get<Page<Entity>>(kind.collection, { params: { search: value, size: 1000 } })
  return data.filter((entity) => entity[field] === value)
}

export async function linksOf(failure: unknown): Promise<Link[]> {
  const body = bodyOf(failure)
  const { changed_in: revision, entity } = body
  const isElsewhere = !!entity?.workspace && entity.workspace !== workspace.value
  if (revision) {
    const edited = entity && body.changed_fields?.length && !isElsewhere ? linkTo(entity.kind, { id: entity.id, name: entity.name }) : []
    return [{ label: `Open revision ${revision}`, to: { name: 'history', query: { from: revision, to: revision } } }, ...edited]
  }

  const deleted = missingOf(body)
  if (deleted) {
    return [{ label: `Open the history of ${named(deleted)}`, to: { name: 'history', query: { search: deleted.id } } }]
  }
  if (isElsewhere) {
    return []
  }

  const user = userOf(body)
  if (user?.id) {
    return linkTo(user.kind, await readEntity(`${user.kind}/${user.id}`))
  }
  if (user) {
    const used = entity ? adminURL(`${entity.kind}/${entity.id}`) : (failure as AxiosError).config!.url
    const { data } = await client.get<Page<Entity>>(`${used}/${user.kind}`, { params: { size: mostLinks } })
    return data.data.flatMap((found) => linkTo(user.kind, found))
  }

  if (body.code === codes.unique) {
    const collection = entity?.kind ?? collectionOf(failure as AxiosError).split('/').at(-1)!
    return (await holdersOf(body, collection)).flatMap((found) => linkTo(collection, found))
  }
  return []
}
