// Saves an edit without undoing another user's. A PATCH replaces lists and maps whole, so sending only the changed
// fields is not enough: they must also be as the user last saw them.
import { adminURL, client, statusOf, type AdminRequest } from './client'
import { caller } from './rights'
import { memberOf, type Field, type Values } from './schemas'

const maxAttempts = 3

/** Runs a read and its conditional write again if another write came between them. */
export async function retryIfStale<T>(write: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await write()
    } catch (failure) {
      if (statusOf(failure) !== 412 || attempt === maxAttempts) {
        throw failure
      }
    }
  }
}

export const equal = (a: unknown, b: unknown): boolean => JSON.stringify(a ?? null) === JSON.stringify(b ?? null)

/** The paths of the fields in body that someone else has set to another value. */
function conflicts(body: Values, seen?: Values, current?: Values, record?: Field): string[] {
  return Object.entries(body).flatMap(([name, value]) => {
    const field = memberOf(record, name)
    if (field?.type === 'record' && value) {
      return conflicts(value as Values, seen?.[name] as Values, current?.[name] as Values, field).map((path) => `${name}.${path}`)
    }
    return equal(current?.[name], seen?.[name]) || equal(current?.[name], value) ? [] : [name]
  })
}

/** The entity in the response to a GET of its path. Only a consumer group is wrapped. */
export const unwrapped = (body: Values): Values => body.id ? body : body.consumer_group as Values | undefined ?? body

/** Sends the changed fields in body, unless one of them differs from seen, the entity that the user edited. */
export async function update(path: string, seen: Values, body: Values, options: Pick<AdminRequest, 'global'> & { schema?: Field }): Promise<Values> {
  const url = adminURL(path, options)
  try {
    return await retryIfStale(async () => {
      const current = await client.get<Values>(url)
      const fields = conflicts(body, seen, unwrapped(current.data), options.schema).filter((name) => name !== 'ttl') // it counts down
      if (fields.length) {
        throw new Error(`Not saved: someone else changed ${fields.join(', ')} after this page loaded. Reload the page and edit it again.`)
      }
      // The ETag of a masked response never matches the stored entity.
      const etag = caller.value?.masked ? undefined : current.headers.etag as string | undefined
      return (await client.patch<Values>(url, body, { headers: { 'If-Match': etag } })).data
    })
  } catch (failure) {
    throw statusOf(failure) === 404 ? new Error('Not saved: it was deleted after this page loaded.') : failure
  }
}
