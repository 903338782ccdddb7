import { readFileSync } from 'node:fs'
import { LIMIT_TABLE, overrideLimits } from '@millrace/base'
import type { NodeConfig } from '@millrace/server'
import { parseInteger, USUAL_CONNECTIONS } from '@millrace/settings'

/** The upper bound on open segment files. Each open file uses about 2 KB of memory, mostly in the kernel. */
const MAX_OPEN_SEGMENTS = 32_768

/**
 * Raises the limit on open segment files if the process has spare file descriptors. If a log directory has more active
 * partitions than the limit, it must keep closing segments, and closing a dirty segment requires a sync.
 */
export function raiseOpenFiles({ logDirs, listeners, properties }: NodeConfig): void {
  let limits: string
  try {
    limits = readFileSync('/proc/self/limits', 'utf8')
  } catch {
    // Only Linux has this file. Keep the default limit elsewhere.
    return
  }
  const names = listeners.map(({ name }) => name)
  overrideLimits({ openFiles: openFilesPerDirectory(limits, logDirs.length, maxConnections(names, properties)) })
}

/** Returns the number of client connections to reserve file descriptors for. */
export function maxConnections(listeners: readonly string[], properties: ReadonlyMap<string, string>): number {
  let total = 0
  for (const name of listeners) {
    const max =
      properties.get(`listener.name.${name.toLowerCase()}.max.connections`) ?? properties.get('max.connections')
    total += max === undefined ? USUAL_CONNECTIONS['max.connections'] : parseInteger(max)
  }
  return total
}

/**
 * Returns how many segments each log directory may keep open. `limits` is the text of /proc/self/limits.
 *
 * After reserving up to half of the descriptors for connections, we divide half of the rest among the directories. The
 * other half is a safety margin, because running out of descriptors would block writes until clients disconnect.
 */
export function openFilesPerDirectory(limits: string, logDirectories: number, connections: number): number {
  const descriptors = Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? 0)
  const unreserved = Math.max(descriptors - connections, descriptors / 2)
  const share = Math.min(unreserved / 2, MAX_OPEN_SEGMENTS) / logDirectories
  return Math.max(LIMIT_TABLE.openFiles.value, Math.floor(share))
}
