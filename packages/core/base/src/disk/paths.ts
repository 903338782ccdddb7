// Nodes join paths with forward slashes, which Windows accepts too. But configured directories may use the operating
// system's own path syntax.

/** Matches a Windows root: `C:\`, `C:/` or `\\server\share\`. In any other path, a backslash may be part of a name. */
const WINDOWS_ROOT = /^(?:[a-z]:[\\/]|\\\\[^\\/]+[\\/][^\\/]+(?:[\\/]|$))/i

/** Returns the parent directory of a path. The parent of a root or of `.` is the path itself. */
export function parentPath(path: string): string {
  const { root, rest, last } = splitPath(path)
  return root + rest.slice(0, Math.max(last, 0)) || '.'
}

/** The last name in a path. */
export function baseName(path: string): string {
  const { rest, last } = splitPath(path)
  return rest.slice(last + 1)
}

/** Splits a path into its root and the rest. `last` is the index of the last separator in `rest`, or -1. */
function splitPath(path: string): { readonly root: string; readonly rest: string; readonly last: number } {
  const drive = WINDOWS_ROOT.exec(path)?.[0]
  const root = drive ?? (path.startsWith('/') ? '/' : '')
  const rest = path.slice(root.length).replace(drive === undefined ? /\/+$/ : /[\\/]+$/, '')
  return { root, rest, last: Math.max(rest.lastIndexOf('/'), drive === undefined ? -1 : rest.lastIndexOf('\\')) }
}
