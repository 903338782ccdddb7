import type { Uuid } from '@millrace/base'
import { type BrokerImage, type OfflineDirectory, UNASSIGNED } from '../image/image.ts'

/**
 * Whether a replica in `directory` must wait until its broker can use that directory again. Otherwise the directory is online, or it was
 * emptied or removed from log.dirs.
 */
export function isOffline(
  { directories, offlineDirectories }: Pick<BrokerImage, 'directories' | 'offlineDirectories'>,
  directory: Uuid,
): boolean {
  if (directory === UNASSIGNED || directories.includes(directory)) return false
  return offlineDirectories.some(({ directoryId }) => directoryId === directory || directoryId === UNASSIGNED)
}

/** The offline directories that a broker reports, as two lists in the same order. */
interface OfflineReport {
  readonly offlineDirectories?: readonly Uuid[]
  readonly offlinePaths?: readonly string[]
}

/** The offline directories after a broker's report. None of them comes back before the next registration. */
export function withOffline(
  known: readonly OfflineDirectory[],
  { offlineDirectories = [], offlinePaths = [] }: OfflineReport,
): readonly OfflineDirectory[] {
  const more = offlineDirectories
    .map((directoryId, at): OfflineDirectory => ({ directoryId, path: offlinePaths[at] ?? '' }))
    .filter((one) => !known.some(({ directoryId, path }) => directoryId === one.directoryId && path === one.path))
  return more.length === 0 ? known : [...known, ...more]
}
