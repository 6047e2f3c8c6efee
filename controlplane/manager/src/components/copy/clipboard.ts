// Every copy button reports success only if the clipboard has the real value.

/** What the Admin API returns in place of a secret that the caller may not see. */
export const placeholder = '******'

/** Whether a value from the Admin API is the real one, and neither absent nor masked. */
export const isCopyable = (value: unknown): boolean => ![undefined, null, '', placeholder].includes(value as string)

/** Copies a value, and returns whether that worked. */
export async function copy(value: unknown): Promise<boolean> {
  if (!isCopyable(value)) {
    return false
  }
  try {
    await navigator.clipboard.writeText(String(value))
    return true
  } catch {
    return copyByEvent(String(value))
  }
}

/** Works without the Clipboard API, which needs HTTPS or localhost. It does not move the focus, because a dialog would take the focus back. */
function copyByEvent(text: string): boolean {
  let written = false
  const write = (event: ClipboardEvent) => {
    event.clipboardData?.setData('text/plain', text)
    event.preventDefault()
    written = !!event.clipboardData
  }
  document.addEventListener('copy', write)
  const allowed = document.execCommand('copy')
  document.removeEventListener('copy', write)
  return allowed && written
}
