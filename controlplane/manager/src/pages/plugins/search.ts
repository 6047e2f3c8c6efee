// What the list and the catalog of plugins find a plugin by.
import { PLUGIN_GROUP_AND_SCOPE_MAP } from '@kong-ui-public/entities-plugins-metadata'
import { useInfo } from '@/api/info'
import type { Search } from '@/components/list/entityList'

const metadata: Record<string, { name: string } | undefined> = PLUGIN_GROUP_AND_SCOPE_MAP

/** The name that lists show, such as "Key Authentication" for key-auth. */
export const titleOf = (name: string): string => metadata[name]?.name ?? name

/** Other words that users search for a plugin by. "quotas" is listed because other pages call a limiter's limits quotas. */
const synonyms: Array<[plugins: RegExp, words: string]> = [
  [/rate-?limiting|service-protection/, 'rate limits limiters quotas'],
  [/^acme$/, 'automatic https tls ssl wildcard certificates letsencrypt'],
  [/^firewall$/, 'waf web application modsecurity coraza owasp crs core rule set seclang'],
]

const synonymsOf = (name: string) => synonyms.find(([plugins]) => plugins.test(name))?.[1] ?? ''

function hasWords(search: string, ...texts: string[]): boolean {
  const text = texts.join(' ').toLowerCase()
  return search.toLowerCase().split(/\s+/).every((word) => text.includes(word))
}

/** Whether each word of a search is in a plugin's name, title, synonyms or description. */
export const matchesPlugin = (search: string, name: string, description = ''): boolean =>
  hasWords(search, name, titleOf(name), synonymsOf(name), description)

/** The plugins that a search names. Synonyms are a fallback, because their plugins' names share little to search by. */
function namesFor(search: string): string[] {
  const all = Object.keys({ ...metadata, ...useInfo().info.value.plugins?.available_on_server })
  const named = all.filter((name) => hasWords(search, name, titleOf(name)))
  return named.length ? named : all.filter((name) => matchesPlugin(search, name))
}

function longestCommonSubstring([first = '', ...others]: string[]): string {
  for (let length = first.length; length > 0; length--) {
    for (let start = 0; start + length <= first.length; start++) {
      const part = first.slice(start, start + length)
      if (others.every((text) => text.includes(part))) {
        return part
      }
    }
  }
  return ''
}

/** The Admin API knows no titles or synonyms, so it is asked for a substring that every match has. */
export function pluginSearch(text: string): Search {
  const names = namesFor(text)
  const typed = text.toLowerCase()
  const hyphenated = typed.replace(/\s+/g, '-')
  // A text that names no plugin may be a tag with spaces.
  const spellings = names.length ? [hyphenated] : [hyphenated, typed]
  const search = longestCommonSubstring([...spellings, ...names])
  if (search === hyphenated) {
    return { search }
  }
  const hasText = (value: unknown) => spellings.some((spelling) => String(value ?? '').toLowerCase().includes(spelling))
  return {
    search,
    filter: (batch) => batch.filter((plugin) => names.includes(String(plugin.name)) || [plugin.instance_name, plugin.tags].flat().some(hasText)),
  }
}
