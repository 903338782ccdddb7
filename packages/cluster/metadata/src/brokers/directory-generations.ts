import type { Uuid } from '@millrace/base'
import type { BrokerImage, DirectoryGeneration } from '../image/image.ts'
import type { RegisterBroker } from '../requests.ts'

type Registering = Pick<RegisterBroker, 'directories' | 'generations'>

/**
 * Returns the log directories that were restored from an older copy. Such a directory has a lower generation than the
 * broker last reported for it, and stays outdated across restarts until it gets a new generation. A missing generation
 * proves nothing, because it may never have been written or may be unreadable.
 */
export function outdatedDirectories(
  { generations }: Pick<Registering, 'generations'>,
  old: BrokerImage | undefined,
): readonly Uuid[] {
  if (old === undefined) return []
  return generations
    .filter(({ directoryId, generation }) => {
      const known = findGeneration(old.generations, directoryId)
      return generation < known || (generation === known && old.outdated.includes(directoryId))
    })
    .map(({ directoryId }) => directoryId)
}

/**
 * Returns the directory generations to store after a registration.
 *
 * If an online directory reports no generation, its stored generation is dropped. An older release, which does not
 * track generations, may have used the directory in the meantime. An offline directory keeps its stored generation as
 * long as replicas are assigned to it (`used`).
 */
export function nextGenerations(
  { directories, generations }: Registering,
  old: BrokerImage | undefined,
  used: ReadonlySet<Uuid>,
): readonly DirectoryGeneration[] {
  const offline = old?.generations.filter(({ directoryId }) => !directories.includes(directoryId)) ?? []
  return [...generations, ...offline.filter(({ directoryId }) => used.has(directoryId))]
}

/** Merges newly reported generations into the known ones. Returns `known` itself if none is newer. */
export function mergeGenerations(
  known: readonly DirectoryGeneration[],
  reported: readonly DirectoryGeneration[],
): readonly DirectoryGeneration[] {
  const newer = reported.filter(({ directoryId, generation }) => generation > findGeneration(known, directoryId))
  if (newer.length === 0) return known
  return [...newer, ...known.filter(({ directoryId }) => findGeneration(newer, directoryId) === -1)]
}

/** Returns a directory's generation, or -1 if it has none. */
function findGeneration(generations: readonly DirectoryGeneration[], directory: Uuid): number {
  return generations.find(({ directoryId }) => directoryId === directory)?.generation ?? -1
}
