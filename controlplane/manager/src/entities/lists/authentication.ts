// The column and the filter for how routes authenticate.
import { h } from 'vue'
import { line } from '@/components/list/cells'
import type { Authentication, Column, Filter } from '@/components/list/list'
import { titleOf } from '@/entities/plugins/titles'

/** Why a request without credentials can pass a plugin. */
const exceptions: Record<string, string> = {
  anonymous: 'or anonymous',
  condition: 'on a condition',
  log_only: 'log-only',
  optional: 'optional',
  ordering: 'after a plugin that responds',
}

const distinct = (texts: string[]) => [...new Set(texts)].join(', ')
const note = (text: string) => h('div', { class: 'sluice-muted' }, line(text))

function describe({ state, plugins }: Authentication) {
  const titles = distinct(plugins.map(({ name }) => titleOf(name)))
  switch (state) {
    case 'none':
      return 'none'
    case 'unknown':
      return [line('Custom code'), note(titles)]
    case 'optional':
      return [line(titles), note(distinct(plugins.flatMap((plugin) => plugin.exceptions).map((name) => exceptions[name] ?? name)) || 'on some backends')]
    default:
      return line(titles)
  }
}

export const authentication: Column = {
  label: 'Authentication',
  available: (page) => !!page.authentication,
  cell(row, page) {
    const found = page.authentication?.[row.id!]
    return found ? describe(found) : '–'
  },
}

const states = { none: 'None', any: 'Required or optional', required: 'Required', optional: 'Optional', unknown: 'Custom code' }

export const byAuthentication: Filter = {
  parameter: 'authentication',
  choices: (page) => page.authentication
    ? { ...states, ...Object.fromEntries((page.authentication_plugins ?? []).map((name) => [name, titleOf(name)])) }
    : undefined,
}
