// Puts the Admin API's messages at the inputs that the user typed in. The Admin API names the stored fields, such as
// a service's host, and not the input that they are derived from, such as the URL.
import { memberOf, membersOf, type Field, type Values } from '@/api/schemas'
import { fieldAt, labelOf } from './layout'
import { isSet, valueAt } from './values'

type Message = [path: string, text: string]

/** The path of the input that gave a field its value: the field that derives it, unless the user filled in the parts instead. */
export function inputOf(record: Field, values: Values, path: string): string {
  const [source, field] = membersOf(record).find(([, f]) => !f.hidden && f.derives?.includes(path)) ?? []
  if (!source) {
    return path
  }
  const typed = (name: string) => {
    const member = memberOf(record, name)
    return !!member && !member.hidden && isSet(member, values[name])
  }
  return typed(source) || !field?.derives?.some(typed) ? source : path
}

/** Moves a message about a record that has no frame of its own to the members that it names and that have a value. */
function atMembers(record: Field, values: Values, [path, text]: Message): Message[] {
  const field = fieldAt(record, path)
  const words = ` ${text.replace(/[\W_]+/g, ' ')} `
  const named = membersOf(field?.hints ? undefined : field)
    .filter(([name, member]) => words.includes(` ${name.replaceAll('_', ' ')} `) && isSet(member, valueAt(values, `${path}.${name}`)))
  return named.length ? named.map(([name]) => [`${path}.${name}`, text]) : [[path, text]]
}

/** Moves each message to its input. Messages about the parts of a value name the part, and follow an example. */
export function atInputs(record: Field, values: Values, messages: Message[]): Message[] {
  const examples = new Map<string, string>()
  const moved = messages.flatMap((message) => atMembers(record, values, message)).map(([path, text]): Message => {
    const input = inputOf(record, values, path)
    if (input === path || memberOf(record, path)?.hidden) {
      return [input, text]
    }
    const example = memberOf(record, input)?.placeholder
    if (example) {
      examples.set(input, `expected a value such as ${example}`)
    }
    return [input, `${labelOf(path).toLowerCase()}: ${text}`]
  })
  return [...examples, ...moved]
}
