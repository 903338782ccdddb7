import { readFileSync } from 'node:fs'
import { LIMIT_TABLE, overrideLimits } from '@millrace/base'
import type { NodeConfig } from '@millrace/server'
import { parseInteger, USUAL_CONNECTIONS } from '@millrace/settings'

/** Each open file keeps about 2 KB of memory, mostly in the kernel. */
const MAX_OPEN_SEGMENTS = 32_768

/**
 * Lets the log directories keep more segments open if the process has descriptors to spare. A written segment must be synced before it is closed,
 * so a directory with more active partitions than open files syncs all the time.
 */
export function raiseOpenFiles({ logDirs, listeners, properties }: NodeConfig): void {
  let limits: string
  try {
    limits = readFileSync('/proc/self/limits', 'utf8')
  } catch {
    // Other systems than Linux keep the default.
    return
  }
  const names = listeners.map(({ name }) => name)
  overrideLimits({ openFiles: openFilesPerDirectory(limits, logDirs.length, maxConnections(names, properties)) })
}

/** The client connections for which descriptors are reserved. */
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
 * The directories share half of the descriptors that connections cannot take. A shortage closes no segment, so it would block writes until clients
 * disconnect. `limits` is the text of /proc/self/limits.
 */
export function openFilesPerDirectory(limits: string, logDirectories: number, connections: number): number {
  const descriptors = Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? 0)
  const share = Math.min((descriptors - connections) / 2, MAX_OPEN_SEGMENTS) / logDirectories
  return Math.max(LIMIT_TABLE.openFiles.value, Math.floor(share))
}
