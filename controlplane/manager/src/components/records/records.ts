import type { Field, Values } from '@/api/schemas'

/** A field of a flat form. Type "set" is a group of checkboxes, "text" a multi-line string. */
export interface FormField extends Field {
  name: string
  label: string
  /** Cannot be changed after creation. */
  immutable?: boolean
  testID?: string
}

export const defaultsOf = (fields: FormField[]): Values => Object.fromEntries(fields.map((f) => [f.name, f.default]))

export const splitTags = (text: string): string[] => text.split(',').map((tag) => tag.trim()).filter(Boolean)

export const nameField: FormField = { name: 'name', label: 'Name', required: true }
export const commentField: FormField = { name: 'comment', label: 'Comment' }
