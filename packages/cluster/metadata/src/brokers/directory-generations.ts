import type { Uuid } from '@millrace/base'
import type { BrokerImage, DirectoryGeneration } from '../image/image.ts'
import type { RegisterBroker } from '../requests.ts'

type Registering = Pick<RegisterBroker, 'directories' | 'generations'>

/**
 * Returns the log directories that were restored from older copies, as shown by a generation below the last reported
 * one. A directory without a generation is not outdated, because it may never have had one, or the broker could not
 * read it. A directory stays outdated across restarts until it gets a new generation.
 */
export function outdatedDirectories({ generations }: Registering, old: BrokerImage | undefined): readonly Uuid[] {
  if (old === undefined) return []
  return generations
    .filter(({ directoryId, generation }) => {
      const known = findGeneration(old.generations, directoryId)
      return generation < known || (generation === known && old.outdated.includes(directoryId))
    })
    .map(({ directoryId }) => directoryId)
}

/**
 * Returns the directory generations to store after a registration. If a directory reports no generation, an older
 * release may have used it, so its stored generation is dropped. An offline directory keeps its generation as long as a
 * replica is assigned to it (`used`).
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
