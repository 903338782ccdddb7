import { readFileSync, realpathSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'

const SYSTEM_TABLES = { expected: '/etc/fstab', mounted: '/proc/self/mounts' }

/**
 * Returns the mount points above these directories that `/etc/fstab` lists but that are not mounted. It returns none on
 * a system without Linux's mount tables.
 */
export function missingMounts(directories: readonly string[], tables = SYSTEM_TABLES): string[] {
  const mounted = readMountPoints(tables.mounted)
  if (mounted.length === 0) return []
  const paths = directories.map((path) => `${realPath(resolve(path))}/`)
  // Only the missing mount points are resolved, because a call to an unrelated network mount could hang.
  const isMissing = (point: string): boolean => !mounted.includes(point)
  const missing = readMountPoints(tables.expected).filter(isMissing).map(realPath).filter(isMissing)
  return missing.filter((point) => paths.some((path) => path.startsWith(`${point}/`)))
}

function readMountPoints(table: string): string[] {
  try {
    return Array.from(readFileSync(table, 'utf8').matchAll(/^[ \t]*[^#\s]\S*[ \t]+(\/\S*)/gm), ([, point = '']) =>
      resolve(point.replaceAll('\\040', ' ')),
    )
  } catch {
    return []
  }
}

/** Resolves the symbolic links in the part of a path that exists. */
function realPath(path: string): string {
  try {
    return realpathSync(path)
  } catch {
    return join(realPath(dirname(path)), basename(path))
  }
}
