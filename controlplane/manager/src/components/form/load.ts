// Loads what a form page needs.
import { ref, shallowRef } from 'vue'
import { adminAPI, messageOf } from '@/api/client'
import { membersOf, type Field, type Values } from '@/api/schemas'
import { unwrapped } from '@/api/update'

/** Runs load once. data is undefined until it has finished. */
export function useLoaded<T>(load: () => Promise<T>) {
  const data = shallowRef<T>()
  const error = ref('')
  load().then((loaded) => { data.value = loaded }, (failure) => { error.value = messageOf(failure) })
  return { data, error }
}

/** Reads the entity that a form edits, or nothing if id is empty. */
export async function loadStored(collection: string, id: string): Promise<Values | undefined> {
  return id ? unwrapped(await adminAPI.get<Values>(`${collection}/${encodeURIComponent(id)}`)) : undefined
}

/** Removes the fields that users do not set: IDs, timestamps and those that must be null. */
export const editable = (schema: Field): Field => ({
  ...schema,
  fields: membersOf(schema).filter(([name, f]) => !['id', 'created_at', 'updated_at'].includes(name) && f.eq !== null).map(([name, f]) => ({ [name]: f })),
})

/** Gives lists of CA certificate IDs a picker. */
export const withPickers = (record: Field): Field => ({
  ...record,
  fields: membersOf(record).map(([name, f]) => ({ [name]: name === 'ca_certificates' && f.elements ? { ...f, reference: name } : f })),
})
