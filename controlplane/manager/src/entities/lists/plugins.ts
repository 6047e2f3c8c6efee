// The lists of plugins, and of their definitions.
import { h } from 'vue'
import { byName, field, line, tags, updated } from '@/components/list/cells'
import { enabledColumn, type Layout, type List, type ListPage } from '@/components/list/list'
import ReferenceLinks from '@/components/list/ReferenceLinks.vue'
import { cloneNoteOf } from '@/entities/plugins/defined'
import { scopes } from '@/entities/plugins/scope'
import { pluginQueries } from '@/entities/plugins/search'
import { titleOf } from '@/entities/plugins/titles'
import type { Entity } from '../kind'

const fields = scopes.map((scope) => scope.field)

function nameCell(plugin: Entity) {
  const name = String(plugin.name)
  const [first, ...notes] = [plugin.instance_name, titleOf(name), cloneNoteOf(name)].filter(Boolean).map((text) => line(String(text)))
  return [first, ...notes.map((note) => h('div', { class: 'sluice-muted' }, note))]
}

function ownerOf(plugin: Entity, page: ListPage): string {
  const owners = fields.flatMap((name) => {
    const id = (plugin[name] as Entity | null)?.id
    return id ? [`${name.replace('_', ' ')} "${page.names?.[id] ?? id.slice(0, 8)}"`] : []
  })
  return owners.length ? `of ${owners.join(' and ')}` : '(global)'
}

export const plugins: List = {
  noun: 'plugin',
  nameOf: (row) => row.instance_name || row.name,
  ownerOf,
  toQueries: pluginQueries,
  expand: ['names'],
  first: { ...byName, cell: nameCell },
  columns: [
    { label: 'Applied to', cell: (row, page) => h(ReferenceLinks, { row, names: page.names ?? {}, fields, none: 'Global' }) },
    enabledColumn,
    tags,
  ],
  affectsCallers: true,
}

export const customPlugins: Layout = { noun: 'custom plugin', first: byName, columns: [updated, tags] }

export const clonedPlugins: Layout = { noun: 'cloned plugin', first: byName, columns: [field('ref', 'Clone of'), field('priority', 'Priority'), tags] }
