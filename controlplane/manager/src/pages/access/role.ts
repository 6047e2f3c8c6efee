export interface Role { id: string, name: string, comment: string | null, builtin: boolean }
