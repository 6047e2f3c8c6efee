// Shows the Admin API's validation errors next to the fields of dialogs. SchemaForm shows its own.

const mark = 'field-error'

/** Turns {"config":{"minute":"why"}} into [["config.minute", "why"]]. The paths of entity-level errors contain "@entity". */
export function fieldMessages(fields: unknown, path = ''): Array<[path: string, text: string]> {
  if (typeof fields === 'string') {
    return path ? [[path, fields]] : []
  }
  if (!fields || typeof fields !== 'object') {
    return []
  }
  return Object.entries(fields).flatMap(([key, value]) => fieldMessages(value, path ? `${path}.${key}` : key))
}

/** Finds a field's input by its test ID. */
function inputOf(form: Element, path: string): HTMLElement | null {
  const last = path.split('.').filter((part) => !/^\d+$/.test(part)).pop() ?? path
  const found = form.querySelector<HTMLElement>(`[data-testid$="-${CSS.escape(last.replaceAll('_', '-'))}"]`)
  return found?.querySelector<HTMLElement>('input, textarea, select') ?? found
}

/** Removes an input's error marking. */
function unmark(input: Element): void {
  input.removeAttribute('aria-invalid')
  input.removeAttribute('aria-describedby')
  input.removeAttribute('data-field-error')
}

export function clearFieldErrors(): void {
  document.querySelectorAll(`.modal-container .${mark}`).forEach((note) => { note.remove() })
  document.querySelectorAll('[data-field-error]').forEach(unmark)
}

/** Shows the field errors in a response body, and moves to the first one. */
export function showFieldErrors(body: unknown): void {
  clearFieldErrors()
  const form = document.querySelector('.modal-container')
  const fields = body && typeof body === 'object' && 'fields' in body ? fieldMessages(body.fields).filter(([path]) => !path.includes('@')) : []

  // Elements of an array share one input.
  const byInput = new Map<HTMLElement, Array<[path: string, text: string]>>()
  for (const [path, text] of fields) {
    const input = form && inputOf(form, path)
    if (input) {
      byInput.set(input, [...byInput.get(input) ?? [], [path, text]])
    }
  }

  for (const [index, [input, errors]] of [...byInput].entries()) {
    const note = document.createElement('p')
    note.className = mark
    note.id = `field-error-${index}`
    note.dataset.testid = `field-error-${errors[0]![0]}`
    note.textContent = errors.map(([, text]) => text).join('; ')
    const box = input.closest('.k-input, .k-select, .k-textarea, .k-multiselect, .k-input-switch, [class*="k-checkbox"]') ?? input
    box.insertAdjacentElement('afterend', note)
    input.setAttribute('aria-invalid', 'true')
    input.setAttribute('aria-describedby', note.id)
    input.setAttribute('data-field-error', '')
    input.addEventListener('input', () => {
      note.remove()
      unmark(input)
    }, { once: true })
  }

  const [first] = byInput.keys()
  first?.focus({ preventScroll: true })
  first?.scrollIntoView({ block: 'center' })
}
