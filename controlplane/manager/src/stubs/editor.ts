// vite.config.ts substitutes this for the Monaco editor and its highlighter, which the packages import for forms that are never shown.
export const editor = undefined
export const languages = undefined
export const Emitter = undefined
export const MarkerSeverity = undefined
export const MonacoEditor = undefined
export const collectCodeLensProviders = undefined
export const emptyCodeLensList = undefined
export const Range = undefined
export const codeToHtml = undefined
