// The control plane's GET / response, fetched once and shared.
import { computed, readonly, shallowRef } from 'vue'
import { adminAPI, workspaceSegment } from './client'

export interface Info {
  version?: string
  edition?: string
  hostname?: string
  node_id?: string
  configuration?: {
    router_flavor?: string
    database?: string
    [key: string]: unknown
  }
  plugins?: {
    /** A clone has the name of its original in ref. */
    available_on_server?: Record<string, { priority: number, ref?: string }>
    enabled_in_cluster?: string[]
  }
}

const info = shallowRef<Info>({})
let pending: Promise<Info> | undefined

/** Fetches GET / unless it is already loaded; force fetches it again. */
export function loadInfo(force = false): Promise<Info> {
  if (!pending || force) {
    const reading = adminAPI.get<Info>(workspaceSegment() ? 'kong' : '').then((value) => {
      info.value = value
      return value
    })
    reading.catch(() => {
      if (pending === reading) {
        pending = undefined
      }
    })
    pending = reading
  }
  return pending
}

export function useInfo() {
  return {
    info: readonly(info),
    expressions: computed(() => info.value.configuration?.router_flavor === 'expressions'),
  }
}
