// The plugins that the configuration defines. They come and go while the UI is open.
import { loadInfo, useInfo } from '@/api/info'
import { useQuery } from '@/composables/useQuery'

/** Keeps the control plane's list of plugins current while a component is shown. */
export const useCurrentPlugins = () => useQuery(['info'], () => loadInfo(true), { transient: true })

/** The name of a clone's original. Other plugins have none. */
export const refOf = (name: string): string | undefined => useInfo().info.value.plugins?.available_on_server?.[name]?.ref

/** The name that a plugin counts as. */
export const originalOf = (name: string): string => refOf(name) ?? name

/** Such as "Clone of acl". It is empty for other plugins. */
export const cloneNoteOf = (name: string): string => refOf(name) ? `Clone of ${refOf(name)}` : ''
