// Settings from the control plane's kconfig.js, in Kong Manager's format: strings, where empty means unset.

function setting(key: string): string {
  return window.K_CONFIG?.[key] ?? ''
}

function adminURL(): string {
  const { protocol, hostname } = window.location
  const url = setting('ADMIN_API_URL').replace(/\/+$/, '')
  if (url) {
    return /^(https?:)?\/\//.test(url) ? url : `${protocol}//${url}`
  }
  const port = protocol === 'https:' ? setting('ADMIN_API_SSL_PORT') || '8444' : setting('ADMIN_API_PORT') || '8001'
  return `${protocol}//${hostname}:${port}`
}

export const config = {
  /** The application's path prefix, with leading and trailing slashes. */
  path: setting('ADMIN_GUI_PATH') || '/',
  /** The Admin API's URL, without a trailing slash. */
  adminURL: adminURL(),
  /** The URLs in admin_gui_url. */
  urls: setting('ADMIN_GUI_URL').split(',').filter(Boolean),
  /** How admins log in (admin_gui_auth); empty if only tokens work. */
  auth: setting('ADMIN_GUI_AUTH'),
  /** Version of the control plane. */
  version: setting('SLUICE_VERSION'),
}
