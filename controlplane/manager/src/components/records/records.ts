import { formSchema, memberOf, type Field, type Values } from '@/api/schemas'

/** A field of a flat form. Type "set" is a group of checkboxes, "text" a multi-line string. */
export interface FormField extends Field {
  name: string
  label: string
  /** Cannot be changed after creation. */
  immutable?: boolean
  testID?: string
}

/** The values of a new record: the defaults in the schema of a kind, and those that only the page knows. */
export async function defaultsOf(fields: FormField[], kind?: string): Promise<Values> {
  const schema = kind ? await formSchema(kind) : undefined
  return Object.fromEntries(fields.map((f) => [f.name, f.default ?? memberOf(schema, f.name)?.default]))
}

export const splitTags = (text: string): string[] => text.split(',').map((tag) => tag.trim()).filter(Boolean)

export const nameField: FormField = { name: 'name', label: 'Name', required: true }
export const commentField: FormField = { name: 'comment', label: 'Comment' }
