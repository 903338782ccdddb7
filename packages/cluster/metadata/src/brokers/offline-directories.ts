import type { Uuid } from '@millrace/base'
import { type BrokerImage, type OfflineDirectory, UNASSIGNED } from '../image/image.ts'

/**
 * Whether `directory` is offline, so that its replicas must wait for it. False if it is online, was emptied, or was
 * removed from log.dirs.
 */
export function isOffline(
  { directories, offlineDirectories }: Pick<BrokerImage, 'directories' | 'offlineDirectories'>,
  directory: Uuid,
): boolean {
  if (directory === UNASSIGNED || directories.includes(directory)) return false
  return offlineDirectories.some(({ directoryId }) => directoryId === directory || directoryId === UNASSIGNED)
}

/** The ids and paths of a broker's offline directories, as parallel arrays. */
interface OfflineReport {
  readonly offlineDirectories?: readonly Uuid[]
  readonly offlinePaths?: readonly string[]
}

/**
 * Adds a broker's reported offline directories to the known ones. A directory stays offline until the next
 * registration.
 */
export function withOffline(
  known: readonly OfflineDirectory[],
  { offlineDirectories = [], offlinePaths = [] }: OfflineReport,
): readonly OfflineDirectory[] {
  const more = offlineDirectories
    .map((directoryId, at): OfflineDirectory => ({ directoryId, path: offlinePaths[at] ?? '' }))
    .filter((entry) => !known.some(({ directoryId, path }) => directoryId === entry.directoryId && path === entry.path))
  return more.length === 0 ? known : [...known, ...more]
}
