// Nodes join names with slashes, which Windows takes, too. But the directories in their settings are written as the user's system writes them.

/** `C:\`, `C:/` or `\\server\share\`. In other paths a backslash may be part of a name. */
const WINDOWS_ROOT = /^(?:[a-z]:[\\/]|\\\\[^\\/]+[\\/][^\\/]+(?:[\\/]|$))/i

/** The parent directory of a path. A root, and `.`, are their own parents. */
export function parentPath(path: string): string {
  const { root, rest, last } = splitPath(path)
  return root + rest.slice(0, Math.max(last, 0)) || '.'
}

/** The last name in a path. */
export function baseName(path: string): string {
  const { rest, last } = splitPath(path)
  return rest.slice(last + 1)
}

/** `last` is the position of the last separator in `rest`, or -1. */
function splitPath(path: string): { readonly root: string; readonly rest: string; readonly last: number } {
  const drive = WINDOWS_ROOT.exec(path)?.[0]
  const root = drive ?? (path.startsWith('/') ? '/' : '')
  const rest = path.slice(root.length).replace(drive === undefined ? /\/+$/ : /[\\/]+$/, '')
  return { root, rest, last: Math.max(rest.lastIndexOf('/'), drive === undefined ? -1 : rest.lastIndexOf('\\')) }
}
