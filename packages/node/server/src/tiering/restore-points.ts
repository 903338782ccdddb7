// Chooses restore points, and checks them.
import { pluralize, isoTime, MillraceError, sizeText } from '@millrace/base'
import type { BackupVerification, RestorePoint as PointListing } from '@millrace/client'
import {
  type Bucket,
  checkPoint,
  checkTier,
  type DamageHandler,
  damageIn,
  type ListedPoint,
  listPoints,
  mapConcurrently,
  openPoint,
  readLogs,
  readTier,
  type RestorePoint,
  type SavedLog,
  type TieredPartition,
} from '@millrace/tiering'

/** The search for an intact point tries this many in a row, and then takes growing steps. */
const ADJACENT_TRIES = 10

export interface PointReader {
  readonly bucket: Bucket
  readonly progress: (text: string) => void
}

export function refusal(message: string, fix: string): MillraceError {
  return new MillraceError('REQUEST_REFUSED', message, { fix })
}

/** Leaves out those of an unrelated cluster whose snapshots the operator has moved away, as `checkOneHistory` advises. */
export async function relatedPoints(bucket: Bucket): Promise<readonly ListedPoint[]> {
  const [points, snapshots] = await Promise.all([listPoints(bucket), bucket.snapshots()])
  return points.filter(({ owner }) => {
    const rivals = snapshots.filter((snapshot) => snapshot.owner.counter === owner.counter)
    return rivals.length === 0 || rivals.some((snapshot) => snapshot.owner.token === owner.token)
  })
}

export async function listRestorePoints(bucket: Bucket): Promise<readonly PointListing[]> {
  return (await relatedPoints(bucket)).map(({ takenMs, owner, key }) => ({
    takenAt: takenMs,
    owner: owner.counter,
    key,
  }))
}

/** The newest point that is not after `atMs`; -1 is no limit. An exact time selects its point, even if a clock was set back later. */
export function choosePoint({ url }: Bucket, points: readonly ListedPoint[], atMs: number): ListedPoint {
  const chosen =
    points.findLast(({ takenMs }) => takenMs === atMs) ?? points.findLast(({ takenMs }) => atMs < 0 || takenMs <= atMs)
  if (chosen !== undefined) return chosen
  if (points[0] === undefined)
    throw refusal(
      `${url} has no restore points.`,
      'In a running cluster, take one with "millrace backup now". The bucket of an earlier release can only be restored as a whole, without --at.',
    )
  throw refusal(
    `${url} has no restore point at or before ${isoTime(atMs)}. The oldest is that of ${isoTime(points[0].takenMs)}.`,
    'Choose a later time. "millrace restore --list" shows the points.',
  )
}

/** Refuses a point that cannot be read. */
export async function readPoint(reader: PointReader, listed: ListedPoint): Promise<RestorePoint> {
  reader.progress(`reading the restore point of ${isoTime(listed.takenMs)}`)
  try {
    return await openPoint(reader.bucket, listed)
  } catch (error) {
    throw await damagedPoint(reader, listed, [damageIn(error)])
  }
}

/** The objects of a point that listings and manifests show to be missing or truncated. No records are read. */
export async function findDamage({ bucket, progress }: PointReader, point: RestorePoint): Promise<readonly string[]> {
  const tiered = point.logs.filter(({ head }) => head !== null)
  let done = 0
  const problems = await mapConcurrently(tiered, async (log) => {
    const problem = log.head && (await checkTier(bucket, tieredPartition(point, log), log.head))
    progress(`reading manifests: ${++done} of ${pluralize(tiered.length, 'partition')}`)
    return problem === null ? [] : [`${logName(point, log)}: ${problem}`]
  })
  return [...(await checkPoint(bucket, point)), ...problems.flat()]
}

/** A refusal that names an earlier point to use instead. */
export async function damagedPoint(
  reader: PointReader,
  point: ListedPoint,
  damage: readonly string[],
): Promise<MillraceError> {
  const intact = await intactPointBefore(reader, point)
  return refusal(
    [`The restore point of ${isoTime(point.takenMs)} (${point.key}) is damaged:`, ...damage.slice(0, 10)].join('\n  '),
    `Recover the objects from older versions${intact === null ? '; no earlier intact point was found' : `, or use an intact point with --at ${isoTime(intact.takenMs)}`}.`,
  )
}

async function intactPointBefore({ bucket, progress }: PointReader, damaged: ListedPoint): Promise<ListedPoint | null> {
  const earlier = (await relatedPoints(bucket)).filter(({ key }) => key < damaged.key)
  progress('looking for an intact restore point')
  for (let back = 1; back <= earlier.length; back += Math.ceil(back / ADJACENT_TRIES)) {
    const listed = earlier.at(-back) as ListedPoint
    const point = await openPoint(bucket, listed).catch(damageIn)
    if (typeof point !== 'string' && (await findDamage({ bucket, progress: () => {} }, point)).length === 0)
      return listed
  }
  return null
}

/** Reads every record batch of a point, in packs and in the remote tier. */
export async function verifyPoint(reader: PointReader, atMs: number): Promise<BackupVerification> {
  const { bucket, progress } = reader
  const point = await readPoint(reader, choosePoint(bucket, await relatedPoints(bucket), atMs))
  const { logs, owner } = point
  const total = totalBytes(logs)
  const damage: string[] = []
  let bytes = 0
  const readAll = async (chunks: AsyncIterable<{ readonly batches: Uint8Array }>): Promise<void> => {
    for await (const { batches } of chunks)
      progress(`verifying records: ${sizeText((bytes += batches.length))} of ${sizeText(total)}`)
  }
  await readAll(
    readLogs(bucket, { owner, onDamage: (...found) => void damage.push(describeDamage(point, ...found)) }, logs),
  )
  for (const log of logs)
    if (log.head !== null)
      await readAll(readTier(bucket, tieredPartition(point, log), log.head)).catch((error: unknown) =>
        damage.push(`${logName(point, log)}: ${damageIn(error)}`),
      )
  const covered = new Set(logs.map(({ topicId }) => topicId))
  const excludedTopics = [...point.image.topics.values()]
    .flatMap(({ id, name }) => (covered.has(id) ? [] : [name]))
    .toSorted()
  return { pointAt: point.takenMs, partitions: logs.length, bytes, excludedTopics, damage }
}

/** In packs and in the remote tier. */
export function totalBytes(logs: readonly SavedLog[]): number {
  return logs.reduce((sum, log) => sum + tailBytes(log) + (log.head?.bytes ?? 0), 0)
}

/** An estimate of what the packs have from the tail offset on. The first extent may begin earlier. */
export function tailBytes({ bytes, tailOffset, extents: [first] }: SavedLog): number {
  if (first === undefined || first.baseOffset >= tailOffset) return bytes
  return bytes - Math.floor((first.bytes * (tailOffset - first.baseOffset)) / (first.endOffset - first.baseOffset))
}

export function describeDamage(point: RestorePoint, ...[log, extent, problem]: Parameters<DamageHandler>): string {
  return `${logName(point, log)}: offsets ${extent.baseOffset} to ${extent.endOffset - 1}: ${problem}`
}

export function tieredPartition({ image }: RestorePoint, { topicId, partition }: SavedLog): TieredPartition {
  return { topic: image.topics.get(topicId)?.name ?? '', topicId, partition }
}

export function logName(point: RestorePoint, log: SavedLog): string {
  return `${tieredPartition(point, log).topic}-${log.partition}`
}
