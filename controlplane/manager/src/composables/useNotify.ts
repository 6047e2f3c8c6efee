// Toast notifications, including those that lists show after copying.
import { ToastManager } from '@kong/kongponents'
import { isAxiosError } from 'axios'
import { messageOf } from '@/api/client'

let manager: ToastManager | undefined

export function useNotify() {
  const open = (appearance: 'success' | 'danger', message: string) => {
    manager ??= new ToastManager()
    manager.open({ appearance, message })
  }
  return {
    done: (message: string) => open('success', message),
    failed: (message: string) => open('danger', message),
    /** Handles a list's error event. A list shows all errors itself, except those of its Enabled switch. */
    notToggled(error: unknown) {
      if (isAxiosError(error) && error.config?.method === 'patch') {
        open('danger', `Not saved: ${messageOf(error)}`)
      }
    },
    copied: (event: { message: string }) => open('success', event.message),
    notCopied: (event: { message: string }) => open('danger', event.message),
  }
}
