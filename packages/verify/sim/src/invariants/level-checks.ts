import { isDeepStrictEqual } from 'node:util'
import {
  type ClusterImage,
  createImage,
  decodeBatch,
  type FollowedImage,
  metadataLevel,
  type MetadataRecord,
  OLDEST_LEVEL,
  TABLE_NAMES,
} from '@millrace/metadata'
import { assertInvariant } from './assert-invariant.ts'

const BROKER_RESOURCE = 4
/** The number of metadata entries between snapshot checks. A snapshot is also checked when an upgrade is finalized. */
const SNAPSHOT_INTERVAL = 8

/**
 * Checks that a just-applied entry uses the formats of the current metadata level. Occasionally checks a snapshot too.
 */
export function checkFormats(image: FollowedImage, records: readonly MetadataRecord[]): void {
  checkRecords(`entry ${image.index}`, records, image)
  if (records.every(({ name }) => name !== 'finalizedLevel') && image.index % SNAPSHOT_INTERVAL !== 0) return
  const name = `the snapshot of entry ${image.index}`
  const snapshot = image.snapshot()
  checkRecords(name, decodeBatch(snapshot), image)
  const loaded = createImage()
  loaded.load(image.index, snapshot)
  checkSameState(name, loaded, image)
}

function checkRecords(source: string, records: readonly MetadataRecord[], image: ClusterImage): void {
  const level = metadataLevel(image)
  for (const { name, value } of records) {
    const isStateAsSetting =
      name === 'config' && value.resourceKind === BROKER_RESOURCE && /\D/.test(value.resourceName)
    assertInvariant(
      !isStateAsSetting && (name !== 'cluster' || level >= OLDEST_LEVEL),
      'FormatMatchesLevel',
      () => `${source} has the record ${name} ${JSON.stringify(value)} at metadata level ${level}`,
    )
  }
}

/**
 * Checks that `image` equals the committed image, comparing only the state that is converted to a new format when an
 * upgrade is finalized.
 */
export function checkSameState(source: string, image: ClusterImage, committed: ClusterImage): void {
  const [actual, expected] = [convertedState(image), convertedState(committed)]
  assertInvariant(
    isDeepStrictEqual(actual, expected),
    'StateSurvivesFinalization',
    () => `${source} has ${JSON.stringify(actual)}, but the committed state is ${JSON.stringify(expected)}`,
  )
}

function convertedState(image: ClusterImage): unknown {
  return {
    level: metadataLevel(image),
    tables: TABLE_NAMES.map((name) => [name, ...image.table(name)]),
    logStarts: Array.from(image.topics.values(), ({ id, partitions }) =>
      partitions.map(({ partition }) => image.deletedEnd(id, partition)),
    ),
  }
}
