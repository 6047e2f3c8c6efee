// Adapts the requests of the package's plugin form, so that saving changes only what the user changed.
import axios, { type AxiosRequestConfig } from 'axios'
import { computed, shallowRef, type Ref } from 'vue'
import { changedValues, configOf, withDefaults, type Field, type Values } from '@/api/schemas'

interface Plugin {
  id?: string
  name?: string
  instance_name?: string | null
  config?: Values
  partials?: Array<{ id: string, name?: string | null, path: string }> | null
}

export function useEditing(id: string, schema: Ref<Field | undefined>) {
  const stored = shallowRef<Plugin>()

  function onResponse(body?: Plugin) {
    if (id && body?.config && [body.id, body.instance_name].includes(id)) {
      body.config = withDefaults(configOf(schema.value), body.config) as Values
      stored.value = structuredClone(body)
    }
    return body
  }

  function onRequest(body?: Plugin) {
    if (!body?.config || !stored.value?.config) {
      return body
    }
    const config = changedValues(stored.value.config, body.config)
    // The form resets the Redis settings while another strategy hides them.
    if (hidesRedis(body)) {
      delete config.redis
    }
    return { ...body, config, partials: undefined }
  }

  const axiosRequestConfig: AxiosRequestConfig = {
    transformRequest: [onRequest, axios.defaults.transformRequest ?? []].flat(),
    transformResponse: [axios.defaults.transformResponse ?? [], onResponse].flat(),
  }
  return { axiosRequestConfig, partials: computed(() => stored.value?.partials ?? []) }
}

function hidesRedis({ name, config }: Plugin): boolean {
  return name === 'rate-limiting' ? config?.policy !== 'redis' : name === 'proxy-cache-advanced' && config?.strategy !== 'redis'
}
